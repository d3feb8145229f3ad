//! Proves that a broker has begun a session, in a cluster without `secrets.key.file`.
//!
//! There, the key of a cookie follows from the metadata alone. So the broker also signs the session with an Ed25519 key that it
//! makes at its first sign-in, and that never leaves its memory. The metadata get the public half, which outlives the process.

use std::sync::OnceLock;

use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use weir_controller::decide::NoteSessionRequest;
use weir_protocol::sasl::{Secret, random_bytes};

use super::cookie::{Cookie, Voucher};
use super::notes;
use crate::cluster::administration::Administration;

/// The key of this process.
#[derive(Default)]
pub struct Signer(OnceLock<Ed25519KeyPair>);

impl Signer {
    /// The text of a new cookie, with a voucher if the cluster needs one.
    pub async fn issue(&self, node: &Administration, cookie: Cookie, key: &Secret) -> String {
        if node.security.logins.sealing_key.is_some() {
            return cookie.sign(key);
        }
        let pair = self.0.get_or_init(|| {
            Ed25519KeyPair::from_seed_unchecked(&random_bytes::<32>()).expect("any 32 bytes are a seed")
        });
        let signer = BASE64.encode(pair.public_key());
        if !node.image().session_signers().contains(&signer) {
            // After a failure the session holds on this broker alone: a cluster without a quorum needs its console most.
            notes::record(node, NoteSessionRequest::Signer(signer.clone())).await;
        }
        let signature = BASE64.encode(pair.sign(vouched_text(&cookie, key).as_bytes()));
        Cookie { voucher: Some(Voucher { signer, signature }), ..cookie }.sign(key)
    }

    /// Whether the cookie has a valid voucher, or needs none.
    pub fn accepts(&self, node: &Administration, cookie: &Cookie, key: &Secret) -> bool {
        if node.security.logins.sealing_key.is_some() {
            return true;
        }
        let Some(Voucher { signer, signature }) = &cookie.voucher else { return false };
        let [Ok(public_key), Ok(signature)] = [signer, signature].map(|it| BASE64.decode(it)) else { return false };
        let is_own = self.0.get().is_some_and(|pair| pair.public_key().as_ref() == public_key);
        (is_own || node.image().session_signers().contains(signer))
            && UnparsedPublicKey::new(&ED25519, public_key)
                .verify(vouched_text(cookie, key).as_bytes(), &signature)
                .is_ok()
    }
}

/// The cookie before its first renewal. It depends on `key`, so a voucher ends with the user's credentials.
fn vouched_text(cookie: &Cookie, key: &Secret) -> String {
    Cookie { used_ms: cookie.began_ms, voucher: None, ..cookie.clone() }.sign(key)
}
