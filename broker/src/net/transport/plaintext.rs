//! Plain TCP: `recv` into frames, one `sendmsg` for bytes in memory and the few records among them, `sendfile` for many
//! records. Many records of an encrypted file are read, decrypted and sent.

use std::io::{self, IoSlice};
use std::os::fd::AsFd;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use rustix::io::Errno;
use rustix::net::{SendAncillaryBuffer, send, sendmsg};
use tokio::io::{AsyncRead, AsyncReadExt, Interest, ReadBuf};
use tokio::net::TcpStream;
use weir_os::budget::SLICE_BYTES;

use super::super::cold_read::{Warmth, read_hot};
use super::super::frame_reader::{FrameReader, Want};
use super::super::open_sockets::OpenSocket;
use super::super::outbox::Outbox;
use super::super::response::{Chunk, FileSlice};
use super::super::scratch::{self, PLAINTEXT_OUT_BYTES};
use super::low_water::LowWater;
use super::{Received, known_room, linger};

/// The most chunks of memory in one system call.
const MAX_VECTORS: usize = 32;
/// File slices up to this size are copied: a read costs less than the probes and the pipe that `sendfile` needs, and
/// the rest of the answer leaves in the same system call.
const MAX_COPIED_SLICE_BYTES: u32 = 16 * 1024;

/// A plaintext connection's socket.
#[derive(Debug)]
pub(in super::super) struct PlaintextTransport {
    _socket: OpenSocket,
    stream: TcpStream,
    warmth: Warmth,
    low_water: LowWater,
}

impl PlaintextTransport {
    pub(in super::super) fn new(stream: TcpStream, socket: OpenSocket) -> PlaintextTransport {
        PlaintextTransport { _socket: socket, stream, warmth: Warmth::default(), low_water: LowWater::default() }
    }

    pub(super) fn stream(&self) -> &TcpStream {
        &self.stream
    }

    /// See [`linger`].
    pub(super) async fn linger(&mut self, max_bytes: usize) {
        let _ = self.low_water.wait_for(&self.stream, 0);
        linger(&mut self.stream, max_bytes).await;
    }

    pub(super) fn poll_receive(
        &mut self,
        context: &mut Context<'_>,
        reader: &mut FrameReader,
    ) -> Poll<io::Result<Received>> {
        let received = self.poll_wanted(context, reader);
        if received.is_pending() {
            self.low_water.wait_for(&self.stream, reader.missing_bytes())?;
        }
        received
    }

    fn poll_wanted(&mut self, context: &mut Context<'_>, reader: &mut FrameReader) -> Poll<io::Result<Received>> {
        let received = match reader.want() {
            None => {
                reader.memory().wait(context.waker());
                // Memory that was returned between the check and the wait has woken no task.
                match reader.want() {
                    None => return Poll::Ready(Ok(Received::NoMemory)),
                    Some(_) => return self.poll_wanted(context, reader),
                }
            }
            Some(Want::Scratch) => ready!(scratch::receive(|buffer| self.poll_feed(context, buffer, reader)))?,
            Some(Want::Prefix(most)) => ready!(self.poll_feed(context, &mut [0; 4][..most], reader))?,
            Some(Want::Direct(mut room)) => {
                let received = match pin!(self.stream.read_buf(&mut room)).poll(context) {
                    Poll::Ready(received) => received?,
                    Poll::Pending => {
                        reader.pause();
                        return Poll::Pending;
                    }
                };
                reader.received_directly();
                received
            }
        };
        Poll::Ready(Ok(if received == 0 { Received::End } else { Received::Bytes(received) }))
    }

    fn poll_feed(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut [u8],
        reader: &mut FrameReader,
    ) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(buffer);
        ready!(Pin::new(&mut self.stream).poll_read(context, &mut buffer))?;
        reader.feed(buffer.filled());
        Poll::Ready(Ok(buffer.filled().len()))
    }

    pub(super) fn poll_send(
        &mut self,
        context: &mut Context<'_>,
        outbox: &mut Outbox,
        sent: &mut u64,
    ) -> Poll<io::Result<()>> {
        let turn_ends = *sent + outbox.turn.begin(outbox.memory_bytes());
        while let Some(chunk) = outbox.front() {
            if *sent >= turn_ends {
                outbox.turn.end(context);
                return Poll::Pending;
            }
            let bytes = match chunk {
                Chunk::Records(slice) if slice.length > MAX_COPIED_SLICE_BYTES && slice.file.is_encrypted() => {
                    ready!(self.poll_send_decrypted(context, slice))?
                }
                Chunk::Records(slice) if slice.length > MAX_COPIED_SLICE_BYTES => {
                    let hot = ready!(self.warmth.poll_hot(context, slice))?;
                    let most = if outbox.turn.is_background { hot.min(SLICE_BYTES as u32) } else { hot };
                    ready!(self.poll_try(context, |stream| send_file(stream, slice, most)))?
                }
                _ => ready!(self.poll_send_gathered(context, outbox))?,
            };
            *sent += bytes as u64;
            outbox.advance(bytes);
        }
        Poll::Ready(Ok(()))
    }

    /// Sends the front of a slice of an encrypted file. Zero bytes if it was cold, and has just been read from disk.
    fn poll_send_decrypted(&mut self, context: &mut Context<'_>, slice: &FileSlice) -> Poll<io::Result<usize>> {
        ready!(self.stream.poll_write_ready(context))?;
        // What the socket does not accept is read and decrypted again later, so a connection keeps no buffer.
        let is_small = slice.length as usize <= PLAINTEXT_OUT_BYTES;
        let most = if is_small { PLAINTEXT_OUT_BYTES } else { known_room(&self.stream).max(PLAINTEXT_OUT_BYTES) };
        let sent = scratch::decrypted_out(|room| {
            let most = most.min(room.len());
            let records = match read_hot(slice, &mut room[..most]) {
                Ok(0) => return Poll::Ready(Err(truncated())),
                Ok(read) => &room[..read],
                Err(Errno::AGAIN) => return Poll::Ready(Ok(None)),
                Err(error) => return Poll::Ready(Err(error.into())),
            };
            self.poll_try(context, |stream| Ok(send(stream.as_fd(), records, weir_os::SEND_FLAGS)?)).map_ok(Some)
        });
        match ready!(sent)? {
            Some(sent) => Poll::Ready(Ok(sent)),
            None => self.warmth.poll_warm(context, slice).map_ok(|()| 0),
        }
    }

    /// Sends what [`gather`] finds at the front of the outbox. Zero bytes if a cold slice there has just been read from
    /// disk.
    fn poll_send_gathered(&mut self, context: &mut Context<'_>, outbox: &Outbox) -> Poll<io::Result<usize>> {
        // A full socket is not worth a read.
        ready!(self.stream.poll_write_ready(context))?;
        let sent = scratch::plaintext_out(|room| {
            let gathered = gather(outbox, room)?;
            if gathered.count == 0 {
                return Poll::Ready(Ok(None));
            }
            self.poll_try(context, |stream| gathered.send(stream)).map_ok(Some)
        });
        match (ready!(sent)?, outbox.front()) {
            (None, Some(Chunk::Records(slice))) => self.warmth.poll_warm(context, slice).map_ok(|()| 0),
            (sent, _) => Poll::Ready(Ok(sent.unwrap_or(0))),
        }
    }

    fn poll_try(
        &mut self,
        context: &mut Context<'_>,
        mut attempt: impl FnMut(&TcpStream) -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.stream.poll_write_ready(context))?;
            match self.stream.try_io(Interest::WRITABLE, || attempt(&self.stream)) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                done => return Poll::Ready(done),
            }
        }
    }
}

/// The data for one system call.
struct Gathered<'a> {
    vectors: [IoSlice<'a>; MAX_VECTORS],
    count: usize,
    /// Whether records follow: the kernel then delays the last part to send it with them.
    more: bool,
}

impl<'a> Gathered<'a> {
    fn add(&mut self, bytes: &'a [u8]) {
        self.vectors[self.count] = IoSlice::new(bytes);
        self.count += 1;
    }

    fn send(&self, stream: &TcpStream) -> io::Result<usize> {
        let mut flags = weir_os::SEND_FLAGS;
        flags.set(weir_os::SEND_MORE, self.more);
        let sent = match self.count {
            1 => send(stream.as_fd(), &self.vectors[0], flags),
            _ => sendmsg(stream.as_fd(), &self.vectors[..self.count], &mut SendAncillaryBuffer::default(), flags),
        };
        sent.map_err(io::Error::from)
    }
}

/// Gathers the chunks at the front: up to [`SLICE_BYTES`] of memory, and small slices of files read into `room`. Empty if
/// the first chunk is a slice whose bytes are not in the page cache.
fn gather<'a>(outbox: &'a Outbox, mut room: &'a mut [u8]) -> io::Result<Gathered<'a>> {
    let mut gathered = Gathered { vectors: [IoSlice::new(&[]); MAX_VECTORS], count: 0, more: false };
    let mut memory_left = SLICE_BYTES;
    for chunk in outbox.iter() {
        let bytes = match chunk {
            _ if gathered.count == MAX_VECTORS => {
                gathered.more = true;
                break;
            }
            Chunk::Bytes(bytes) if bytes.len() >= memory_left => {
                gathered.add(&bytes[..memory_left]);
                break;
            }
            Chunk::Bytes(bytes) => {
                memory_left -= bytes.len();
                &bytes[..]
            }
            Chunk::Records(slice) if slice.length <= MAX_COPIED_SLICE_BYTES && slice.length as usize <= room.len() => {
                let (part, rest) = room.split_at_mut(slice.length as usize);
                room = rest;
                match read_hot(slice, part) {
                    Ok(0) => return Err(truncated()),
                    Ok(read) if read < part.len() => {
                        // The rest is cold, or gone; the next call finds out.
                        gathered.add(&part[..read]);
                        break;
                    }
                    Ok(_) => part,
                    Err(Errno::AGAIN) => break,
                    Err(error) => return Err(error.into()),
                }
            }
            Chunk::Records(_) => {
                gathered.more = true;
                break;
            }
        };
        gathered.add(bytes);
    }
    Ok(gathered)
}

/// Sends at most `most` bytes of a file from the page cache. If the file ends before its slice, it was truncated, and
/// the length already sent to the peer is wrong.
fn send_file(stream: &TcpStream, slice: &FileSlice, most: u32) -> io::Result<usize> {
    match slice.file.send_to(stream, slice.position, most as usize)? {
        0 => Err(truncated()),
        sent => Ok(sent),
    }
}

fn truncated() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the log was truncated while it was being sent")
}
