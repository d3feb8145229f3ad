//! The records of delegation tokens (KIP-48). They hold no secret: a token's HMAC follows from its id and the nodes' key.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::codec::{ReadError, Reader, Writer};

use super::RecordBody;

/// A token was created or renewed (`DelegationTokenRecord`). Times are milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelegationTokenRecord {
    /// The principal that the token logs in as.
    pub owner: Arc<str>,
    /// The principal that asked for it.
    pub requester: Arc<str>,
    /// The principals that may renew it, besides its owner.
    pub renewers: Vec<Arc<str>>,
    /// The time of its creation.
    pub issue_ms: i64,
    /// The time beyond which it cannot be renewed.
    pub max_ms: i64,
    /// The time at which it expires unless it is renewed.
    pub expiry_ms: i64,
    /// Its id.
    pub id: Arc<str>,
}

impl DelegationTokenRecord {
    /// Whether the token has expired.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.expiry_ms.min(self.max_ms) < now_ms
    }
}

impl RecordBody for DelegationTokenRecord {
    const TYPE: u16 = 10;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.string(&self.owner);
        out.string(&self.requester);
        out.array(&self.renewers, |out, renewer| out.string(renewer));
        out.i64(self.issue_ms);
        out.i64(self.max_ms);
        out.i64(self.expiry_ms);
        out.string(&self.id);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        const RENEWERS: &str = "DelegationTokenRecord.renewers";
        let record = Self {
            owner: input.string("DelegationTokenRecord.owner")?,
            requester: input.string("DelegationTokenRecord.requester")?,
            renewers: input.array(RENEWERS, |input| input.string(RENEWERS))?,
            issue_ms: input.i64()?,
            max_ms: input.i64()?,
            expiry_ms: input.i64()?,
            id: input.string("DelegationTokenRecord.token_id")?,
        };
        input.skip_tags()?;
        Ok(record)
    }
}

/// A token was removed (`RemoveDelegationTokenRecord`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveDelegationTokenRecord {
    /// The token's id.
    pub id: Arc<str>,
}

impl RecordBody for RemoveDelegationTokenRecord {
    const TYPE: u16 = 26;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.string(&self.id);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self { id: input.string("RemoveDelegationTokenRecord.token_id")? };
        input.skip_tags()?;
        Ok(record)
    }
}
