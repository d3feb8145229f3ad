//! The questions that only a broker of Weir can answer, and their answers.
//!
//! Each is one of the [private APIs](weir_protocol::private_api). Its bodies are JSON, so that two releases understand each
//! other: a field that is added later needs `#[serde(default)]`. This crate has no socket and no clock.

pub mod backups;
pub mod bucket_usage;
pub mod clients;
pub mod groups;
pub mod history;
pub mod links;
pub mod lost;
pub mod next_record;
pub mod rebalances;
pub mod refusals;
pub mod search;
pub mod sign_in;
pub mod topic_restore;
pub mod topics;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::private_api::PrivateApi;

/// The largest question. A broker closes the connection of a larger one.
pub const MAX_QUESTION_BYTES: usize = 1 << 20;

/// The body of a request. The body of its response is an [`Outcome`].
pub trait Question: Serialize + DeserializeOwned + Sync {
    /// The API that carries it.
    const API: PrivateApi;
    /// The version of both bodies.
    const VERSION: i16 = 0;
    /// The broker's answer.
    type Answer: Serialize + DeserializeOwned + Send;
}

/// The body of a response.
pub type Outcome<Q> = Result<<Q as Question>::Answer, Refused>;

/// A broker's reason to give no answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Refused {
    /// The nearest of Kafka's codes.
    pub code: ErrorCode,
    /// The cause and the way out.
    pub message: String,
}

impl Refused {
    /// A refusal with its own words.
    pub fn new(code: ErrorCode, message: impl ToString) -> Self {
        Self { code, message: message.to_string() }
    }
}

impl From<ErrorCode> for Refused {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: code.message().to_owned() }
    }
}
