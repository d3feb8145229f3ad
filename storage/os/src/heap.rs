//! Keeps the resident memory near the memory in use. Only glibc's allocator needs that; elsewhere these calls do nothing.
//!
//! By itself, glibc keeps every free page that lies between blocks in use. After the first large buffer it also keeps up to
//! 64 MiB at the end of each arena, and it has eight arenas for each processor. As threads come and go, every arena meets
//! the largest job, so a node under a steady load would grow for hours.
//!
//! Fewer arenas would keep less, but network threads then share them with background work. That doubles the p99 beside a table.

/// Sets the allocator's thresholds, which it would otherwise raise as it runs. Call this before other threads start.
pub fn limit_free_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    #[expect(unsafe_code, reason = "no library in the build tunes glibc's allocator")]
    {
        /// Free bytes that an arena keeps at its end, where `malloc_trim` does not reach. With less, the buffers of ordinary
        /// requests cost page faults at each use.
        const KEPT_BYTES: i32 = 512 << 10;
        /// The highest value that glibc accepts. A block that is mapped by itself costs page faults at each use.
        const MAPPED_BYTES: i32 = 32 << 20;
        // SAFETY: the calls take no pointer, and the allocator works with any value that it accepts.
        unsafe {
            libc::mallopt(libc::M_TRIM_THRESHOLD, KEPT_BYTES);
            libc::mallopt(libc::M_MMAP_THRESHOLD, MAPPED_BYTES);
        }
    }
}

/// Returns the free pages between blocks to the kernel. This locks one arena after the other.
pub fn release_free_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    #[expect(unsafe_code, reason = "no library in the build tunes glibc's allocator")]
    // SAFETY: the call is thread-safe, and touches no block in use.
    unsafe {
        libc::malloc_trim(0);
    }
}

#[cfg(all(test, target_os = "linux", target_env = "gnu"))]
mod tests {
    use std::hint::black_box;

    use super::*;

    fn resident_kib() -> i64 {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        status.split_whitespace().skip_while(|word| *word != "RssAnon:").nth(1).unwrap().parse().unwrap()
    }

    #[test]
    fn free_pages_between_blocks_are_released() {
        let pairs = (0..4096).map(|_| (vec![1_u8; 64 << 10], vec![1_u8; 2 << 10]));
        let (large, small): (Vec<_>, Vec<_>) = black_box(pairs.unzip());
        let before = resident_kib();
        drop(large);
        release_free_memory();
        assert!(before - resident_kib() > 128 << 10);
        drop(small);
    }
}
