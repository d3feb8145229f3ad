//! The records of access control lists (KIP-801).

use uuid::Uuid;
use weir_protocol::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use weir_protocol::codec::{ReadError, Reader, Writer};

use super::RecordBody;

/// An ACL exists from here on (`AccessControlEntryRecord`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessControlEntryRecord {
    /// The id by which it is removed.
    pub id: Uuid,
    /// The ACL.
    pub acl: Acl,
}

impl RecordBody for AccessControlEntryRecord {
    const TYPE: u16 = 18;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.uuid(&self.id);
        out.i8(self.acl.resource_type.code());
        out.string(&self.acl.name);
        out.i8(self.acl.pattern_type.code());
        out.string(&self.acl.principal);
        out.string(&self.acl.host);
        out.i8(self.acl.operation.code());
        out.i8(self.acl.permission.code());
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let id = input.uuid()?;
        let acl = Acl {
            resource_type: input.numbered("resource_type", ResourceType::from_code)?,
            name: input.string("AccessControlEntryRecord.resource_name")?,
            pattern_type: input.numbered("pattern_type", PatternType::from_code)?,
            principal: input.string("AccessControlEntryRecord.principal")?,
            host: input.string("AccessControlEntryRecord.host")?,
            operation: input.numbered("operation", Operation::from_code)?,
            permission: input.numbered("permission_type", Permission::from_code)?,
        };
        input.skip_tags()?;
        Ok(Self { id, acl })
    }
}

/// An ACL was deleted (`RemoveAccessControlEntryRecord`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoveAccessControlEntryRecord {
    /// The ACL's id.
    pub id: Uuid,
}

impl RecordBody for RemoveAccessControlEntryRecord {
    const TYPE: u16 = 19;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.uuid(&self.id);
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let record = Self { id: input.uuid()? };
        input.skip_tags()?;
        Ok(record)
    }
}
