//! Divides partitions among the members of a group, as its leader does. Pure.
//!
//! Has the two assignors of Java's default `partition.assignment.strategy`, so that a group can consist of any clients.
//! Neither looks at racks, which Kafka's do as far as the balance allows.

use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::StrBytes;
use weir_protocol::ordered::Ordered;

use super::subscription::Subscription;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// A member as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) id: StrBytes,
    /// `group.instance.id` of a static member (KIP-345).
    pub(super) instance_id: Option<StrBytes>,
    pub(super) subscription: Subscription,
}

/// Number of partitions of each topic that exists.
pub(super) type PartitionCounts = BTreeMap<Arc<str>, i32>;

/// The partitions of each member.
pub(super) type Assignment = BTreeMap<StrBytes, BTreeSet<TopicPartition>>;

/// The assignors, in the order of preference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Assignor {
    /// `RangeAssignor`: a run of partitions of each topic, so that topics with equal counts are divided alike.
    Range,
    /// `CooperativeStickyAssignor`: evenly over all topics, and each partition stays where it is if it can (KIP-429).
    CooperativeSticky,
}

impl Assignor {
    pub(super) const ALL: [Self; 2] = [Self::Range, Self::CooperativeSticky];

    /// The name by which clients agree on an assignor.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Range => "range",
            Self::CooperativeSticky => "cooperative-sticky",
        }
    }

    pub(super) fn assign(self, members: &[Member], counts: &PartitionCounts) -> Assignment {
        let mut assignment = members.iter().map(|member| (member.id.clone(), BTreeSet::new())).into_map();
        let assigned = match self {
            Self::Range => range(members, counts),
            Self::CooperativeSticky => cooperative_sticky(members, counts),
        };
        for (partition, member) in assigned {
            assignment.entry(members[member].id.clone()).or_default().insert(partition);
        }
        assignment
    }
}

/// The index of the member that gets each partition.
type Assigned = BTreeMap<TopicPartition, usize>;

fn range(members: &[Member], counts: &PartitionCounts) -> Assigned {
    let mut assigned = Assigned::new();
    for (topic, &count) in counts {
        let mut readers = readers_of(topic, members);
        // Static members come first, by their instance ids.
        readers.sort_by_key(|&reader| {
            let Member { id, instance_id, .. } = &members[reader];
            (instance_id.is_none(), instance_id.as_ref().unwrap_or(id).clone())
        });
        let mut next = 0;
        for (turn, &reader) in readers.iter().enumerate() {
            let share = count / readers.len() as i32 + i32::from((turn as i32) < count % readers.len() as i32);
            assigned.extend((next..next + share).map(|index| (TopicPartition::new(topic.clone(), index), reader)));
            next += share;
        }
    }
    assigned
}

/// Keeps each partition with its owner, gives those without an owner to the least loaded readers, and then levels the
/// loads. A partition that would change hands is left out: its owner must first stop reading it, and then rejoins, which
/// begins the rebalance that assigns it.
fn cooperative_sticky(members: &[Member], counts: &PartitionCounts) -> Assigned {
    let readers: HashMap<&str, Vec<usize>> = counts
        .keys()
        .map(|topic| (&**topic, readers_of(topic, members)))
        .filter(|(_, readers)| !readers.is_empty())
        .collect();
    let partitions = || {
        let read = counts.iter().filter(|(topic, _)| readers.contains_key(&***topic));
        read.flat_map(|(topic, &count)| (0..count).map(move |index| TopicPartition::new(topic.clone(), index)))
    };
    let mut loads = vec![0_usize; members.len()];
    let mut assigned = Assigned::new();
    for partition in partitions() {
        let owners = readers[&*partition.topic].iter().copied().filter(|&reader| owns(&members[reader], &partition));
        // Of two that claim it, one has missed a rebalance.
        let latest = owners.max_by_key(|&owner| (members[owner].subscription.generation, Reverse(&members[owner].id)));
        if let Some(owner) = latest {
            loads[owner] += 1;
            assigned.insert(partition, owner);
        }
    }
    let least_loaded = |loads: &[usize], partition: &TopicPartition| {
        readers[&*partition.topic].iter().copied().min_by_key(|&reader| (loads[reader], &members[reader].id))
    };
    for partition in partitions() {
        if !assigned.contains_key(&partition)
            && let Some(reader) = least_loaded(&loads, &partition)
        {
            loads[reader] += 1;
            assigned.insert(partition, reader);
        }
    }
    // Each move makes two loads more alike, so the moves end.
    let mut is_level = false;
    while !is_level {
        is_level = true;
        for (partition, reader) in &mut assigned {
            if let Some(other) = least_loaded(&loads, partition)
                && loads[*reader] > loads[other] + 1
            {
                loads[*reader] -= 1;
                loads[other] += 1;
                *reader = other;
                is_level = false;
            }
        }
    }
    assigned.retain(|partition, reader| {
        owns(&members[*reader], partition) || !members.iter().any(|member| owns(member, partition))
    });
    assigned
}

fn readers_of(topic: &Arc<str>, members: &[Member]) -> Vec<usize> {
    (0..members.len()).filter(|&index| members[index].subscription.topics.contains(topic)).collect()
}

fn owns(member: &Member, partition: &TopicPartition) -> bool {
    member.subscription.owned.contains(partition)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> StrBytes {
        StrBytes::from_string(text.to_owned())
    }

    /// A member such as `a: t u; t0 t1`: its id, its topics, the partitions that it owns.
    fn member(line: &str) -> Member {
        let (id, rest) = line.split_once(": ").unwrap();
        let (topics, owned) = rest.split_once("; ").unwrap_or((rest, ""));
        let subscription = Subscription {
            topics: topics.split(' ').map(Arc::from).collect(),
            owned: owned.split_whitespace().map(partition).collect(),
            generation: 1,
        };
        Member { id: text(id), instance_id: None, subscription }
    }

    fn partition(name: &str) -> TopicPartition {
        TopicPartition::new(&name[..1], name[1..].parse::<i32>().unwrap())
    }

    #[track_caller]
    fn check(assignor: Assignor, counts: &[(&str, i32)], members: &[&str], expected: &[&str]) {
        let members: Vec<_> = members.iter().map(|line| member(line)).collect();
        let counts = counts.iter().map(|&(topic, count)| (Arc::from(topic), count)).collect();
        let name = |partition: &TopicPartition| format!(" {}{}", partition.topic, partition.partition);
        let line = |(id, partitions): (&StrBytes, &BTreeSet<TopicPartition>)| {
            format!("{}:{}", &**id, partitions.iter().map(name).collect::<String>())
        };
        let assignment = assignor.assign(&members, &counts);
        assert_eq!(assignment.iter().map(line).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn ranges_are_those_of_kafkas_own_example() {
        let both = [("t", 3), ("u", 3)];
        check(Assignor::Range, &both, &["a: t u", "b: t u"], &["a: t0 t1 u0 u1", "b: t2 u2"]);
        check(Assignor::Range, &[("t", 1)], &["a: t", "b: t"], &["a: t0", "b:"]);
        check(Assignor::Range, &both, &["a: t", "b: t u v"], &["a: t0 t1", "b: t2 u0 u1 u2"]);
    }

    #[test]
    fn static_members_come_first_in_ranges() {
        let mut members = [member("a: t"), member("b: t")];
        members[1].instance_id = Some(text("z"));
        let assignment = Assignor::Range.assign(&members, &BTreeMap::from([(Arc::from("t"), 1)]));
        assert_eq!(assignment[&text("b")], BTreeSet::from([partition("t0")]));
    }

    #[test]
    fn partitions_without_an_owner_are_spread_evenly() {
        let counts = [("t", 3), ("u", 2)];
        check(Assignor::CooperativeSticky, &counts, &["a: t u", "b: t u"], &["a: t0 t2 u1", "b: t1 u0"]);
        check(Assignor::CooperativeSticky, &counts, &["a: t", "b: t u"], &["a: t0 t2", "b: t1 u0 u1"]);
    }

    #[test]
    fn a_partition_that_changes_hands_is_first_given_up() {
        let counts = [("t", 4)];
        let before = ["a: t; t0 t1 t2 t3", "b: t"];
        check(Assignor::CooperativeSticky, &counts, &before, &["a: t2 t3", "b:"]);
        check(Assignor::CooperativeSticky, &counts, &["a: t; t2 t3", "b: t"], &["a: t2 t3", "b: t0 t1"]);
    }

    #[test]
    fn of_two_owners_the_later_generation_counts() {
        let mut members = [member("a: t; t0"), member("b: t; t0")];
        members[1].subscription.generation = 2;
        let assignment = Assignor::CooperativeSticky.assign(&members, &BTreeMap::from([(Arc::from("t"), 2)]));
        assert_eq!(assignment[&text("b")], BTreeSet::from([partition("t0")]));
        assert_eq!(assignment[&text("a")], BTreeSet::from([partition("t1")]));
    }
}
