//! The records of users' SCRAM credentials (KIP-554).

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::sasl::{ScramCredential, ScramMechanism, Secret};

use super::{RecordBody, WEIR_RECORD_TYPES_START};

/// A user's credential was set (`UserScramCredentialRecord`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserScramCredentialRecord {
    /// The user.
    pub name: Arc<str>,
    /// The mechanism that the credential is for.
    pub mechanism: ScramMechanism,
    /// The credential.
    pub credential: ScramCredential,
}

impl RecordBody for UserScramCredentialRecord {
    const TYPE: u16 = 11;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.string(&self.name);
        out.i8(self.mechanism.code());
        out.bytes(&self.credential.salt);
        out.bytes(self.credential.stored_key.expose());
        out.bytes(self.credential.server_key.expose());
        out.i32(self.credential.iterations);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self {
            name: input.string("UserScramCredentialRecord.name")?,
            mechanism: input.numbered("mechanism", ScramMechanism::from_code)?,
            credential: ScramCredential {
                salt: input.bytes("UserScramCredentialRecord.salt")?.to_vec(),
                stored_key: Secret::new(input.bytes("UserScramCredentialRecord.stored_key")?),
                server_key: Secret::new(input.bytes("UserScramCredentialRecord.server_key")?),
                iterations: input.i32()?,
            },
        };
        input.skip_tags()?;
        Ok(record)
    }
}

/// A user's credential was deleted (`RemoveUserScramCredentialRecord`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveUserScramCredentialRecord {
    /// The user.
    pub name: Arc<str>,
    /// The mechanism that the credential was for.
    pub mechanism: ScramMechanism,
}

impl RecordBody for RemoveUserScramCredentialRecord {
    const TYPE: u16 = 22;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.string(&self.name);
        out.i8(self.mechanism.code());
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self {
            name: input.string("RemoveUserScramCredentialRecord.name")?,
            mechanism: input.numbered("mechanism", ScramMechanism::from_code)?,
        };
        input.skip_tags()?;
        Ok(record)
    }
}

/// The first credentials of the nodes' files have been stored, so a user that is deleted stays deleted. Weir's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FirstCredentialsRecord;

impl RecordBody for FirstCredentialsRecord {
    const TYPE: u16 = WEIR_RECORD_TYPES_START + 1;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        input.skip_tags()?;
        Ok(Self)
    }
}
