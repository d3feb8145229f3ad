//! One socket to one broker, for one request at a time and large answers.
//!
//! There is no task and no queue: the caller's own task writes the request and reads the answer. The buffer of an
//! answer is used again for the next one once the caller has dropped everything that was decoded from it. So a follower
//! copies what it fetches once, from the socket, and touches no fresh memory for it. Any error makes the connection
//! useless: drop it.

use weir_private::framing;
use weir_private::numbers::PrivateApi;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::frame;
use weir_protocol::messages::{
    ApiKey, ApiVersionsRequest, ApiVersionsResponse, Encodable, Request, RequestHeader, StrBytes,
};
use weir_protocol::response::decode::{self, DecodeError};

use crate::connection::config::ClientConfig;
use crate::connection::versions::{BrokerVersions, api_of};
use crate::connection::{dial, protocol_hint};
use crate::{Address, ClientError, PrivateCallError, Reader, Socket, Writer};
use bytes::{BufMut, Bytes, BytesMut};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, timeout};

/// Initial capacity of the buffer, which doubles as bytes arrive.
const FIRST_READ_BYTES: usize = 16 * 1024;
/// Most answers in a row that may fill less than a quarter of a large buffer. After one more, a small buffer replaces
/// it.
const SMALL_ANSWERS: u32 = 8;

/// A connection to a broker, for one request at a time.
pub struct SerialConnection {
    address: Address,
    client_id: StrBytes,
    reader: Reader,
    writer: Writer,
    max_response_bytes: usize,
    versions: BrokerVersions,
    next_correlation_id: i32,
    request: BytesMut,
    /// The last answer. Its buffer is used again once no caller holds a part of it.
    last: Bytes,
    small_answers: u32,
    /// The most bytes of one read.
    slice_bytes: usize,
    before_slice: fn(),
    /// Bytes received so far of the answer that is awaited.
    arrived_bytes: Arc<AtomicUsize>,
    /// The time from which the connection must take no new request, if its session is limited.
    usable_until: Option<Instant>,
}

impl SerialConnection {
    /// Dials `address`, logs in, and asks the broker for its versions.
    pub async fn connect(address: Address, config: &ClientConfig) -> Result<Self, ClientError> {
        let connect = async {
            let mut connection = Self::open(&address, config).await?;
            connection.negotiate().await?;
            Ok(connection)
        };
        match timeout(config.connect_timeout, connect).await {
            Ok(connected) => connected,
            Err(_) => Err(ClientError::ConnectTimeout { address, timeout: config.connect_timeout }),
        }
    }

    /// Dials `address` and logs in, without a time limit for the dial. The broker's versions stay unknown.
    pub async fn open(address: &Address, config: &ClientConfig) -> Result<Self, ClientError> {
        let Socket { reader, writer, usable_until } = match &config.dialler {
            Some(dialler) => dialler.dial(address).await?,
            None => {
                let (reader, writer) = dial(address, config.tls.as_ref()).await?;
                Socket { reader, writer, usable_until: None }
            }
        };
        let mut connection = Self {
            address: address.clone(),
            client_id: StrBytes::from_string(config.client_id.clone()),
            reader,
            writer,
            max_response_bytes: config.max_response_bytes,
            versions: BrokerVersions::default(),
            next_correlation_id: 0,
            request: BytesMut::new(),
            last: Bytes::new(),
            small_answers: 0,
            slice_bytes: usize::MAX,
            before_slice: || (),
            arrived_bytes: Arc::default(),
            usable_until,
        };
        if let (Some(login), None) = (&config.login, &config.dialler) {
            connection.usable_until = login.perform(&mut connection, config.connect_timeout).await?;
        }
        Ok(connection)
    }

    /// The socket, for a caller that sends all further requests itself.
    pub fn into_socket(self) -> Socket {
        Socket { reader: self.reader, writer: self.writer, usable_until: self.usable_until }
    }

    /// Whether the session of its login ends soon, so that a new connection must take its place.
    pub fn is_session_ending(&self) -> bool {
        self.usable_until.is_some_and(|until| until <= Instant::now())
    }

    /// The broker's address.
    pub fn address(&self) -> &Address {
        &self.address
    }

    /// Bytes received so far of the answer to the last request. They can be read while [`SerialConnection::call`]
    /// waits.
    pub fn arrived_bytes(&self) -> Arc<AtomicUsize> {
        Arc::clone(&self.arrived_bytes)
    }

    /// Reads at most `slice_bytes` at a time from now on, and calls `before_slice` before each read.
    pub fn receive_in_slices(&mut self, slice_bytes: usize, before_slice: fn()) {
        self.slice_bytes = slice_bytes.max(1);
        self.before_slice = before_slice;
    }

    /// The best version of `R` that both sides speak, at most `cap`.
    pub fn version_up_to<R: Request>(&self, cap: i16) -> Result<i16, ClientError> {
        self.versions.newest_common::<R>(&self.address, cap)
    }

    /// Sends `request` at `version` and receives the answer. A future that is dropped before it completes leaves the
    /// connection useless.
    pub async fn call<R: Request>(
        &mut self,
        request: &R,
        version: i16,
        within: Duration,
    ) -> Result<R::Response, ClientError> {
        match timeout(within, self.exchange(request, version)).await {
            Ok(answer) => decode::frame::<R>(version, answer?).map_err(|error| self.undecodable(error)),
            Err(_) => Err(ClientError::Timeout { address: self.address.clone(), api: api_of::<R>(), timeout: within }),
        }
    }

    /// Sends a request of Weir's own and receives the body of its answer (see [`framing`]). It has no time limit.
    pub async fn call_private(
        &mut self,
        api: PrivateApi,
        version: i16,
        body: &[u8],
    ) -> Result<Bytes, PrivateCallError> {
        let correlation_id = self.take_correlation_id();
        let frame = framing::encode(api, version, correlation_id, body);
        self.request = frame.ok_or(PrivateCallError::TooLarge(body.len()))?;
        let answer = self.round_trip().await.map_err(|reason| PrivateCallError::Disconnected(reason.into()))?;
        if !answer.starts_with(&correlation_id.to_be_bytes()) {
            return Err(PrivateCallError::Disconnected("an answer to another request".into()));
        }
        Ok(answer.slice(size_of::<i32>()..))
    }

    /// Asks for the broker's versions at our newest version of ApiVersions, and at version 0 if the broker refuses that
    /// (KIP-511).
    async fn negotiate(&mut self) -> Result<(), ClientError> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("weir"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let newest = crate::connection::versions::newest_sent::<ApiVersionsRequest>();
        let mut response = self.api_versions(&request, newest).await?;
        if response.error_code == ErrorCode::UnsupportedVersion.code() {
            response = self.api_versions(&ApiVersionsRequest::default(), 0).await?;
        }
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {
                self.versions = BrokerVersions::from_response(&response);
                Ok(())
            }
            code => {
                let (address, subject) = (self.address.clone(), "this client".to_owned());
                Err(ClientError::Refused { address, api: ApiKey::ApiVersions, subject, code, message: None })
            }
        }
    }

    async fn api_versions(
        &mut self,
        request: &ApiVersionsRequest,
        version: i16,
    ) -> Result<ApiVersionsResponse, ClientError> {
        let answer = self.exchange(request, version).await?;
        decode::api_versions_frame(version, answer).map_err(|error| self.undecodable(error))
    }

    async fn exchange<R: Request>(&mut self, request: &R, version: i16) -> Result<Bytes, ClientError> {
        let correlation_id = self.encode(request, version)?;
        let answer = self.round_trip().await.map_err(|reason| self.disconnected(api_of::<R>(), reason))?;
        match decode::correlation_id(&answer) {
            Ok(id) if id == correlation_id => Ok(answer),
            Ok(id) => {
                let reason = format!("an answer to request {id} instead of {correlation_id}");
                Err(self.disconnected(api_of::<R>(), reason))
            }
            Err(error) => Err(self.undecodable(error)),
        }
    }

    /// Sends the encoded request, and receives an answer.
    async fn round_trip(&mut self) -> Result<Bytes, String> {
        self.arrived_bytes.store(0, Ordering::Relaxed);
        let sent = async {
            self.writer.write_all(&self.request).await?;
            // TLS holds back what it has encrypted until it is flushed.
            self.writer.flush().await
        };
        sent.await.map_err(|error| format!("write failed: {error}"))?;
        self.receive().await
    }

    fn take_correlation_id(&mut self) -> i32 {
        let correlation_id = self.next_correlation_id;
        self.next_correlation_id = correlation_id.wrapping_add(1);
        correlation_id
    }

    /// Encodes length, header and body into the buffer for requests. Returns the correlation id.
    fn encode<R: Request>(&mut self, request: &R, version: i16) -> Result<i32, ClientError> {
        let api = api_of::<R>();
        let fail = |reason: String| ClientError::Encode { api, version, reason };
        let correlation_id = self.take_correlation_id();
        let header = RequestHeader::default()
            .with_request_api_key(R::KEY)
            .with_request_api_version(version)
            .with_correlation_id(correlation_id)
            .with_client_id(Some(self.client_id.clone()));
        let frame = &mut self.request;
        frame.clear();
        frame.put_i32(0);
        let encoded = header.encode(frame, R::header_version(version)).and_then(|()| request.encode(frame, version));
        encoded.map_err(|error| fail(error.to_string()))?;
        let size = frame.len() - frame::FRAME_LENGTH_BYTES;
        let length = i32::try_from(size).map_err(|_| fail(format!("{size} bytes are too many for a frame")))?;
        frame[..frame::FRAME_LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
        Ok(correlation_id)
    }

    /// Receives one answer. No bytes can follow it before the next request is sent, so a small answer and its length
    /// are read together.
    async fn receive(&mut self) -> Result<Bytes, String> {
        let mut frame = self.buffer();
        let mut whole = frame::FRAME_LENGTH_BYTES;
        while frame.len() < whole {
            if frame.len() == frame.capacity() {
                frame.reserve((whole - frame.len()).min(frame.len()));
            }
            let was_known = frame.len() >= frame::FRAME_LENGTH_BYTES;
            (self.before_slice)();
            match self.reader.read_buf(&mut (&mut frame).limit(self.slice_bytes)).await {
                Ok(0) if frame.is_empty() => return Err("end of stream".to_owned()),
                Ok(0) if !was_known => return Err("end of stream within the length of a response".to_owned()),
                Ok(0) => {
                    return Err(format!(
                        "end of stream within a response of {} bytes",
                        whole - frame::FRAME_LENGTH_BYTES
                    ));
                }
                Ok(_) => self.arrived_bytes.store(frame.len(), Ordering::Relaxed),
                Err(error) => return Err(format!("read failed: {error}")),
            }
            if let Some(length) = frame.first_chunk().filter(|_| !was_known) {
                whole += match frame::length(length, self.max_response_bytes) {
                    Ok(Some(length)) => length,
                    Ok(None) => return Err("end of stream".to_owned()),
                    Err(error) => return Err(format!("{error}{}", protocol_hint(length))),
                };
            }
        }
        if frame.len() > whole {
            return Err(format!("{} bytes of unexpected data follow a response", frame.len() - whole));
        }
        self.small_answers = if whole < frame.capacity() / 4 { self.small_answers + 1 } else { 0 };
        let frame = frame.freeze();
        self.last = frame.clone();
        Ok(frame.slice(frame::FRAME_LENGTH_BYTES..))
    }

    /// The emptied buffer of the last answer, or a new one if a caller still holds a part of that answer or the buffer
    /// has become far too large.
    fn buffer(&mut self) -> BytesMut {
        let fresh = || BytesMut::with_capacity(FIRST_READ_BYTES);
        let Ok(mut buffer) = std::mem::take(&mut self.last).try_into_mut() else { return fresh() };
        buffer.clear();
        if buffer.capacity() < FIRST_READ_BYTES {
            return fresh();
        }
        if self.small_answers > SMALL_ANSWERS && buffer.capacity() > 4 * FIRST_READ_BYTES {
            self.small_answers = 0;
            return fresh();
        }
        buffer
    }

    fn undecodable(&self, source: DecodeError) -> ClientError {
        ClientError::Decode { address: self.address.clone(), source: Arc::new(source) }
    }

    fn disconnected(&self, api: ApiKey, reason: String) -> ClientError {
        ClientError::Disconnected { address: self.address.clone(), api, reason: reason.into() }
    }
}

impl std::fmt::Debug for SerialConnection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SerialConnection").field("address", &self.address).finish_non_exhaustive()
    }
}
