//! The minimum for compressed batches: the receive loop, which also decompresses each frame into one buffer.

use std::hint::black_box;
use std::io;
use std::net::TcpListener;
use std::path::Path;

use super::{LoopRun, receive};
use crate::load::values::Values;

/// Bytes of values in a frame: one block, as Kafka's clients write them.
const BLOCK_BYTES: usize = 64 << 10;

pub(super) fn serve(listener: &TcpListener, dir: &Path) -> io::Result<()> {
    let mut block = vec![0; BLOCK_BYTES];
    receive::serve(listener, dir, frame().len(), |frame| {
        lz4_flex::block::decompress_into(frame, black_box(&mut block)).map(drop).map_err(io::Error::other)
    })
}

/// The bytes of the outcome are those of the values.
pub(super) fn drive(port: u16, loop_pid: u32, total_bytes: u64) -> io::Result<LoopRun> {
    let frames = total_bytes / BLOCK_BYTES as u64;
    Ok(LoopRun { bytes: frames * BLOCK_BYTES as u64, ..receive::send(port, loop_pid, &frame(), frames)? })
}

fn frame() -> Vec<u8> {
    lz4_flex::block::compress(&Values::Json.make().concat()[..BLOCK_BYTES])
}
