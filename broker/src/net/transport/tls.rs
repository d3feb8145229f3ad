//! TLS on rustls' unbuffered connection, which shares the thread's large buffers instead of owning small ones.
//!
//! Receiving: one `recv` fills the thread's buffer with many records. Each is decrypted and copied once into its frame;
//! only an incomplete record stays with the connection. Sending: chunks and file contents are gathered in the thread's
//! buffer and encrypted into a larger one, which is sent at once; only bytes that the socket did not accept stay with the
//! connection.

use std::io;
use std::os::fd::AsFd;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use rustix::io::Errno;
use rustix::net::sockopt::socket_send_buffer_size;
use rustix::net::{SendFlags, send};
use rustls::pki_types::CertificateDer;
use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, EncodeError, UnbufferedStatus};
use rustls::{ContentType, HandshakeKind, ServerConfig, SupportedCipherSuite};
use tokio::io::{AsyncRead, AsyncReadExt, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::super::buffer_pool;
use super::super::cold_read::{Warmth, read_hot};
use super::super::frame_reader::FrameReader;
use super::super::open_sockets::OpenSocket;
use super::super::outbox::Outbox;
use super::super::response::Chunk;
use super::super::scratch::{self, MAX_RECORD_OVERHEAD_BYTES, MAX_TLS_SEND_BYTES};
use super::super::tls_config::Handshakes;
use super::Received;

/// Bytes that one connection sends before others have their turn.
const SEND_TURN_BYTES: u64 = 1024 * 1024;
/// The socket's send buffer is at least this many times a system call that sends more than one buffer of plaintext.
const SHARE_OF_SEND_BUFFER: usize = 4;
/// Content of a full TLS record.
const RECORD_CONTENT_BYTES: usize = 16 * 1024;
/// Time for which input is discarded after the last record is sent, so that the peer can read that record.
const LINGER: Duration = Duration::from_millis(500);
/// The most bytes of key updates and tickets that a peer can make this side queue before it reads them.
const MAX_UNSENT_BYTES: usize = 256 * 1024;

/// The reason why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub(in super::super) enum HandshakeError {
    #[error("plaintext on a TLS port; the client needs security.protocol=SSL or SASL_SSL")]
    NotTls,
    #[error("no rule of ssl.principal.mapping.rules matches the client's name {0:?}")]
    NoRule(String),
    #[error("the peer closed the connection")]
    PeerClosed,
    #[error("the broker stops")]
    BrokerStops,
    #[error("it makes way for another broker's connection (max.connections)")]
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
    pub(in super::super) fn is_broken_off(&self) -> bool {
        matches!(self, Self::PeerClosed | Self::BrokerStops | Self::MakesWay)
    }
}

/// A TLS connection's socket and session.
pub(in super::super) struct TlsTransport {
    _socket: OpenSocket,
    stream: TcpStream,
    session: UnbufferedServerConnection,
    /// An incomplete received record.
    incoming: BytesMut,
    /// Encrypted records that the socket has not accepted.
    outgoing: BytesMut,
    warmth: Warmth,
    open: bool,
    peer_closed: bool,
    /// The first byte that was received.
    first_byte: Option<u8>,
    /// Set after an error has ended the session, which must not be used again.
    failed: bool,
    /// Lower bound of the number of encrypted records.
    encrypted_records: u64,
}

/// One in this many of a key's records is reserved for the answers under way when the connection begins to end.
const RESERVED_SHARE: u64 = 16;

impl TlsTransport {
    pub(in super::super) fn new(
        stream: TcpStream,
        socket: OpenSocket,
        config: Arc<ServerConfig>,
    ) -> Result<TlsTransport, rustls::Error> {
        let session = UnbufferedServerConnection::new(config)?;
        Ok(TlsTransport {
            _socket: socket,
            stream,
            session,
            incoming: BytesMut::new(),
            outgoing: BytesMut::new(),
            warmth: Warmth::default(),
            open: false,
            peer_closed: false,
            first_byte: None,
            failed: false,
            encrypted_records: 0,
        })
    }

    /// Drives the handshake. Afterwards `reader` contains the requests that arrived with its end.
    pub(in super::super) fn poll_handshake(
        &mut self,
        context: &mut Context<'_>,
        reader: &mut FrameReader,
    ) -> Poll<Result<(), HandshakeError>> {
        loop {
            let unsent = self.poll_outgoing(context)?.is_pending();
            if self.open && !unsent {
                return Poll::Ready(Ok(()));
            }
            if self.open {
                return Poll::Pending;
            }
            match ready!(self.poll_receive(context, reader)) {
                Ok(Received::End) => return Poll::Ready(Err(HandshakeError::PeerClosed)),
                Ok(_) => {}
                Err(error) => return Poll::Ready(Err(handshake_error(error, self.first_byte))),
            }
        }
    }

    /// Whether the session's key has encrypted nearly all the records it may. TLS 1.3 can always change the key. TLS
    /// 1.2 with AES-GCM has a single key, for 2^24 records (some 250 GB).
    pub(super) fn is_worn_out(&self) -> bool {
        let Some(SupportedCipherSuite::Tls12(suite)) = self.session.negotiated_cipher_suite() else { return false };
        let limit = suite.common.confidentiality_limit;
        self.encrypted_records >= limit - limit / RESERVED_SHARE
    }

    /// The mapped name of the client, once the handshake with these settings is complete.
    pub(in super::super) fn client_name(&self, settings: &Handshakes) -> Result<Option<String>, HandshakeError> {
        let is_resumed = self.session.handshake_kind() == Some(HandshakeKind::Resumed);
        settings.client_name(self.session.peer_certificates().unwrap_or_default(), is_resumed)
    }

    pub(super) fn stream(&self) -> &TcpStream {
        &self.stream
    }

    pub(super) fn peer_certificates(&self) -> Vec<CertificateDer<'static>> {
        self.session.peer_certificates().map(|chain| chain.to_vec()).unwrap_or_default()
    }

    pub(super) fn poll_receive(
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

    /// Takes complete records from the front of `records` and feeds their content to `reader`. Returns the number of
    /// bytes taken.
    fn process(&mut self, records: &mut [u8], reader: &mut FrameReader) -> io::Result<usize> {
        let mut used = 0;
        loop {
            let UnbufferedStatus { discard, state } = self.session.process_tls_records(&mut records[used..]);
            let more = match state {
                Ok(ConnectionState::ReadTraffic(mut traffic)) => {
                    while let Some(record) = traffic.next_record() {
                        reader.feed(record.map_err(io::Error::other)?.payload);
                    }
                    true
                }
                Ok(ConnectionState::EncodeTlsData(mut data)) => {
                    encode(&mut self.outgoing, |room| data.encode(room))?;
                    true
                }
                Ok(ConnectionState::TransmitTlsData(data)) => {
                    // `poll_outgoing` sends it before anything else.
                    data.done();
                    true
                }
                Ok(ConnectionState::WriteTraffic(_)) => {
                    self.open = true;
                    false
                }
                Ok(ConnectionState::PeerClosed | ConnectionState::Closed) => {
                    self.peer_closed = true;
                    false
                }
                Ok(_) => false,
                Err(error) => {
                    self.failed = true;
                    self.send_alert();
                    return Err(io::Error::new(io::ErrorKind::InvalidData, error));
                }
            };
            used += discard;
            if !more {
                break;
            }
        }
        if self.outgoing.len() > MAX_UNSENT_BYTES {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the peer asks for answers and reads none"));
        }
        Ok(used)
    }

    /// Sends the alert that rustls has after an error. While rustls wants to write, it reads no input. That matters,
    /// because after an error the input and the session no longer agree.
    fn send_alert(&mut self) {
        while self.session.wants_write() {
            let Ok(ConnectionState::EncodeTlsData(mut data)) = self.session.process_tls_records(&mut []).state else {
                break;
            };
            if encode(&mut self.outgoing, |room| data.encode(room)).is_err() {
                break;
            }
        }
        let _ = send(self.stream.as_fd(), &self.outgoing, SendFlags::NOSIGNAL | SendFlags::DONTWAIT);
    }

    /// Ends the sending, and discards input for a moment: closing a socket with unread input would destroy the last
    /// records in flight.
    pub(in super::super) async fn linger(&mut self, max_bytes: usize) {
        let _ = rustix::net::shutdown(&self.stream, rustix::net::Shutdown::Write);
        let mut discarded = 0;
        let _ = timeout(LINGER, async {
            while discarded < max_bytes {
                match self.stream.read(&mut [0; 1024]).await {
                    Ok(bytes) if bytes > 0 => discarded += bytes,
                    _ => break,
                }
            }
        })
        .await;
    }

    pub(super) fn is_sent(&self) -> bool {
        self.outgoing.is_empty()
    }

    pub(super) fn poll_send(
        &mut self,
        context: &mut Context<'_>,
        outbox: &mut Outbox,
        sent: &mut u64,
    ) -> Poll<io::Result<()>> {
        let turn_ends = *sent + SEND_TURN_BYTES;
        loop {
            ready!(self.poll_outgoing(context))?;
            if outbox.is_empty() {
                return Poll::Ready(Ok(()));
            }
            if *sent >= turn_ends {
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            *sent += ready!(self.poll_encrypt(context, outbox))? as u64;
        }
    }

    /// Encrypts the front of the outbox and offers it to the socket. Returns the number of bytes; zero if a cold slice
    /// there was read from disk instead.
    fn poll_encrypt(&mut self, context: &mut Context<'_>, outbox: &mut Outbox) -> Poll<io::Result<usize>> {
        let gathered = scratch::ciphertext_out(|ciphertext| {
            let (gathered, filled) = scratch::plaintext_out(|plaintext| self.fill(outbox, plaintext, ciphertext))?;
            if filled > 0 {
                self.offer(&ciphertext[..filled])?;
            }
            io::Result::Ok(gathered)
        })?;
        if gathered == 0
            && let Some(Chunk::Records(slice)) = outbox.front()
        {
            ready!(self.warmth.poll_warm(context, slice))?;
        }
        Poll::Ready(Ok(gathered))
    }

    /// Fills `ciphertext` for one system call, through `plaintext`, which is small enough to stay in the processor's cache.
    /// Returns the number of bytes that were taken from the outbox, and that of their records.
    fn fill(&mut self, outbox: &mut Outbox, plaintext: &mut [u8], ciphertext: &mut [u8]) -> io::Result<(usize, usize)> {
        let (mut gathered, mut filled, mut limit) = (0, 0, None);
        loop {
            let taken = match gather(outbox, plaintext) {
                Ok(taken) if taken > 0 => taken,
                Err(error) if gathered == 0 => return Err(error),
                // The next call meets the error again, when the records before it are sent.
                _ => break,
            };
            filled += encrypt(&mut self.session, &mut self.incoming, &plaintext[..taken], &mut ciphertext[filled..])?;
            gathered += taken;
            self.encrypted_records += taken.div_ceil(RECORD_CONTENT_BYTES) as u64;
            if taken < plaintext.len() || gathered + taken > *limit.get_or_insert_with(|| self.send_limit()) {
                break;
            }
        }
        Ok((gathered, filled))
    }

    /// The most plaintext for one system call. Large calls cost less for each byte, but the connection has to keep what the
    /// socket does not accept. So the limit follows the socket's buffer, which the kernel enlarges only for a fast peer.
    fn send_limit(&self) -> usize {
        let share = socket_send_buffer_size(&self.stream).unwrap_or(0) / SHARE_OF_SEND_BUFFER;
        share.min(MAX_TLS_SEND_BYTES)
    }

    /// Sends as much as the socket accepts now, and keeps the rest.
    fn offer(&mut self, records: &[u8]) -> io::Result<()> {
        let attempt = || Ok(send(self.stream.as_fd(), records, SendFlags::NOSIGNAL)?);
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
            let attempt = || Ok(send(self.stream.as_fd(), &self.outgoing, SendFlags::NOSIGNAL)?);
            match self.stream.try_io(Interest::WRITABLE, attempt) {
                Ok(sent) => self.outgoing.advance(sent),
                Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
        if self.outgoing.capacity() > 0 {
            buffer_pool::give_back(std::mem::take(&mut self.outgoing));
        }
        Poll::Ready(Ok(()))
    }

    pub(super) fn close(&mut self) {
        if !self.open || self.failed || !self.outgoing.is_empty() {
            return;
        }
        if let Ok(ConnectionState::WriteTraffic(mut traffic)) =
            self.session.process_tls_records(&mut self.incoming).state
        {
            let mut alert = [0; MAX_RECORD_OVERHEAD_BYTES];
            if let Ok(length) = traffic.queue_close_notify(&mut alert) {
                let _ = send(self.stream.as_fd(), &alert[..length], SendFlags::NOSIGNAL | SendFlags::DONTWAIT);
            }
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
            Chunk::Bytes(bytes) => {
                let taken = bytes.len().min(room.len());
                room[..taken].copy_from_slice(&bytes[..taken]);
                taken
            }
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

/// Encrypts `plaintext` into `target`, after the session's own records (a key update). `incoming` is the rest of the
/// input. The session remembers positions in it, so it must be passed unchanged.
fn encrypt(
    session: &mut UnbufferedServerConnection,
    incoming: &mut BytesMut,
    plaintext: &[u8],
    target: &mut [u8],
) -> io::Result<usize> {
    let mut filled = 0;
    loop {
        let UnbufferedStatus { discard, state } = session.process_tls_records(incoming);
        let done = match state {
            Ok(ConnectionState::WriteTraffic(mut traffic)) => {
                let written = traffic.encrypt(plaintext, &mut target[filled..]);
                filled += written.map_err(|error| io::Error::other(error.to_string()))?;
                true
            }
            Ok(ConnectionState::EncodeTlsData(mut data)) => {
                filled += data.encode(&mut target[filled..]).map_err(|error| io::Error::other(error.to_string()))?;
                false
            }
            Ok(ConnectionState::TransmitTlsData(data)) => {
                data.done();
                false
            }
            Ok(_) => return Err(io::Error::new(io::ErrorKind::NotConnected, "the TLS session is closed")),
            Err(error) => return Err(io::Error::other(error)),
        };
        incoming.advance(discard);
        if done {
            return Ok(filled);
        }
    }
}

fn encode(outgoing: &mut BytesMut, mut encode: impl FnMut(&mut [u8]) -> Result<usize, EncodeError>) -> io::Result<()> {
    let start = outgoing.len();
    let mut room = 1024;
    loop {
        outgoing.resize(start + room, 0);
        match encode(&mut outgoing[start..]) {
            Ok(written) => {
                outgoing.truncate(start + written);
                return Ok(());
            }
            Err(EncodeError::InsufficientSize(size)) => room = size.required_size,
            Err(error) => {
                outgoing.truncate(start);
                return Err(io::Error::other(error.to_string()));
            }
        }
    }
}

/// A stream of TLS begins with a handshake record, and one of Kafka's protocol with a small length.
fn handshake_error(error: io::Error, first_byte: Option<u8>) -> HandshakeError {
    match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(_) if first_byte != Some(ContentType::Handshake.into()) => HandshakeError::NotTls,
        Some(error) => HandshakeError::Tls(error.clone()),
        None => HandshakeError::Io(error),
    }
}
