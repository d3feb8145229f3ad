//! The records of an established TLS 1.3 session (RFC 8446, section 5), for connections that send or receive much.
//!
//! rustls copies content twice to encrypt it, and once after it has decrypted it. Here content is gathered into its records
//! and encrypted there. rustls hands the session over as it would to a kernel's TLS: it still derives every key, and decrypts.
//!
//! ```text
//! | 23 | 3 | 3 | length u16 | content, encrypted | its type, encrypted | tag, 16 bytes |
//! ```
//!
//! Invariants: a key never encrypts twice with one sequence number, nor more records than its suite allows. After the
//! handshake a client may send only data, alerts and KeyUpdate; anything else ends the session.

mod sealer;

use std::io::{self, IoSliceMut};

use rustls::crypto::cipher::{AeadKey, InboundOpaqueMessage, Iv, MessageDecrypter, make_tls13_aad};
use rustls::kernel::KernelConnection;
use rustls::server::{ServerConnectionData, UnbufferedServerConnection};
use rustls::{
    AlertDescription, ConnectionTrafficSecrets, ContentType, Error, InvalidMessage, PeerMisbehaved, ProtocolVersion,
    Tls13CipherSuite,
};
use weir_client::AesLibrary;

use super::{Opened, RECORD_CONTENT_BYTES, RECORDS_AT_ONCE, Sealed};
use sealer::Sealer;

const HEADER_BYTES: usize = 5;
const TAG_BYTES: usize = 16;
/// The most bytes after a record's header.
const MAX_BODY_BYTES: usize = RECORD_CONTENT_BYTES + 256;
/// KeyUpdate: its type, its length, and whether the receiver has to update its key too.
const KEY_UPDATE: [u8; 5] = [24, 0, 0, 1, 0];
const KEY_UPDATE_WITH_REQUEST: [u8; 5] = [24, 0, 0, 1, 1];
const ALERT_LEVEL_WARNING: u8 = 1;
const ALERT_LEVEL_FATAL: u8 = 2;

/// Both directions of a session.
pub(super) struct BulkSession {
    secrets: KernelConnection<ServerConnectionData>,
    suite: &'static Tls13CipherSuite,
    sealer: Sealer,
    /// Whether the client has asked for a new key. Any number of requests get one answer, before the next data.
    owes_key_update: bool,
    opener: Box<dyn MessageDecrypter>,
    /// The sequence number of the client's next record.
    opened_records: u64,
    /// The beginning of a KeyUpdate whose rest comes with the next record.
    key_update: Vec<u8>,
}

impl BulkSession {
    /// Takes over from `session`, which must hold no input and nothing to send.
    pub(super) fn new(session: UnbufferedServerConnection, suite: &'static Tls13CipherSuite) -> Result<Self, Error> {
        let (keys, secrets) = session.dangerous_into_kernel_connection()?;
        let (opened_records, (key, iv)) = (keys.rx.0, parts(keys.rx.1)?);
        Ok(Self {
            secrets,
            suite,
            sealer: Sealer::new(AesLibrary::fastest(), keys.tx)?,
            owes_key_update: false,
            opener: suite.aead_alg.decrypter(key, iv),
            opened_records,
            key_update: Vec::new(),
        })
    }

    /// Has `gather` put content into the next records in `target`, and encrypts them.
    pub(super) fn encrypt(
        &mut self,
        target: &mut [u8],
        gather: impl FnOnce(&mut [IoSliceMut<'_>]) -> io::Result<usize>,
    ) -> io::Result<Sealed> {
        // A key's last record is the KeyUpdate or an alert.
        let is_spent = self.sealer.records() + RECORDS_AT_ONCE as u64 >= self.suite.common.confidentiality_limit;
        let update_bytes = if self.owes_key_update || is_spent { record_bytes(KEY_UPDATE.len()) } else { 0 };
        let (update, records) = target.split_at_mut(update_bytes);
        let (records, _) = records.as_chunks_mut::<{ record_bytes(RECORD_CONTENT_BYTES) }>();
        let records = records.first_chunk_mut::<RECORDS_AT_ONCE>().ok_or(io::ErrorKind::StorageFull)?;
        let mut rooms = records.each_mut().map(|it| IoSliceMut::new(&mut it[HEADER_BYTES..][..RECORD_CONTENT_BYTES]));
        let mut sealed = Sealed { content_bytes: gather(&mut rooms)?, record_bytes: 0 };
        if sealed.content_bytes > 0 && update_bytes > 0 {
            sealed.record_bytes += self.update_key(update).map_err(io::Error::other)?;
        }
        for (record, start) in records.iter_mut().zip((0..sealed.content_bytes).step_by(RECORD_CONTENT_BYTES)) {
            let record = &mut record[..record_bytes(RECORD_CONTENT_BYTES.min(sealed.content_bytes - start))];
            self.sealer.seal_in_place(ContentType::ApplicationData, record).map_err(io::Error::other)?;
            sealed.record_bytes += record.len();
        }
        Ok(sealed)
    }

    /// Writes a KeyUpdate to `target`, and takes the next key. Returns the record's length.
    fn update_key(&mut self, target: &mut [u8]) -> Result<usize, Error> {
        let length = self.sealer.seal(ContentType::Handshake, &KEY_UPDATE, target)?;
        self.sealer = Sealer::new(AesLibrary::fastest(), self.secrets.update_tx_secret()?)?;
        self.owes_key_update = false;
        Ok(length)
    }

    /// Writes the last record to `target`: the alert for `error`, or close_notify. Returns its length.
    pub(super) fn end(mut self, error: Option<&Error>, target: &mut [u8]) -> Result<usize, Error> {
        let (level, description) = match error {
            None => (ALERT_LEVEL_WARNING, AlertDescription::CloseNotify),
            Some(Error::AlertReceived(_)) => return Ok(0),
            Some(Error::DecryptError) => (ALERT_LEVEL_FATAL, AlertDescription::BadRecordMac),
            Some(Error::PeerSentOversizedRecord) => (ALERT_LEVEL_FATAL, AlertDescription::RecordOverflow),
            Some(Error::InvalidMessage(InvalidMessage::InvalidKeyUpdate)) => {
                (ALERT_LEVEL_FATAL, AlertDescription::IllegalParameter)
            }
            Some(_) => (ALERT_LEVEL_FATAL, AlertDescription::UnexpectedMessage),
        };
        self.sealer.seal(ContentType::Alert, &[level, description.into()], target)
    }

    /// Decrypts the complete records at the front of `records` in place, and passes their data to `feed`.
    pub(super) fn decrypt(&mut self, records: &mut [u8], mut feed: impl FnMut(&[u8])) -> Result<Opened, Error> {
        let mut used = 0;
        while let Some(body) = first_body(&mut records[used..])? {
            used += HEADER_BYTES + body.len();
            let record = InboundOpaqueMessage::new(ContentType::ApplicationData, ProtocolVersion::TLSv1_2, body);
            let record = self.opener.decrypt(record, self.opened_records)?;
            self.opened_records += 1;
            match (record.typ, record.payload) {
                (ContentType::Handshake, piece) => self.take_key_update(piece)?,
                _ if !self.key_update.is_empty() => {
                    return Err(PeerMisbehaved::MessageInterleavedWithHandshakeMessage.into());
                }
                (ContentType::ApplicationData, data) => feed(data),
                (ContentType::Alert, &[_, description]) => match description.into() {
                    AlertDescription::CloseNotify => return Ok(Opened { used, is_closed: true }),
                    // Java sends it before close_notify.
                    AlertDescription::UserCanceled => {}
                    description => return Err(Error::AlertReceived(description)),
                },
                _ => return Err(InvalidMessage::InvalidContentType.into()),
            }
        }
        Ok(Opened { used, is_closed: false })
    }

    /// Takes the content of a handshake record. A KeyUpdate may come in pieces, and ends with its record.
    fn take_key_update(&mut self, piece: &[u8]) -> Result<(), Error> {
        self.key_update.extend_from_slice(piece);
        let is_requested = self.key_update == KEY_UPDATE_WITH_REQUEST;
        if piece.is_empty() || !(is_requested || KEY_UPDATE.starts_with(&self.key_update)) {
            return Err(match self.key_update[..] {
                [24, 0, 0, 1, _] => InvalidMessage::InvalidKeyUpdate.into(),
                _ => InvalidMessage::UnexpectedMessage("a handshake message other than one KeyUpdate").into(),
            });
        }
        if self.key_update.len() == KEY_UPDATE.len() {
            let (records, secrets) = self.secrets.update_rx_secret()?;
            let (key, iv) = parts(secrets)?;
            (self.opener, self.opened_records) = (self.suite.aead_alg.decrypter(key, iv), records);
            self.owes_key_update |= is_requested;
            self.key_update.clear();
        }
        Ok(())
    }
}

/// The length of the record with this much content.
const fn record_bytes(content_bytes: usize) -> usize {
    HEADER_BYTES + content_bytes + size_of::<u8>() + TAG_BYTES
}

/// The bytes after the header of the first record; `None` if they are not complete.
fn first_body(records: &mut [u8]) -> Result<Option<&mut [u8]>, Error> {
    let Some((header, rest)) = records.split_first_chunk_mut::<HEADER_BYTES>() else { return Ok(None) };
    let length = usize::from(u16::from_be_bytes([header[3], header[4]]));
    if length > MAX_BODY_BYTES {
        return Err(Error::PeerSentOversizedRecord);
    }
    if *header != make_tls13_aad(length) {
        return Err(InvalidMessage::InvalidContentType.into());
    }
    Ok(rest.get_mut(..length))
}

fn parts(secrets: ConnectionTrafficSecrets) -> Result<(AeadKey, Iv), Error> {
    use ConnectionTrafficSecrets::{Aes128Gcm, Aes256Gcm, Chacha20Poly1305};
    match secrets {
        Aes128Gcm { key, iv } | Aes256Gcm { key, iv } | Chacha20Poly1305 { key, iv } => Ok((key, iv)),
        _ => Err(Error::General("the session has an unknown cipher".to_owned())),
    }
}

#[cfg(test)]
mod tests;
