//! The body of a request, bounded in size and time, and charged to the memory that all bodies share.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::{Body as _, Incoming};
use hyper::{HeaderMap, StatusCode};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout, timeout_at};

use super::gzip::Gunzip;
use super::response::Refusal;

/// The largest body that is read whole.
pub(crate) const MAX_BODY_BYTES: usize = 16 << 20;
/// The part of such a body that is not charged, so that small requests pass when large ones fill the memory. The limit of
/// connections bounds its sum.
pub(super) const FREE_BYTES: usize = 16 << 10;
/// Time for a body that is read whole, and for each chunk of a stream.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Time from the first chunk of a compressed stream in which its end counts as having arrived with it.
const END_LINGER: Duration = Duration::from_millis(50);
/// The start of a UTF-8 file that some editors write.
pub(crate) const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// A body that has not been read. Its reader gets the decompressed bytes, and all limits apply to those.
pub struct Body {
    source: UnsyncBoxBody<Bytes, hyper::Error>,
    gunzip: Option<Box<Gunzip>>,
    memory: Memory,
}

impl Body {
    pub(super) fn new(headers: &HeaderMap, source: Incoming, memory: Memory) -> Result<Self, Refusal> {
        Ok(Self { source: source.boxed_unsync(), gunzip: Gunzip::of(headers)?, memory })
    }

    /// A body that has arrived.
    pub(crate) fn of(bytes: impl Into<Bytes>) -> Self {
        let source = http_body_util::Full::new(bytes.into()).map_err(|never| match never {});
        Self { source: source.boxed_unsync(), gunzip: None, memory: Memory::new(2 * MAX_BODY_BYTES) }
    }

    /// The listener's memory, for a handler that keeps chunks or makes a large answer.
    pub fn memory(&self) -> &Memory {
        &self.memory
    }

    /// Reads all of its text, without a byte order mark. The bytes stay charged until their last slice is dropped.
    pub async fn read(mut self, max_bytes: usize) -> Result<Bytes, Refusal> {
        let too_large = || {
            Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, format!("The body has more than {max_bytes} bytes: send less"))
        };
        if self.source.size_hint().lower() > max_bytes as u64 {
            return Err(too_large());
        }
        let read = async {
            let mut charged = Charged { bytes: Vec::new(), charge: self.memory.charge(0)? };
            while let Some(chunk) = self.next_chunk().await? {
                if charged.bytes.len() + chunk.len() > max_bytes {
                    return Err(too_large());
                }
                let due = (charged.bytes.len() + chunk.len()).saturating_sub(FREE_BYTES) - charged.charge.num_permits();
                charged.charge.merge(self.memory.charge(due)?);
                charged.bytes.extend_from_slice(&chunk);
            }
            without_mark(Bytes::from_owner(charged))
        };
        timeout(TIMEOUT, read).await.map_err(|_| too_slow())?
    }

    /// Checks gzip's checksum before the first [chunk](Self::chunk) is read, if the body has at most [`MAX_BODY_BYTES`] as it
    /// is sent, and either states its length or arrives at once. Dropping the future loses bytes.
    pub(crate) async fn check_ahead(&mut self) -> Result<(), Refusal> {
        let length = self.source.size_hint().exact();
        let Some(gunzip) = &mut self.gunzip else { return Ok(()) };
        if length.is_some_and(|bytes| bytes > MAX_BODY_BYTES as u64) {
            return Ok(());
        }
        let mut sent = Charged { bytes: Vec::new(), charge: self.memory.charge(0)? };
        let mut deadline = Instant::now() + TIMEOUT;
        let mut is_whole = false;
        while !is_whole && sent.bytes.len() <= MAX_BODY_BYTES {
            let is_open_stream = length.is_none() && !sent.bytes.is_empty();
            let frame = match timeout_at(deadline, next_frame(&mut self.source)).await {
                Ok(frame) => frame?,
                Err(_) if is_open_stream => break,
                Err(_) => return Err(too_slow()),
            };
            is_whole = frame.is_none();
            let frame = frame.unwrap_or_default();
            if length.is_none() && !frame.is_empty() {
                deadline = deadline.min(Instant::now() + END_LINGER);
            }
            sent.charge.merge(self.memory.charge(frame.len())?);
            sent.bytes.extend_from_slice(&frame);
        }
        let sent = Bytes::from_owner(sent);
        if is_whole {
            self.source = http_body_util::Empty::<Bytes>::new().map_err(|never| match never {}).boxed_unsync();
            Gunzip::check(sent.clone()).await?;
        }
        gunzip.push(sent);
        Ok(())
    }

    /// The next chunk of a stream; `None` at its end. Dropping the future loses nothing.
    pub(crate) async fn chunk(&mut self) -> Result<Option<Bytes>, Refusal> {
        timeout(TIMEOUT, self.next_chunk()).await.map_err(|_| too_slow())?
    }

    async fn next_chunk(&mut self) -> Result<Option<Bytes>, Refusal> {
        let Some(gunzip) = &mut self.gunzip else { return next_frame(&mut self.source).await };
        loop {
            // A small body can take long to decompress, and the thread has other connections.
            tokio::task::yield_now().await;
            if gunzip.needs_input() {
                match next_frame(&mut self.source).await? {
                    Some(input) => gunzip.push(input),
                    None => return gunzip.finish().map(|()| None),
                }
            }
            let chunk = gunzip.pull()?;
            if !chunk.is_empty() {
                return Ok(Some(chunk));
            }
        }
    }
}

async fn next_frame(source: &mut UnsyncBoxBody<Bytes, hyper::Error>) -> Result<Option<Bytes>, Refusal> {
    let frame = source.frame().await.transpose();
    let frame = frame.map_err(|_| Refusal::new(StatusCode::BAD_REQUEST, "The body was interrupted"))?;
    // Trailers end a body.
    Ok(frame.and_then(|frame| frame.into_data().ok()))
}

fn without_mark(body: Bytes) -> Result<Bytes, Refusal> {
    let message = match &body[..] {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => "The body is UTF-16: send UTF-8",
        [0x1f, 0x8b, ..] => "The body is gzip: compress it once, and send Content-Encoding: gzip",
        _ if body.starts_with(BYTE_ORDER_MARK) => return Ok(body.slice(BYTE_ORDER_MARK.len()..)),
        _ => return Ok(body),
    };
    Err(Refusal::new(StatusCode::BAD_REQUEST, message))
}

fn too_slow() -> Refusal {
    Refusal::new(StatusCode::REQUEST_TIMEOUT, format!("The body did not arrive within {} s", TIMEOUT.as_secs()))
}

/// The memory for the bodies of all requests and for large answers: `web.memory.bytes`.
#[derive(Clone)]
pub struct Memory(Arc<Semaphore>);

impl Memory {
    pub(crate) fn new(bytes: usize) -> Self {
        Self(Arc::new(Semaphore::new(bytes.min(Semaphore::MAX_PERMITS))))
    }

    /// Takes `bytes` until the result is dropped. It never waits: requests that each hold a part would wait for each other.
    pub fn charge(&self, bytes: usize) -> Result<OwnedSemaphorePermit, Refusal> {
        let charge = u32::try_from(bytes).ok().and_then(|bytes| self.0.clone().try_acquire_many_owned(bytes).ok());
        let message = "Other requests fill this node's web.memory.bytes: try again, or raise it";
        charge.ok_or_else(|| Refusal::new(StatusCode::SERVICE_UNAVAILABLE, message))
    }

    /// An empty buffer that is charged as it grows.
    pub fn buffer(&self) -> io::Result<impl Write + AsRef<[u8]> + use<>> {
        Ok(Charged { bytes: Vec::new(), charge: self.charge(0).map_err(|full| io::Error::other(full.message))? })
    }

    /// Charges `bytes` until they have been sent.
    pub fn hold(&self, bytes: Vec<u8>) -> Result<Bytes, Refusal> {
        Ok(Bytes::from_owner(Charged { charge: self.charge(bytes.len())?, bytes }))
    }
}

struct Charged {
    bytes: Vec<u8>,
    charge: OwnedSemaphorePermit,
}

impl Write for Charged {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let more = Memory(self.charge.semaphore().clone()).charge(bytes.len());
        self.charge.merge(more.map_err(|full| io::Error::other(full.message))?);
        self.bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
