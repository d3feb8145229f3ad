//! Avro's container file.
//!
//! ```text
//! "Obj" 1 | map of metadata | marker (16) | { count of records | length | compressed records | marker }*
//! ```

use std::io::{Read, Write};

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use weir_schema::avro::{Cursor, write_bytes, write_long};

use super::{Datum, Shape, Unreadable};

const MAGIC: &[u8] = b"Obj\x01";
/// A random marker serves only readers that begin in the middle of a file, and manifests are read whole.
const MARKER: &[u8; 16] = b"\x9c\x1e\xd7\x42weir\xf0\x6b\x83\x25\xae\x59\x0d\xc4";
/// The uncompressed size at which the writer ends a block.
const BLOCK_BYTES: usize = 256 << 10;
/// Limits after decompression. Java ends a manifest at 8 MiB, compressed.
const MAX_BLOCK_BYTES: usize = 32 << 20;
const MAX_FILE_BYTES: usize = 256 << 20;

/// Calls `each` with the records of `file`, decoded by the file's own schema.
pub(crate) fn read(file: &[u8], each: &mut dyn FnMut(&Datum<'_>) -> Result<(), Unreadable>) -> Result<(), Unreadable> {
    let mut file = Cursor::of_file(file.strip_prefix(MAGIC).ok_or(Unreadable::Malformed("header"))?);
    let mut schema = &b""[..];
    let mut codec = &b"null"[..];
    file.items(|pair| -> Result<(), Unreadable> {
        match (pair.bytes()?, pair.bytes()?) {
            (b"avro.schema", value) => schema = value,
            (b"avro.codec", value) => codec = value,
            _ => {}
        }
        Ok(())
    })?;
    let shape = Shape::parse(schema)?;
    let marker = file.take(MARKER.len())?;
    let mut bytes_left = MAX_FILE_BYTES;
    while file.bytes_left() > 0 {
        let count = file.length()?;
        let block = decompress(codec, file.bytes()?)?;
        bytes_left = bytes_left.checked_sub(block.len()).ok_or(Unreadable::TooLarge)?;
        let mut records = Cursor::of_file(&block);
        (0..count).try_for_each(|_| each(&Datum::read(&mut records, &shape)?))?;
        if records.bytes_left() > 0 || file.take(MARKER.len())? != marker {
            return Err(Unreadable::Malformed("block"));
        }
    }
    Ok(())
}

const DAMAGED: Unreadable = Unreadable::Malformed("compression");

fn decompress(codec: &[u8], block: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let stream: Box<dyn Read> = match codec {
        b"null" => Box::new(block),
        b"deflate" => Box::new(DeflateDecoder::new(block)),
        b"zstandard" => Box::new(zstd::Decoder::with_buffer(block).or(Err(DAMAGED))?),
        b"snappy" => return decompress_snappy(block),
        other => return Err(Unreadable::Codec(String::from_utf8_lossy(other).into())),
    };
    let mut plain = Vec::new();
    stream.take(MAX_BLOCK_BYTES as u64 + 1).read_to_end(&mut plain).or(Err(DAMAGED))?;
    if plain.len() > MAX_BLOCK_BYTES { Err(Unreadable::TooLarge) } else { Ok(plain) }
}

/// Snappy's blocks end with the CRC-32 of their content.
fn decompress_snappy(block: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let (block, checksum) = block.split_last_chunk().ok_or(DAMAGED)?;
    if snap::raw::decompress_len(block).or(Err(DAMAGED))? > MAX_BLOCK_BYTES {
        return Err(Unreadable::TooLarge);
    }
    let plain = snap::raw::Decoder::new().decompress_vec(block).or(Err(DAMAGED))?;
    let mut crc = flate2::Crc::new();
    crc.update(&plain);
    if crc.sum() == u32::from_be_bytes(*checksum) { Ok(plain) } else { Err(DAMAGED) }
}

/// Writes a file with deflate, the codec that every reader has.
pub(crate) struct Writer {
    file: Vec<u8>,
    block: Vec<u8>,
    count: i64,
}

impl Writer {
    pub(crate) fn new(schema: &str, metadata: &[(&str, &str)]) -> Self {
        let own = [("avro.schema", schema), ("avro.codec", "deflate")];
        let mut file = MAGIC.to_vec();
        write_long((own.len() + metadata.len()) as i64, &mut file);
        for (key, value) in own.iter().chain(metadata) {
            write_bytes(key.as_bytes(), &mut file);
            write_bytes(value.as_bytes(), &mut file);
        }
        write_long(0, &mut file);
        file.extend(MARKER);
        Self { file, block: Vec::new(), count: 0 }
    }

    /// Begins a record, and returns the buffer to which the caller appends its fields.
    pub(crate) fn record(&mut self) -> &mut Vec<u8> {
        if self.block.len() >= BLOCK_BYTES {
            self.end_block();
        }
        self.count += 1;
        &mut self.block
    }

    pub(crate) fn finish(mut self) -> Vec<u8> {
        if self.count > 0 {
            self.end_block();
        }
        self.file
    }

    fn end_block(&mut self) {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
        let compressed = encoder.write_all(&self.block).and_then(|()| encoder.finish()).expect("a Vec takes any write");
        write_long(self.count, &mut self.file);
        write_bytes(&compressed, &mut self.file);
        self.file.extend(MARKER);
        self.block.clear();
        self.count = 0;
    }
}
