//! Buffers that grow for a long message.

/// A buffer that frees the memory of a long message. By default, it does so after each such message.
///
/// The next long message then causes a page fault for each page, which takes longer than reading the message. So the
/// reactor frees the memory less often.
pub(crate) trait Shrink {
    /// Keeps the memory until [`shrink`](Self::shrink) is called.
    fn keep_memory(&mut self);

    /// Whether the buffer has more memory than usual messages need.
    fn is_large(&self) -> bool;

    /// Frees that memory, unless a message is in it.
    fn shrink(&mut self);
}
