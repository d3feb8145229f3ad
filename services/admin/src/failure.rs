//! A request that has failed, and its cause in words.

use weir_client::ClientError;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::ApiKey;

/// A step of an operation that the cluster has refused or not answered.
#[derive(Debug, thiserror::Error)]
#[error("cannot {doing}: {}", reason(.source))]
pub struct Failed {
    /// The step, to follow "cannot".
    pub doing: String,
    /// The cause.
    pub source: Box<ClientError>,
}

impl Failed {
    /// `doing` failed because of `source`.
    pub fn new(doing: impl Into<String>, source: ClientError) -> Self {
        Self { doing: doing.into(), source: Box::new(source) }
    }
}

/// The error of a producer that writes to `topic`. A refused request for its id names no topic by itself.
pub fn of_producer(error: &ClientError, topic: &str) -> ClientError {
    let mut error = error.clone();
    if let ClientError::Refused { api: ApiKey::InitProducerId, subject, .. } = &mut error {
        *subject = format!("topic {topic}");
    }
    error
}

/// The error of a commit that `group` has refused. By itself it names only a partition.
pub fn of_group(mut error: ClientError, group: &str) -> ClientError {
    if let ClientError::Refused { subject, .. } = &mut error {
        *subject = format!("group {group}");
    }
    error
}

/// Explains the codes of a broker that stops or starts. Kafka's own text for them is meant for clients, and does not
/// help a user.
fn changing_hands(code: ErrorCode) -> Option<&'static str> {
    match code {
        ErrorCode::NotCoordinator | ErrorCode::NotLeaderOrFollower | ErrorCode::NotController => {
            Some("the broker is stopping, or another takes over from it")
        }
        ErrorCode::CoordinatorLoadInProgress => Some("the broker has just started, and still reads the groups"),
        ErrorCode::CoordinatorNotAvailable => Some("the group has no coordinator yet"),
        _ => None,
    }
}

/// The cause in words: the broker's own text, and Kafka's name of the error to search for.
pub fn reason(error: &ClientError) -> String {
    match error {
        ClientError::Refused { code, message, .. } => {
            // Some brokers send Kafka's text with the code.
            let own = message.as_deref().filter(|text| *text != code.message());
            let words = own.or_else(|| changing_hands(*code)).unwrap_or_else(|| code.message());
            format!("{words} ({})", code.name())
        }
        ClientError::Connect { address, source } => format!("no connection to {address}: {source}"),
        ClientError::NoBroker { attempts } if !attempts.is_empty() => {
            attempts.iter().map(|(_, error)| reason(error)).collect::<Vec<_>>().join("; ")
        }
        ClientError::RetriesExhausted { attempts, last } => format!("{} (tried {attempts} times)", reason(last)),
        other => other.to_string(),
    }
}
