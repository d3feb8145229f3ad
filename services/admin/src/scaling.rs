//! Asks a serverless cluster for the explanation of its size.

use weir_client::{Client, ClientError, PrivateApiError};
pub use weir_controller::autoscale::{Decision, Status};
use weir_controller::decide::ApiError;
use weir_private::numbers::PrivateApi;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::ApiKey;

use crate::failure::Failed;

/// Why the cluster does not explain its size.
#[derive(Debug, thiserror::Error)]
pub enum Unexplained {
    /// The request has failed.
    #[error(transparent)]
    Failed(Failed),
    /// No active controller has answered.
    #[error("cannot get the scaling status: {0}")]
    Unanswered(String),
    /// The cluster runs in another mode.
    #[error("the cluster does not scale by itself: {0}")]
    NotServerless(String),
}

/// The state of scaling, as the active controller tells it.
pub async fn ask(client: &Client) -> Result<Status, Unexplained> {
    const DOING: &str = "get the scaling status";
    let ask = || client.ask_private(PrivateApi::Autoscale, 0, &[]);
    let answer = match ask().await {
        // A broker that is being removed closes the connection too.
        Err(PrivateApiError::Closed) => ask().await,
        answer => answer,
    };
    let (address, answer) = answer.map_err(|error| match error {
        PrivateApiError::Client(error) => Unexplained::Failed(Failed::new(DOING, error)),
        PrivateApiError::Closed => Unexplained::NotServerless("its brokers do not support the request".to_owned()),
        PrivateApiError::Unanswered(reason) => Unexplained::Unanswered(reason),
    })?;
    let answer: Result<Status, ApiError> =
        serde_json::from_slice(&answer).map_err(|error| Unexplained::Unanswered(error.to_string()))?;
    answer.map_err(|ApiError { code, message }| match code {
        ErrorCode::UnsupportedVersion => Unexplained::NotServerless(message.unwrap_or_default()),
        ErrorCode::NotController => Unexplained::Unanswered(message.unwrap_or_default()),
        code => {
            // The error names a Kafka API that needs the same right, so that its hint names the missing ACL.
            let (api, subject) = (ApiKey::DescribeLogDirs, "the cluster".to_owned());
            Unexplained::Failed(Failed::new(DOING, ClientError::Refused { address, api, subject, code, message }))
        }
    })
}
