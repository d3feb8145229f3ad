//! Asks a broker of Weir for the present use of its limits.

use futures_util::future::BoxFuture;
use weir_private::numbers::PrivateApi;
use weir_private::usage::{UsageResponse, VERSION};

use crate::{Address, Client, PrivateApiError};

impl Client {
    /// Asks the broker at `address` once, on a connection of its own.
    pub fn present_use<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, Result<UsageResponse, PrivateApiError>> {
        Box::pin(async move {
            let client = self.dedicated();
            let connection = client.connection_to(address).await?;
            let answer =
                connection.call_private(PrivateApi::Usage, VERSION, &[], self.config().request_timeout).await?;
            serde_json::from_slice(&answer).map_err(|error| PrivateApiError::Unanswered(error.to_string()))
        })
    }
}
