//! LZ4 frames as Kafka's `Lz4BlockOutputStream` writes them: independent blocks of 64 KiB, no checksums but the header's.
//!
//! Reads any frame, with or without block and content checksums and content size, and several in a row.

use super::{Codec, CompressionError};
use lz4_flex::frame::{BlockMode, BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use std::io::{self, BufRead, Read, Write};

const CODEC: Codec = Codec::Lz4;

pub(super) fn writer<W: Write>(out: W) -> FrameEncoder<W> {
    let frame = FrameInfo::new().block_size(BlockSize::Max64KB).block_mode(BlockMode::Independent);
    FrameEncoder::with_frame_info(frame, out)
}

/// Ends the frame. Without the flush, the header of a single block would get its size, which Kafka's does not have.
pub(super) fn finish<W: Write>(mut writer: FrameEncoder<W>) -> io::Result<W> {
    writer.flush()?;
    Ok(writer.finish()?)
}

/// Checks that Kafka's Java client can read `data` (`Lz4BlockInputStream`): it must be one frame of independent blocks,
/// with nothing after the end mark. The blocks themselves are checked when they are decompressed.
///
/// ```text
/// 0  magic 04 22 4d 18
/// 4  flags: 7-6 version, 5 independent blocks, 4 block checksums, 3 content size, 2 content checksum, 0 dictionary id
/// 5  largest block
/// 6  content size u64, dictionary id u32 if flagged; checksum of the header u8
/// .  blocks: size u32 LE, its highest bit set if the data is not compressed; the data; a checksum u32 if flagged
/// .  size 0; a checksum u32 of the content if flagged
/// ```
pub(super) fn check_portable(data: &[u8]) -> Result<(), CompressionError> {
    const MAGIC: [u8; 4] = 0x184d_2204u32.to_le_bytes();
    const CHECKSUM_BYTES: usize = 4;
    let truncated = || CompressionError::Truncated { codec: CODEC };
    let corrupt = |reason: &str| CompressionError::corrupt(CODEC, reason);
    let &[m0, m1, m2, m3, flags, _, ref rest @ ..] = data else { return Err(truncated()) };
    if [m0, m1, m2, m3] != MAGIC {
        return Err(corrupt("no LZ4 frame"));
    }
    let has = |bit: u8| flags & 1 << bit != 0;
    if !has(5) {
        return Err(corrupt("linked blocks, which Kafka's consumers cannot read; producers write independent ones"));
    }
    if has(0) {
        return Err(corrupt("it needs a dictionary"));
    }
    let mut rest = rest.get(if has(3) { 8 + 1 } else { 1 }..).ok_or_else(truncated)?;
    loop {
        let (size, after) = rest.split_first_chunk::<4>().ok_or_else(truncated)?;
        let size = (u32::from_le_bytes(*size) & (u32::MAX >> 1)) as usize;
        let checksum_bytes = if has(if size == 0 { 2 } else { 4 }) { CHECKSUM_BYTES } else { 0 };
        rest = after.get(size + checksum_bytes..).ok_or_else(truncated)?;
        if size == 0 {
            return if rest.is_empty() { Ok(()) } else { Err(corrupt("bytes after the end of the frame")) };
        }
    }
}

/// Reads frames in a row. Holds two blocks of the size that a frame asks for, 4 MiB at most (and three if they are linked).
pub(super) struct Reader<'a>(FrameDecoder<Input<'a>>);

impl<'a> Reader<'a> {
    pub(super) fn new(data: &'a [u8]) -> Self {
        Self(FrameDecoder::new(Input { rest: data, overrun: false }))
    }

    pub(super) fn read(&mut self, out: &mut [u8]) -> Result<usize, CompressionError> {
        loop {
            let block = match self.0.fill_buf() {
                Ok(block) => block,
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                    return Err(CompressionError::Truncated { codec: CODEC });
                }
                Err(error) => return Err(CompressionError::corrupt(CODEC, error)),
            };
            let len = block.len().min(out.len());
            out[..len].copy_from_slice(&block[..len]);
            self.0.consume(len);
            let input = self.0.get_ref();
            match (len, input.overrun, input.rest.is_empty()) {
                // The decoder takes the end of input for the end of a frame.
                (_, true, _) => return Err(CompressionError::Truncated { codec: CODEC }),
                // Between two frames.
                (0, false, false) => {}
                _ => return Ok(len),
            }
        }
    }
}

/// A slice that records whether a reader asked for more than it holds.
struct Input<'a> {
    rest: &'a [u8],
    overrun: bool,
}

impl Read for Input<'_> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        let len = buf.len().min(self.rest.len());
        let (head, rest) = self.rest.split_at(len);
        buf[..len].copy_from_slice(head);
        self.rest = rest;
        self.overrun |= len < buf.len();
        Ok(len)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{compress, decompress};
    use super::*;

    /// `printf hello | lz4 -c --no-frame-crc -B4 -BI`; the frame header is the one that Kafka's Java producer writes.
    const HELLO: &[u8] =
        &[0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82, 5, 0, 0, 0x80, b'h', b'e', b'l', b'l', b'o', 0, 0, 0, 0];

    #[test]
    fn writes_the_frame_that_kafka_writes() {
        assert_eq!(compress(CODEC, b"hello").unwrap(), HELLO);
    }

    #[test]
    fn reads_frames_with_every_checksum_and_size_flag() {
        let data: Vec<u8> = (0..300_000u32).map(|i| (i / 100) as u8).collect();
        for mode in [BlockMode::Independent, BlockMode::Linked] {
            for (content, block) in [(false, false), (true, false), (false, true), (true, true)] {
                let info = FrameInfo::new()
                    .block_mode(mode)
                    .content_checksum(content)
                    .block_checksums(block)
                    .content_size(content.then_some(data.len() as u64));
                let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
                encoder.write_all(&data).unwrap();
                assert_eq!(decompress(CODEC, &encoder.finish().unwrap(), data.len()).unwrap(), data);
            }
        }
    }

    #[test]
    fn one_frame_of_independent_blocks_is_portable_with_every_checksum_and_size_flag() {
        let data: Vec<u8> = (0..300_000u32).map(|i| (i / 100) as u8).collect();
        let frame = |mode, content: bool, block| {
            let size = content.then_some(data.len() as u64);
            let info =
                FrameInfo::new().block_mode(mode).content_checksum(content).block_checksums(block).content_size(size);
            let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
            encoder.write_all(&data).unwrap();
            encoder.finish().unwrap()
        };
        for (content, block) in [(false, false), (true, false), (false, true), (true, true)] {
            let good = frame(BlockMode::Independent, content, block);
            assert_eq!(check_portable(&good), Ok(()));
            for cut in 0..100 {
                let cut = good.len() * cut / 100;
                assert_eq!(check_portable(&good[..cut]), Err(CompressionError::Truncated { codec: CODEC }), "{cut}");
            }
            assert!(check_portable(&[&good[..], HELLO].concat()).unwrap_err().to_string().contains("after the end"));
            let linked = check_portable(&frame(BlockMode::Linked, content, block)).unwrap_err();
            assert!(linked.to_string().contains("linked blocks"), "{linked}");
        }
    }

    #[test]
    fn a_frame_without_its_end_mark_is_truncated() {
        let without_end = &HELLO[..HELLO.len() - 4];
        assert_eq!(decompress(CODEC, without_end, 100), Err(CompressionError::Truncated { codec: CODEC }));
        assert_eq!(decompress(CODEC, &[], 100), Err(CompressionError::Truncated { codec: CODEC }));
    }
}
