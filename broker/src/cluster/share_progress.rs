//! Asks the coordinators of share groups, on this broker or others, how far the groups have come.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use weir_controller::image::{MetadataImage, SHARE_VERSION_FEATURE};
use weir_controller::record::ConfigResourceType;
use weir_coordinator::CONSUMER_OFFSETS;
use weir_coordinator::group::GroupCoordinator;
use weir_private::numbers::{DYING_TAG, START_OFFSETS_TAG};
use weir_protocol::ids::{BrokerId, Offset, PartitionIndex};
use weir_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use weir_protocol::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseTopic;
use weir_protocol::messages::{DescribeShareGroupOffsetsRequest, GroupId, StrBytes};

use crate::partition::PartitionKey;
use crate::peers::{Peers, Purpose};

/// Time that a coordinator has for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Most groups in a request.
const MAX_GROUPS: usize = 100;

/// The start offsets of one group. `NONE` where it has not begun.
pub(crate) type Starts = BTreeMap<PartitionKey, Offset>;

/// A coordinator's answer for one group.
#[derive(Default)]
pub(crate) struct Told {
    pub(crate) starts: Starts,
    /// The partitions with dead letters to write.
    pub(crate) dying: Vec<PartitionKey>,
}

impl Told {
    fn add(&mut self, partition: PartitionKey, start: Offset, has_dying: bool) {
        self.starts.insert(partition, start);
        self.dying.extend(has_dying.then_some(partition));
    }
}

/// The groups in which one of `keys` has a value other than 0, if the cluster has share groups.
pub(crate) fn groups_with<'a>(image: &'a MetadataImage, keys: &'static [&str]) -> impl Iterator<Item = &'a Arc<str>> {
    let groups = image.configured(ConfigResourceType::Group);
    let with_key = groups.filter(move |(_, set)| {
        keys.iter().filter_map(|key| set.get(*key)).any(|value| !matches!(value.trim(), "" | "0"))
    });
    with_key.map(|(group, _)| group).filter(|_| image.feature_level(SHARE_VERSION_FEATURE) > 0)
}

/// Leaves out the groups whose coordinators do not answer.
pub(crate) async fn ask_coordinators(
    me: BrokerId,
    image: &MetadataImage,
    groups: &GroupCoordinator,
    peers: &Peers,
    asked: &[&Arc<str>],
) -> BTreeMap<Arc<str>, Told> {
    let (mut answers, mut elsewhere) = (BTreeMap::new(), BTreeMap::<BrokerId, Vec<&str>>::new());
    for &group in asked {
        match image.partition_by_name(CONSUMER_OFFSETS.name, groups.runtime().partition_of(group)) {
            // Without the topic, no group has a state.
            None => drop(answers.insert(group.clone(), Told::default())),
            Some(home) if home.leader == me => {
                let Ok(progress) = groups.share_progress(group) else { continue };
                let told = answers.entry(group.clone()).or_default();
                for (partition, progress) in progress {
                    told.add((partition.topic, PartitionIndex(partition.index)), progress.start, progress.dying > 0);
                }
            }
            Some(home) => elsewhere.entry(home.leader).or_default().push(group),
        }
    }
    let requests =
        elsewhere.iter().flat_map(|(broker, groups)| groups.chunks(MAX_GROUPS).map(|it| ask(peers, *broker, it)));
    let requests: Vec<_> = requests.collect();
    answers.extend(join_all(requests).await.into_iter().flatten());
    answers
}

async fn ask(peers: &Peers, coordinator: BrokerId, groups: &[&str]) -> Vec<(Arc<str>, Told)> {
    let mut request =
        DescribeShareGroupOffsetsRequest::default().with_unknown_tagged_field(START_OFFSETS_TAG, Bytes::new());
    for group in groups {
        let group_id = GroupId(StrBytes::from_string((*group).to_owned()));
        request.groups.push(DescribeShareGroupOffsetsRequestGroup::default().with_group_id(group_id).with_topics(None));
    }
    match peers.ask(coordinator, Purpose::Lag, &request, ANSWER_TIMEOUT).await {
        Ok(response) => {
            let answered = response.groups.iter().filter(|group| group.error_code == 0);
            answered.map(|group| (group.group_id.as_str().into(), told_in(&group.topics))).collect()
        }
        Err(error) => {
            tracing::debug!(%coordinator, %error, "a coordinator did not report the progress of its share groups");
            Vec::new()
        }
    }
}

fn told_in(topics: &[DescribeShareGroupOffsetsResponseTopic]) -> Told {
    let mut told = Told::default();
    for topic in topics {
        for partition in &topic.partitions {
            let key = (topic.topic_id, PartitionIndex(partition.partition_index));
            told.add(key, Offset(partition.start_offset), partition.unknown_tagged_fields.contains_key(&DYING_TAG));
        }
    }
    told
}
