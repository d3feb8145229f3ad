//! Errors as Iceberg's clients read them. They choose their exception by the status and the type.

use hyper::StatusCode;
use serde_json::json;
use weir_delivery::halt::Halt;
use weir_delivery::settings::NAMESPACE;

use super::JSON;
use crate::web::{self, Response};

pub(super) struct Failure {
    status: StatusCode,
    exception: &'static str,
    message: String,
}

impl Failure {
    pub(super) fn new(status: StatusCode, exception: &'static str, message: impl Into<String>) -> Self {
        Self { status, exception, message: message.into() }
    }

    pub(super) fn no_login(message: impl Into<String>) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "NotAuthorizedException", message)
    }

    pub(super) fn no_namespace() -> Self {
        Self::new(StatusCode::NOT_FOUND, "NoSuchNamespaceException", format!("The only namespace is {NAMESPACE}"))
    }

    /// A hidden table looks like a missing one.
    pub(super) fn no_table() -> Self {
        let message = "The table does not exist, or you may not read its topic";
        Self::new(StatusCode::NOT_FOUND, "NoSuchTableException", message)
    }

    pub(super) fn response(&self) -> Response {
        let error = json!({"message": self.message, "type": self.exception, "code": self.status.as_u16()});
        let mut response = web::json(JSON, &json!({"error": error}));
        *response.status_mut() = self.status;
        response
    }
}

impl From<Halt> for Failure {
    fn from(halt: Halt) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailableException", halt.to_string())
    }
}
