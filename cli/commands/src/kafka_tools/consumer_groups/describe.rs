//! `--describe`: the offsets, the members or the state of groups, each group in a table of its own.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use weir_admin::groups::lag::{assigned, ends};
use weir_admin::groups::lookup::if_exists;
use weir_client::{Admin, GroupDescription, GroupMember, WholeOffsets};
use weir_protocol::ids::{LeaderEpoch, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::table::table;
use super::{print_error, quoted};
use crate::error::CommandError;
use crate::output;
use crate::subcommands::group::TopicPartitions;

/// The value of a cell without one.
const NONE: &str = "-";

/// The column of offsets that only `--verbose` shows.
const EPOCH_COLUMN: usize = 3;

/// Groups by name.
type Groups = BTreeMap<String, GroupDescription>;

/// The groups that exist. Prints an error for each of the others.
pub(super) async fn find(admin: &Admin, names: &[&str]) -> Result<Groups, CommandError> {
    let mut groups = Groups::new();
    for (name, group) in admin.describe_groups(names).await {
        match if_exists(group).map_err(|error| CommandError::client(format!("describe group {name}"), error))? {
            Some(group) => drop(groups.insert(name, group)),
            None => print_error(&format!("Consumer group {} does not exist.", quoted(&name)))?,
        }
    }
    Ok(groups)
}

/// Says so if nothing reads for a group now.
fn remark_on_state(name: &str, group: &GroupDescription) {
    match &*group.state {
        "Stable" => {}
        "Empty" => output::remark(&format!("\nConsumer group {} has no active members.", quoted(name))),
        _ => output::remark(&format!("\nWarning: Consumer group {} is rebalancing.", quoted(name))),
    }
}

pub(super) async fn offsets(admin: &Admin, groups: &Groups, verbose: bool) -> Result<(), CommandError> {
    let names: Vec<&str> = groups.keys().map(String::as_str).collect();
    let mut committed = BTreeMap::new();
    for (name, offsets) in admin.whole_offsets(&names).await {
        let failed = |error| CommandError::client(format!("ask for the offsets of group {name}"), error);
        let offsets = offsets.map_err(failed)?;
        committed.insert(name, offsets);
    }
    let partitions =
        committed.values().flat_map(WholeOffsets::keys).chain(groups.values().flat_map(assigned)).into_set();
    let ends = ends(admin, &partitions).await?;
    let mut columns = vec![
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("LEADER-EPOCH", 15),
        ("CURRENT-OFFSET", 15),
        ("LOG-END-OFFSET", 15),
        ("LAG", 15),
        ("CONSUMER-ID", 15),
        ("HOST", 15),
        ("CLIENT-ID", 0),
    ];
    if !verbose {
        columns.remove(EPOCH_COLUMN);
    }
    for (name, group) in groups {
        remark_on_state(name, group);
        let mut rows = offset_rows(name, group, &committed.remove(name).unwrap_or_default(), &ends);
        if !verbose {
            rows.iter_mut().for_each(|row| drop(row.remove(EPOCH_COLUMN)));
        }
        if !rows.is_empty() {
            output::print(&format!("\n{}", table(&columns, &rows)))?;
        }
    }
    Ok(())
}

/// The partitions of each member, beginning with the member that has the most, and then those that no member reads.
fn offset_rows(
    name: &str,
    group: &GroupDescription,
    committed: &WholeOffsets,
    ends: &HashMap<TopicPartition, i64>,
) -> Vec<Vec<String>> {
    let row = |partition: &TopicPartition, member: Option<&GroupMember>| {
        let ((offset, epoch), end) =
            (committed.get(partition).map(|it| (it.offset, it.leader_epoch)).unzip(), ends.get(partition).copied());
        vec![
            name.to_owned(),
            partition.topic.to_string(),
            partition.partition.to_string(),
            output::or_dash(epoch.map(LeaderEpoch::get).filter(|epoch| *epoch >= 0)),
            output::or_dash(offset),
            output::or_dash(end),
            output::or_dash(offset.zip(end).map(|(offset, end)| end - offset)),
            output::or_dash(member.map(|member| &member.id)),
            output::or_dash(member.map(host)),
            output::or_dash(member.map(|member| &member.client_id)),
        ]
    };
    let mut members: Vec<&GroupMember> = group.members.iter().collect();
    members.sort_by_key(|member| Reverse(member.partitions.len()));
    let mut rows = Vec::new();
    let mut read: BTreeSet<&TopicPartition> = BTreeSet::new();
    for member in members {
        let partitions = member.partitions.iter().into_set();
        rows.extend(partitions.iter().map(|partition| row(partition, Some(member))));
        read.extend(partitions);
    }
    let unread = committed.keys().filter(|partition| !read.contains(partition));
    rows.extend(unread.map(|partition| row(partition, None)));
    rows
}

/// The address of a member as Java writes it.
fn host(member: &GroupMember) -> String {
    format!("/{}", member.host)
}

pub(super) fn members(groups: &Groups, verbose: bool) -> Result<(), CommandError> {
    for (name, group) in groups {
        remark_on_state(name, group);
        output::print(&format!("\n{}", members_table(name, group, verbose)))?;
    }
    Ok(())
}

fn members_table(name: &str, group: &GroupDescription, verbose: bool) -> String {
    let mut columns = vec![("GROUP", 15), ("CONSUMER-ID", 15), ("HOST", 15), ("CLIENT-ID", 15), ("#PARTITIONS", 15)];
    let has_instances = group.members.iter().any(|member| member.instance_id.is_some());
    if has_instances {
        columns.insert(2, ("GROUP-INSTANCE-ID", 17));
    }
    if verbose {
        columns.extend([
            ("CURRENT-EPOCH", 15),
            ("CURRENT-ASSIGNMENT", 20),
            ("TARGET-EPOCH", 15),
            ("TARGET-ASSIGNMENT", 20),
        ])
    } else {
        // Kafka's lines end with a blank.
        columns.push(("", 0))
    }
    let is_classic = |member: &GroupMember| member.progress.as_ref()?.is_classic;
    let speaks = |classic| group.members.iter().any(|member| is_classic(member) == Some(classic));
    let is_migrating = verbose && speaks(true) && speaks(false);
    if is_migrating {
        columns.push(("UPGRADED", 0));
    }
    let row = |member: &GroupMember| {
        let partitions = member.partitions.len().to_string();
        let mut row = vec![name.to_owned(), member.id.clone(), host(member), member.client_id.clone(), partitions];
        if has_instances {
            row.insert(2, member.instance_id.clone().unwrap_or_default());
        }
        if verbose {
            row.extend([
                output::or_dash(member.progress.as_ref().map(|progress| progress.epoch)),
                assignment(&member.partitions),
                output::or_dash(group.assignment_epoch),
                assignment(member.progress.as_ref().map_or(&[], |progress| &progress.target)),
            ])
        } else {
            row.push(String::new())
        }
        if is_migrating {
            row.push(output::or_dash(is_classic(member).map(|is_classic| !is_classic)));
        }
        row
    };
    table(&columns, &group.members.iter().map(row).collect::<Vec<_>>())
}

/// `orders:0,2;refunds:1`.
fn assignment(partitions: &[TopicPartition]) -> String {
    let partitions = partitions.iter().into_set();
    let topics = TopicPartitions::of(partitions).into_iter();
    let topics: Vec<_> = topics.map(|it| format!("{}:{}", it.topic, output::joined(&it.partitions))).collect();
    if topics.is_empty() { NONE.to_owned() } else { topics.join(";") }
}

pub(super) fn states(admin: &Admin, groups: &Groups, verbose: bool) -> Result<(), CommandError> {
    let metadata = admin.client().metadata();
    let mut columns = vec![("GROUP", 15), ("COORDINATOR (ID)", 25), ("ASSIGNMENT-STRATEGY", 20), ("STATE", 20)];
    if verbose {
        columns.extend([("GROUP-EPOCH", 15), ("TARGET-ASSIGNMENT-EPOCH", 25)]);
    }
    columns.push(("#MEMBERS", 0));
    for (name, group) in groups {
        remark_on_state(name, group);
        let address = output::or_dash(metadata.brokers.get(&group.coordinator).map(|broker| &broker.address));
        let assignor = Some(&group.assignor).filter(|assignor| !assignor.is_empty());
        let mut row = vec![
            name.clone(),
            format!("{address}  ({})", group.coordinator),
            output::or_dash(assignor),
            group.state.clone(),
        ];
        if verbose {
            row.extend([group.epoch, group.assignment_epoch].map(output::or_dash));
        }
        row.push(group.members.len().to_string());
        output::print(&format!("\n{}", table(&columns, &[row])))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::BrokerId;

    use super::*;

    fn partition(index: i32) -> TopicPartition {
        TopicPartition::new("orders", index)
    }

    fn member(id: &str, instance_id: Option<&str>, partitions: &[i32]) -> GroupMember {
        GroupMember {
            id: id.to_owned(),
            instance_id: instance_id.map(str::to_owned),
            client_id: "app".to_owned(),
            host: "10.0.0.1".to_owned(),
            partitions: partitions.iter().map(|index| partition(*index)).collect(),
            progress: None,
        }
    }

    fn group(members: Vec<GroupMember>) -> GroupDescription {
        GroupDescription {
            group_type: "classic",
            protocol_type: "consumer".to_owned(),
            state: "Stable".to_owned(),
            assignor: "range".to_owned(),
            coordinator: BrokerId(1),
            members,
            epoch: None,
            assignment_epoch: None,
            rebalance_cause: None,
            streams: None,
        }
    }

    #[test]
    fn partitions_stand_with_their_members_and_those_without_come_last() {
        let group = group(vec![member("a", None, &[4]), member("idle", None, &[]), member("b", None, &[3, 1])]);
        let committed = WholeOffsets::from([
            (partition(0), weir_client::CommittedOffset::new(7, -1, None)),
            (partition(1), weir_client::CommittedOffset::new(5, 2, None)),
        ]);
        let ends = HashMap::from([(partition(0), 9), (partition(1), 5), (partition(3), 2)]);
        let rows = offset_rows("g", &group, &committed, &ends);
        let rows: Vec<_> = rows.iter().map(|row| row.join(" ")).collect();
        let expected = [
            "g orders 1 2 5 5 0 b /10.0.0.1 app",
            "g orders 3 - - 2 - b /10.0.0.1 app",
            "g orders 4 - - - - a /10.0.0.1 app",
            "g orders 0 - 7 9 2 - - -",
        ];
        assert_eq!(rows, expected);
    }

    #[test]
    fn members_are_laid_out_as_by_kafka() {
        let plain = members_table("g", &group(vec![member("a", None, &[0])]), false);
        let expected = "GROUP           CONSUMER-ID     HOST            CLIENT-ID       #PARTITIONS     \n\
                        g               a               /10.0.0.1       app             1               ";
        assert_eq!(plain, expected);
        let verbose = members_table("g", &group(vec![member("a", Some("x"), &[2, 0])]), true);
        let cells = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>().join(" ");
        let expected = [
            "GROUP CONSUMER-ID GROUP-INSTANCE-ID HOST CLIENT-ID #PARTITIONS CURRENT-EPOCH CURRENT-ASSIGNMENT \
             TARGET-EPOCH TARGET-ASSIGNMENT",
            "g a x /10.0.0.1 app 2 - orders:0,2 - -",
        ];
        assert_eq!(verbose.lines().map(cells).collect::<Vec<_>>(), expected);
    }
}
