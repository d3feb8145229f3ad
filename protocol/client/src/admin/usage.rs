//! Asks a broker of Weir for the present use of its limits.

use weir_protocol::private_api::PrivateApi;
use weir_protocol::usage::{UsageResponse, VERSION};

use crate::{Address, Client, PrivateApiError};

impl Client {
    /// Asks the broker at `address` once, on a connection of its own.
    pub async fn present_use(&self, address: &Address) -> Result<UsageResponse, PrivateApiError> {
        let client = self.dedicated();
        let connection = client.connection_to(address).await?;
        let answer = connection.call_private(PrivateApi::Usage, VERSION, &[], self.config().request_timeout).await?;
        serde_json::from_slice(&answer).map_err(|error| PrivateApiError::Unanswered(error.to_string()))
    }
}
