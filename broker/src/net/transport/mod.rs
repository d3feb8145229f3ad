//! Moves bytes between a socket and frames or chunks, directly or through TLS.
//!
//! A transport receives into the connection's [`FrameReader`] and sends from its [`Outbox`]; it holds no request and
//! decides nothing. Each call does a bounded amount of work.

mod low_water;
mod plaintext;
mod tls;

use std::io;
use std::task::{Context, Poll};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::sockopt::socket_send_buffer_size;
use rustls::pki_types::CertificateDer;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::frame_reader::FrameReader;
use super::outbox::Outbox;

pub(super) use plaintext::PlaintextTransport;
pub(super) use tls::{HandshakeError, TlsTransport};

/// Linux calls a socket writable while this share of its send buffer is free.
const SHARE_OF_SEND_BUFFER: usize = 3;

/// The number of bytes that the socket is known to accept now.
fn known_room(stream: &TcpStream) -> usize {
    let mut asked = [PollFd::new(stream, PollFlags::OUT)];
    if poll(&mut asked, Some(&Timespec::default())) != Ok(1) {
        return 0;
    }
    socket_send_buffer_size(stream).unwrap_or(0) / SHARE_OF_SEND_BUFFER
}

/// Result of a call to [`Transport::poll_receive`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Received {
    /// Number of bytes received from the socket.
    Bytes(usize),
    /// The peer has ended its side of the connection.
    End,
    /// Nothing was received, because the memory for requests is used up. The waker is called when there is memory
    /// again.
    NoMemory,
}

/// A connection's transport.
pub(super) enum Transport {
    Plaintext(PlaintextTransport),
    Tls(Box<TlsTransport>),
}

impl Transport {
    /// Receives once from the socket.
    pub(super) fn poll_receive(
        &mut self,
        context: &mut Context<'_>,
        reader: &mut FrameReader,
    ) -> Poll<io::Result<Received>> {
        match self {
            Transport::Plaintext(transport) => transport.poll_receive(context, reader),
            Transport::Tls(transport) => transport.poll_receive(context, reader),
        }
    }

    /// Sends until the outbox is empty (ready), the socket is full (pending), or a fair share has been sent, after
    /// which the waker is called. Adds the number of sent bytes to `sent`.
    pub(super) fn poll_send(
        &mut self,
        context: &mut Context<'_>,
        outbox: &mut Outbox,
        sent: &mut u64,
    ) -> Poll<io::Result<()>> {
        match self {
            Transport::Plaintext(transport) => transport.poll_send(context, outbox, sent),
            Transport::Tls(transport) => transport.poll_send(context, outbox, sent),
        }
    }

    /// Whether `poll_send` would have nothing to do.
    pub(super) fn is_sent(&self, outbox: &Outbox) -> bool {
        outbox.is_empty()
            && match self {
                Transport::Plaintext(_) => true,
                Transport::Tls(transport) => transport.is_sent(),
            }
    }

    /// Whether the peer has ended or cut the connection, without receiving bytes that it may have sent before.
    pub(super) fn is_hung_up(&self) -> bool {
        let stream = match self {
            Transport::Plaintext(transport) => transport.stream(),
            Transport::Tls(transport) => transport.stream(),
        };
        weir_os::is_hung_up(stream)
    }

    /// Whether the session will soon be unable to send, so that another connection is needed.
    pub(super) fn is_worn_out(&self) -> bool {
        matches!(self, Transport::Tls(transport) if transport.is_worn_out())
    }

    /// Waits a moment for the peer to read the last answers and to close. Discards further input.
    pub(super) async fn linger(&mut self, max_bytes: usize) {
        match self {
            Transport::Plaintext(transport) => transport.linger(max_bytes).await,
            Transport::Tls(transport) => transport.linger(max_bytes).await,
        }
    }

    /// Sends a closing message, as far as the socket accepts it at once.
    pub(super) fn close(&mut self) {
        if let Transport::Tls(transport) = self {
            transport.close();
        }
    }

    /// The peer's certificates, leaf first.
    pub(super) fn peer_certificates(&self) -> Vec<CertificateDer<'static>> {
        match self {
            Transport::Plaintext(_) => Vec::new(),
            Transport::Tls(transport) => transport.peer_certificates().to_vec(),
        }
    }
}

/// Ends the sending, and discards input for a moment: closing a socket with unread input would destroy the last answers in
/// flight.
async fn linger(stream: &mut TcpStream, max_bytes: usize) {
    const LINGER: Duration = Duration::from_millis(500);
    let _ = rustix::net::shutdown(&*stream, rustix::net::Shutdown::Write);
    let mut discarded = 0;
    let _ = timeout(LINGER, async {
        while discarded < max_bytes {
            match stream.read(&mut [0; 1024]).await {
                Ok(bytes) if bytes > 0 => discarded += bytes,
                _ => break,
            }
        }
    })
    .await;
}
