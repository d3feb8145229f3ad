//! Chooses the partitions of a form's record by the records that its key already has, and explains the choice.

use std::time::Duration;

use weir_admin::search::{KeyHomes, MAX_MEMORY_BYTES};
use weir_client::host::Resource;
use weir_client::{NewRecord, partition_for_key};
use weir_protocol::acl::Operation;
use weir_protocol::ids::PartitionIndex;
use weir_services::pool::Purpose;

use crate::problem::Problem;
use crate::visit::Visit;

/// The longest search for the partitions that need a tombstone.
const TOMBSTONE_PATIENCE: Duration = Duration::from_secs(10);
/// The longest other search. Each preview of a new key in a large topic takes this long.
const BRIEF_PATIENCE: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Placement {
    /// The partition of each copy. `None` leaves the choice to the producer.
    pub(super) targets: Vec<Option<PartitionIndex>>,
    /// The reason for the partition of a record with a value.
    pub(super) reason: Option<String>,
    /// The effect of a tombstone, for the user to confirm.
    pub(super) deletion: Option<String>,
}

impl Placement {
    /// A record that has a partition keeps it.
    pub(super) async fn of(visit: &Visit, topic: &str, record: &NewRecord) -> Result<Self, Problem> {
        let as_given = Self { targets: vec![record.partition], ..Self::default() };
        let Some(key) = &record.key else { return Ok(as_given) };
        let metadata = visit.client().metadata_of(topic).await?;
        let count = metadata.topics.get(topic).map_or(0, |it| it.partitions.len()).max(1);
        let fixed = record.partition.or((count == 1).then_some(PartitionIndex(0)));
        let is_tombstone = record.value.is_none();
        if fixed.is_some() && !is_tombstone {
            return Ok(as_given);
        }
        let homes = if visit.caller.may(Operation::Read, Resource::Topic(topic)) {
            let _charge = visit.memory.charge(MAX_MEMORY_BYTES)?;
            let lease = visit.node.pool.lease(&*visit.caller, Purpose::Read).await?;
            let homes = if is_tombstone {
                let patience = if fixed.is_some() { BRIEF_PATIENCE } else { TOMBSTONE_PATIENCE };
                KeyHomes::find(lease.client(), topic, count, key, patience).await
            } else {
                KeyHomes::newest(lease.client(), topic, count, key, BRIEF_PATIENCE).await
            };
            // A search that was broken off may have a request in flight.
            if homes.doubt.is_none() {
                lease.give_back();
            }
            homes
        } else {
            KeyHomes { partitions: Vec::new(), doubt: Some("you may not read the topic".to_owned()) }
        };
        Ok(if is_tombstone {
            Self::of_tombstone(&homes, fixed)
        } else {
            Self::of_value(&homes, partition_for_key(key, count as u32))
        })
    }

    fn of_value(homes: &KeyHomes, by_hash: PartitionIndex) -> Self {
        let home = homes.partitions.first().copied();
        let reason = match (home, &homes.doubt) {
            (Some(home), _) if home == by_hash => format!("It follows its key's records in partition {home}."),
            (Some(home), _) => {
                format!("It follows its key's records in partition {home}. Java's hash would give partition {by_hash}.")
            }
            (None, None) => format!("No record has exactly this key. It goes to partition {by_hash}, by Java's hash."),
            (None, Some(cause)) => format!(
                "It goes to partition {by_hash}, by Java's hash. Its key's records may be in another partition, because \
                 not all could be searched: {}.",
                cause.trim_end_matches('.')
            ),
        };
        Self { targets: vec![home], reason: Some(reason), deletion: None }
    }

    fn of_tombstone(homes: &KeyHomes, fixed: Option<PartitionIndex>) -> Self {
        let (targets, warning) = match fixed {
            Some(partition) => (vec![fixed], homes.warning_for(partition)),
            None => (homes.targets(), homes.warning()),
        };
        let reached = homes.partitions.iter().filter(|it| targets.contains(&Some(**it)));
        let places = Vec::from_iter(reached.map(|index| format!("partition {index}"))).join(" and in ");
        let promise = if places.is_empty() {
            fixed.is_none().then(|| "It goes to the partition that Java's hash gives its key.".to_owned())
        } else {
            let extra = if targets.contains(&None) { " One more tombstone follows Java's hash." } else { "" };
            Some(format!("In a compacted topic, this deletes the records of its key in {places}.{extra}"))
        };
        Self { targets, reason: None, deletion: Some(Vec::from_iter(warning.into_iter().chain(promise)).join(" ")) }
    }
}
