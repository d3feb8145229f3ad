//! Sends the requests of `object_store` with the node's HTTP client. Every answer but a good one becomes a
//! [`StoreError`] here, where its status, headers and body are at hand. A request for another host than the store's is not sent.
//!
//! Retries are made here and not by `object_store`, whose loop is private: Azure's deletions do not pass it.

use std::sync::Arc;
use std::time::Instant;

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use object_store::ClientOptions;
use object_store::client::{
    self, HttpConnector, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use parking_lot::Mutex;
use weir_client::http::{HttpClient, HttpError, Incoming, Method, Url};
use weir_os::budget;

use super::checked_upload::CheckedUpload;
use super::refusal::{self, Refusal};
use crate::config::Provider;
use crate::error::{Fault, StoreError};
use crate::store::Retries;

/// Enough for the ranges that readers fetch at once.
const MAX_IDLE_CONNECTIONS: usize = 64;
/// The limit for an answer that is no object: a page of a listing, or an error.
pub(super) const MAX_DOCUMENT_BYTES: usize = 16 * 1024 * 1024;

#[derive(Clone, Debug)]
pub(super) struct Connector(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    client: HttpClient,
    provider: Provider,
    /// The store's scheme, host and port.
    address: String,
    /// Empty unless the store has S3's API.
    region: String,
    retries: Retries,
    clock_ahead_s: Mutex<Option<i64>>,
}

impl Connector {
    pub(super) fn new(provider: Provider, endpoint: &Url, region: &str, retries: Retries, client: HttpClient) -> Self {
        Self(Arc::new(Shared {
            client: client.keeping_idle(MAX_IDLE_CONNECTIONS),
            provider,
            address: endpoint.origin().ascii_serialization(),
            region: region.to_owned(),
            retries,
            clock_ahead_s: Mutex::new(None),
        }))
    }

    pub(super) fn clock_ahead_s(&self) -> Option<i64> {
        *self.0.clock_ahead_s.lock()
    }

    pub(super) fn retries(&self) -> Retries {
        self.0.retries
    }

    /// Sends `request`, and again while its error may pass.
    pub(super) async fn exchange(&self, request: &HttpRequest) -> Result<HttpResponse, StoreError> {
        let start = Instant::now();
        let mut earlier_retries = 0;
        loop {
            let error = match self.attempt(request).await {
                Err(error) if matches!(&error, StoreError::Failed(fault, _) if fault.is_transient()) => error,
                outcome => return outcome,
            };
            let Some(pause) = self.0.retries.pause(earlier_retries, start.elapsed()) else { return Err(error) };
            tracing::debug!(%error, "a request to the bucket is retried");
            tokio::time::sleep(pause).await;
            earlier_retries += 1;
        }
    }

    async fn attempt(&self, request: &HttpRequest) -> Result<HttpResponse, StoreError> {
        if !is_at(&self.0.address, &request.uri().to_string()) {
            let cause = format!("a request is not for the store at {}, and was not sent", self.0.address);
            return Err(StoreError::Failed(Fault::Unexpected, cause));
        }
        // The connection writes for as long as its socket has room, which may be megabytes.
        let request = request.clone().map(|body| body.inspect_frame(|_| budget::give_way()));
        let answer = self.0.client.transfer(&request).await.map_err(|error| self.unanswered(&error))?;
        let (head, body) = answer.into_parts();
        let clock_ahead_s = refusal::clock_ahead_s(&head.headers);
        *self.0.clock_ahead_s.lock() = clock_ahead_s;
        let query = request.uri().query();
        let (is_for_object, listing_element) = match self.0.provider {
            // With a SAS, every request has a query.
            Provider::Azure => (query.is_none_or(|query| !query.contains("restype=container")), "EnumerationResults"),
            Provider::S3 | Provider::Google => (query.is_none(), "ListBucketResult"),
        };
        if head.status.is_success() && is_for_object {
            let connector = self.clone();
            let body = body.map_err(move |error| pack(connector.unanswered(&error)));
            return Ok(HttpResponse::from_parts(head, HttpResponseBody::new(body)));
        }

        let document = read(body).await.map_err(|error| self.unanswered(&error))?;
        let text = String::from_utf8_lossy(&document);
        let refusal = |body: &str| {
            Refusal { status: head.status, headers: &head.headers, body, region: &self.0.region, clock_ahead_s }
                .explain()
        };
        if !head.status.is_success() {
            return match refusal(&text) {
                // Unlike S3, some stores report the deletion of a missing object.
                StoreError::Missing if request.method() == Method::DELETE => Ok(HttpResponse::new(Bytes::new().into())),
                // Only a read can miss an object.
                StoreError::Missing if !is_for_object || request.method() != Method::GET => {
                    Err(StoreError::Failed(Fault::NoBucket, "the store answers 404 for the bucket".into()))
                }
                error => Err(error),
            };
        }
        // A deletion is answered with 200, and with an error for each object that stays.
        let errors = text.split("<Error>").skip(1).map(refusal);
        if let Some(error) = errors.min_by_key(|error| *error == StoreError::Missing) {
            return Err(error);
        }
        // `object_store` would take any other document for an empty listing.
        if request.method() == Method::GET && !text.contains(listing_element) {
            return Err(StoreError::Failed(Fault::Unexpected, "the answer to a listing is no listing".into()));
        }
        Ok(HttpResponse::from_parts(head, document.clone().into()))
    }

    fn unanswered(&self, error: &HttpError) -> StoreError {
        let address = &self.0.address;
        let (fault, what) = match error {
            HttpError::Connect(_) | HttpError::LinkLocal => (Fault::Away, "cannot be reached"),
            HttpError::Protocol(_) | HttpError::Late(_) => (Fault::Away, "does not answer"),
            HttpError::Tls(_) => (Fault::Tls, "fails in the TLS handshake"),
            HttpError::BrokenOff | HttpError::Stalled => (Fault::CutBody, "has sent only a part of its answer"),
            HttpError::Redirection(_) | HttpError::TooLong(_) => (Fault::Unexpected, "does not answer as a store does"),
        };
        StoreError::Failed(fault, format!("the store at {address} {what} ({error})"))
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<client::HttpClient> {
        Ok(client::HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Connector {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, client::HttpError> {
        if let Some(upload) = request.extensions_mut().remove::<CheckedUpload>() {
            upload.sign(&mut request, &self.0.region).map_err(|error| pack(super::unpack(error)))?;
        }
        self.exchange(&request).await.map_err(pack)
    }
}

fn is_at(address: &str, url: &str) -> bool {
    url.strip_prefix(address).is_some_and(|rest| rest.starts_with('/'))
}

/// `object_store` does not retry an error of this kind.
fn pack(error: StoreError) -> client::HttpError {
    client::HttpError::new(HttpErrorKind::Unknown, error)
}

async fn read(mut body: Incoming) -> Result<Bytes, HttpError> {
    let mut document = BytesMut::new();
    while let Some(frame) = body.frame().await {
        document.extend_from_slice(&frame?.into_data().unwrap_or_default());
        if document.len() > MAX_DOCUMENT_BYTES {
            return Err(HttpError::TooLong(MAX_DOCUMENT_BYTES));
        }
    }
    Ok(document.freeze())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_scheme_host_and_port_of_the_store_are_dialled() {
        assert!(is_at("https://a.test", "https://a.test/b?c"));
        for url in ["http://a.test/", "https://a.test:1/", "https://a.test.test/", "https://a.test@b.test/"] {
            assert!(!is_at("https://a.test", url), "{url}");
        }
    }
}
