//! Asks a broker of Weir for the present use of its limits.

use super::{Address, Client, PrivateApiError};
use crate::private_api::PrivateApi;
use crate::usage::{UsageResponse, VERSION};

impl Client {
    /// Asks the broker at `address` once, on a connection of its own.
    pub async fn present_use(&self, address: &Address) -> Result<UsageResponse, PrivateApiError> {
        let client = self.dedicated();
        let connection = client.connection_to(address).await?;
        let answer = connection.call_private(PrivateApi::Usage, VERSION, &[], self.config().request_timeout).await?;
        serde_json::from_slice(&answer).map_err(|error| PrivateApiError::Unanswered(error.to_string()))
    }
}
