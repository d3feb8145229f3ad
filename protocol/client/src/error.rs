//! Errors between a client and a cluster, worded so that a reader knows what to do next.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::ApiKey;
use weir_protocol::records::{BuildError, RecordError};
use weir_protocol::response::decode::DecodeError;
use weir_protocol::sasl::Mechanism;

use crate::{Address, InvalidAddress};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Why a client could not do what it was asked to. Cheap to clone: one closed connection fails many requests.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ClientError {
    /// An address is not of the form `host:port`.
    #[error(transparent)]
    InvalidAddress(#[from] InvalidAddress),
    /// No address of the bootstrap list answered.
    #[error("no broker of the bootstrap list answers: {}", list(.attempts))]
    NoBroker {
        /// Each address and why it failed.
        attempts: Vec<(Address, Arc<ClientError>)>,
    },
    /// The dial failed.
    #[error("cannot connect to {address}: {source}{}", connect_hint(.source.kind()))]
    Connect {
        /// The broker.
        address: Address,
        /// The system's error.
        source: Arc<io::Error>,
    },
    /// A broker cannot dial another, because the metadata has no address for it.
    #[error("broker {broker} is not registered with the listener {listener}")]
    NoEndpoint {
        /// The other broker.
        broker: BrokerId,
        /// `inter.broker.listener.name`.
        listener: String,
    },
    /// The dial took too long.
    #[error("no connection to {address} after {timeout:?}: is the host reachable and the port open?")]
    ConnectTimeout {
        /// The broker.
        address: Address,
        /// Time until the client gave up.
        timeout: Duration,
    },
    /// A broker was never reached at the address that the cluster gives for it (Kafka: `advertised.listeners`).
    #[error("broker {broker} tells its clients to connect to {address} (`advertised.listeners`), {}", unreachable(.source))]
    ToldAddress {
        /// The broker.
        broker: BrokerId,
        /// The address that the cluster gives.
        address: Address,
        /// The address at which the broker did answer, if it is the cluster's only one.
        working: Option<Address>,
        /// Why the dial failed.
        source: Arc<ClientError>,
    },
    /// The TLS handshake failed.
    #[error("TLS handshake with {address} failed: {source} (is it a TLS listener, and does the CA match?)")]
    Tls {
        /// The broker.
        address: Address,
        /// The error from rustls.
        source: Arc<io::Error>,
    },
    /// The login failed.
    #[error("login at {address} with {mechanism} failed: {}", .reason.replace(char::is_control, " "))]
    Login {
        /// The broker.
        address: Address,
        /// The mechanism that was tried.
        mechanism: Mechanism,
        /// The broker's words, or the client's.
        reason: String,
    },
    /// The connection closed before the answer came: the request may or may not have been done.
    #[error("{address} closed the connection before answering {api:?}: {reason}")]
    Disconnected {
        /// The broker.
        address: Address,
        /// The request's API.
        api: ApiKey,
        /// Why the connection closed, as far as the client knows.
        reason: Arc<str>,
    },
    /// No answer in time: the request may or may not have been done.
    #[error("{address} did not answer {api:?} within {timeout:?}")]
    Timeout {
        /// The broker.
        address: Address,
        /// The request's API.
        api: ApiKey,
        /// Time until the client gave up.
        timeout: Duration,
    },
    /// The request does not fit the version, or is too large.
    #[error("{api:?} v{version} cannot be encoded: {reason}")]
    Encode {
        /// The request's API.
        api: ApiKey,
        /// The request's version.
        version: i16,
        /// The codec's error.
        reason: String,
    },
    /// The answer does not decode.
    #[error("{address} answered with bytes that do not decode: {source}")]
    Decode {
        /// The broker.
        address: Address,
        /// The decoding error.
        source: Arc<DecodeError>,
    },
    /// Client and broker have no version of the API in common.
    #[error("{address} does not speak {api:?} at a version we do: ours {}..{}, theirs {}", .ours.0, .ours.1, range(.theirs))]
    UnsupportedVersion {
        /// The broker.
        address: Address,
        /// The request's API.
        api: ApiKey,
        /// Oldest and newest version that the client speaks.
        ours: (i16, i16),
        /// Oldest and newest version that the broker speaks, if it knows the API at all.
        theirs: Option<(i16, i16)>,
    },
    /// The broker refused the request.
    #[error("{address} refused {api:?} for {subject}: {} ({}){}", .code.name(), .code.message(), detail(.message))]
    Refused {
        /// The broker.
        address: Address,
        /// The request's API.
        api: ApiKey,
        /// The topic, partition, group or resource.
        subject: String,
        /// The error code.
        code: ErrorCode,
        /// The broker's own words, if any.
        message: Option<String>,
    },
    /// The broker refused a batch for some of its records (KIP-467). See [`crate::ProducerConfig::names_refused_records`].
    #[error("{refusal}")]
    RefusedRecords {
        /// The refusal of the batch.
        refusal: Arc<ClientError>,
        /// The reason for each record at fault, by its index among those given to [`crate::Producer::send`].
        reasons: BTreeMap<usize, String>,
    },
    /// An answer leaves out an item that was asked for.
    #[error("{address} left {subject} out of its answer to {api:?}")]
    Missing {
        /// The broker.
        address: Address,
        /// The request's API.
        api: ApiKey,
        /// The missing item.
        subject: String,
    },
    /// The cluster does not know the topic or the partition.
    #[error("unknown topic or partition {subject}: create it first, or check the name")]
    UnknownTopicOrPartition {
        /// The topic or partition.
        subject: String,
    },
    /// The partition has no leader now.
    #[error("{partition} has no leader: its replicas are offline or an election is under way")]
    NoLeader {
        /// The partition.
        partition: TopicPartition,
    },
    /// The cluster's metadata does not list the broker.
    #[error("broker {broker} is not among the brokers that the cluster lists")]
    UnknownBroker {
        /// The broker.
        broker: BrokerId,
    },
    /// Fetched records are corrupt.
    #[error("{partition} at offset {offset}: {source}")]
    CorruptRecords {
        /// The partition.
        partition: TopicPartition,
        /// The fetch offset.
        offset: i64,
        /// The decoding error.
        source: RecordError,
    },
    /// A batch could not be built.
    #[error("cannot build a record batch for {partition}: {source}")]
    Build {
        /// The partition.
        partition: TopicPartition,
        /// The reason.
        source: BuildError,
    },
    /// Every attempt failed.
    #[error("gave up after {attempts} attempts: {last}")]
    RetriesExhausted {
        /// Number of attempts.
        attempts: u32,
        /// The last failure.
        last: Arc<ClientError>,
    },
}

impl ClientError {
    /// Whether the same request may succeed later, or at another broker.
    pub fn is_retriable(&self) -> bool {
        match self {
            Self::Connect { .. }
            | Self::ConnectTimeout { .. }
            | Self::Disconnected { .. }
            | Self::Timeout { .. }
            | Self::NoLeader { .. }
            | Self::UnknownBroker { .. } => true,
            // A wrong password stays wrong.
            Self::NoBroker { attempts } => !attempts.iter().any(|(_, error)| matches!(**error, Self::Login { .. })),
            // A broker that restarts refuses connections. A wrong name or network stays wrong.
            Self::ToldAddress { source, .. } => {
                matches!(&**source, Self::Connect { source, .. } if !is_unknown_host(source))
            }
            Self::Refused { code, .. } => code.is_retriable(),
            Self::UnknownTopicOrPartition { .. } => true,
            // The connection broke during the handshake; rustls marks its own errors as invalid data.
            Self::Tls { source, .. } => source.kind() != io::ErrorKind::InvalidData,
            _ => false,
        }
    }

    /// Whether a connection could not be made, or has broken.
    pub fn is_of_connection(&self) -> bool {
        match self {
            Self::RetriesExhausted { last, .. } => last.is_of_connection(),
            Self::Connect { .. }
            | Self::ConnectTimeout { .. }
            | Self::ToldAddress { .. }
            | Self::Tls { .. }
            | Self::Disconnected { .. } => true,
            _ => false,
        }
    }

    /// Whether the cluster does not know the topic or the partition.
    pub fn is_unknown_topic(&self) -> bool {
        match self {
            Self::UnknownTopicOrPartition { .. } => true,
            Self::Refused { code, .. } => {
                matches!(code, ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId)
            }
            Self::RetriesExhausted { last, .. } => last.is_unknown_topic(),
            _ => false,
        }
    }

    /// Whether a broker that was asked does not know the API, or no version of it that this client speaks.
    pub fn is_unsupported(&self) -> bool {
        match self {
            Self::UnsupportedVersion { .. } => true,
            Self::NoBroker { attempts } => attempts.iter().any(|(_, error)| error.is_unsupported()),
            _ => false,
        }
    }

    /// The broker's error code, if a broker refused the request.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::RefusedRecords { refusal, .. } => refusal.code(),
            Self::RetriesExhausted { last, .. } => last.code(),
            _ => None,
        }
    }

    /// Whether a broker may have made the change that it was asked for, although the request failed.
    pub fn is_outcome_unknown(&self) -> bool {
        match self {
            // These requests prepare others and change nothing.
            Self::Disconnected { api: ApiKey::ApiVersions | ApiKey::FindCoordinator, .. }
            | Self::Timeout { api: ApiKey::ApiVersions | ApiKey::FindCoordinator, .. }
            | Self::Refused { api: ApiKey::FindCoordinator, .. } => false,
            Self::Disconnected { .. } | Self::Timeout { .. } | Self::Decode { .. } | Self::Missing { .. } => true,
            // Each may say that the records of the change are written, but were not replicated in time.
            Self::Refused { code, .. } => {
                use ErrorCode::{CoordinatorNotAvailable, NotEnoughReplicasAfterAppend, RequestTimedOut};
                matches!(code, RequestTimedOut | NotEnoughReplicasAfterAppend | CoordinatorNotAvailable)
            }
            Self::RetriesExhausted { last, .. } => last.is_outcome_unknown(),
            _ => false,
        }
    }
}

fn list(attempts: &[(Address, Arc<ClientError>)]) -> String {
    match attempts {
        [] => "it is empty".to_owned(),
        _ => attempts.iter().map(|(_, error)| error.to_string()).collect::<Vec<_>>().join("; "),
    }
}

fn connect_hint(kind: io::ErrorKind) -> &'static str {
    match kind {
        io::ErrorKind::ConnectionRefused => " (no broker listens there: is it running, and is the port right?)",
        _ => "",
    }
}

/// Says what is wrong with an address, to follow it and a comma.
fn unreachable(dial: &ClientError) -> String {
    match dial {
        ClientError::Connect { source, .. } if is_unknown_host(source) => {
            "a name that this machine cannot resolve".to_owned()
        }
        ClientError::Connect { source, .. } if source.kind() == io::ErrorKind::ConnectionRefused => {
            "where nothing listens for this machine".to_owned()
        }
        ClientError::Connect { source, .. } => format!("which this machine cannot reach: {source}"),
        ClientError::ConnectTimeout { timeout, .. } => format!("which does not answer this machine within {timeout:?}"),
        other => other.to_string(),
    }
}

/// Whether a dial failed because the host's name has no address. Every other failure has a code of the system.
fn is_unknown_host(error: &io::Error) -> bool {
    error.raw_os_error().is_none()
}

fn range(theirs: &Option<(i16, i16)>) -> String {
    theirs.map_or_else(|| "none".to_owned(), |(min, max)| format!("{min}..{max}"))
}

fn detail(message: &Option<String>) -> String {
    message.as_ref().map_or_else(String::new, |message| format!(": {message}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_told_address_is_tried_again_only_if_its_host_refuses() {
        let address = Address::new("kafka", 9092);
        let told = |source| ClientError::ToldAddress {
            broker: BrokerId(1),
            address: Address::new("kafka", 9092),
            working: None,
            source: Arc::new(source),
        };
        let connect = |source| told(ClientError::Connect { address: address.clone(), source: Arc::new(source) });
        let unknown = connect(io::Error::other("failed to lookup address information"));
        let refused = connect(io::Error::from_raw_os_error(111));
        let silent = ClientError::ConnectTimeout { address: address.clone(), timeout: Duration::from_secs(10) };
        let is_retriable = [&unknown, &refused, &told(silent)].map(ClientError::is_retriable);
        assert_eq!(is_retriable, [false, true, false]);
        let expected = "broker 1 tells its clients to connect to kafka:9092 (`advertised.listeners`), \
                        a name that this machine cannot resolve";
        assert_eq!(unknown.to_string(), expected);
    }

    #[test]
    fn a_refusal_is_no_failure_of_the_connection() {
        let (address, api) = (Address::new("a", 1), ApiKey::DescribeLogDirs);
        let closed = ClientError::Disconnected { address: address.clone(), api, reason: "reset".into() };
        assert!(ClientError::RetriesExhausted { attempts: 2, last: closed.into() }.is_of_connection());
        let code = ErrorCode::ClusterAuthorizationFailed;
        assert!(!ClientError::Refused { address, api, subject: String::new(), code, message: None }.is_of_connection());
    }
}
