//! Signs a delivery's letters, so that a user who may write to their topic can neither forge nor change one.
//!
//! The last header of a letter is `VERSION.ROUND.REDRIVE.MAC`. The MAC is HMAC-SHA-256 of the source topic's id, the text before
//! the MAC, and the letter's key, value and other headers. The secret is random, and stored under `job/ID/letters/secret` before
//! the first letter is written.
//!
//! A delivery with a mask writes version 2, and any other version 1. In version 2 the letter has no key and none of the record's
//! headers. Its value is a nonce, and then this under AES-256-GCM:
//!
//! ```text
//! key bytes  value bytes  [name bytes  value bytes]
//! ```

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::{constant_time, hmac, rand};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use bytes::Bytes;
use weir_admin::queues::letter::{ENCRYPTED_VERSION, SIGNATURE};
use weir_client::NewRecord;
use weir_protocol::codec::{Reader, Writer};
use weir_protocol::ids::TopicId;
use weir_protocol::records::{Header, Record};
use weir_protocol::share::dead_letter::TOPIC;

use super::letter::{Restored, restore};
use crate::halt::Halt;
use crate::job::{Definition, Stamp};
use crate::state::{State, Transaction};

const KEY: &str = "letters/secret";
const PLAIN_VERSION: &str = "1";

type Secret = [u8; 32];

pub(crate) struct Signer {
    key: Box<hmac::Key>,
    topic_id: TopicId,
    /// A topic that was restored has the records of the former one.
    former_topic_id: Option<TopicId>,
    encrypts: bool,
}

impl Signer {
    fn new(secret: &Secret, definition: &Definition) -> Self {
        let key = Box::new(hmac::Key::new(hmac::HMAC_SHA256, secret));
        let encrypts = definition.options.masks().next().is_some();
        Self { key, topic_id: definition.topic_id, former_topic_id: definition.former_topic_id, encrypts }
    }

    /// The signer for reading. Before the first letter it has a secret of its own, which matches none.
    pub(crate) fn load(state: &State, definition: &Definition) -> Result<Self, Halt> {
        Ok(Self::new(&state.get(&definition.key(KEY))?.unwrap_or_else(random), definition))
    }

    /// Whether the delivery may have signed a letter.
    pub(crate) fn is_in_use(state: &State, definition: &Definition) -> Result<bool, Halt> {
        Ok(state.get::<Secret>(&definition.key(KEY))?.is_some())
    }

    /// The signer for writing. It stores the secret if there is none.
    pub(super) fn ensure(transaction: &mut Transaction<'_>, definition: &Definition) -> Result<Self, Halt> {
        let secret = transaction.get(&definition.key(KEY))?.unwrap_or_else(|| {
            let secret: Secret = random();
            transaction.put(definition.key(KEY), &secret);
            secret
        });
        Ok(Self::new(&secret, definition))
    }

    pub(super) fn sign(&self, Stamp { round, redrive }: Stamp, mut letter: NewRecord) -> NewRecord {
        if self.encrypts {
            self.encrypt(&mut letter);
        }
        let head = format!("{}.{round}.{redrive}", if self.encrypts { ENCRYPTED_VERSION } else { PLAIN_VERSION });
        let mac = self.mac(self.topic_id, &head, [&letter.key, &letter.value], &letter.headers);
        letter.headers.push((SIGNATURE.into(), Some(format!("{head}.{mac}").into())));
        letter
    }

    /// The content of a letter that this delivery has written for its topic.
    pub(crate) fn open(&self, letter: &Record) -> Option<(Stamp, Restored)> {
        let ((_, signature), headers) = letter.headers.split_last().filter(|(last, _)| last.0 == SIGNATURE)?;
        let (head, mac) = str::from_utf8(signature.as_ref()?).ok()?.rsplit_once('.')?;
        let [version @ (PLAIN_VERSION | ENCRYPTED_VERSION), round, redrive] =
            head.splitn(4, '.').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let stamp = Stamp { round: round.parse().ok()?, redrive: redrive.parse().ok()? };
        let is_signed_for = |topic_id| {
            let expected = self.mac(topic_id, head, [&letter.key, &letter.value], headers);
            constant_time::verify_slices_are_equal(expected.as_bytes(), mac.as_bytes()).is_ok()
        };
        let is_signed = is_signed_for(self.topic_id) || self.former_topic_id.is_some_and(is_signed_for);
        let restored = match version {
            _ if !is_signed => None,
            ENCRYPTED_VERSION => restore(&self.decrypt(letter)?),
            _ => restore(letter),
        };
        Some((stamp, restored?))
    }

    fn encrypt(&self, letter: &mut NewRecord) {
        let own = letter.headers.iter().rposition(|(name, _)| name == TOPIC).unwrap_or(0);
        let put = |out: &mut Writer, bytes: Option<Bytes>| {
            out.length(bytes.as_ref().map(Bytes::len));
            out.raw(&bytes.unwrap_or_default());
        };
        let mut out = Writer::flexible(Vec::new());
        put(&mut out, letter.key.take());
        put(&mut out, letter.value.take());
        out.array(letter.headers.drain(..own), |out, (name, value)| {
            out.bytes(&name);
            put(out, value);
        });
        let mut content = out.into_sink();
        let nonce: [u8; NONCE_LEN] = random();
        let sealed = self.cipher().seal_in_place_append_tag(Nonce::from(&nonce), Aad::empty(), &mut content);
        sealed.expect("a record is far below the cipher's limit");
        letter.value = Some([&nonce[..], &content].concat().into());
    }

    fn decrypt(&self, letter: &Record) -> Option<Record> {
        let (nonce, sealed) = letter.value.as_ref()?.split_first_chunk::<NONCE_LEN>()?;
        let mut content = sealed.to_vec();
        let content = self.cipher().open_in_place(Nonce::from(nonce), Aad::empty(), &mut content).ok()?;
        let mut reader = Reader::flexible(content);
        let read = |it: &mut Reader<'_>| it.nullable_bytes().map(|bytes| bytes.map(Bytes::copy_from_slice));
        let key = read(&mut reader).ok()?;
        let value = read(&mut reader).ok()?;
        let mut headers = reader.array_or_empty(|it| Ok((read(it)?.unwrap_or_default(), read(it)?))).ok()?;
        headers.extend_from_slice(&letter.headers);
        Some(Record { key, value, headers, ..*letter })
    }

    /// Its key is the MAC of a text that no letter's MAC covers.
    fn cipher(&self) -> LessSafeKey {
        let key = hmac::sign(&self.key, b"encryption");
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key.as_ref()).expect("both have 32 bytes"))
    }

    fn mac(&self, topic_id: TopicId, head: &str, parts: [&Option<Bytes>; 2], headers: &[Header]) -> String {
        let mut mac = hmac::Context::with_key(&self.key);
        let mut add = |field: Option<&[u8]>| {
            mac.update(&field.map_or(-1, |bytes| bytes.len() as i64).to_be_bytes());
            mac.update(field.unwrap_or_default());
        };
        add(Some(topic_id.as_bytes()));
        add(Some(head.as_bytes()));
        parts.iter().for_each(|part| add(part.as_deref()));
        for (name, value) in headers {
            add(Some(name));
            add(value.as_deref());
        }
        BASE64_URL_SAFE_NO_PAD.encode(mac.sign())
    }
}

pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    rand::fill(&mut bytes).expect("the system has random numbers");
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::letters::Letter;

    const STAMP: Stamp = Stamp { round: 3, redrive: 4 };

    fn signer(secret: u8, topic: u128, former_topic: Option<u128>) -> Signer {
        let topic_id = TopicId::from_u128(topic);
        let former_topic_id = former_topic.map(TopicId::from_u128);
        Signer::new(&[secret; 32], &Definition { topic_id, former_topic_id, ..Definition::sample("a", "b") })
    }

    /// It is a dead letter itself, as in a chain of deliveries.
    fn record() -> Record {
        let headers = vec![("a".into(), None), (TOPIC.into(), Some("first".into()))];
        Record { offset: 9, timestamp: -1, key: Some("k".into()), value: None, headers }
    }

    fn signed(letter: &Letter) -> Record {
        let NewRecord { key, value, headers, .. } = signer(1, 1, None).sign(STAMP, letter.to_record("hook", "a"));
        Record { offset: 0, timestamp: 0, key, value, headers }
    }

    #[test]
    fn a_letter_gives_its_record_back_to_its_own_delivery_and_topic() {
        let letter = signed(&Letter::new(!2, &record(), "cause").with_attempts(3));
        let (stamp, restored) = signer(1, 1, None).open(&letter).unwrap();
        assert_eq!((stamp, restored.partition, restored.record, restored.has_copy), (STAMP, 2, record(), true));
        let others = [signer(2, 1, None), signer(1, 2, None), signer(1, 2, Some(1))];
        assert_eq!(others.map(|signer| signer.open(&letter).is_some()), [false, false, true]);
        let pointer = signed(&Letter::without_copy(2, 9, 1, String::new()));
        assert!(!signer(1, 1, None).open(&pointer).unwrap().1.has_copy);
    }

    #[test]
    fn the_letter_of_a_delivery_with_a_mask_shows_nothing_of_its_record() {
        let headers = vec![("secret-name".into(), Some("secret".into())), ("a".into(), None)];
        let record = Record { key: Some("secret".into()), value: Some("secret".into()), headers, ..record() };
        let masking = Signer { encrypts: true, ..signer(1, 1, None) };
        let sent = masking.sign(STAMP, Letter::new(2, &record, "cause").to_record("hook", "a"));
        assert!(!format!("{sent:?}").contains("secret"));
        let letter = Record { offset: 0, timestamp: 0, key: sent.key, value: sent.value, headers: sent.headers };
        assert_eq!(signer(1, 1, None).open(&letter).unwrap().1.record, record);
    }

    #[test]
    fn no_change_of_a_letter_goes_unnoticed() {
        let letter = signed(&Letter::new(2, &record(), "cause"));
        let mut changed = vec![letter.clone(); 3];
        changed[0].key = None;
        changed[1].value = Some(Bytes::new());
        let signature = &mut changed[2].headers.last_mut().unwrap().1;
        *signature = signature.as_ref().map(|text| String::from_utf8_lossy(text).replacen(".4.", ".5.", 1).into());
        for index in 0..letter.headers.len() {
            changed.push_mut(letter.clone()).headers.remove(index);
            changed.push_mut(letter.clone()).headers[index].1 = Some("1".into());
        }
        assert!(changed.iter().all(|letter| signer(1, 1, None).open(letter).is_none()));
    }
}
