//! The minimum for consume: answer each request with `sendfile` of cached file pages to a socket, from each file as
//! much as a fetch gives a partition.
//!
//! Nothing is sent without a request, as with a broker: a socket that always has more to send passes half of its work
//! to the receiver.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::ops::Range;
use std::path::Path;
use std::time::Instant;

use rand::Rng;
use rustix::net::SendFlags;

use super::LoopRun;
use weir_tests::usage;

/// Number of files, sent from in turn as four partitions are.
const FILES: usize = 4;
/// Limit on the size of all files together; a run that sends more starts again at their beginnings.
const FILES_BYTES: u64 = 1_000_000_000;
/// Size of one write: a full batch of 64 KiB, which has 63 records of 1 KiB with their headers. Files are written as a
/// broker writes them, in turn and a batch at a time, because the writes determine how large the pages of the cache
/// are, and with that the cost of sending.
const BATCH_BYTES: usize = 61 + 63 * 1031;

/// Writes the files that are sent; this is not measured.
pub(super) fn prepare(dir: &Path, total_bytes: u64) -> io::Result<()> {
    let mut files = Vec::with_capacity(FILES);
    for index in 0..FILES {
        files.push(File::create(dir.join(format!("{index}.log")))?);
    }
    let mut batch = vec![0; BATCH_BYTES];
    rand::rng().fill_bytes(&mut batch);
    let batches = total_bytes.min(FILES_BYTES) / BATCH_BYTES as u64;
    for (_, index) in (0..batches).zip((0..FILES).cycle()) {
        files[index].write_all(&batch)?;
    }
    Ok(())
}

/// Answers requests; `send` sends one piece of a file.
pub(super) fn serve(
    listener: &TcpListener,
    dir: &Path,
    piece_bytes: usize,
    total_bytes: u64,
    mut send: impl FnMut(&TcpStream, &File, Range<u64>) -> io::Result<()>,
) -> io::Result<()> {
    let mut files = Vec::with_capacity(FILES);
    for index in 0..FILES {
        let file = File::open(dir.join(format!("{index}.log")))?;
        let length = file.metadata()?.len();
        files.push((file, length, 0_u64));
    }
    let (mut stream, _) = listener.accept()?;
    stream.set_nodelay(true)?;
    let mut left = total_bytes;
    while left > 0 {
        stream.read_exact(&mut [0])?;
        let mut pieces = Vec::with_capacity(FILES);
        for (file, length, position) in &mut files {
            if position == length {
                *position = 0;
            }
            let piece = left.min(*length - *position).min(piece_bytes as u64);
            pieces.push((&*file, *position..*position + piece));
            *position += piece;
            left -= piece;
        }
        let answer: u64 = pieces.iter().map(|(_, piece)| piece.end - piece.start).sum();
        rustix::net::send(&stream, &answer.to_be_bytes(), SendFlags::MORE)?;
        for (file, piece) in pieces {
            send(&stream, file, piece)?;
        }
    }
    Ok(())
}

pub(super) fn send(stream: &TcpStream, file: &File, mut piece: Range<u64>) -> io::Result<()> {
    while !piece.is_empty() {
        let most = (piece.end - piece.start) as usize;
        if rustix::fs::sendfile(stream, file, Some(&mut piece.start), most)? == 0 {
            return Err(io::Error::other("the file became shorter"));
        }
    }
    Ok(())
}

pub(super) fn drive(port: u16, loop_pid: u32, piece_bytes: usize, total_bytes: u64) -> io::Result<LoopRun> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_nodelay(true)?;
    let mut buffer = vec![0; piece_bytes];
    let cpu_before = usage::cpu_seconds(loop_pid)?;
    let started = Instant::now();
    let mut received = 0;
    while received < total_bytes {
        stream.write_all(&[1])?;
        let mut answer = [0; size_of::<u64>()];
        stream.read_exact(&mut answer)?;
        let mut left = u64::from_be_bytes(answer);
        received += left;
        while left > 0 {
            let most = left.min(piece_bytes as u64) as usize;
            match stream.read(&mut buffer[..most])? {
                0 => return Err(io::Error::other("the loop ended early")),
                count => left -= count as u64,
            }
        }
    }
    Ok(LoopRun {
        cpu_seconds: usage::cpu_seconds(loop_pid)? - cpu_before,
        seconds: started.elapsed().as_secs_f64(),
        bytes: received,
        acknowledgement: None,
        end_to_end: None,
    })
}
