//! The quotas of users, client ids and addresses in `kafka-configs` (KIP-546).

use std::collections::BTreeMap;

use weir_client::Admin;
use weir_protocol::quota::{CLIENT_ID, IP, QuotaEntity, QuotaKey, USER};

use super::super::ToolError;
use super::changes::Changes;
use super::entities::{Entity, Kind, Name};
use crate::error::CommandError;
use crate::output;

/// The entity types in the order in which they are printed, with their words.
const TYPES: [(&str, &str); 3] = [(USER, "user-principal"), (CLIENT_ID, "client-id"), (IP, "ip")];

/// The checked changes of one owner's quotas.
pub(super) struct Alteration<'a> {
    owner: QuotaEntity,
    /// `None` removes a quota.
    values: Vec<(&'a str, Option<f64>)>,
}

impl<'a> Alteration<'a> {
    pub(super) fn new(entities: &[Entity], changes: &'a Changes) -> Result<Self, ToolError> {
        let (kind, allowed) = match entities {
            [Entity { kind: Kind::Users, .. }] => (Kind::Users, "quota and SCRAM credential"),
            [Entity { kind: Kind::Ips, .. }] => (Kind::Ips, "connection quota"),
            _ => (Kind::Clients, "quota"),
        };
        let is_of_kind = |key| (key == QuotaKey::ConnectionCreationRate) == (kind == Kind::Ips);
        if let Some(names) = changes.unexpected(|name| QuotaKey::from_name(name).is_some_and(is_of_kind)) {
            return Err(ToolError(format!(
                "Only {allowed} configs can be added for '{kind}'. Unexpected config names: {names}"
            )));
        }
        let mut values: Vec<_> = changes.deleted.iter().map(|name| (name.as_str(), None)).collect();
        for (name, value) in &changes.added {
            let wrong =
                |_| ToolError(format!("Cannot parse quota configuration value for {name}: write a plain number"));
            values.push((name, Some(value.trim().parse().map_err(wrong)?)));
        }
        let parts =
            entities.iter().filter_map(|entity| Some((entity.kind.quota_type()?, name_in_quotas(&entity.name)?)));
        Ok(Self { owner: parts.collect(), values })
    }

    pub(super) async fn make(&self, admin: &Admin) -> Result<(), CommandError> {
        let mut missing: Vec<_> =
            self.values.iter().filter(|(_, value)| value.is_none()).map(|(name, _)| *name).collect();
        if !missing.is_empty() {
            let existing = all(admin).await?.remove(&self.owner).unwrap_or_default();
            missing.retain(|name| !existing.contains_key(*name));
        }
        if !missing.is_empty() {
            return Err(ToolError(format!("Invalid config(s): {}; they are not set", missing.join(","))).into());
        }
        let altered = admin.alter_quotas(&self.owner, &self.values).await;
        altered.map_err(|error| CommandError::client(format!("change the quotas of {}", in_words(&self.owner)), error))
    }
}

/// Prints the quotas of the owners that have exactly the types of `entities`, with their names.
pub(super) async fn describe(admin: &Admin, entities: &[Entity]) -> Result<(), CommandError> {
    for (owner, quotas) in all(admin).await? {
        let is_part = |entity: &Entity| {
            let found = entity.kind.quota_type().and_then(|quota_type| owner.name_of(quota_type));
            found.is_some_and(|found| name_in_quotas(&entity.name).is_none_or(|name| name == found))
        };
        if owner.parts().len() == entities.len() && entities.iter().all(is_part) {
            let quotas: Vec<_> =
                quotas.iter().map(|(name, value)| format!("{name}={}", as_java_prints(*value))).collect();
            output::print(&format!("Quota configs for {} are {}", in_words(&owner), quotas.join(", ")))?;
        }
    }
    Ok(())
}

async fn all(admin: &Admin) -> Result<BTreeMap<QuotaEntity, BTreeMap<String, f64>>, CommandError> {
    admin.describe_quotas().await.map_err(|error| CommandError::client("list the quotas", error))
}

/// `None` for every name, `Some(None)` for the default.
fn name_in_quotas(name: &Name) -> Option<Option<&str>> {
    match name {
        Name::Every => None,
        Name::Default => Some(None),
        Name::One(name) => Some(Some(name)),
    }
}

fn in_words(owner: &QuotaEntity) -> String {
    let part = |(quota_type, word)| {
        Some(
            owner.name_of(quota_type)?.map_or_else(|| format!("the default {word}"), |name| format!("{word} '{name}'")),
        )
    };
    TYPES.into_iter().filter_map(part).collect::<Vec<_>>().join(", ")
}

/// `Double.toString`: always with a point, and with an exponent from ten million on and below a thousandth.
fn as_java_prints(value: f64) -> String {
    if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
        return format!("{value:?}");
    }
    let text = format!("{value:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_look_as_in_java() {
        let printed = [1024.0, 0.5, 9_999_999.0, 1e7, 10_485_760.0, 0.0005].map(as_java_prints);
        assert_eq!(printed, ["1024.0", "0.5", "9999999.0", "1.0E7", "1.048576E7", "5.0E-4"]);
    }
}
