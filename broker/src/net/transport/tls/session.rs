//! A TLS session without its socket: rustls' unbuffered connection, driven over buffers that the caller lends.
//!
//! rustls frames and encrypts every record, and changes the keys of TLS 1.3.

use std::io;
use std::sync::Arc;

use bytes::{Buf, BytesMut};
use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, EncodeError, UnbufferedStatus};
use rustls::{CommonState, ServerConfig, SupportedCipherSuite};

use crate::net::scratch::MAX_RECORD_OVERHEAD_BYTES;

/// Content of a full TLS record.
const RECORD_CONTENT_BYTES: usize = 16 * 1024;
/// One in this many of a key's records is reserved for the answers under way when the connection begins to end.
const RESERVED_SHARE: u64 = 16;

/// The server's side of one session.
pub(super) struct Session {
    connection: UnbufferedServerConnection,
    is_established: bool,
    /// Whether an error or this side has ended the session.
    has_ended: bool,
    /// Lower bound of the number of encrypted records.
    encrypted_records: u64,
}

/// Result of decrypting received bytes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Opened {
    /// Bytes of the complete records at their front.
    pub(super) used: usize,
    /// Whether the peer has ended the session.
    pub(super) is_closed: bool,
}

impl Session {
    pub(super) fn new(config: Arc<ServerConfig>) -> Result<Self, rustls::Error> {
        let connection = UnbufferedServerConnection::new(config)?;
        Ok(Self { connection, is_established: false, has_ended: false, encrypted_records: 0 })
    }

    /// Whether the handshake is complete.
    pub(super) fn is_established(&self) -> bool {
        self.is_established
    }

    /// The outcome of the handshake.
    pub(super) fn handshake(&self) -> &CommonState {
        &self.connection
    }

    /// Whether the session's key has encrypted nearly all the records it may. TLS 1.2 with AES-GCM has a single key, for
    /// 2^24 records (some 250 GB). At that limit rustls ends the session, even in the middle of an answer.
    pub(super) fn is_worn_out(&self) -> bool {
        let Some(SupportedCipherSuite::Tls12(suite)) = self.connection.negotiated_cipher_suite() else { return false };
        let limit = suite.common.confidentiality_limit;
        self.encrypted_records >= limit - limit / RESERVED_SHARE
    }

    /// Takes complete records from the front of `records` and passes their data to `feed`. Adds the session's own records to
    /// `outgoing`: those of the handshake, or the alert for an error.
    pub(super) fn decrypt(
        &mut self,
        records: &mut [u8],
        outgoing: &mut BytesMut,
        mut feed: impl FnMut(&[u8]),
    ) -> io::Result<Opened> {
        if self.has_ended {
            return Err(closed());
        }
        let mut used = 0;
        loop {
            let UnbufferedStatus { discard, state } = self.connection.process_tls_records(&mut records[used..]);
            used += discard;
            match state {
                Ok(ConnectionState::ReadTraffic(mut traffic)) => {
                    while let Some(record) = traffic.next_record() {
                        feed(record.map_err(io::Error::other)?.payload);
                    }
                }
                Ok(ConnectionState::EncodeTlsData(mut data)) => encode(outgoing, |room| data.encode(room))?,
                // The transport sends `outgoing` before anything else.
                Ok(ConnectionState::TransmitTlsData(data)) => data.done(),
                Ok(state) => {
                    self.is_established |= matches!(state, ConnectionState::WriteTraffic(_));
                    let is_closed = matches!(state, ConnectionState::PeerClosed | ConnectionState::Closed);
                    return Ok(Opened { used, is_closed });
                }
                Err(error) => {
                    self.fail(outgoing);
                    return Err(io::Error::new(io::ErrorKind::InvalidData, error));
                }
            }
        }
    }

    /// Encrypts `plaintext` into `target`, after the session's own records (a key update). Returns the length of all.
    ///
    /// `incoming` is the rest of the input. rustls remembers positions in it, so it must be passed unchanged.
    pub(super) fn encrypt(
        &mut self,
        incoming: &mut BytesMut,
        plaintext: &[u8],
        target: &mut [u8],
    ) -> io::Result<usize> {
        if self.has_ended {
            return Err(closed());
        }
        self.encrypted_records += plaintext.len().div_ceil(RECORD_CONTENT_BYTES) as u64;
        let mut filled = 0;
        loop {
            let UnbufferedStatus { discard, state } = self.connection.process_tls_records(incoming);
            let is_done = match state {
                Ok(ConnectionState::WriteTraffic(mut traffic)) => {
                    filled += traffic.encrypt(plaintext, &mut target[filled..]).map_err(io::Error::other)?;
                    true
                }
                Ok(ConnectionState::EncodeTlsData(mut data)) => {
                    filled += data.encode(&mut target[filled..]).map_err(io::Error::other)?;
                    false
                }
                Ok(ConnectionState::TransmitTlsData(data)) => {
                    data.done();
                    false
                }
                Ok(_) => return Err(closed()),
                Err(error) => return Err(io::Error::other(error)),
            };
            incoming.advance(discard);
            if is_done {
                return Ok(filled);
            }
        }
    }

    /// Ends the session, and adds close_notify to `outgoing` if it was established.
    pub(super) fn close(&mut self, incoming: &mut BytesMut, outgoing: &mut BytesMut) {
        let had_ended = std::mem::replace(&mut self.has_ended, true);
        let mut alert = [0; MAX_RECORD_OVERHEAD_BYTES];
        if self.is_established
            && !had_ended
            && let Ok(ConnectionState::WriteTraffic(mut traffic)) = self.connection.process_tls_records(incoming).state
            && let Ok(length) = traffic.queue_close_notify(&mut alert)
        {
            outgoing.extend_from_slice(&alert[..length]);
        }
    }

    /// Ends the session after an error, and adds rustls' alert to `outgoing`. While rustls wants to write, it reads no
    /// input. That matters, because after an error the input and the session no longer agree.
    fn fail(&mut self, outgoing: &mut BytesMut) {
        self.has_ended = true;
        while self.connection.wants_write()
            && let Ok(ConnectionState::EncodeTlsData(mut data)) = self.connection.process_tls_records(&mut []).state
            && encode(outgoing, |room| data.encode(room)).is_ok()
        {}
    }
}

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "the TLS session is closed")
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

#[cfg(test)]
mod tests;
