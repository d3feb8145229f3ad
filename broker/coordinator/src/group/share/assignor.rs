//! The assignor of share groups. Each member gets every partition of its topics, so an idle member gets any waiting record.
//! Kafka's `SimpleAssignor` gives each partition as few members as it can, and its records wait while those are busy or dead.
//!
//! Each pair of a member and a partition costs memory, and time in each fetch. So a group with more than [`MAX_PAIRS`] is
//! divided. Topics with the same subscribers form a pool, whose members form teams of [`MIN_TEAM`] or more. A team has every
//! n-th partition of its pool. A member stays in its team as far as equal sizes allow.

use std::collections::BTreeMap;

use uuid::Uuid;

use crate::group::record::{Partitions, TopicIdPartition};

/// Kafka's name of the assignor.
pub(crate) const NAME: &str = "simple";

/// The most pairs of a member and a partition in a group, unless its teams would become too small.
const MAX_PAIRS: usize = 20_000;
/// The fewest members in a team. A record waits beside idle members only while its whole team is busy.
const MIN_TEAM: usize = 16;

/// A subscribed topic that exists.
#[derive(Debug)]
pub(crate) struct SharedTopic {
    pub(crate) id: Uuid,
    pub(crate) partitions: i32,
    /// The places of its subscribers among the members, ascending.
    pub(crate) subscribers: Vec<usize>,
}

/// The number of teams in a pool, if the undivided group has `pairs`. Powers of two let it change rarely.
pub(crate) fn team_count(members: usize, partitions: usize, pairs: usize) -> usize {
    let most = (members / MIN_TEAM).min(partitions).max(1);
    pairs.div_ceil(MAX_PAIRS).next_power_of_two().min(1 << most.ilog2())
}

/// The target of each member, from its `previous` one.
pub(crate) fn assign(topics: &[SharedTopic], previous: &[Option<&Partitions>]) -> Vec<Partitions> {
    let mut pools: BTreeMap<&[usize], Vec<TopicIdPartition>> = BTreeMap::new();
    for topic in topics.iter().filter(|topic| topic.partitions > 0 && !topic.subscribers.is_empty()) {
        let partitions = (0..topic.partitions).map(|index| TopicIdPartition { topic: topic.id, index });
        pools.entry(&topic.subscribers).or_default().extend(partitions);
    }
    let pairs = pools.iter().map(|(members, partitions)| members.len() * partitions.len()).sum();
    let mut targets = vec![Partitions::new(); previous.len()];
    for (members, mut partitions) in pools {
        partitions.sort_unstable();
        let count = team_count(members.len(), partitions.len(), pairs);
        let former_team = |member: &usize| {
            let first = previous[*member]?.range(partitions[0]..).next()?;
            partitions.binary_search(first).ok().map(|place| place % count)
        };
        let former: Vec<_> = members.iter().map(former_team).collect();
        for (member, team) in members.iter().zip(form_teams(&former, count)) {
            targets[*member].extend(partitions.iter().skip(team).step_by(count));
        }
    }
    targets
}

/// The team of each member, from its `former` one. The sizes of the teams differ by one at most.
fn form_teams(former: &[Option<usize>], count: usize) -> Vec<usize> {
    let least = former.len() / count;
    let mut extras = former.len() % count;
    let mut sizes = vec![0; count];
    let mut keep = |team: &usize| {
        let is_extra = sizes[*team] == least && extras > 0;
        let stays = sizes[*team] < least || is_extra;
        extras -= usize::from(is_extra);
        sizes[*team] += usize::from(stays);
        stays
    };
    let kept: Vec<_> = former.iter().map(|team| team.filter(&mut keep)).collect();
    let mut join_smallest = || {
        let team = (0..count).min_by_key(|team| sizes[*team]).expect("there is a team");
        sizes[team] += 1;
        team
    };
    kept.into_iter().map(|team| team.unwrap_or_else(&mut join_smallest)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assigned(partitions: i32, previous: &[Option<&Partitions>]) -> Vec<Partitions> {
        assign(&[SharedTopic { id: Uuid::max(), partitions, subscribers: (0..previous.len()).collect() }], previous)
    }

    /// The fewest members of a partition, and the number of pairs.
    fn shape(members: usize, partitions: i32) -> (usize, usize) {
        let mut holders = vec![0; partitions as usize];
        assigned(partitions, &vec![None; members]).iter().flatten().for_each(|it| holders[it.index as usize] += 1);
        (holders.iter().copied().min().unwrap(), holders.iter().sum())
    }

    #[test]
    fn only_a_group_with_too_many_pairs_is_divided_and_never_into_small_teams() {
        assert_eq!(shape(1_000, 20), (1_000, 20_000));
        assert_eq!(shape(31, 2_000), (31, 62_000));
        assert_eq!(shape(1_000, 100), (125, 12_500));
        assert_eq!(shape(1_000, 3_200), (31, 100_000));
    }

    #[test]
    fn a_member_that_leaves_or_joins_moves_one_other_at_most() {
        let before = assigned(500, &[None; 100]);
        let staying = || before[1..].iter().map(Some);
        for previous in [Vec::from_iter(staying()), staying().chain([None, None]).collect()] {
            let after = assigned(500, &previous);
            assert!(before[1..].iter().zip(&after).filter(|(before, after)| before != after).count() <= 1);
        }
    }

    #[test]
    fn a_team_that_has_lost_its_members_gets_those_of_others() {
        assert_eq!(form_teams(&[Some(0); 7], 3), [0, 0, 0, 1, 2, 1, 2]);
    }
}
