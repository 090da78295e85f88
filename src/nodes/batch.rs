//! Divides lists that can exceed the maximum length of a line.

/// Approximate maximum bytes of keys and values in a message. A larger single item gets its own message.
const BATCH_BYTES: usize = 4 << 20;

/// Returns how many of the first items fit in a message, from their sizes in bytes. The first item always fits.
pub(super) fn batch_len(sizes: impl IntoIterator<Item = usize>) -> usize {
    let mut total = 0;
    let fits = |&(index, size): &(usize, usize)| {
        total += size;
        index == 0 || total <= BATCH_BYTES
    };
    sizes.into_iter().enumerate().take_while(fits).count()
}

/// Divides items into batches that fit in a message.
pub(super) fn into_batches<T>(items: Vec<T>, size: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let mut rest = items.into_iter();
    let mut batches = Vec::new();
    while let len @ 1.. = batch_len(rest.as_slice().iter().map(&size)) {
        batches.push(rest.by_ref().take(len).collect());
    }
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_single_item_exceeds_the_limit() {
        let batches = into_batches(vec![1, BATCH_BYTES - 1, 1, BATCH_BYTES + 1, 1], |&size| size);
        assert_eq!(batches, [vec![1, BATCH_BYTES - 1], vec![1], vec![BATCH_BYTES + 1], vec![1]]);
    }
}
