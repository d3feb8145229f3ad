//! Asks a broker of Weir for the problems that only it knows, and for the age of the newest backup.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use weir_private::numbers::{BACKUP_AGE_TAG, TROUBLES_TAG};
use weir_private::troubles::{FOR_SECURITY_CHECK, Trouble};
use weir_protocol::api::ApiKey;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::DescribeClusterRequest;

use crate::{Admin, ClientError};

impl Admin {
    /// DescribeCluster at one broker: the age of the newest complete backup, if it knows of one.
    pub fn backup_age(&self, broker: BrokerId) -> BoxFuture<'_, Result<Option<Duration>, ClientError>> {
        Box::pin(async move {
            let request = DescribeClusterRequest::default().with_unknown_tagged_field(BACKUP_AGE_TAG, Bytes::new());
            let response = self.client().ask_broker(broker, &request).await?;
            let field = response.unknown_tagged_fields.get(&BACKUP_AGE_TAG).and_then(|field| field.first_chunk());
            Ok(field.map(|age_ms| Duration::from_millis(i64::from_be_bytes(*age_ms).max(0).unsigned_abs())))
        })
    }

    /// DescribeCluster at one broker: its troubles. A broker that does not know the question has none.
    pub fn troubles(&self, broker: BrokerId) -> BoxFuture<'_, Result<Vec<Trouble>, ClientError>> {
        Box::pin(async move { self.ask_for_troubles(broker, Bytes::new()).await })
    }

    /// [`Self::troubles`], and what the broker and the controllers have not encrypted.
    pub fn security_troubles(&self, broker: BrokerId) -> BoxFuture<'_, Result<Vec<Trouble>, ClientError>> {
        Box::pin(async move { self.ask_for_troubles(broker, Bytes::from_static(FOR_SECURITY_CHECK)).await })
    }

    async fn ask_for_troubles(&self, broker: BrokerId, question: Bytes) -> Result<Vec<Trouble>, ClientError> {
        let (api, subject) = (ApiKey::DescribeCluster, "the problems of the broker");
        let request = DescribeClusterRequest::default().with_unknown_tagged_field(TROUBLES_TAG, question);
        let response = self.client().ask_broker(broker, &request).await?;
        self.check_code(api, subject, response.error_code, response.error_message.as_ref())?;
        match response.unknown_tagged_fields.get(&TROUBLES_TAG) {
            Some(field) => serde_json::from_slice(field).map_err(|_| self.missing(api, subject)),
            None => Ok(Vec::new()),
        }
    }
}
