//! The reasons why a delivery does not go on. A bad record is none of them: it becomes a dead letter.

use serde::{Deserialize, Serialize};

/// A reason why a delivery does not go on. It shows no secret and no content of a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{cause}: {next}")]
pub struct Halt {
    /// Whether only a user's command ends it. Otherwise the delivery tries again, with growing pauses.
    pub is_final: bool,
    /// The cause in one line, without a full stop.
    pub cause: String,
    /// The next step for the user, without a capital letter at the start and without a full stop.
    pub next: String,
}

impl Halt {
    /// Something is away, or refuses for now.
    pub fn wait(cause: impl ToString, next: impl Into<String>) -> Self {
        Self { is_final: false, cause: cause.to_string(), next: next.into() }
    }

    /// Going on could lose or repeat records.
    pub fn stop(cause: impl ToString, next: impl Into<String>) -> Self {
        Self { is_final: true, ..Self::wait(cause, next) }
    }
}

impl From<weir_client::ClientError> for Halt {
    fn from(error: weir_client::ClientError) -> Self {
        Self::wait(error, "see `weir health`")
    }
}
