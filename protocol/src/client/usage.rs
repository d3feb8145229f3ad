//! Asks a broker of Weir for the present use of its limits.

use super::{Address, Client, ClientError, PrivateCallError};
use crate::private_api::PrivateApi;
use crate::usage::{UsageResponse, VERSION};

/// Why a broker has not told its use.
#[derive(Clone, Debug, thiserror::Error)]
pub enum UsageError {
    /// The broker closed the connection, as Apache Kafka and earlier releases do.
    #[error("the broker closed the connection")]
    Closed,
    /// The broker was not reached.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The answer did not come, or cannot be read.
    #[error("{0}")]
    Unanswered(String),
}

impl Client {
    /// Asks the broker at `address` once, on a connection of its own.
    pub async fn present_use(&self, address: &Address) -> Result<UsageResponse, UsageError> {
        let client = self.dedicated();
        let connection = client.connection_to(address).await?;
        match connection.call_private(PrivateApi::Usage, VERSION, &[], self.config().request_timeout).await {
            Ok(answer) => serde_json::from_slice(&answer).map_err(|error| UsageError::Unanswered(error.to_string())),
            Err(PrivateCallError::Disconnected(_)) => Err(UsageError::Closed),
            Err(error) => Err(UsageError::Unanswered(error.to_string())),
        }
    }
}
