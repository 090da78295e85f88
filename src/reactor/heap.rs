//! Returns freed memory to the system.

/// Makes glibc return the free end of its heap. With other allocators, it does nothing.
///
/// After a large block was freed, glibc takes such blocks from the heap, and keeps up to 64 MiB at its end: see
/// `M_MMAP_THRESHOLD` in mallopt(3). `malloc_trim` needs `unsafe`. So this function allocates and frees more than that, and
/// touches one page of each block. Free memory below a block that is in use stays.
pub(super) fn trim() {
    /// Below the smallest size that glibc maps separately.
    const BLOCK: usize = 120 << 10;
    const KEPT_MAX: usize = 64 << 20;

    if cfg!(all(target_os = "linux", target_env = "gnu")) {
        let mut blocks = [const { Vec::<u8>::new() }; KEPT_MAX / BLOCK + 1];
        for block in &mut blocks {
            // A failed allocation only prevents the trim.
            let _ = block.try_reserve_exact(BLOCK);
        }
        // They are freed from the first to the last, so they reach the end together.
        drop(std::hint::black_box(blocks));
    }
}
