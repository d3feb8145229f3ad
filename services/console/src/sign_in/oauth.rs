//! One authorization code flow with PKCE (RFC 6749, RFC 7636). The browser keeps it in a cookie, so any node can end it.
//!
//! ```text
//! 1.STATE.VERIFIER.BASE64(the address to return to)
//! ```
//!
//! There is no `nonce`: it protects an ID token, and the node reads none.

use aws_lc_rs::digest::{SHA256, digest};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use weir_client::http::Url;
use weir_protocol::sasl::{Secret, random_bytes};

const VERSION: &str = "1";

pub(super) struct Flow {
    state: String,
    pub(super) verifier: String,
    pub(super) next: String,
}

impl Flow {
    pub(super) fn begin(next: String) -> Self {
        let random = || BASE64.encode(random_bytes::<32>());
        Self { state: random(), verifier: random(), next }
    }

    /// The flow in `cookie`, if the provider has returned its state.
    pub(super) fn resume(cookie: &str, returned_state: &str) -> Option<Self> {
        let [VERSION, state, verifier, next] = cookie.splitn(4, '.').collect::<Vec<_>>()[..] else { return None };
        let next = String::from_utf8(BASE64.decode(next).ok()?).ok()?;
        let flow = Self { state: state.to_owned(), verifier: verifier.to_owned(), next };
        (Secret::new(state) == Secret::new(returned_state)).then_some(flow)
    }

    pub(super) fn cookie(&self) -> String {
        [VERSION, &self.state, &self.verifier, &BASE64.encode(&self.next)].join(".")
    }

    /// The address at which the user signs in.
    pub(super) fn address(&self, mut provider: Url, redirect_uri: &str) -> Url {
        provider.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("redirect_uri", redirect_uri),
            ("state", &self.state),
            ("code_challenge", &BASE64.encode(digest(&SHA256, self.verifier.as_bytes()))),
            ("code_challenge_method", "S256"),
        ]);
        provider
    }
}
