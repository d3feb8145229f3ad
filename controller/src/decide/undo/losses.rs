//! Finds what the records of a decision delete, and adds the changes by which that can be undone.

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_protocol::ids::TopicId;
use weir_protocol::ordered::Ordered;

use super::Stamp;
use crate::decide::config_changes;
use crate::decide::register_broker::after;
use crate::image::{ConfigResource, MetadataImage};
use crate::record::{
    ClientQuotaRecord, ConfigRecord, ConfigResourceType, Loss, MetadataRecord, TopicLinkRecord,
    UserScramCredentialRecord,
};
use crate::retention::Retention;

type Found = (Loss, Vec<MetadataRecord>);

/// The change of a topic comes just before its removal, which then keeps the topic's pointers.
pub(super) fn with_changes(image: &MetadataImage, records: Vec<MetadataRecord>, stamp: &Stamp) -> Vec<MetadataRecord> {
    let mut ids = image.undo().next_id()..;
    let mut change =
        |(loss, former): Found| MetadataRecord::from(stamp.on(ids.next().unwrap_or_default(), loss, former));
    let others: Vec<_> = retentions(image, &records).into_iter().chain(access(image, &records)).collect();
    let mut all = Vec::with_capacity(records.len());
    for record in records {
        if let MetadataRecord::RemoveTopic(removed) = &record {
            all.extend(topic(image, removed.topic_id).map(&mut change));
        }
        all.push(record);
    }
    all.extend(others.into_iter().map(change));
    all
}

fn topic(image: &MetadataImage, topic_id: TopicId) -> Option<Found> {
    let topic = image.topic(topic_id)?;
    let link = image.links().of_topic(topic_id);
    // The source of a link still has the records of its copy.
    if link.is_some_and(|link| !link.is_promoted()) {
        return None;
    }
    let resource = ConfigResource::topic(topic.name.clone());
    let configs = image.topic_configs(&topic.name).into_iter().flat_map(|configs| configs.iter());
    let configs = configs.map(|(key, value)| config_changes::record(&resource, key, Some(value.clone())).into());
    let partitions = topic.partitions().map(|(index, partition)| partition.to_record(topic_id, index).into());
    let link = link.map(|link| TopicLinkRecord { topic_id, link: link.clone() }.into());
    let loss = Loss::Topic { topic_id, name: topic.name.clone(), next_producer_id: image.next_producer_id() };
    Some((loss, configs.chain(partitions).chain(link).collect()))
}

fn retentions(image: &MetadataImage, records: &[MetadataRecord]) -> Vec<Found> {
    let settings = Vec::from_iter(records.iter().filter_map(|record| match record {
        MetadataRecord::Config(config) if Retention::has_key(&config.name) => Some(config),
        _ => None,
    }));
    let is_restart = records.iter().any(|record| matches!(record, MetadataRecord::StaticRetention(_)));
    let Some(defaults) = image.default_retention().filter(|_| is_restart || !settings.is_empty()) else {
        return Vec::new();
    };
    let former = |resource_type, name: Option<&Arc<str>>| {
        let changed = settings.iter().filter(|it| it.resource_type == resource_type);
        Vec::from_iter(
            changed.filter(|it| name.is_none_or(|name| it.resource_name == *name)).map(|it| as_it_was(image, it)),
        )
    };
    after(image, records, |later| {
        let later_defaults = later.default_retention().unwrap_or(defaults);
        let mut found = Vec::new();
        let shortened = defaults.shortened_in(later_defaults);
        if !shortened.is_empty() {
            // No undo can edit a broker's file, so it sets the former values for all brokers.
            let for_all = |(key, value): (&str, String)| {
                config_changes::record(&ConfigResource::default_broker(), &key.into(), Some(value.into())).into()
            };
            let former = if is_restart {
                shortened.into_iter().map(for_all).collect()
            } else {
                former(ConfigResourceType::Broker, None)
            };
            found.push((Loss::Retention { topic_id: None, before: defaults }, former));
        }
        let topics = settings.iter().filter(|it| it.resource_type == ConfigResourceType::Topic);
        for name in topics.map(|it| &it.resource_name).into_set() {
            let before = defaults.on_topic(image.topic_configs(name).map(|set| &**set));
            let now = later_defaults.on_topic(later.topic_configs(name).map(|set| &**set));
            let topic_id = image.topic_id(name);
            if topic_id.is_some() && topic_id == later.topic_id(name) && now.keeps_less_than(before) {
                // The topic's own value also ends the former defaults, which an undo may still bring back.
                let set = image.topic_configs(name).map(|set| &**set);
                let before = image.stored_retention(None, defaults).on_topic(set);
                found.push((Loss::Retention { topic_id, before }, former(ConfigResourceType::Topic, Some(name))));
            }
        }
        found
    })
}

fn as_it_was(image: &MetadataImage, config: &ConfigRecord) -> MetadataRecord {
    let set = image.configs(&ConfigResource::new(config.resource_type, config.resource_name.clone()));
    ConfigRecord { value: set.and_then(|set| set.get(&config.name)).cloned(), ..config.clone() }.into()
}

fn access(image: &MetadataImage, records: &[MetadataRecord]) -> Option<Found> {
    let mut acls = BTreeSet::new();
    let mut former = Vec::from_iter(records.iter().filter_map(|record| match record {
        MetadataRecord::RemoveAccessControlEntry(removed) => {
            acls.insert(removed.id);
            None
        }
        MetadataRecord::RemoveUserScramCredential(removed) => {
            let credential = (**image.accounts().credential(&removed.name, removed.mechanism)?).clone();
            Some(
                UserScramCredentialRecord { name: removed.name.clone(), mechanism: removed.mechanism, credential }
                    .into(),
            )
        }
        MetadataRecord::RemoveAccessKey(removed) => Some((**image.accounts().access_key(&removed.id)?).clone().into()),
        MetadataRecord::ClientQuota(quota) if quota.value.is_none() => {
            let (_, value) = image.client_quotas().get(&quota.entity, &quota.key)?;
            Some(ClientQuotaRecord { value: Some(value), ..quota.clone() }.into())
        }
        _ => None,
    }));
    if !acls.is_empty() {
        former
            .extend(image.acls().iter().filter(|stored| acls.contains(&stored.id)).map(|stored| stored.clone().into()));
    }
    (!former.is_empty()).then_some((Loss::Access, former))
}
