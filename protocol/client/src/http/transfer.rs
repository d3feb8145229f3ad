//! Requests and answers of many megabytes. Their bodies are streamed, so the time limit is one on silence, not on the
//! whole request.

use std::error::Error;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use reqwest::header::AUTHORIZATION;
use reqwest::{Client, Url};
use tokio::time::{Instant, Sleep, sleep, timeout};

use super::{Exchange, HttpClient, HttpError, Limits, http_url};

/// A server gets one more second for each of these bytes in the request, to take them from its buffers and store them.
const STORED_BYTES_PER_S: u64 = 4 * 1024 * 1024;
/// An answer that trickles in more slowly counts as stalled.
const MIN_BYTES_PER_S: f64 = 16.0 * 1024.0;

impl HttpClient {
    /// Sends `request` once, and returns as soon as the head of the answer is there. The limit on time bounds each
    /// silence of the server. The limit on the body is for the caller to keep.
    pub async fn transfer<B>(&self, request: &hyper::Request<B>) -> Result<hyper::Response<Incoming>, HttpError>
    where
        B: Body<Data = Bytes, Error: Error + Send + Sync> + Clone + Unpin + Send + Sync + 'static,
    {
        let url = http_url(&request.uri().to_string()).ok_or_else(|| HttpError::Protocol("no valid URL".into()))?;
        let transfer = Transfer { request, url, frames_sent: Arc::default() };
        let patience =
            self.limits.timeout + Duration::from_secs(request.body().size_hint().lower() / STORED_BYTES_PER_S);
        let mut answer = pin!(self.by_its_route(&transfer, self.limits));
        loop {
            let before = transfer.frames_sent.load(Ordering::Relaxed);
            match timeout(patience, &mut answer).await {
                Ok(outcome) => return outcome,
                Err(_) if transfer.frames_sent.load(Ordering::Relaxed) != before => {}
                Err(_) => return Err(HttpError::Late(patience)),
            }
        }
    }
}

struct Transfer<'a, B> {
    request: &'a hyper::Request<B>,
    url: Url,
    frames_sent: Arc<AtomicU64>,
}

impl<B> Exchange for Transfer<'_, B>
where
    B: Body<Data = Bytes, Error: Error + Send + Sync> + Clone + Unpin + Send + Sync + 'static,
{
    type Answer = hyper::Response<Incoming>;

    fn url(&self) -> &Url {
        &self.url
    }

    fn has_credentials(&self) -> bool {
        // Azure's shared access signature is part of the query.
        self.request.headers().contains_key(AUTHORIZATION) || self.url.query_pairs().any(|(name, _)| name == "sig")
    }

    async fn over(&self, client: &Client, limits: Limits) -> Result<Self::Answer, HttpError> {
        let body = Outgoing { body: self.request.body().clone(), frames_sent: self.frames_sent.clone() };
        let request = client.request(self.request.method().clone(), self.url.clone());
        let answer = request.headers(self.request.headers().clone()).body(reqwest::Body::wrap(body)).send().await?;
        Ok(hyper::Response::<reqwest::Body>::from(answer).map(|body| Incoming::new(body, limits.timeout)))
    }
}

/// The body of a request, which counts the frames that the connection has taken.
struct Outgoing<B> {
    body: B,
    frames_sent: Arc<AtomicU64>,
}

impl<B: Body + Unpin> Body for Outgoing<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        self.frames_sent.fetch_add(1, Ordering::Relaxed);
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// The body of a streamed answer. It fails if it breaks off or stalls.
#[derive(Debug)]
pub struct Incoming {
    body: reqwest::Body,
    max_silence: Duration,
    /// Each byte moves it on, but never beyond `max_silence` from now.
    deadline: Pin<Box<Sleep>>,
}

impl Incoming {
    fn new(body: reqwest::Body, max_silence: Duration) -> Self {
        Self { body, max_silence, deadline: Box::pin(sleep(max_silence)) }
    }
}

impl Body for Incoming {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        match Pin::new(&mut self.body).poll_frame(cx) {
            Poll::Ready(Some(Ok(frame))) => {
                let earned = Duration::from_secs_f64(frame.data_ref().map_or(0, Bytes::len) as f64 / MIN_BYTES_PER_S);
                let deadline = (self.deadline.deadline() + earned).min(Instant::now() + self.max_silence);
                self.deadline.as_mut().reset(deadline);
                Poll::Ready(Some(Ok(frame)))
            }
            Poll::Ready(Some(Err(_))) => Poll::Ready(Some(Err(HttpError::BrokenOff))),
            Poll::Ready(None) => Poll::Ready(None),
            Poll::Pending => self.deadline.as_mut().poll(cx).map(|()| Some(Err(HttpError::Stalled))),
        }
    }
}
