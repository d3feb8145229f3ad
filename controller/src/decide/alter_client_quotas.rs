//! AlterClientQuotas (KIP-546; Kafka's `ClientQuotaControlManager`). Each entity is changed as a whole or not at all.
//!
//! Unlike Kafka, this refuses a host name as an `ip`, a value that is not a number, and all changes of an entity that
//! the request repeats.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ordered::Ordered;
use weir_protocol::quota::{CLIENT_ID, IP, QuotaEntity, QuotaKey, QuotaValue, USER, entity_address};

use super::security_version::{check_lengths, check_record_count, check_security_version};
use super::{ApiError, Context, Decision};
use crate::image::MetadataImage;
use crate::record::{ClientQuotaRecord, MetadataRecord};

/// The largest fraction with which a value counts as a whole number.
const MAX_FRACTION: f64 = 1e-6;

/// Sets and removes quotas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterClientQuotasRequest {
    /// The changes of each entity.
    pub alterations: Vec<QuotaAlteration>,
    /// Whether to check the request without changing anything.
    pub validate_only: bool,
}

/// The changes of one entity's quotas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaAlteration {
    /// The entity.
    pub entity: QuotaEntity,
    /// Keys with their new values; `None` removes the quota.
    pub changes: Vec<(Arc<str>, Option<QuotaValue>)>,
}

/// The result for each entity; a repeated one is answered once.
pub type AlterClientQuotasResponse = Vec<(QuotaEntity, Result<(), ApiError>)>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &AlterClientQuotasRequest,
    _context: &mut Context<'_>,
) -> Decision<AlterClientQuotasResponse> {
    let mut by_entity = BTreeMap::new();
    for alteration in &request.alterations {
        let QuotaAlteration { entity, changes } = alteration;
        let keys = changes.iter().map(|(key, _)| key).into_set();
        // Kafka reports a repeated key with this text too.
        let outcome = if by_entity.contains_key(entity) || keys.len() < changes.len() {
            Err(invalid(format!("Ignoring duplicate entity {entity}")))
        } else {
            records_of(image, alteration)
        };
        by_entity.insert(entity, outcome);
    }
    let count = by_entity.values().flatten().map(Vec::len).sum();
    let allowed = check_security_version(image).and(check_record_count(count));
    let mut records = Vec::new();
    let results = by_entity.into_iter().map(|(entity, outcome)| {
        (entity.clone(), allowed.clone().and(outcome).map(|of_entity| records.extend(of_entity)))
    });
    let response = results.collect();
    if request.validate_only {
        records.clear();
    }
    Decision { records, response }
}

pub(super) fn records_of(image: &MetadataImage, alteration: &QuotaAlteration) -> Result<Vec<MetadataRecord>, ApiError> {
    let entity = &alteration.entity;
    check_entity(entity)?;
    let mut records = Vec::new();
    for (key, value) in &alteration.changes {
        if let Some(value) = value {
            check_value(entity, key, value.get())?;
        }
        if image.client_quotas().get(entity, key).map(|(_, current)| current) != *value {
            records.push(ClientQuotaRecord { entity: entity.clone(), key: key.clone(), value: *value }.into());
        }
    }
    Ok(records)
}

fn check_entity(entity: &QuotaEntity) -> Result<(), ApiError> {
    for (entity_type, name) in entity.parts() {
        if ![USER, CLIENT_ID, IP].contains(&entity_type) {
            return Err(invalid(format!("Unhandled client quota entity type: {entity_type}")));
        }
        if name == Some("") {
            return Err(invalid(format!("Empty {entity_type} not supported")));
        }
        check_lengths(name)?;
    }
    match (entity.name_of(IP), entity.parts().len()) {
        (None, 0) => Err(invalid("Invalid empty client quota entity")),
        // The blank is missing in Kafka's text too.
        (Some(_), 2..) => {
            Err(invalid("Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId"))
        }
        (Some(Some(name)), _) if entity_address(name).is_none() => {
            Err(invalid(format!("{name} is not a valid IP. Host names are not looked up.")))
        }
        _ => Ok(()),
    }
}

fn check_value(entity: &QuotaEntity, key: &str, value: f64) -> Result<(), ApiError> {
    let is_address = entity.name_of(IP).is_some();
    let known = QuotaKey::from_name(key).filter(|key| (*key == QuotaKey::ConnectionCreationRate) == is_address);
    let Some(known) = known else { return Err(invalid(format!("Invalid configuration key {key}"))) };
    if known.is_of_tenant() && entity.name_of(CLIENT_ID).is_some() {
        return Err(invalid(format!("Quota {key} is for a user alone, without a client id")));
    }
    if value <= 0.0 || value.is_nan() {
        return Err(invalid(format!("Quota {key} must be greater than 0")));
    }
    let (max, java_type) = match known {
        QuotaKey::ProducerByteRate
        | QuotaKey::ConsumerByteRate
        | QuotaKey::ClusterProducerByteRate
        | QuotaKey::ClusterConsumerByteRate
        | QuotaKey::ClusterRequestRate => (i64::MAX as f64, "a LONG"),
        QuotaKey::ConnectionCreationRate | QuotaKey::ClusterConnections => (f64::from(i32::MAX), "an INT"),
        QuotaKey::RequestPercentage | QuotaKey::ControllerMutationRate => return Ok(()),
    };
    if value > max {
        Err(invalid(format!("Proposed value for {key} is too large for {java_type}.")))
    } else if value.fract() > MAX_FRACTION {
        Err(invalid(format!("{key} cannot be a fractional value.")))
    } else {
        Ok(())
    }
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
