//! The record of client quotas (KIP-546).

use std::sync::Arc;

use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::quota::{QuotaEntity, QuotaValue};

use super::RecordBody;

/// A quota was set or removed (`ClientQuotaRecord`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientQuotaRecord {
    /// The quota's owner.
    pub entity: QuotaEntity,
    /// The quota's name, such as `producer_byte_rate`.
    pub key: Arc<str>,
    /// The new value; `None` removes the quota.
    pub value: Option<QuotaValue>,
}

impl RecordBody for ClientQuotaRecord {
    const TYPE: u16 = 14;
    const MAX_VERSION: u16 = 0;

    fn write(&self, _version: u16, out: &mut Writer) {
        out.array(self.entity.parts().collect::<Vec<_>>(), |out, (entity_type, name)| {
            out.string(entity_type);
            out.nullable_string(name);
            out.no_tags();
        });
        out.string(&self.key);
        out.f64(self.value.map_or(0.0, QuotaValue::get));
        out.bool(self.value.is_none());
        out.no_tags();
    }

    fn read(_version: u16, input: &mut Reader<'_>) -> Result<Self, ReadError> {
        let parts = input.array("ClientQuotaRecord.entity", |input| {
            let part = (
                input.string::<&str>("ClientQuotaRecord.entity_type")?,
                input.nullable_string("ClientQuotaRecord.entity_name")?,
            );
            input.skip_tags()?;
            Ok(part)
        })?;
        let key = input.string("ClientQuotaRecord.key")?;
        let value = input.f64()?;
        let is_removed = input.bool()?;
        input.skip_tags()?;
        Ok(Self { entity: parts.into_iter().collect(), key, value: (!is_removed).then(|| value.into()) })
    }
}
