//! Writes the data file of a new segment: a large one goes to the disk past the page cache.
//!
//! New pages in the cache, and writing them back, would take half of a cleaner's time over uncompressed records. They
//! would also push out the newest records of other logs, which consumers are about to read.
//!
//! ```text
//! | CACHED_BYTES | PIECE_BYTES | PIECE_BYTES | ... | the rest |
//!   page cache     O_DIRECT      O_DIRECT            page cache
//! ```
//!
//! Where the file system refuses `O_DIRECT`, the pieces go through the page cache too. Either way nothing is durable before
//! the caller's fsync. After an error the file is of no use.

use std::io;
use std::path::PathBuf;

use crate::data_file::DataFile;
use crate::faults::{self, Operation};

/// Bytes of one direct write.
const PIECE_BYTES: usize = 1 << 20;

/// Bytes at the beginning that go through the page cache: a small log is soon read and cleaned again.
const CACHED_BYTES: u64 = 4 * PIECE_BYTES as u64;

/// Alignment of the memory of a direct write: a multiple of the sector size of disks.
const ALIGNMENT_BYTES: usize = 4096;

/// Number of bytes in the page cache after which the disk begins to write them. An fsync that finds a whole segment
/// unwritten holds up the appends to other logs.
const WRITE_BACK_BYTES: u64 = 8 << 20;

/// Writes a file from its beginning to its end. The caller has created the file, and passes its ordinary handle.
#[derive(Debug)]
pub(in crate::log) struct DirectWriter {
    path: PathBuf,
    /// Size of the file.
    written: u64,
    /// Size up to which the kernel was asked to write the file to the disk.
    written_back: u64,
    /// `None` until the file has more than [`CACHED_BYTES`].
    piece: Option<Piece>,
    /// The handle with `O_DIRECT`; `None` before the first piece, and once the file system has refused it.
    direct: Option<DataFile>,
}

impl DirectWriter {
    pub(in crate::log) fn new(path: PathBuf) -> Self {
        Self { path, written: 0, written_back: 0, piece: None, direct: None }
    }

    /// Adds bytes. Less than a piece of them may wait in memory until [`Self::complete`].
    pub(in crate::log) fn append(&mut self, file: &DataFile, bytes: &[u8]) -> io::Result<()> {
        let cached = bytes.len().min(CACHED_BYTES.saturating_sub(self.written) as usize);
        let (cached, mut rest) = bytes.split_at(cached);
        self.write_cached(file, cached)?;
        while !rest.is_empty() {
            let mut piece = self.piece.take().unwrap_or_else(|| self.begin_pieces(file));
            rest = piece.fill(rest);
            if piece.bytes().len() == PIECE_BYTES {
                self.write_piece(file, piece.bytes())?;
                piece.clear();
            }
            self.piece = Some(piece);
        }
        Ok(())
    }

    /// Writes the bytes that wait in memory.
    pub(in crate::log) fn complete(&mut self, file: &DataFile) -> io::Result<()> {
        self.direct = None;
        self.piece.take().map_or(Ok(()), |piece| self.write_cached(file, piece.bytes()))
    }

    fn begin_pieces(&mut self, file: &DataFile) -> Piece {
        // Whatever the reason for an error, the ordinary handle can do the work.
        self.direct = faults::meet(Operation::Open).and_then(|()| file.open_direct(&self.path)).ok();
        Piece::new()
    }

    fn write_piece(&mut self, file: &DataFile, piece: &[u8]) -> io::Result<()> {
        let Some(direct) = &self.direct else { return self.write_cached(file, piece) };
        match faults::meet(Operation::Write)
            .and_then(|()| direct.disk_slice(|| direct.write_all_at(piece, self.written)))
        {
            Ok(()) => self.written += piece.len() as u64,
            // EINVAL is no failure of the disk. The file system needs another alignment, or has taken only a part of the
            // piece, and the rest is not aligned.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                self.direct = None;
                self.write_cached(file, piece)?;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn write_cached(&mut self, file: &DataFile, bytes: &[u8]) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        faults::meet(Operation::Write)?;
        file.write_all_at(bytes, self.written)?;
        self.written += bytes.len() as u64;
        if self.written - self.written_back >= WRITE_BACK_BYTES {
            file.begin_write_back(self.written_back..self.written);
            self.written_back = self.written;
        }
        Ok(())
    }
}

/// Up to [`PIECE_BYTES`] in aligned memory.
#[derive(Debug)]
struct Piece {
    /// Padding, then the bytes. Never grows beyond its first capacity, so it does not move.
    buffer: Vec<u8>,
    padding: usize,
}

impl Piece {
    fn new() -> Self {
        let mut buffer = Vec::<u8>::with_capacity(ALIGNMENT_BYTES + PIECE_BYTES);
        let address = buffer.as_ptr().addr();
        let padding = address.next_multiple_of(ALIGNMENT_BYTES) - address;
        buffer.resize(padding, 0);
        Self { buffer, padding }
    }

    fn bytes(&self) -> &[u8] {
        &self.buffer[self.padding..]
    }

    /// Takes as many bytes as fit, and returns the others.
    fn fill<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        let (taken, rest) = bytes.split_at(bytes.len().min(PIECE_BYTES - self.bytes().len()));
        self.buffer.extend_from_slice(taken);
        rest
    }

    fn clear(&mut self) {
        self.buffer.truncate(self.padding);
    }
}

#[cfg(test)]
mod tests {
    use rustix::fs::OFlags;
    use rustix::io::Errno;
    use tempfile::NamedTempFile;

    use super::*;
    use crate::encryption::Keyring;
    use crate::faults::{Trouble, count, during};

    const CACHED: usize = CACHED_BYTES as usize;

    /// Bytes that differ from those at the same place of every other piece.
    fn content(size: usize) -> Vec<u8> {
        (0..size).map(|at| (at % 251) as u8).collect()
    }

    fn new_file() -> (NamedTempFile, DirectWriter) {
        let file = NamedTempFile::new().unwrap();
        let data = DirectWriter::new(file.path().to_owned());
        (file, data)
    }

    fn handle(file: &NamedTempFile) -> DataFile {
        DataFile::open_writable(file.path(), false, None).unwrap()
    }

    fn is_complete(mut data: DirectWriter, file: &NamedTempFile, content: &[u8]) -> bool {
        data.complete(&handle(file)).unwrap();
        std::fs::read(file.path()).unwrap() == content
    }

    fn trouble(operation: Operation, errno: Errno, after: u32) -> [Trouble; 1] {
        [Trouble { operation, os_error: errno.raw_os_error(), after }]
    }

    #[test]
    fn the_file_has_every_byte_however_they_were_divided() {
        let content = content(CACHED + 2 * PIECE_BYTES + 1);
        for size in [0, 1, CACHED, CACHED + 1, CACHED + PIECE_BYTES - 1, CACHED + PIECE_BYTES, content.len()] {
            for step in [70_001, PIECE_BYTES, usize::MAX] {
                let (file, mut data) = new_file();
                content[..size].chunks(step).for_each(|bytes| data.append(&handle(&file), bytes).unwrap());
                assert!(is_complete(data, &file, &content[..size]), "{size} in steps of {step}");
            }
        }
    }

    #[test]
    fn an_encrypted_file_is_encrypted_through_both_handles() {
        let (folder, keyring) = (tempfile::tempdir().unwrap(), Keyring::new([1; 32]));
        let path = folder.path().join(format!("0.{}.log", keyring.new_salt()));
        let (file, content) = (DataFile::create(&path, Some(&keyring)).unwrap(), content(CACHED + PIECE_BYTES + 1));
        let mut data = DirectWriter::new(path.clone());
        data.append(&file, &content).and_then(|()| data.complete(&file)).unwrap();
        let mut read = vec![0; content.len()];
        DataFile::open(&path, Some(&keyring)).unwrap().read_exact_at(&mut read, 0).unwrap();
        assert!(read == content);
    }

    #[test]
    fn pieces_are_written_directly_wherever_the_file_system_can() {
        let (file, mut data) = new_file();
        let can = rustix::fs::open(file.path(), OFlags::WRONLY | OFlags::DIRECT, rustix::fs::Mode::empty()).is_ok();
        data.append(&handle(&file), &content(CACHED)).unwrap();
        assert!(data.direct.is_none(), "a small file needs no second handle");
        // A write through this handle would fail.
        let read_only = DataFile::open(file.path(), None).unwrap();
        assert_eq!(data.append(&read_only, &content(2 * PIECE_BYTES + 1)).is_ok(), can);
    }

    #[test]
    fn the_page_cache_serves_where_the_file_cannot_be_opened_for_direct_writes() {
        let content = content(CACHED + 6 * PIECE_BYTES + 1);
        for errno in [Errno::INVAL, Errno::MFILE] {
            let (file, mut data) = new_file();
            during(&trouble(Operation::Open, errno, 0), || data.append(&handle(&file), &content)).unwrap();
            assert_eq!((data.direct.is_some(), data.written_back), (false, WRITE_BACK_BYTES));
            assert!(is_complete(data, &file, &content));
        }
    }

    #[test]
    fn a_piece_that_is_refused_for_its_alignment_goes_through_the_page_cache() {
        let content = content(CACHED + 3 * PIECE_BYTES + 1);
        let (file, mut data) = new_file();
        let (first, second) = content.split_at(CACHED + PIECE_BYTES);
        data.append(&handle(&file), first).unwrap();
        data.piece = Some(Piece { buffer: vec![0], padding: 1 });
        data.append(&handle(&file), second).unwrap();
        assert!(is_complete(data, &file, &content));
    }

    #[test]
    fn a_write_that_fails_is_reported_and_not_repeated() {
        let content = content(CACHED + 2 * PIECE_BYTES + 1);
        let write = || {
            let (file, mut data) = new_file();
            data.append(&handle(&file), &content).and_then(|()| data.complete(&handle(&file)))
        };
        assert_eq!(count(Operation::Write, || write().unwrap()), 4, "the beginning, two pieces, the rest");
        for (errno, after) in [Errno::NOSPC, Errno::IO].into_iter().flat_map(|errno| (0..4).map(move |n| (errno, n))) {
            let writes = std::rc::Rc::new(std::cell::Cell::new(0));
            let counted = std::rc::Rc::clone(&writes);
            let note = move || counted.update(|writes| writes + 1);
            let failed =
                faults::amid(Operation::Write, note, || during(&trouble(Operation::Write, errno, after), write));
            assert_eq!((failed.unwrap_err().raw_os_error(), writes.get()), (Some(errno.raw_os_error()), after + 1));
        }
    }
}
