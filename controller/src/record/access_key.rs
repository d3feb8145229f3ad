//! The records of access keys for `AWS_MSK_IAM`. Weir's own.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::codec::{ReadError, Reader, Writer};

use super::{RecordBody, WEIR_RECORD_TYPES_START};

/// An access key was issued.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessKeyRecord {
    /// The key's id.
    pub id: Arc<str>,
    /// The user that the key logs in as.
    pub user: Arc<str>,
    /// The key's secret, encrypted with the nodes' key file.
    pub sealed_secret: Vec<u8>,
    /// The time of its creation, in milliseconds since 1970.
    pub created_ms: i64,
}

impl RecordBody for AccessKeyRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 2;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.string(&self.id);
        out.string(&self.user);
        out.bytes(&self.sealed_secret);
        out.i64(self.created_ms);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self {
            id: input.string("AccessKeyRecord.id")?,
            user: input.string("AccessKeyRecord.user")?,
            sealed_secret: input.bytes("AccessKeyRecord.sealed_secret")?.to_vec(),
            created_ms: input.i64()?,
        };
        input.skip_tags()?;
        Ok(record)
    }
}

/// An access key was deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveAccessKeyRecord {
    /// The key's id.
    pub id: Arc<str>,
}

impl RecordBody for RemoveAccessKeyRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 3;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.string(&self.id);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self { id: input.string("RemoveAccessKeyRecord.id")? };
        input.skip_tags()?;
        Ok(record)
    }
}
