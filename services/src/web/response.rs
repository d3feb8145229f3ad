//! Answers: whole ones, streams, and refusals.

use std::io;

use bytes::Bytes;
use futures_util::stream::{BoxStream, Stream, StreamExt, iter};
use http_body_util::{Either, Full, StreamBody};
use hyper::StatusCode;
use hyper::body::Frame;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use serde::Serialize;

/// An answer.
pub type Response = hyper::Response<Content>;
type Content = Either<Full<Bytes>, StreamBody<BoxStream<'static, Result<Frame<Bytes>, io::Error>>>>;

/// An answer with the status 200.
pub fn whole(content_type: &'static str, body: impl Into<Bytes>) -> Response {
    typed(content_type, Either::Left(Full::new(body.into())))
}

/// The same, with `value` as JSON.
pub(crate) fn json(content_type: &'static str, value: &impl Serialize) -> Response {
    whole(content_type, serde_json::to_vec(value).expect("answers have only strings as keys"))
}

/// The same, with a body that is asked for its next chunk when the client has room for it.
pub(crate) fn stream(content_type: &'static str, chunks: impl Stream<Item = Bytes> + Send + 'static) -> Response {
    typed(content_type, Either::Right(StreamBody::new(chunks.map(|chunk| Ok(Frame::data(chunk))).boxed())))
}

/// An answer with the status 200 and a stream that may fail. An error is its last chunk; then the connection closes
/// without the end of the body.
pub fn breakable_stream(
    content_type: &'static str,
    chunks: impl Stream<Item = Result<Bytes, Bytes>> + Send + 'static,
) -> Response {
    let chunks =
        chunks.flat_map(|chunk| iter(chunk.map_or_else(|last| vec![Some(last), None], |chunk| vec![Some(chunk)])));
    let frames = chunks.then(|chunk| async {
        // Hyper writes when the body has nothing ready, and drops its buffer at an error.
        tokio::task::yield_now().await;
        chunk.map(Frame::data).ok_or_else(|| io::Error::other("the stream has failed"))
    });
    typed(content_type, Either::Right(StreamBody::new(frames.boxed())))
}

/// An answer with the status 204.
pub fn empty() -> Response {
    let mut response = Response::new(Either::Left(Full::default()));
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}

fn typed(content_type: &'static str, content: Content) -> Response {
    let mut response = Response::new(content);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// An error as Confluent's servers send it. Old clients fail on any further field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Refusal {
    /// The status, or the status and two more digits.
    pub(crate) error_code: u32,
    /// The reason, for people.
    pub message: String,
}

impl Refusal {
    /// A refusal whose code is its status.
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self::coded(status.as_u16().into(), message)
    }

    /// A refusal with a code such as 40401.
    pub(crate) fn coded(error_code: u32, message: impl Into<String>) -> Self {
        Self { error_code, message: message.into() }
    }

    /// The HTTP status of its code.
    pub fn status(&self) -> StatusCode {
        let status = if self.error_code < 1000 { self.error_code } else { self.error_code / 100 };
        StatusCode::from_u16(status as u16).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    pub(crate) fn response(&self, content_type: &'static str) -> Response {
        let mut response = json(content_type, self);
        *response.status_mut() = self.status();
        response
    }
}
