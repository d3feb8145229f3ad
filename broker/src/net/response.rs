//! A response that is being sent: bytes in memory, and slices of log files. Large slices enter user memory only for TLS,
//! or if their file is encrypted.
//!
//! The chunks are the whole response as sent, including its four length bytes. Nothing here reads a file.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use weir_private::framing;
use weir_protocol::fetch_response::{self, RecordsLength};
use weir_storage::data_file::DataFile;

/// A range of a log file that is sent as it is stored. It is storage's slice, whose start the network moves forward as
/// it sends.
#[derive(Debug, Clone)]
pub struct FileSlice {
    /// The segment's file.
    pub file: Arc<DataFile>,
    /// The slice's start in the file.
    pub position: u64,
    /// The slice's length in bytes.
    pub length: u32,
}

impl From<weir_storage::log::FileSlice> for FileSlice {
    fn from(slice: weir_storage::log::FileSlice) -> FileSlice {
        FileSlice { file: slice.file, position: slice.position, length: slice.length }
    }
}

/// A part of a response.
#[derive(Debug, Clone)]
pub enum Chunk {
    /// Bytes in memory.
    Bytes(Bytes),
    /// Record batches in a segment file.
    Records(FileSlice),
}

impl Chunk {
    /// Number of bytes on the wire.
    pub fn len(&self) -> usize {
        match self {
            Chunk::Bytes(bytes) => bytes.len(),
            Chunk::Records(slice) => slice.length as usize,
        }
    }

    /// Whether it has no bytes on the wire.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl From<Bytes> for Chunk {
    fn from(bytes: Bytes) -> Chunk {
        Chunk::Bytes(bytes)
    }
}

impl From<FileSlice> for Chunk {
    fn from(slice: FileSlice) -> Chunk {
        Chunk::Records(slice)
    }
}

/// A chunk of a Fetch response, as its encoder returns it.
impl<R: Into<Chunk>> From<fetch_response::Chunk<R>> for Chunk {
    fn from(chunk: fetch_response::Chunk<R>) -> Chunk {
        match chunk {
            fetch_response::Chunk::Bytes(bytes) => Chunk::Bytes(bytes),
            fetch_response::Chunk::Records(records) => records.into(),
        }
    }
}

impl RecordsLength for Chunk {
    fn size_bytes(&self) -> usize {
        self.len()
    }
}

/// A whole response, or none.
#[derive(Debug, Default)]
pub struct Response {
    pub(super) first: Option<Chunk>,
    pub(super) rest: Vec<Chunk>,
    pub(super) then_close: bool,
    pub(super) is_background: bool,
    /// Time for which the connection is muted; zero for most responses.
    pub(super) then_mute: Duration,
}

impl Response {
    /// No response: the waiting form of [`Dispatch::None`](super::Dispatch::None).
    pub fn none() -> Response {
        Response::default()
    }

    /// No response, and the connection closes after the answers before it, as in Kafka after a failed `acks=0` produce.
    pub fn close() -> Response {
        Response { then_close: true, ..Response::default() }
    }

    /// The answer to a request of a private API.
    pub fn private(correlation_id: i32, body: Bytes) -> Response {
        match framing::answer_head(correlation_id, body.len()) {
            Some(head) => [Chunk::Bytes(head), Chunk::Bytes(body)].into_iter().collect(),
            None => Response::close(),
        }
    }

    /// Closes the connection once this response has been sent (after a failed authentication).
    #[must_use]
    pub fn then_close(mut self) -> Response {
        self.then_close = true;
        self
    }

    /// Sends the response in the slices of background work, because no client waits for it.
    #[must_use]
    pub fn in_background(mut self) -> Response {
        self.is_background = true;
        self
    }

    /// Mutes the connection for `throttle_time` from the moment at which this response is sent: no request is read or
    /// handled until then (KIP-219). The message tells the client the same time as its `throttle_time_ms`.
    ///
    /// Requests that were handled before are still answered.
    #[must_use]
    pub fn then_mute(mut self, throttle_time: Duration) -> Response {
        self.then_mute = throttle_time;
        self
    }

    /// Number of bytes on the wire.
    pub fn len(&self) -> usize {
        self.first.iter().chain(&self.rest).map(Chunk::len).sum()
    }

    /// Whether it has no bytes on the wire.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl From<Bytes> for Response {
    fn from(bytes: Bytes) -> Response {
        Response { first: Some(Chunk::Bytes(bytes)), ..Response::default() }
    }
}

impl From<BytesMut> for Response {
    fn from(bytes: BytesMut) -> Response {
        bytes.freeze().into()
    }
}

impl From<Vec<Chunk>> for Response {
    fn from(chunks: Vec<Chunk>) -> Response {
        Response { rest: chunks, ..Response::default() }
    }
}

impl FromIterator<Chunk> for Response {
    fn from_iter<I: IntoIterator<Item = Chunk>>(chunks: I) -> Response {
        let mut chunks = chunks.into_iter();
        Response { first: chunks.next(), rest: chunks.collect(), ..Response::default() }
    }
}
