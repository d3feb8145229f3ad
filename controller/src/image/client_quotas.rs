//! The quotas of users, client ids and addresses (Kafka's `ClientQuotasImage`).
//!
//! Invariant: every entity has at least one quota.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;
use weir_protocol::quota::{QuotaEntity, QuotaValue};

use crate::record::ClientQuotaRecord;

/// The quotas of one entity, by key.
pub type EntityQuotas = BTreeMap<Arc<str>, QuotaValue>;

/// All client quotas. A clone is cheap.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClientQuotas {
    entities: OrdMap<Arc<QuotaEntity>, Arc<EntityQuotas>>,
}

impl ClientQuotas {
    /// Whether there is no quota.
    pub fn is_empty(&self) -> bool {
        self.entities.is_empty()
    }

    /// Every entity with its quotas.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<QuotaEntity>, &EntityQuotas)> {
        self.entities.iter().map(|(entity, quotas)| (entity, &**quotas))
    }

    /// The quota that is set for exactly this entity, with the image's own copy of the entity.
    pub fn get(&self, entity: &QuotaEntity, key: &str) -> Option<(&Arc<QuotaEntity>, QuotaValue)> {
        let (entity, quotas) = self.entities.get_key_value(entity)?;
        Some((entity, *quotas.get(key)?))
    }

    /// Sets or removes a quota. As in Kafka, the removal of a missing one is no error.
    pub(super) fn apply(&mut self, record: &ClientQuotaRecord) {
        let mut quotas = self.entities.get(&record.entity).map(|it| EntityQuotas::clone(it)).unwrap_or_default();
        match record.value {
            Some(value) => quotas.insert(record.key.clone(), value),
            None => quotas.remove(&record.key),
        };
        if quotas.is_empty() {
            self.entities.remove(&record.entity);
        } else {
            self.entities.insert(Arc::new(record.entity.clone()), Arc::new(quotas));
        }
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = ClientQuotaRecord> {
        self.iter().flat_map(|(entity, quotas)| {
            quotas.iter().map(|(key, value)| ClientQuotaRecord {
                entity: QuotaEntity::clone(entity),
                key: key.clone(),
                value: Some(*value),
            })
        })
    }
}
