//! DescribeClientQuotas (48) and AlterClientQuotas (49): KIP-546.

use std::collections::BTreeMap;

use weir_broker::api::call::Call;
use weir_broker::api::wire::{error_fields, owned, text};
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::{AlterClientQuotasRequest as Decide, ApiError, QuotaAlteration, Undoable};
use weir_controller::image::EntityQuotas;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::link::Extra;
use weir_protocol::messages::describe_client_quotas_request::ComponentData;
use weir_protocol::messages::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
    alter_client_quotas_request as asked, alter_client_quotas_response as altered,
    describe_client_quotas_response as described,
};
use weir_protocol::ordered::Ordered;
use weir_protocol::quota::{CLIENT_ID, IP, QuotaEntity, QuotaKey, USER};

use crate::api::copies::origins;

/// Values of a component's `match_type`.
const MATCH_EXACT: i8 = 0;
const MATCH_DEFAULT: i8 = 1;
const MATCH_ANY: i8 = 2;

/// The names that a filter accepts for one entity type.
enum Wanted<'a> {
    /// This name, or the default for `None`.
    Exactly(Option<&'a str>),
    /// Every name and the default.
    Any,
}

pub(in crate::api) fn describe(call: Call, request: DescribeClientQuotasRequest) -> Dispatch {
    let authorised = call.authorise(Operation::DescribeConfigs, Resource::Cluster).map_err(ApiError::from);
    let response = DescribeClientQuotasResponse::default();
    call.ready(&match authorised.and_then(|()| filter(&request.components)) {
        Ok(filter) => {
            let image = call.image();
            let found = image.client_quotas().iter().filter(|(entity, _)| matches(entity, &filter, request.strict));
            let fields = origins::fields(&image, &request.unknown_tagged_fields, Extra::Quotas);
            response
                .with_unknown_tagged_fields(fields)
                .with_entries(Some(found.map(|(entity, quotas)| description(entity, quotas)).collect()))
        }
        Err(error) => {
            response.with_error_code(error.code.code()).with_error_message(error.message.map(text)).with_entries(None)
        }
    })
}

/// Checks a filter, with Kafka's texts.
fn filter(components: &[ComponentData]) -> Result<BTreeMap<&str, Wanted<'_>>, ApiError> {
    let invalid = |message: &str| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    let mut filter = BTreeMap::new();
    for component in components {
        let entity_type = &*component.entity_type;
        if entity_type.is_empty() {
            return invalid("Invalid empty entity type.");
        }
        if filter.contains_key(entity_type) {
            return invalid(&format!("Entity type {entity_type} cannot appear more than once in the filter."));
        }
        if ![USER, CLIENT_ID, IP].contains(&entity_type) {
            return Err(ApiError::new(ErrorCode::UnsupportedVersion, format!("Unsupported entity type {entity_type}")));
        }
        let with_name = |kind| invalid(&format!("Request specified {kind}, but also specified a match string."));
        let wanted = match (component.match_type, component._match.as_deref()) {
            (MATCH_EXACT, name @ Some(_)) | (MATCH_DEFAULT, name @ None) => Wanted::Exactly(name),
            (MATCH_ANY, None) => Wanted::Any,
            (MATCH_EXACT, None) => return invalid("Request specified MATCH_TYPE_EXACT, but set match string to null."),
            (MATCH_DEFAULT, Some(_)) => return with_name("MATCH_TYPE_DEFAULT"),
            (MATCH_ANY, Some(_)) => return with_name("MATCH_TYPE_SPECIFIED"),
            (other, _) => return invalid(&format!("Unknown match type {other}")),
        };
        filter.insert(entity_type, wanted);
    }
    if filter.contains_key(IP) && filter.len() > 1 {
        return invalid(
            "Invalid entity filter component combination. IP filter component should not be used with user or \
             clientId filter component.",
        );
    }
    Ok(filter)
}

/// Whether a filter accepts an entity. A strict one accepts no types besides its own.
fn matches(entity: &QuotaEntity, filter: &BTreeMap<&str, Wanted<'_>>, is_strict: bool) -> bool {
    let accepts = |(entity_type, wanted): (&&str, &Wanted<'_>)| match wanted {
        Wanted::Exactly(name) => entity.name_of(entity_type) == Some(*name),
        Wanted::Any => entity.name_of(entity_type).is_some(),
    };
    filter.iter().all(accepts) && (!is_strict || entity.parts().len() == filter.len())
}

fn description(entity: &QuotaEntity, quotas: &EntityQuotas) -> described::EntryData {
    let parts = entity.parts().map(|(entity_type, name)| {
        described::EntityData::default().with_entity_type(text(entity_type)).with_entity_name(name.map(text))
    });
    let values = quotas
        .iter()
        .map(|(key, value)| described::ValueData::default().with_key(text(&**key)).with_value(value.get()));
    described::EntryData::default().with_entity(parts.collect()).with_values(values.collect())
}

pub(in crate::api) fn alter(call: Call<Administration>, request: AlterClientQuotasRequest) -> Dispatch {
    let alterations: Vec<_> = request.entries.iter().map(alteration).collect();
    let entities: Vec<_> = alterations.iter().map(|it| it.entity.clone()).collect();
    let all_refused = move |code: ErrorCode| answer(entities.into_iter().map(|entity| (entity, Err(code.into()))));
    if let Err(code) = call.authorise(Operation::AlterConfigs, Resource::Cluster) {
        return call.ready(&all_refused(code));
    }
    let is_of_tenant = |key: &str| QuotaKey::from_name(key).is_some_and(QuotaKey::is_of_tenant);
    let mut changes = alterations.iter().flat_map(|it| &it.changes);
    let unenforced =
        changes.find(|(key, value)| value.is_some() && is_of_tenant(key) && call.node.quotas.limits.is_none());
    if let Some((key, _)) = unenforced {
        let error = ApiError::new(ErrorCode::InvalidRequest, format!("Quota {key} needs serverless mode."));
        return call.ready(&answer(alterations.iter().map(|it| (it.entity.clone(), Err(error.clone())))));
    }
    let made = alterations.iter().filter(|_| !request.validate_only);
    let mut details = made.map(|it| (it.entity.clone(), audit_detail(it))).into_map();
    let decide = Decide { alterations, validate_only: request.validate_only };
    call.later(async move |call| match call.node.submit(Undoable(call.stamp(), decide)).await {
        Ok(results) => {
            let changed = results.iter().filter(|(_, outcome)| outcome.is_ok());
            for detail in changed.filter_map(|(entity, _)| details.remove(entity)) {
                call.access().note_change(|| detail);
            }
            answer(results)
        }
        Err(code) => all_refused(code),
    })
}

/// The entity and the keys of a change, without their values.
fn audit_detail(QuotaAlteration { entity, changes }: &QuotaAlteration) -> String {
    let part = |(kind, name): (&str, Option<&str>)| match name {
        Some(name) => format!("{kind} {name}"),
        None => format!("the default {kind}"),
    };
    let keys = changes.iter().map(|(key, value)| format!("{} {key}", if value.is_some() { "set" } else { "deleted" }));
    let (parts, keys): (Vec<_>, Vec<_>) = (entity.parts().map(part).collect(), keys.collect());
    format!("changed the quotas of {}: {}", parts.join(" and "), keys.join(", "))
}

fn alteration(entry: &asked::EntryData) -> QuotaAlteration {
    QuotaAlteration {
        entity: entry.entity.iter().map(|part| (&*part.entity_type, part.entity_name.as_deref())).collect(),
        changes: entry.ops.iter().map(|op| (owned(&op.key), (!op.remove).then(|| op.value.into()))).collect(),
    }
}

fn answer(results: impl IntoIterator<Item = (QuotaEntity, Result<(), ApiError>)>) -> AlterClientQuotasResponse {
    let entries = results.into_iter().map(|(entity, outcome)| {
        let parts = entity.parts().map(|(entity_type, name)| {
            altered::EntityData::default().with_entity_type(text(entity_type)).with_entity_name(name.map(text))
        });
        let (code, message) = error_fields(&outcome);
        altered::EntryData::default().with_entity(parts.collect()).with_error_code(code).with_error_message(message)
    });
    AlterClientQuotasResponse::default().with_entries(entries.collect())
}
