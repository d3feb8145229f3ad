//! Everything that a restore must bring back of a cluster at rest: topics, settings, records and committed offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;

use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::{
    DescribeConfigsRequest, DescribeShareGroupOffsetsRequest, GroupId, ListGroupsRequest, OffsetFetchRequest,
};
use kafka_protocol::protocol::StrBytes;

use super::Partition;
use crate::cluster::Watch;
use crate::wire::Wire;

const DESCRIBE_CONFIGS: i16 = 4;
const DESCRIBE_SHARE_GROUP_OFFSETS: i16 = 0;
const LIST_GROUPS: i16 = 3;
const OFFSET_FETCH: i16 = 7;
const TOPIC_RESOURCE: i8 = 2;
/// The source of a config that is set for its topic.
const SET_FOR_TOPIC: i8 = 1;

/// Facts about a cluster, by their names.
#[derive(Debug, Default)]
pub(super) struct Contents(BTreeMap<String, String>);

impl Contents {
    /// Reads a cluster. Fails while a broker or a coordinator does not serve.
    pub(super) fn of(bootstrap: &str) -> io::Result<Contents> {
        let (mut facts, mut ends) = (BTreeMap::new(), BTreeMap::new());
        let mut wires = bootstrap.split(',').map(Wire::connect).collect::<io::Result<Vec<_>>>()?;
        let partitions = Watch::of(bootstrap).all_partitions()?;
        for (topic, state) in partitions.into_iter().filter(|(topic, _)| !topic.starts_with("__")) {
            let (configs, partition) =
                (configs(&mut wires[0], &topic)?, Partition::new(bootstrap, &topic, state.partition));
            let end = partition.list(-1)?.offset;
            facts.insert(
                format!("{topic}-{}", state.partition),
                format!("ends at {end}, {}", records(&partition, &configs)?),
            );
            facts.insert(format!("the configs of {topic}"), format!("{configs:?}"));
            ends.insert((topic, state.partition), end);
        }
        for wire in &mut wires {
            for (group, partition, offset) in offsets_of_groups(wire)? {
                // A restore lowers an offset that lies beyond its log.
                let Some(end) = ends.get(&partition) else { continue };
                facts.insert(format!("the offset of {group} in {partition:?}"), offset.min(*end).to_string());
            }
        }
        Ok(Contents(facts))
    }

    /// The facts in which `later` differs.
    pub(super) fn differences(&self, later: &Contents) -> Vec<String> {
        let names: BTreeSet<&String> = self.0.keys().chain(later.0.keys()).collect();
        let changed = names.into_iter().filter(|name| self.0.get(*name) != later.0.get(*name));
        changed.map(|name| format!("{name}: was {:?}, is {:?}", self.0.get(name), later.0.get(name))).collect()
    }
}

/// The configs that are set for a topic.
fn configs(wire: &mut Wire, topic: &str) -> io::Result<BTreeMap<String, String>> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(TOPIC_RESOURCE)
        .with_resource_name(StrBytes::from_string(topic.to_owned()))
        .with_configuration_keys(None);
    let answer = wire.call(&DescribeConfigsRequest::default().with_resources(vec![resource]), DESCRIBE_CONFIGS)?;
    let result = answer.results.first().filter(|result| result.error_code == 0);
    let configs = &result.ok_or_else(|| io::Error::other(format!("the configs of {topic}: {answer:?}")))?.configs;
    let set = configs.iter().filter(|config| config.config_source == SET_FOR_TOPIC);
    Ok(set.map(|config| (config.name.to_string(), config.value.clone().unwrap_or_default().to_string())).collect())
}

/// A digest of the records that a restore keeps. The cleaner does not change it.
fn records(partition: &Partition, configs: &BTreeMap<String, String>) -> io::Result<String> {
    let has = |key: &str, value: &str| configs.get(key).is_some_and(|set| set.contains(value));
    if has("backup.enable", "false") && !has("remote.storage.enable", "true") {
        return Ok("comes back empty".to_owned());
    }
    let mut records = partition.read()?;
    if has("cleanup.policy", "compact") {
        let newest: BTreeMap<_, _> = records.iter().map(|record| (record.key.clone(), record.offset)).collect();
        records.retain(|record| newest[&record.key] == record.offset && record.value.is_some());
    }
    let mut hasher = DefaultHasher::new();
    records.iter().for_each(|it| (it.offset, it.timestamp, &it.key, &it.value, &it.headers).hash(&mut hasher));
    Ok(format!("{} records from {:?} on, {:x}", records.len(), records.first().map(|it| it.offset), hasher.finish()))
}

/// A topic and the index of a partition.
type Place = (String, i32);

/// The offsets of the groups that one broker coordinates.
fn offsets_of_groups(wire: &mut Wire) -> io::Result<Vec<(String, Place, i64)>> {
    let (listed, mut all) = (wire.call(&ListGroupsRequest::default(), LIST_GROUPS)?, Vec::new());
    check(listed.error_code)?;
    // The group of a delivery only mirrors its positions, and does so in its own time.
    for group in listed.groups.into_iter().filter(|group| !group.group_id.starts_with("__weir_delivery.")) {
        let ask = if group.protocol_type.as_str() == "share" { start_offsets } else { committed_offsets };
        let offsets = ask(wire, group.group_id.clone())?.into_iter();
        all.extend(offsets.map(|(place, offset)| (group.group_id.to_string(), place, offset)));
    }
    Ok(all)
}

fn committed_offsets(wire: &mut Wire, group: GroupId) -> io::Result<Vec<(Place, i64)>> {
    let request = OffsetFetchRequest::default().with_group_id(group).with_topics(None).with_require_stable(true);
    let answer = wire.call(&request, OFFSET_FETCH)?;
    check(answer.error_code)?;
    let partitions = answer.topics.iter().flat_map(|topic| topic.partitions.iter().map(|it| (&topic.name, it)));
    partitions
        .map(|(topic, it)| {
            check(it.error_code).map(|()| ((topic.to_string(), it.partition_index), it.committed_offset))
        })
        .collect()
}

/// The first unfinished record of a share group in each partition.
fn start_offsets(wire: &mut Wire, group: GroupId) -> io::Result<Vec<(Place, i64)>> {
    let group = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(group).with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    let groups = wire.call(&request, DESCRIBE_SHARE_GROUP_OFFSETS)?.groups;
    groups.iter().try_for_each(|group| check(group.error_code))?;
    let topics = groups.iter().flat_map(|group| &group.topics);
    let partitions = topics.flat_map(|topic| topic.partitions.iter().map(|it| (&topic.topic_name, it)));
    partitions
        .map(|(topic, it)| check(it.error_code).map(|()| ((topic.to_string(), it.partition_index), it.start_offset)))
        .collect()
}

fn check(code: i16) -> io::Result<()> {
    if code == 0 { Ok(()) } else { Err(io::Error::other(format!("groups: error {code}"))) }
}
