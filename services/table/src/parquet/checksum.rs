//! The checksum by which our files are known. Parquet has none for its footer, and the library writes none for pages, so
//! a merge would turn a flipped bit into a wrong value of a sound file.
//!
//! The footer has the property `weir.checksum` = `weir-1-crc32:` and eight hexadecimal digits, which cover all other
//! bytes of the file. No name and no value follows the properties, so the digits are found without parsing anything.

use std::ops::Range;

use parquet::file::metadata::KeyValue;
use weir_os::budget::{self, SLICE_BYTES};

use super::ParquetError;

const MARK: &str = "weir-1-crc32:";
const DIGITS: usize = 8;

/// The property, with room for the digits.
pub(super) fn blank() -> KeyValue {
    KeyValue::new("weir.checksum".to_owned(), format!("{MARK}{:DIGITS$}", ""))
}

pub(super) fn fill_in(file: &mut [u8]) {
    let (place, digits) = compute(file).expect("the footer has the property");
    file[place].copy_from_slice(digits.as_bytes());
}

pub(super) fn verify(file: &[u8]) -> Result<(), ParquetError> {
    let (place, digits) = compute(file).ok_or(ParquetError::Foreign)?;
    if &file[place] == digits.as_bytes() { Ok(()) } else { Err(ParquetError::Damaged) }
}

/// The place of the digits, and their right value.
fn compute(file: &[u8]) -> Option<(Range<usize>, String)> {
    let start = memchr::memmem::rfind(file, MARK.as_bytes())? + MARK.len();
    let mut crc = flate2::Crc::new();
    for slice in file[..start].chunks(SLICE_BYTES) {
        budget::give_way();
        crc.update(slice);
    }
    crc.update(file.get(start + DIGITS..)?);
    Some((start..start + DIGITS, format!("{:0DIGITS$x}", crc.sum())))
}
