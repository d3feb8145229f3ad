//! The reason for which a page cannot be shown or an action has failed.

use std::fmt::Display;

use hyper::{Method, StatusCode};
use weir_admin::brokers::Unanswered;
use weir_admin::failure::Failed;
use weir_admin::log_position::PositionError;
use weir_client::ClientError;
use weir_protocol::error_code::ErrorCode;
use weir_services::web::Refusal;

#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Problem {
    pub(super) status: StatusCode,
    /// The cause and the remedy.
    pub(super) message: String,
    /// A `weir` command that mends it.
    pub(super) command: Option<String>,
}

impl Problem {
    pub(super) fn new(status: StatusCode, message: impl Display) -> Self {
        Self { status, message: message.to_string(), command: None }
    }

    /// The user has written something that cannot be used.
    pub(super) fn input(message: impl Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    pub(super) fn not_found(message: impl Display) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    /// A broker has refused with `code`. Without one, it has not answered.
    pub(super) fn coded(code: Option<ErrorCode>, message: impl Display) -> Self {
        use ErrorCode::*;
        let status = match code {
            Some(
                TopicAuthorizationFailed
                | GroupAuthorizationFailed
                | ClusterAuthorizationFailed
                | TransactionalIdAuthorizationFailed,
            ) => StatusCode::FORBIDDEN,
            Some(UnknownTopicOrPartition | GroupIdNotFound | TransactionalIdNotFound) => StatusCode::NOT_FOUND,
            Some(code) if !code.is_retriable() => StatusCode::BAD_REQUEST,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, message)
    }

    pub(super) fn read_only() -> Self {
        Self::new(
            StatusCode::FORBIDDEN,
            "This console is read-only (console.mode). Make changes with the weir command.",
        )
    }

    pub(super) fn wrong_method(method: &Method) -> Self {
        Self::new(StatusCode::METHOD_NOT_ALLOWED, format_args!("This page does not accept {method}."))
    }

    pub(super) fn is_denial(&self) -> bool {
        self.status == StatusCode::FORBIDDEN
    }
}

impl From<ClientError> for Problem {
    fn from(error: ClientError) -> Self {
        match &error {
            // The address and the API mean nothing to the reader of a page.
            ClientError::Refused { code, message: Some(message), .. } if message != code.message() => {
                Self::coded(Some(*code), message)
            }
            ClientError::Refused { code, subject, .. } => {
                Self::coded(Some(*code), format_args!("The cluster rejected {subject}: {}", code.message()))
            }
            _ if error.is_unknown_topic() => Self::not_found(error),
            _ => Self::coded(error.code(), &error),
        }
    }
}

impl From<Failed> for Problem {
    fn from(failed: Failed) -> Self {
        if failed.source.is_unknown_topic() {
            Self::not_found(failed)
        } else {
            Self::coded(failed.source.code(), failed)
        }
    }
}

impl From<PositionError> for Problem {
    fn from(error: PositionError) -> Self {
        match error {
            PositionError::Failed(failed) => failed.into(),
            PositionError::OutOfRange { .. } => Self::input(error),
        }
    }
}

impl From<Unanswered> for Problem {
    fn from(cause: Unanswered) -> Self {
        match cause {
            Unanswered::Refused(refused) => Self::coded(Some(refused.code), refused),
            _ => Self::coded(None, format_args!("The broker that has this information is unavailable: {cause}.")),
        }
    }
}

impl From<Refusal> for Problem {
    fn from(refusal: Refusal) -> Self {
        Self::new(refusal.status(), refusal.message)
    }
}
