//! The record that names the cluster; Kafka keeps the id in `meta.properties` alone.

use std::sync::Arc;

use weir_protocol::codec::{ReadError, Reader, Writer};

use super::{RecordBody, WEIR_RECORD_TYPES_START};

/// The cluster's id (Weir's own), the first record of a cluster: a joining node learns the id by replay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterIdRecord {
    /// The id as users see it: a UUID in base64url, or the id with which an imported cluster was formatted.
    pub cluster_id: Arc<str>,
}

impl RecordBody for ClusterIdRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.string(&self.cluster_id);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self { cluster_id: input.string("ClusterIdRecord.cluster_id")? };
        input.skip_tags()?;
        Ok(record)
    }
}
