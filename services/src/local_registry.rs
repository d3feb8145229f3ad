//! The registry's REST API for a client in the same process, which needs neither a connection nor a login.

use std::sync::Arc;
use std::{fmt, io};

use http_body_util::BodyExt;
use weir_client::http;

use crate::host::Caller;
use crate::registry::Registry;
use crate::threads::Threads;
use crate::web::{Body, Head, Request};

/// This node's registry, with the rights of one user.
#[derive(Clone)]
pub struct LocalRegistry {
    pub(crate) registry: Arc<Registry>,
    pub(crate) threads: Threads,
    pub(crate) caller: Arc<dyn Caller>,
}

impl LocalRegistry {
    /// Answers a request on the threads of services. The host in its URL is ignored.
    pub async fn send(&self, request: &http::Request) -> io::Result<http::Response> {
        let head = hyper::Request::builder().method(request.method.clone()).uri(request.url.as_str());
        let (mut head, ()) = head.body(()).map_err(io::Error::other)?.into_parts();
        head.headers = request.headers.clone();
        let body = Body::of(request.body.clone().unwrap_or_default());
        let request = Request::new(Head(head), self.caller.clone());
        self.threads.runtime()?.spawn(answer(self.registry.clone(), request, body)).await?
    }
}

async fn answer(registry: Arc<Registry>, request: Request, body: Body) -> io::Result<http::Response> {
    let segments = request.segments().map_err(|refusal| io::Error::other(refusal.message))?;
    let path: Vec<&str> = segments.iter().map(AsRef::as_ref).collect();
    let (head, body) = registry.answer(&request, &path, body).await.into_parts();
    let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
    Ok(http::Response { status: head.status, body, headers: head.headers })
}

impl fmt::Debug for LocalRegistry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LocalRegistry").field("caller", &self.caller.name()).finish_non_exhaustive()
    }
}
