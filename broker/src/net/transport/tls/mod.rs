//! TLS on a socket. The connection shares the thread's large buffers instead of owning small ones.
//!
//! Receiving: one `recv` fills the thread's buffer with many records. Each is decrypted and copied once into its frame;
//! only an incomplete record stays with the connection. Sending: chunks and file contents are encrypted into another buffer
//! of the thread, which is sent at once; only bytes that the socket did not accept stay with the connection.

mod session;

use std::io::{self, Read};
use std::os::fd::AsFd;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use rustix::io::Errno;
use rustix::net::{SendFlags, send};
use rustls::pki_types::CertificateDer;
use rustls::{ContentType, HandshakeKind, ServerConfig};
use tokio::io::{AsyncRead, Interest, ReadBuf};
use tokio::net::TcpStream;

use super::low_water::LowWater;
use super::{Received, known_room, linger};
use crate::net::buffer_pool;
use crate::net::cold_read::{Warmth, read_hot};
use crate::net::frame_reader::FrameReader;
use crate::net::open_sockets::OpenSocket;
use crate::net::outbox::Outbox;
use crate::net::response::Chunk;
use crate::net::scratch::{self, MAX_TLS_SEND_BYTES};
use crate::net::tls_config::Handshakes;
use session::Session;

/// The most bytes of key updates and tickets that a peer can make this side queue before it reads them.
const MAX_PROVOKED_BYTES: usize = 256 * 1024;

/// The reason why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub(in crate::net) enum HandshakeError {
    #[error("plaintext on a TLS port; the client needs security.protocol=SSL or SASL_SSL")]
    NotTls,
    #[error("no rule of ssl.principal.mapping.rules matches the client's name {0:?}")]
    NoRule(String),
    #[error("the peer closed the connection")]
    PeerClosed,
    #[error("the broker stops")]
    BrokerStops,
    #[error(
        "it is closed to make room for another connection: there are too many (max.connections), or too many \
         unfinished handshakes"
    )]
    MakesWay,
    #[error("it took too long")]
    TimedOut,
    #[error("{0}")]
    Tls(rustls::Error),
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl HandshakeError {
    /// Whether one side just ended the connection before the handshake was complete.
    pub(in crate::net) fn is_broken_off(&self) -> bool {
        matches!(self, Self::PeerClosed | Self::BrokerStops | Self::MakesWay)
    }
}

/// Result of encrypting.
#[derive(Clone, Copy, Debug, Default)]
struct Sealed {
    /// Bytes of plaintext.
    content_bytes: usize,
    /// Bytes of their records.
    record_bytes: usize,
}

/// A TLS connection's socket and session.
pub(in crate::net) struct TlsTransport {
    _socket: OpenSocket,
    stream: TcpStream,
    session: Session,
    /// An incomplete received record.
    incoming: BytesMut,
    /// Encrypted records that the socket has not accepted.
    outgoing: BytesMut,
    /// Bytes that the peer's records have added to `outgoing` since that was empty.
    provoked_bytes: usize,
    warmth: Warmth,
    low_water: LowWater,
    peer_closed: bool,
    /// The first byte that was received.
    first_byte: Option<u8>,
}

impl TlsTransport {
    pub(in crate::net) fn new(
        stream: TcpStream,
        socket: OpenSocket,
        config: Arc<ServerConfig>,
    ) -> Result<TlsTransport, rustls::Error> {
        let session = Session::new(config)?;
        Ok(TlsTransport {
            _socket: socket,
            stream,
            session,
            incoming: BytesMut::new(),
            outgoing: BytesMut::new(),
            provoked_bytes: 0,
            warmth: Warmth::default(),
            low_water: LowWater::default(),
            peer_closed: false,
            first_byte: None,
        })
    }

    /// Drives the handshake. Afterwards `reader` contains the requests that arrived with its end.
    pub(in crate::net) fn poll_handshake(
        &mut self,
        context: &mut Context<'_>,
        reader: &mut FrameReader,
    ) -> Poll<Result<(), HandshakeError>> {
        loop {
            let unsent = self.poll_outgoing(context)?.is_pending();
            if self.session.is_established() {
                return if unsent { Poll::Pending } else { Poll::Ready(Ok(())) };
            }
            match ready!(self.poll_receive(context, reader)) {
                Ok(Received::End) => return Poll::Ready(Err(HandshakeError::PeerClosed)),
                Ok(_) => {}
                Err(error) => return Poll::Ready(Err(handshake_error(error, self.first_byte))),
            }
        }
    }

    pub(in crate::net::transport) fn is_worn_out(&self) -> bool {
        self.session.is_worn_out()
    }

    /// The mapped name of the client, once the handshake with these settings is complete.
    pub(in crate::net) fn client_name(&self, settings: &Handshakes) -> Result<Option<String>, HandshakeError> {
        let is_resumed = self.session.handshake().handshake_kind() == Some(HandshakeKind::Resumed);
        settings.client_name(self.peer_certificates(), is_resumed)
    }

    pub(in crate::net::transport) fn stream(&self) -> &TcpStream {
        &self.stream
    }

    pub(in crate::net::transport) fn peer_certificates(&self) -> &[CertificateDer<'static>] {
        self.session.handshake().peer_certificates().unwrap_or_default()
    }

    pub(in crate::net::transport) fn poll_receive(
        &mut self,
        context: &mut Context<'_>,
        reader: &mut FrameReader,
    ) -> Poll<io::Result<Received>> {
        if self.peer_closed {
            return Poll::Ready(Ok(Received::End));
        }
        if !reader.has_memory() {
            reader.memory().wait(context.waker());
            if !reader.has_memory() {
                return Poll::Ready(Ok(Received::NoMemory));
            }
        }
        scratch::ciphertext_in(|buffer| {
            let kept = self.incoming.len();
            if kept == buffer.len() {
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, "a TLS message without end")));
            }
            let mut room = ReadBuf::new(&mut buffer[kept..]);
            if Pin::new(&mut self.stream).poll_read(context, &mut room)?.is_pending() {
                reader.pause();
                // A record is longer than its content.
                self.low_water.wait_for(&self.stream, reader.missing_bytes().saturating_sub(kept))?;
                return Poll::Pending;
            }
            let received = room.filled().len();
            if received == 0 {
                return Poll::Ready(Ok(Received::End));
            }
            self.first_byte.get_or_insert(buffer[kept]);
            buffer[..kept].copy_from_slice(&self.incoming);
            let filled = kept + received;
            let used = self.process(&mut buffer[..filled], reader)?;
            self.incoming = BytesMut::from(&buffer[used..filled]);
            Poll::Ready(Ok(Received::Bytes(received)))
        })
    }

    /// Feeds the content of the complete records at the front of `records` to `reader`. Returns their length.
    fn process(&mut self, records: &mut [u8], reader: &mut FrameReader) -> io::Result<usize> {
        let unsent = self.outgoing.len();
        let opened = self.session.decrypt(records, &mut self.outgoing, |data| reader.feed(data));
        let opened = opened.inspect_err(|_| self.send_last())?;
        self.peer_closed = opened.is_closed;
        self.provoked_bytes += self.outgoing.len() - unsent;
        if self.provoked_bytes > MAX_PROVOKED_BYTES {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the peer sends requests and reads no responses"));
        }
        Ok(opened.used)
    }

    /// Sends the records that end the session, as far as the socket accepts them at once.
    fn send_last(&mut self) {
        let last = std::mem::take(&mut self.outgoing);
        let _ = send(self.stream.as_fd(), &last, weir_os::SEND_FLAGS | SendFlags::DONTWAIT);
    }

    /// See [`linger`].
    pub(in crate::net) async fn linger(&mut self, max_bytes: usize) {
        let _ = self.low_water.wait_for(&self.stream, 0);
        linger(&mut self.stream, max_bytes).await;
    }

    pub(in crate::net::transport) fn is_sent(&self) -> bool {
        self.outgoing.is_empty()
    }

    pub(in crate::net::transport) fn poll_send(
        &mut self,
        context: &mut Context<'_>,
        outbox: &mut Outbox,
        sent: &mut u64,
    ) -> Poll<io::Result<()>> {
        let turn_ends = *sent + outbox.turn.begin(outbox.memory_bytes());
        loop {
            ready!(self.poll_outgoing(context))?;
            if outbox.is_empty() {
                return Poll::Ready(Ok(()));
            }
            if *sent >= turn_ends {
                outbox.turn.end(context);
                return Poll::Pending;
            }
            *sent += ready!(self.poll_encrypt(context, outbox))? as u64;
        }
    }

    /// Encrypts the front of the outbox and offers it to the socket. Returns the number of bytes; zero if a cold slice
    /// there was read from disk instead.
    fn poll_encrypt(&mut self, context: &mut Context<'_>, outbox: &mut Outbox) -> Poll<io::Result<usize>> {
        let gathered = scratch::ciphertext_out(|ciphertext| {
            let Sealed { content_bytes, record_bytes } =
                scratch::plaintext_out(|plaintext| self.fill(outbox, plaintext, ciphertext))?;
            if record_bytes > 0 {
                self.offer(&ciphertext[..record_bytes])?;
            }
            io::Result::Ok(content_bytes)
        })?;
        if gathered == 0
            && let Some(Chunk::Records(slice)) = outbox.front()
        {
            ready!(self.warmth.poll_warm(context, slice))?;
        }
        Poll::Ready(Ok(gathered))
    }

    /// Fills `ciphertext` from the outbox, for one system call. The content passes through `plaintext`, which is small
    /// enough to stay in the processor's cache.
    fn fill(&mut self, outbox: &mut Outbox, plaintext: &mut [u8], ciphertext: &mut [u8]) -> io::Result<Sealed> {
        let (mut all, mut limit) = (Sealed::default(), None);
        loop {
            let taken = match gather(outbox, plaintext) {
                Ok(taken) if taken > 0 => taken,
                Err(error) if all.content_bytes == 0 => return Err(error),
                // The next call meets an error again, when the records before it are sent.
                _ => return Ok(all),
            };
            let room = &mut ciphertext[all.record_bytes..];
            all.record_bytes += self.session.encrypt(&mut self.incoming, &plaintext[..taken], room)?;
            all.content_bytes += taken;
            if taken < plaintext.len() || all.content_bytes + taken > *limit.get_or_insert_with(|| self.send_limit()) {
                return Ok(all);
            }
        }
    }

    /// The most plaintext for one system call. Large calls cost less for each byte, but the connection has to keep what the
    /// socket does not accept. So the limit is the room that the socket is known to have.
    fn send_limit(&self) -> usize {
        known_room(&self.stream).min(MAX_TLS_SEND_BYTES)
    }

    /// Sends as much as the socket accepts now, and keeps the rest.
    fn offer(&mut self, records: &[u8]) -> io::Result<()> {
        let attempt = || Ok(send(self.stream.as_fd(), records, weir_os::SEND_FLAGS)?);
        let sent = match self.stream.try_io(Interest::WRITABLE, attempt) {
            Ok(sent) => sent,
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => 0,
            Err(error) => return Err(error),
        };
        if sent < records.len() {
            self.outgoing = buffer_pool::take(records.len() - sent);
            self.outgoing.extend_from_slice(&records[sent..]);
        }
        Ok(())
    }

    fn poll_outgoing(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.outgoing.is_empty() {
            ready!(self.stream.poll_write_ready(context))?;
            let attempt = || Ok(send(self.stream.as_fd(), &self.outgoing, weir_os::SEND_FLAGS)?);
            match self.stream.try_io(Interest::WRITABLE, attempt) {
                Ok(sent) => self.outgoing.advance(sent),
                Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
        self.provoked_bytes = 0;
        if self.outgoing.capacity() > 0 {
            buffer_pool::give_back(std::mem::take(&mut self.outgoing));
        }
        Poll::Ready(Ok(()))
    }

    pub(in crate::net::transport) fn close(&mut self) {
        if self.outgoing.is_empty() {
            self.session.close(&mut self.incoming, &mut self.outgoing);
            self.send_last();
        }
    }
}

/// Moves chunks from the front of the outbox into `plaintext`, up to a cold slice. One record for many chunks costs
/// less than one for each, and wears the key out later. An error is returned only if its chunk is the first, so that
/// the chunks before it are sent.
fn gather(outbox: &mut Outbox, plaintext: &mut [u8]) -> io::Result<usize> {
    let mut gathered = 0;
    while gathered < plaintext.len()
        && let Some(chunk) = outbox.front()
    {
        let room = &mut plaintext[gathered..];
        let taken = match chunk {
            Chunk::Bytes(bytes) => Read::read(&mut &bytes[..], room)?,
            Chunk::Records(slice) => match read_hot(slice, room) {
                Ok(read) if read > 0 => read,
                Err(Errno::AGAIN) => break,
                _ if gathered > 0 => break,
                Ok(_) => {
                    let reason = "the log was truncated while it was being sent";
                    return Err(io::Error::new(io::ErrorKind::UnexpectedEof, reason));
                }
                Err(error) => return Err(error.into()),
            },
        };
        outbox.advance(taken);
        gathered += taken;
    }
    Ok(gathered)
}

/// A stream of TLS begins with a handshake record, and one of Kafka's protocol with a small length.
fn handshake_error(error: io::Error, first_byte: Option<u8>) -> HandshakeError {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(_) if first_byte != Some(ContentType::Handshake.into()) => HandshakeError::NotTls,
        Some(error) => HandshakeError::Tls(error.clone()),
        None => HandshakeError::Io(error),
    }
}
