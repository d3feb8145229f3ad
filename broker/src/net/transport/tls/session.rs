//! A TLS session without its socket: rustls' unbuffered connection, until [`BulkSession`] takes over.
//!
//! That happens in TLS 1.3, once the connection has sent [`BULK_BYTES`] at once or received [`BULK_RECEIVED_BYTES`] in all.
//! So the handshake, and every connection with little traffic, are rustls' alone.

use std::io::{self, IoSliceMut};
use std::sync::Arc;

use bytes::{Buf, BytesMut};
use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, EncodeError, UnbufferedStatus};
use rustls::{CommonState, ServerConfig, SupportedCipherSuite};

use super::bulk::BulkSession;
use super::{Opened, RECORD_CONTENT_BYTES, Sealed};
use crate::net::scratch::{self, MAX_RECORD_OVERHEAD_BYTES, PLAINTEXT_OUT_BYTES};

/// Plaintext in one piece after which [`BulkSession`] takes over.
pub(super) const BULK_BYTES: usize = PLAINTEXT_OUT_BYTES;
/// Received plaintext after which [`BulkSession`] takes over. With the default limits, a client cannot send that much
/// before its login.
pub(super) const BULK_RECEIVED_BYTES: u64 = 8 * 1024 * 1024;
/// One in this many of a key's records is reserved for the answers under way when the connection begins to end.
const RESERVED_SHARE: u64 = 16;

/// See above.
pub(super) struct Session {
    records: Records,
    is_established: bool,
    /// Lower bound of the number of records that rustls has encrypted.
    encrypted_records: u64,
    /// Plaintext that rustls has decrypted.
    received_bytes: u64,
    may_hand_over: bool,
}

enum Records {
    Rustls(Box<UnbufferedServerConnection>),
    Bulk(Box<BulkSession>),
    /// An error or this side has ended the session.
    Ended,
}

impl Session {
    pub(super) fn new(config: Arc<ServerConfig>) -> Result<Self, rustls::Error> {
        let may_hand_over = config.enable_secret_extraction;
        let records = Records::Rustls(Box::new(UnbufferedServerConnection::new(config)?));
        Ok(Self { records, is_established: false, encrypted_records: 0, received_bytes: 0, may_hand_over })
    }

    /// Whether the handshake is complete.
    pub(super) fn is_established(&self) -> bool {
        self.is_established
    }

    /// The outcome of the handshake. It is known until the hand-over.
    pub(super) fn handshake(&self) -> Option<&CommonState> {
        match &self.records {
            Records::Rustls(session) => Some(session),
            Records::Bulk(_) | Records::Ended => None,
        }
    }

    /// Whether the session's key has encrypted nearly all the records it may. TLS 1.3 can always change the key. TLS
    /// 1.2 with AES-GCM has a single key, for 2^24 records (some 250 GB).
    pub(super) fn is_worn_out(&self) -> bool {
        let suite = self.handshake().and_then(CommonState::negotiated_cipher_suite);
        let Some(SupportedCipherSuite::Tls12(suite)) = suite else { return false };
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
        let opened = match &mut self.records {
            Records::Rustls(session) => process(session, records, outgoing, &mut self.is_established, |data| {
                self.received_bytes += data.len() as u64;
                feed(data);
            })?,
            Records::Bulk(session) => session.decrypt(records, feed),
            Records::Ended => return Err(closed()),
        };
        opened.map_err(|error| {
            match std::mem::replace(&mut self.records, Records::Ended) {
                Records::Rustls(mut session) => put_alert(&mut session, outgoing),
                Records::Bulk(session) => put_last(outgoing, |room| session.end(Some(&error), room).ok()),
                Records::Ended => {}
            }
            io::Error::new(io::ErrorKind::InvalidData, error)
        })
    }

    /// Encrypts up to [`PLAINTEXT_OUT_BYTES`] into `target`, after the session's own records (a key update). `gather` fills
    /// the buffers that it is given in order, and returns the number of bytes.
    ///
    /// `incoming` is the rest of the input. rustls remembers positions in it, so it must be passed unchanged.
    pub(super) fn encrypt(
        &mut self,
        incoming: &mut BytesMut,
        target: &mut [u8],
        gather: impl FnOnce(&mut [IoSliceMut<'_>]) -> io::Result<usize>,
    ) -> io::Result<Sealed> {
        let session = match &mut self.records {
            Records::Rustls(session) => session,
            Records::Bulk(session) => return session.encrypt(target, gather),
            Records::Ended => return Err(closed()),
        };
        let sealed = scratch::plaintext_out(|plaintext| {
            let content_bytes = gather(&mut [IoSliceMut::new(plaintext)])?;
            let content = &plaintext[..content_bytes];
            let record_bytes = if content.is_empty() { 0 } else { encrypt(session, incoming, content, target)? };
            io::Result::Ok(Sealed { content_bytes, record_bytes })
        })?;
        self.encrypted_records += sealed.content_bytes.div_ceil(RECORD_CONTENT_BYTES) as u64;
        let is_bulk = sealed.content_bytes >= BULK_BYTES || self.received_bytes >= BULK_RECEIVED_BYTES;
        // Only now has rustls no answer to a key update left, and only without input no part of a message.
        if self.may_hand_over
            && is_bulk
            && sealed.record_bytes > 0
            && incoming.is_empty()
            && let Some(SupportedCipherSuite::Tls13(suite)) = session.negotiated_cipher_suite()
            && let Records::Rustls(session) = std::mem::replace(&mut self.records, Records::Ended)
        {
            self.records = Records::Bulk(Box::new(BulkSession::new(*session, suite).map_err(io::Error::other)?));
        }
        Ok(sealed)
    }

    /// Ends the session, and adds close_notify to `outgoing` if it was established.
    pub(super) fn close(&mut self, incoming: &mut BytesMut, outgoing: &mut BytesMut) {
        match std::mem::replace(&mut self.records, Records::Ended) {
            Records::Rustls(mut session) if self.is_established => {
                if let Ok(ConnectionState::WriteTraffic(mut traffic)) = session.process_tls_records(incoming).state {
                    put_last(outgoing, |room| traffic.queue_close_notify(room).ok());
                }
            }
            Records::Bulk(session) => put_last(outgoing, |room| session.end(None, room).ok()),
            Records::Rustls(_) | Records::Ended => {}
        }
    }
}

/// Lets rustls read `records`. The inner error is the peer's fault.
fn process(
    session: &mut UnbufferedServerConnection,
    records: &mut [u8],
    outgoing: &mut BytesMut,
    is_established: &mut bool,
    mut feed: impl FnMut(&[u8]),
) -> io::Result<Result<Opened, rustls::Error>> {
    let mut used = 0;
    loop {
        let UnbufferedStatus { discard, state } = session.process_tls_records(&mut records[used..]);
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
                *is_established |= matches!(state, ConnectionState::WriteTraffic(_));
                let is_closed = matches!(state, ConnectionState::PeerClosed | ConnectionState::Closed);
                return Ok(Ok(Opened { used, is_closed }));
            }
            Err(error) => return Ok(Err(error)),
        }
    }
}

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
            Ok(_) => return Err(closed()),
            Err(error) => return Err(io::Error::other(error)),
        };
        incoming.advance(discard);
        if done {
            return Ok(filled);
        }
    }
}

/// Adds the alert that rustls has after an error. While rustls wants to write, it reads no input. That matters, because
/// after an error the input and the session no longer agree.
fn put_alert(session: &mut UnbufferedServerConnection, outgoing: &mut BytesMut) {
    while session.wants_write()
        && let Ok(ConnectionState::EncodeTlsData(mut data)) = session.process_tls_records(&mut []).state
        && encode(outgoing, |room| data.encode(room)).is_ok()
    {}
}

/// Adds the alert that `write` makes, if it can.
fn put_last(outgoing: &mut BytesMut, write: impl FnOnce(&mut [u8]) -> Option<usize>) {
    let mut alert = [0; MAX_RECORD_OVERHEAD_BYTES];
    let length = write(&mut alert).unwrap_or(0);
    outgoing.extend_from_slice(&alert[..length]);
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
