//! NoteSessionSecret: records the secret from which the keys of the console's sessions follow.
//!
//! It lies among the configs of the cluster. No table of settings has its key, so clients can neither set nor read it.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Context, Decision, config_changes};
use crate::image::{ConfigResource, MetadataImage, SESSION_SIGNERS, SIGN_OUTS};

const SESSION_SECRET: &str = "console.session.secret.v1";
/// The configs on which sessions depend.
pub(super) const SESSION_KEYS: [&str; 3] = [SESSION_SECRET, SIGN_OUTS, SESSION_SIGNERS];

/// Offers a secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteSessionSecretRequest {
    /// Random text.
    pub secret: Arc<str>,
    /// Whether it takes the place of an earlier one. Otherwise the first offer wins.
    pub replaces: bool,
}

impl fmt::Debug for NoteSessionSecretRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NoteSessionSecretRequest").field("replaces", &self.replaces).finish_non_exhaustive()
    }
}

/// The secret, if one has been recorded.
pub fn session_secret(image: &MetadataImage) -> Option<&str> {
    image.configs(&ConfigResource::default_broker())?.get(SESSION_SECRET).map(AsRef::as_ref)
}

/// Answers whether the offer was taken.
pub(super) fn decide(
    image: &MetadataImage,
    request: &NoteSessionSecretRequest,
    _context: &mut Context<'_>,
) -> Decision<bool> {
    if !request.replaces && session_secret(image).is_some() {
        return Decision::unchanged(false);
    }
    let record =
        |key: &str, value| config_changes::record(&ConfigResource::default_broker(), &key.into(), value).into();
    // A new secret ends every session, so the notes about them are needless.
    let secret = Some(request.secret.clone());
    let records = vec![record(SESSION_SECRET, secret), record(SIGN_OUTS, None), record(SESSION_SIGNERS, None)];
    Decision { records, response: true }
}
