//! AWS Signature Version 4 for other services than S3, such as Lambda, Glue and OpenSearch.

use object_store::aws::AwsAuthorizer;
use object_store::client::HttpRequest;
use weir_client::http::Request;

use super::credentials::Credentials;
use crate::config::{CredentialSource, Keys, S3Config};
use crate::error::BucketError;

/// Signs requests with the keys of one source. It keeps temporary keys, so a caller keeps its signer.
#[derive(Debug)]
pub struct Signer(Credentials<CredentialSource>);

impl Signer {
    /// A signer with fixed keys.
    pub fn with_keys(keys: Keys) -> Self {
        Self(Credentials::fixed(CredentialSource::Keys(keys)))
    }

    /// A signer with the source of credentials that the node has for its bucket.
    pub fn of_node(config: &S3Config) -> Result<Self, BucketError> {
        Credentials::new(config.credentials.clone(), config.ca_file.as_deref(), &config.proxies).map(Self)
    }

    /// The present keys, for a signature of another kind. An error is a cause in words.
    pub async fn keys(&self) -> Result<Keys, String> {
        let keys = self.0.current().await.map_err(|error| error.to_string())?;
        Ok(Keys { id: keys.key_id.clone(), secret: keys.secret_key.clone(), token: keys.token.clone() })
    }

    /// Signs method, URL, headers and body, for the next minutes. An error is a cause in words, and holds no key.
    pub async fn sign(&self, request: &mut Request, service: &str, region: &str) -> Result<(), String> {
        // `object_store` would panic at these.
        let is_name = |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic());
        if !is_name(service) || !is_name(region) || request.headers.values().any(|value| value.to_str().is_err()) {
            return Err("a request cannot be signed unless its service, its region and its headers are ASCII".into());
        }
        let keys = self.0.current().await.map_err(|error| error.to_string())?;
        let mut signed = HttpRequest::new(request.body.clone().unwrap_or_default().into());
        *signed.method_mut() = request.method.clone();
        *signed.uri_mut() = request.url.as_str().parse().map_err(|error| format!("a URL cannot be signed: {error}"))?;
        *signed.headers_mut() = request.headers.clone();
        let outcome = AwsAuthorizer::new(&keys, service, region).try_authorize(&mut signed, None);
        outcome.map_err(|error| format!("a request cannot be signed: {error}"))?;
        request.headers = signed.into_parts().0.headers;
        Ok(())
    }
}
