//! The owners and the values of quotas, as people write them (KIP-546).

use weir_controller::balance::Resource;
use weir_protocol::quota::{CLIENT_ID, IP, QuotaEntity, QuotaKey, USER};

use super::users::user_name;
use crate::text::quantity;

/// The name that stands for the default of an entity type.
pub const DEFAULT: &str = "*";

/// The reason why an entity cannot have a quota. Its text speaks of the options of `weir quota`.
#[derive(Debug, thiserror::Error)]
pub enum OwnerFault {
    /// The entity has no name at all.
    #[error("name an owner: --for-user, --for-client-id or --for-ip")]
    Missing,
    /// The quota of this name is for an address.
    #[error("{0} needs --for-ip")]
    NeedsAddress(&'static str),
    /// The quota of this name is for a user with all its clients.
    #[error("{0} needs --for-user alone")]
    NeedsUserAlone(&'static str),
    /// The quota of this name is not for an address.
    #[error("{0} needs --for-user or --for-client-id")]
    NeedsClient(&'static str),
}

/// The entity with these names. A user may be written as in ACLs.
pub fn entity(user: Option<&str>, client_id: Option<&str>, ip: Option<&str>) -> QuotaEntity {
    let name = user.and_then(|text| user_name(text).ok());
    literal_entity(name.as_deref().or(user), client_id, ip)
}

/// The same, but `User:` is a part of the name. Kafka's tools store such quotas.
pub fn literal_entity(user: Option<&str>, client_id: Option<&str>, ip: Option<&str>) -> QuotaEntity {
    let parts = [(USER, user), (CLIENT_ID, client_id), (IP, ip)].into_iter();
    let given = parts.filter_map(|(entity_type, name)| Some((entity_type, name?)));
    given.map(|(entity_type, name)| (entity_type, (name != DEFAULT).then_some(name))).collect()
}

/// Checks that there is an entity, and that it can have these quotas.
pub fn check_owner(entity: &QuotaEntity, keys: impl IntoIterator<Item = QuotaKey>) -> Result<(), OwnerFault> {
    let is_misplaced = |key: &QuotaKey| {
        (*key == QuotaKey::ConnectionCreationRate) != entity.name_of(IP).is_some()
            || (key.is_of_tenant() && entity.name_of(CLIENT_ID).is_some())
    };
    match keys.into_iter().find(is_misplaced) {
        _ if *entity == QuotaEntity::default() => Err(OwnerFault::Missing),
        Some(key @ QuotaKey::ConnectionCreationRate) => Err(OwnerFault::NeedsAddress(key.name())),
        Some(key) if key.is_of_tenant() => Err(OwnerFault::NeedsUserAlone(key.name())),
        Some(key) => Err(OwnerFault::NeedsClient(key.name())),
        None => Ok(()),
    }
}

/// Reads the name of a quota.
pub fn key(name: &str) -> Result<QuotaKey, String> {
    QuotaKey::from_name(name).ok_or_else(|| format!("the quotas are {}", QuotaKey::ALL.map(QuotaKey::name).join(", ")))
}

/// Reads its value. A rate of bytes may have a unit.
pub fn value(key: QuotaKey, value: &str) -> Result<f64, String> {
    let value = if is_bytes(key) {
        Some(quantity::size_bytes(value.strip_suffix("/s").unwrap_or(value))? as f64)
    } else {
        value.parse().ok()
    };
    let value = value.filter(|value: &f64| value.is_finite() && *value > 0.0);
    Ok(value.ok_or("write a number above 0")?)
}

/// The value of the quota `name`, with its unit.
pub fn readable(name: &str, value: f64) -> String {
    if QuotaKey::from_name(name).is_some_and(is_bytes) {
        format!("{}/s", Resource::DiskBytes.figure(value))
    } else {
        value.to_string()
    }
}

fn is_bytes(key: QuotaKey) -> bool {
    matches!(
        key,
        QuotaKey::ProducerByteRate
            | QuotaKey::ConsumerByteRate
            | QuotaKey::ClusterProducerByteRate
            | QuotaKey::ClusterConsumerByteRate
    )
}

/// `user alice with the default client id`.
pub fn in_words(entity: &QuotaEntity) -> String {
    let part = |(entity_type, words): (&str, &str)| {
        Some(entity.name_of(entity_type)?.map_or(format!("the default {words}"), |name| format!("{words} {name}")))
    };
    let parts = [(USER, "user"), (CLIENT_ID, "client id"), (IP, "address")];
    parts.into_iter().filter_map(part).collect::<Vec<_>>().join(" with ")
}

/// A warning if a name looks like a pattern. It is no fault, because a client may have such a name.
pub fn pattern_warning(entity: &QuotaEntity) -> Option<String> {
    let name = entity.parts().filter_map(|(_, name)| name).find(|name| name.contains('*'))?;
    Some(format!("the star is no pattern: this quota applies only to the exact name {name}"))
}
