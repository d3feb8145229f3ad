//! Asks a broker of Weir for the problems that only it knows.

use bytes::Bytes;
use weir_protocol::api::ApiKey;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::DescribeClusterRequest;
use weir_protocol::troubles::{TROUBLES_TAG, Trouble};

use crate::{Admin, ClientError};

impl Admin {
    /// DescribeCluster at one broker: its troubles. A broker that does not know the question has none.
    pub async fn troubles(&self, broker: BrokerId) -> Result<Vec<Trouble>, ClientError> {
        let (api, subject) = (ApiKey::DescribeCluster, "the problems of the broker");
        let request = DescribeClusterRequest::default().with_unknown_tagged_field(TROUBLES_TAG, Bytes::new());
        let response = self.client().ask_broker(broker, &request).await?;
        self.check_code(api, subject, response.error_code, response.error_message.as_ref())?;
        match response.unknown_tagged_fields.get(&TROUBLES_TAG) {
            Some(field) => serde_json::from_slice(field).map_err(|_| self.missing(api, subject)),
            None => Ok(Vec::new()),
        }
    }
}
