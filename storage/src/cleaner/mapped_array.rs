//! An array in an anonymous memory map, for the cleaner's table of keys.
//!
//! The table takes up to `log.cleaner.dedupe.buffer.size`, is accessed at random, and is needed for one pass. A map suits
//! it better than the heap: huge pages spare most misses of the TLB, a lack of memory is an error instead of an abort, and
//! the memory goes back to the kernel at the drop, whatever the allocator would keep.

use std::io;
use std::ops::{Deref, DerefMut};

use memmap2::MmapMut;

/// An array of items of `BYTES` each. It starts as zeros, and takes memory only where it is written.
#[derive(Debug)]
pub(super) struct MappedArray<const BYTES: usize>(MmapMut);

impl<const BYTES: usize> MappedArray<BYTES> {
    pub(super) fn new(len: usize) -> io::Result<Self> {
        let map = MmapMut::map_anon(len * BYTES)?;
        weir_os::prefer_huge_pages(&map);
        Ok(Self(map))
    }
}

impl<const BYTES: usize> Deref for MappedArray<BYTES> {
    type Target = [[u8; BYTES]];

    fn deref(&self) -> &Self::Target {
        self.0.as_chunks().0
    }
}

impl<const BYTES: usize> DerefMut for MappedArray<BYTES> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.0.as_chunks_mut().0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The flags of the mapping that holds `address`, from `/proc/self/smaps`.
    fn flags_at(address: usize) -> Option<String> {
        let maps = std::fs::read_to_string("/proc/self/smaps").unwrap();
        let holds = |line: &str| {
            let (start, end) = line.split(' ').next()?.split_once('-')?;
            Some((usize::from_str_radix(start, 16).ok()?..usize::from_str_radix(end, 16).ok()?).contains(&address))
        };
        let mut lines = maps.lines().skip_while(|line| holds(line) != Some(true));
        lines.find_map(|line| line.strip_prefix("VmFlags:")).map(str::to_owned)
    }

    #[test]
    fn the_array_starts_as_zeros_and_asks_for_huge_pages() {
        let mut array = MappedArray::<4>::new(1 << 20).unwrap();
        assert_eq!((array.len(), array[0], array[(1 << 20) - 1]), (1 << 20, [0; 4], [0; 4]));
        array[7] = [1; 4];
        assert_eq!(array[7], [1; 4]);
        let has_huge_pages = std::path::Path::new("/sys/kernel/mm/transparent_hugepage").exists();
        let flags = flags_at(array.as_ptr().addr()).unwrap();
        assert_eq!(flags.split(' ').any(|flag| flag == "hg"), has_huge_pages, "{flags}");
    }

    #[test]
    fn a_lack_of_memory_is_an_error() {
        assert_eq!(MappedArray::<1>::new(1 << 62).unwrap_err().kind(), io::ErrorKind::OutOfMemory);
    }
}
