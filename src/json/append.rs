//! Appends a few bytes without a call of `memcpy`.

/// Appends the first `length` bytes of a block. Copying a block of constant size takes less time than a call of `memcpy`.
#[inline(always)]
pub(crate) fn append_first<const SIZE: usize>(out: &mut Vec<u8>, block: &[u8; SIZE], length: usize) {
    // After this test, the compiler needs no registers that survive a reallocation.
    if out.capacity() - out.len() < SIZE {
        return append_growing(out, block, length);
    }
    let end = out.len() + length;
    out.extend_from_slice(block);
    out.truncate(end);
}

#[cold]
#[inline(never)]
fn append_growing(out: &mut Vec<u8>, block: &[u8], length: usize) {
    out.extend_from_slice(&block[..length]);
}
