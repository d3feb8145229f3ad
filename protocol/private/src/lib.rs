//! Weir's additions to Kafka's protocol: its own APIs, and its tagged fields in Kafka's messages.
//!
//! [`numbers`] lists every key and tag, and [`framing`] frames the APIs. The other modules have the bodies. Most are JSON, so
//! that two releases understand each other: a field that is added later needs `#[serde(default)]`. A new API is a
//! [`Question`]. A body that consists of a later crate's types is defined in that crate.
//!
//! This crate has no socket and no clock.

pub mod accounts;
pub mod act_for;
pub mod backups;
pub mod balancer;
pub mod bucket_usage;
pub mod clients;
pub mod cost;
pub mod disk_forecast;
pub mod framing;
pub mod groups;
pub mod history;
pub mod links;
pub mod log_cleaning;
pub mod lost;
pub mod next_record;
pub mod numbers;
pub mod rebalances;
pub mod refusals;
pub mod registry;
pub mod search;
pub mod settlement;
pub mod share;
pub mod sign_in;
pub mod standby;
pub mod topic_restore;
pub mod topics;
pub mod troubles;
pub mod undo;
pub mod usage;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;

use crate::framing::PrivateRequest;
use crate::numbers::PrivateApi;

/// The largest question. A broker closes the connection of a larger one.
pub const MAX_QUESTION_BYTES: usize = 1 << 20;

/// The largest request that has only a user's name, with every character escaped.
const MAX_NAME_MESSAGE_BYTES: usize = 256 * 1024;

/// The JSON body of a request. Every [`Question`] is one. Only APIs whose released responses are no [`Outcome`] implement
/// it directly.
pub trait Message: Serialize + DeserializeOwned {
    /// The API that carries it.
    const API: PrivateApi;
    /// The version of both bodies.
    const VERSION: i16 = 0;
    /// The largest body that a broker accepts.
    const MAX_BYTES: usize;
    /// The body of the response.
    type Response: DeserializeOwned;

    /// Decodes a request. `None` if it is malformed, too large or of another version.
    fn decode(request: &PrivateRequest) -> Option<Self> {
        let PrivateRequest { version, body, .. } = request;
        (*version == Self::VERSION && body.len() <= Self::MAX_BYTES).then(|| serde_json::from_slice(body).ok())?
    }

    /// Decodes the body of a response.
    fn decode_response(body: &[u8]) -> serde_json::Result<Self::Response> {
        serde_json::from_slice(body)
    }
}

impl<Q: Question> Message for Q {
    const API: PrivateApi = <Q as Question>::API;
    const VERSION: i16 = <Q as Question>::VERSION;
    const MAX_BYTES: usize = MAX_QUESTION_BYTES;
    type Response = Outcome<Q>;
}

/// A [`Message`] whose response is an [`Outcome`].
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
    /// The cause and the remedy.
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
