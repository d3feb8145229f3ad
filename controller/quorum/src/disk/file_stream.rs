//! Reads or writes a segment or a snapshot from its beginning to its end, whether or not it is encrypted.

use std::io::{self, IoSliceMut, Read, Write};

use weir_storage::data_file::DataFile;

/// A file, and the position of the next byte.
pub(super) struct FileStream {
    file: DataFile,
    position: u64,
}

impl FileStream {
    pub(super) fn new(file: DataFile) -> Self {
        Self { file, position: 0 }
    }

    pub(super) fn file(&self) -> &DataFile {
        &self.file
    }
}

impl Read for FileStream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(&mut [IoSliceMut::new(buffer)], self.position)?;
        self.position += read as u64;
        Ok(read)
    }
}

impl Write for FileStream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_all_at(bytes, self.position)?;
        self.position += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
