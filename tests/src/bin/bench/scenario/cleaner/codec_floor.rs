//! The bare loop of compaction with a codec: the time in the codec that no cleaner can avoid.
//!
//! It decompresses each batch once, because the keys are inside, and compresses what stays of each batch that loses
//! records. It reads and writes no file, checks no CRC, and knows the replaced records beforehand.

use std::io;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use weir_protocol::compression::compress_at_level;
use weir_protocol::records::{BatchHeader, RecordBuffer};

use super::dirty_log::Shape;

/// The level of both cleaners: zstd's default.
const LEVEL: i32 = 3;

/// The CPU-seconds of the loop over a log of this shape.
pub(super) fn cpu_seconds(shape: Shape) -> io::Result<f64> {
    let (mut buffer, mut out) = (RecordBuffer::default(), Vec::new());
    let (mut used, mut offset) = (Duration::ZERO, 0);
    shape.for_each_batch(0, |batch| {
        let batch = batch.build().map_err(io::Error::other)?;
        let header = BatchHeader::parse(&batch).map_err(io::Error::other)?;
        let count = header.records_count.unsigned_abs() as usize;
        let staying = (offset..).take(count).filter(|offset| !shape.is_replaced(*offset)).count();
        offset += count as u64;

        let before = thread_cpu_time()?;
        let records = buffer.unpack(&header, &batch, usize::MAX).map_err(io::Error::other)?;
        if staying < count {
            // All records have the same size and the same kind of content.
            let left = &records[..records.len() * staying / count];
            out.clear();
            compress_at_level(shape.codec, Some(LEVEL), left, &mut out).map_err(io::Error::other)?;
        }
        used += thread_cpu_time()? - before;
        Ok(())
    })?;
    Ok(used.as_secs_f64())
}

fn thread_cpu_time() -> io::Result<Duration> {
    clock_gettime(ClockId::ThreadCPUTime).try_into().map_err(io::Error::other)
}
