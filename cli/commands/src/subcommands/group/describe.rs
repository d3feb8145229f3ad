//! `weir group describe`: members, and how far the group is in each partition, in records and in time.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use weir_admin::groups::lag::{Lags, PartitionPosition, assigned};
use weir_admin::groups::lookup::if_exists;
use weir_admin::groups::positions::Positions;
use weir_admin::groups::tracked;
use weir_admin::groups::verdict::GroupVerdict;
use weir_admin::text::quantity::rough_duration;
use weir_client::{Admin, GroupDescription};
use weir_private::groups::SHARE;
use weir_protocol::ordered::Ordered;

use super::lookup;
use super::topology::Topology;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, numbers, words};

/// Show whether a group is stuck, slow or healthy, its members, and its offset and lag in each partition.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir group describe billing", "weir group describe --all"])]
pub(super) struct Arguments {
    /// Their names.
    #[arg(required_unless_present = "all", add = candidates::groups())]
    names: Vec<String>,
    /// Describe every group.
    #[arg(long, conflicts_with = "names")]
    all: bool,
}

#[derive(Debug, Serialize)]
struct Described {
    name: String,
    state: String,
    /// `classic`, `consumer`, `share` or `streams`.
    #[serde(rename = "type")]
    group_type: &'static str,
    /// The protocol of its members, such as `consumer`; null if it never had any.
    protocol: Option<String>,
    /// Null while the members have not agreed on one.
    assignor: Option<String>,
    /// The epoch of the group, and the epoch of its assignment; null for a classic group.
    epoch: Option<i32>,
    assignment_epoch: Option<i32>,
    /// The change that began the last rebalance; null if the broker does not know it.
    last_rebalance: Option<String>,
    /// Id and address of the broker that coordinates it.
    coordinator: i32,
    coordinator_address: Option<String>,
    members: Vec<Member>,
    /// Partitions that a member reads or that have a committed offset.
    partitions: Vec<PartitionPosition>,
    /// Absent for queues and deliveries, and with Apache Kafka.
    #[serde(skip_serializing_if = "Option::is_none")]
    verdict: Option<GroupVerdict>,
    /// Only in a streams group.
    #[serde(flatten)]
    topology: Option<Topology>,
}

#[derive(Debug, Serialize)]
struct Member {
    id: String,
    /// `group.instance.id` of a static member.
    instance_id: Option<String>,
    client_id: String,
    host: String,
    /// Number of partitions that it reads.
    partitions: usize,
    /// Except in a classic group: its epoch, the number of partitions that it is to get, and the protocol that it speaks.
    epoch: Option<i32>,
    target_partitions: Option<usize>,
    #[serde(rename = "type")]
    member_type: Option<&'static str>,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let names = if arguments.all {
        let listed = admin.list_groups().await.map_err(|error| CommandError::client("list the groups", error))?;
        listed.into_keys().collect()
    } else {
        arguments.names.clone()
    };
    let names = Vec::from_iter(names.iter().map(String::as_str).into_set());
    let mut failures = Vec::new();
    let mut groups = BTreeMap::new();
    for (name, description) in admin.describe_groups_of_any_type(&names).await {
        match if_exists(description) {
            Ok(Some(description)) => drop(groups.insert(name, description)),
            Ok(None) if arguments.all => {}
            Ok(None) => failures.push(lookup::unknown(admin, &name).await),
            Err(error) => failures.push(CommandError::client(format!("describe group {name}"), error)),
        }
    }
    let types = groups.iter().map(|(name, group)| (name.as_str(), group.group_type == SHARE));
    let mut committed = BTreeMap::new();
    for (name, offsets) in Positions::ask(admin, types).await {
        match offsets {
            Ok(offsets) => drop(committed.insert(name, offsets)),
            Err(error) => failures.push(CommandError::client(format!("get the offsets of group {name}"), error)),
        }
    }
    let assigned = Vec::from_iter(groups.values().flat_map(assigned));
    let lags = Lags::ask(admin, committed, &assigned).await.with_times(admin).await;
    let tracked = tracked::ask(admin.client(), &names, false).await;
    let described = groups.into_iter().map(|(name, description)| {
        let address = admin.client().metadata().brokers.get(&description.coordinator).map(|it| it.address.to_string());
        let verdict = tracked.get(&name).and_then(GroupVerdict::of);
        Described { verdict, ..Described::new(name, description, address, &lags) }
    });
    let described: Vec<_> = described.collect();
    match format {
        Format::Json => output::print_json(&described)?,
        Format::Table if described.is_empty() => {}
        Format::Table => {
            let tables: Vec<_> = described.iter().map(Described::table).collect();
            output::print(&tables.join("\n\n"))?;
        }
    }
    failures.extend(lags.failure.map(CommandError::from));
    CommandError::all(failures)
}

impl Described {
    fn new(name: String, group: GroupDescription, coordinator_address: Option<String>, lags: &Lags) -> Self {
        let partitions = lags.of(&name, Some(&group)).partitions;
        let member = |it: weir_client::GroupMember| Member {
            id: it.id,
            instance_id: it.instance_id,
            client_id: it.client_id,
            host: it.host,
            partitions: it.partitions.len(),
            epoch: it.progress.as_ref().map(|progress| progress.epoch),
            target_partitions: it.progress.as_ref().map(|progress| progress.target.len()),
            member_type: it.progress.and_then(|it| it.is_classic).map(|it| if it { "classic" } else { "consumer" }),
        };
        let told = |value: String| Some(value).filter(|value| !value.is_empty());
        Self {
            name,
            state: group.state,
            group_type: group.group_type,
            protocol: told(group.protocol_type),
            assignor: told(group.assignor),
            epoch: group.epoch,
            assignment_epoch: group.assignment_epoch,
            last_rebalance: group.rebalance_cause,
            coordinator: group.coordinator.get(),
            coordinator_address,
            members: group.members.into_iter().map(member).collect(),
            partitions,
            verdict: None,
            topology: group.streams.map(Topology::from),
        }
    }

    fn table(&self) -> String {
        let assignor = self.assignor.as_ref().map_or_else(String::new, |name| format!(", assignor {name}"));
        let at = self.coordinator_address.as_ref().map_or_else(String::new, |address| format!(" at {address}"));
        let partitions =
            if self.partitions.is_empty() { "it has committed no offsets".to_owned() } else { self.partitions_table() };
        let members = if self.members.is_empty() { "it has no members".to_owned() } else { self.members_table() };
        let Self { name, state, group_type, coordinator, .. } = self;
        let epochs = match self.epoch.zip(self.assignment_epoch) {
            Some((epoch, assigned)) if assigned != epoch => format!(", epoch {epoch} (assigned for {assigned})"),
            Some((epoch, _)) => format!(", epoch {epoch}"),
            None => String::new(),
        };
        let head = format!("group {name}\n{state}, type {group_type}{assignor}{epochs}, coordinator {coordinator}{at}");
        let cause = self
            .last_rebalance
            .as_deref()
            .map_or_else(String::new, |it| format!("\nlast rebalance: {}", it.escape_debug()));
        let verdict = self.verdict.as_ref().map(|it| format!("\n{}", it.reason)).unwrap_or_default();
        let of_streams = self.topology.iter().flat_map(Topology::tables);
        [format!("{head}{cause}{verdict}"), partitions, members]
            .into_iter()
            .chain(of_streams)
            .collect::<Vec<_>>()
            .join("\n\n")
    }

    fn partitions_table(&self) -> String {
        let is_share = self.group_type == SHARE;
        let columns = [
            words("TOPIC"),
            numbers("PARTITION"),
            numbers(if is_share { "START" } else { "COMMITTED" }),
            numbers("END"),
            numbers("LAG"),
            numbers("TIME LAG"),
            if is_share { numbers("MEMBERS") } else { words("MEMBER") },
        ];
        let row = |it: &PartitionPosition| {
            let behind = it.lag_ms.map(|ms| rough_duration(Duration::from_millis(ms.unsigned_abs())));
            let [committed, end, lag] = [it.committed_offset, it.end_offset, it.lag].map(output::or_dash);
            let count = it.member_ids.as_ref().map(|ids| ids.len().to_string());
            let member = output::or_dash(count.as_ref().or(it.member_id.as_ref()));
            [it.topic.clone(), it.partition.to_string(), committed, end, lag, output::or_dash(behind), member]
        };
        output::table(columns, self.partitions.iter().map(row))
    }

    fn members_table(&self) -> String {
        let columns = [words("MEMBER"), words("INSTANCE"), words("CLIENT"), words("HOST"), numbers("PARTITIONS")];
        let row = |it: &Member| {
            let instance = output::or_dash(it.instance_id.as_ref());
            [it.id.clone(), instance, it.client_id.clone(), it.host.clone(), it.partitions.to_string()]
        };
        // Members of a share group have their whole target at once.
        if self.epoch.is_none() || self.group_type == SHARE {
            return output::table(columns, self.members.iter().map(row));
        }
        let [member, instance, client, host, partitions] = columns;
        let columns = [member, instance, client, host, partitions, numbers("TARGET"), numbers("EPOCH"), words("TYPE")];
        let row = |it: &Member| {
            let [member, instance, client, host, partitions] = row(it);
            let (target, epoch) = (output::or_dash(it.target_partitions), output::or_dash(it.epoch));
            [member, instance, client, host, partitions, target, epoch, output::or_dash(it.member_type)]
        };
        output::table(columns, self.members.iter().map(row))
    }
}

#[cfg(test)]
mod tests {
    use weir_client::{CommittedOffsets, GroupMember};
    use weir_protocol::ids::{BrokerId, TopicPartition};

    use super::*;

    #[test]
    fn a_partition_that_is_read_or_committed_is_a_row_and_what_is_unknown_a_dash() {
        let partition = |index| TopicPartition::new("t", index);
        let member = GroupMember {
            id: "app-1".to_owned(),
            instance_id: None,
            client_id: "app".to_owned(),
            host: "10.0.0.1".to_owned(),
            partitions: vec![partition(0), partition(3)],
            progress: None,
        };
        let group = GroupDescription {
            group_type: "classic",
            protocol_type: "consumer".to_owned(),
            state: "Stable".to_owned(),
            assignor: "range".to_owned(),
            coordinator: BrokerId(1),
            members: vec![member],
            epoch: None,
            assignment_epoch: None,
            rebalance_cause: None,
            streams: None,
        };
        let committed = CommittedOffsets::from([(partition(0), 4), (partition(1), 9), (partition(2), 5)]);
        let lags = Lags {
            positions: [("my group".to_owned(), committed.into())].into(),
            ends: [(partition(0), 10), (partition(1), 9), (partition(3), 7)].into(),
            ages_ms: [((partition(0), 4), 7_384_000)].into(),
            ..Lags::default()
        };
        let described = Described::new("my group".to_owned(), group, Some("10.0.0.9:9092".to_owned()), &lags);
        let expected = "group my group\nStable, type classic, assignor range, coordinator 1 at 10.0.0.9:9092\n\n\
                        TOPIC  PARTITION  COMMITTED  END  LAG  TIME LAG  MEMBER\n\
                        t              0          4   10    6     2h 3m  app-1\n\
                        t              1          9    9    0        0s  -\n\
                        t              2          5    -    -         -  -\n\
                        t              3          -    7    -         -  app-1\n\n\
                        MEMBER  INSTANCE  CLIENT  HOST      PARTITIONS\n\
                        app-1   -         app     10.0.0.1           2";
        assert_eq!(described.table(), expected);
    }
}
