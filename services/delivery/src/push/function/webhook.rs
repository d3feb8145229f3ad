//! Signatures after the Standard Webhooks specification: HMAC-SHA256 of `ID.TIMESTAMP.BODY`.

use aws_lc_rs::{digest, hmac};
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use weir_client::http::header::HeaderMap;

use crate::halt::Halt;
use crate::push::item::Batch;

pub(super) struct SigningKey(hmac::Key);

impl SigningKey {
    /// Reads `whsec_` and base64. Any other text is the key itself.
    pub(super) fn parse(text: &str) -> Result<Self, Halt> {
        let bytes = text.strip_prefix("whsec_").map_or_else(|| Ok(text.into()), |rest| BASE64_STANDARD.decode(rest));
        let invalid = || Halt::stop("the signing key has no base64 after whsec_", "correct --signing-key-file");
        let bytes = bytes.ok().filter(|bytes| !bytes.is_empty()).ok_or_else(invalid)?;
        Ok(Self(hmac::Key::new(hmac::HMAC_SHA256, &bytes)))
    }

    pub(super) fn sign(&self, id: &str, now_ms: i64, body: &[u8], headers: &mut HeaderMap) {
        let seconds = (now_ms / 1000).to_string();
        let mut mac = hmac::Context::with_key(&self.0);
        mac.update(format!("{id}.{seconds}.").as_bytes());
        mac.update(body);
        let signature = format!("v1,{}", BASE64_STANDARD.encode(mac.sign()));
        for (name, value) in [("webhook-id", id), ("webhook-timestamp", &seconds), ("webhook-signature", &signature)] {
            headers.insert(name, value.parse().expect("digits and base64 fit into a header"));
        }
    }
}

/// An id that only a repetition of the same records in the same `round` shares, since receivers drop a known one.
pub(super) fn message_id(round: &str, batch: &Batch) -> String {
    let mut hash = digest::Context::new(&digest::SHA256);
    hash.update(round.as_bytes());
    batch.texts.iter().for_each(|text| hash.update(text));
    format!("msg_{}", BASE64_URL_SAFE_NO_PAD.encode(hash.finish()))
}
