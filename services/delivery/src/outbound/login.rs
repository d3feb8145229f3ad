//! The credentials that a request carries.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use weir_client::http::header::{AUTHORIZATION, HeaderValue};
use weir_client::http::{Request, Url};

use super::aws::SigV4;
use crate::halt::Halt;
use crate::job::Node;
use crate::settings::Aws;

/// The way in which a client proves its identity.
pub(crate) enum Login {
    None,
    /// The value of `Authorization`.
    Header(HeaderValue),
    Aws(Box<SigV4>),
}

impl Login {
    pub(crate) fn bearer(token: &str) -> Result<Self, Halt> {
        Self::header("Bearer", token)
    }

    pub(crate) fn basic(user: &str, password: &str) -> Result<Self, Halt> {
        Self::header("Basic", &BASE64_STANDARD.encode(format!("{user}:{password}")))
    }

    /// Takes a key of Elasticsearch in its encoded form, or as `ID:KEY`.
    pub(crate) fn api_key(key: &str) -> Result<Self, Halt> {
        let encoded = key.contains(':').then(|| BASE64_STANDARD.encode(key));
        Self::header("ApiKey", encoded.as_deref().unwrap_or(key))
    }

    /// Signs for `service` at the origin of `url`, with the keys of `aws` or else with the node's.
    pub(crate) fn aws(node: &Node, url: &Url, service: &str, aws: &Aws) -> Result<Self, Halt> {
        Ok(Self::Aws(Box::new(SigV4::new(node, url, service, aws)?)))
    }

    fn header(scheme: &str, credentials: &str) -> Result<Self, Halt> {
        let value = HeaderValue::try_from(format!("{scheme} {credentials}"));
        let mut value =
            value.map_err(|_| Halt::stop("the secret does not fit into a header", "give one line of text"))?;
        value.set_sensitive(true);
        Ok(Self::Header(value))
    }

    pub(super) async fn apply(&self, request: &mut Request) -> Result<(), Halt> {
        match self {
            Self::None => {}
            Self::Header(value) => drop(request.headers.insert(AUTHORIZATION, value.clone())),
            Self::Aws(signer) => signer.sign(request).await?,
        }
        Ok(())
    }
}
