//! Examples for each assignor, and the rules that hold for random groups.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

static NOTHING: HeldPartitions = HeldPartitions::new();

fn partition(topic: usize, index: i32) -> TopicIdPartition {
    TopicIdPartition { topic: Uuid::from_u128(topic as u128), index }
}

fn of_first_topic(indexes: &[i32]) -> Partitions {
    indexes.iter().map(|index| partition(0, *index)).collect()
}

fn spec<'a>(sizes: &[usize], subscriptions: &[Vec<usize>], previous: &'a [Partitions]) -> GroupSpec<'a> {
    let topic =
        |(topic, size): (usize, &usize)| TopicSpec { id: partition(topic, 0).topic, racks: vec![vec![]; *size] };
    let member = |(member, topics): (usize, &Vec<usize>)| MemberSpec {
        instance_id: None,
        rack: None,
        topics: topics.clone(),
        previous: previous.get(member),
        assigned: &NOTHING,
    };
    let topics = sizes.iter().enumerate().map(topic).collect();
    GroupSpec { topics, members: subscriptions.iter().enumerate().map(member).collect() }
}

fn indexes(targets: &[Partitions], topic: usize) -> Vec<Vec<i32>> {
    let of_topic = |it: &&TopicIdPartition| it.topic == partition(topic, 0).topic;
    targets.iter().map(|target| target.iter().filter(of_topic).map(|it| it.index).collect()).collect()
}

fn moved(before: &[Partitions], after: &[Partitions]) -> usize {
    before.iter().zip(after).map(|(before, after)| before.difference(after).count()).sum()
}

#[test]
fn range_gives_the_same_indexes_of_equal_topics_and_the_rest_to_the_first() {
    let targets = Assignor::Range.assign(&spec(&[5, 5, 1], &vec![vec![0, 1, 2]; 3], &[]));
    assert_eq!(indexes(&targets, 0), [vec![0, 1], vec![2, 3], vec![4]]);
    assert_eq!(indexes(&targets, 1), indexes(&targets, 0));
    assert_eq!(indexes(&targets, 2), [vec![0], vec![], vec![]]);
}

#[test]
fn range_orders_static_members_first_and_by_instance_id() {
    let mut spec = spec(&[3], &vec![vec![0]; 3], &[]);
    (spec.members[1].instance_id, spec.members[2].instance_id) = (Some("b"), Some("a"));
    assert_eq!(indexes(&Assignor::Range.assign(&spec), 0), [[2], [1], [0]]);
}

#[test]
fn any_member_may_keep_the_extra_partition() {
    for previous in [[&[0, 1][..], &[2], &[3]], [&[0], &[1, 2], &[3]], [&[0], &[1], &[2, 3]]] {
        let previous = previous.map(of_first_topic);
        assert_eq!(Assignor::Uniform.assign(&spec(&[4], &vec![vec![0]; 3], &previous)), previous);
    }
}

#[test]
fn previous_targets_that_overlap_or_name_no_partition_do_no_harm() {
    let previous = [of_first_topic(&[-1, 0, 1, i32::MAX]), of_first_topic(&[0, 1])];
    let targets = Assignor::Uniform.assign(&spec(&[4], &vec![vec![0]; 2], &previous));
    assert_eq!(indexes(&targets, 0), [[0, 1], [2, 3]]);
}

#[test]
fn racks_break_ties_and_move_nothing() {
    let in_racks = |subscriptions: &[Vec<usize>], previous: &[Partitions]| {
        let mut spec = spec(&[4, 0], subscriptions, previous);
        spec.topics[0].racks = vec![vec![1], vec![0], vec![1], vec![0]];
        (spec.members[0].rack, spec.members[1].rack) = (Some(0), Some(1));
        indexes(&Assignor::Uniform.assign(&spec), 0)
    };
    for subscriptions in [[vec![0, 1], vec![0, 1]], [vec![0, 1], vec![0]]] {
        assert_eq!(in_racks(&subscriptions, &[]), [[1, 3], [0, 2]]);
        assert_eq!(in_racks(&subscriptions, &[of_first_topic(&[0, 1, 2, 3])]), [[1, 3], [0, 2]]);
        assert_eq!(in_racks(&subscriptions, &[of_first_topic(&[0, 2]), of_first_topic(&[1, 3])]), [[0, 2], [1, 3]]);
    }
}

/// Sizes of four topics, and subscriptions to some of them.
fn groups() -> impl Strategy<Value = (Vec<usize>, Vec<Vec<usize>>)> {
    (vec(0..20usize, 4), vec(proptest::sample::subsequence(vec![0, 1, 2, 3], 0..=4), 1..8))
}

proptest! {
    #[test]
    fn every_subscribed_partition_has_one_owner_that_subscribes_to_it((sizes, subscriptions) in groups(), (_, earlier) in groups()) {
        for assignor in [Assignor::Uniform, Assignor::Range] {
            let previous = assignor.assign(&spec(&sizes, &earlier, &[]));
            let targets = assignor.assign(&spec(&sizes, &subscriptions, &previous));
            for (topic, size) in sizes.iter().enumerate() {
                let by_member = indexes(&targets, topic);
                prop_assert!(by_member.iter().zip(&subscriptions).all(|(has, topics)| has.is_empty() || topics.contains(&topic)));
                let mut all = by_member.concat();
                all.sort_unstable();
                let is_subscribed = subscriptions.iter().any(|topics| topics.contains(&topic));
                prop_assert_eq!(all, (0..if is_subscribed { *size as i32 } else { 0 }).collect::<Vec<_>>());
            }
            prop_assert_eq!(&assignor.assign(&spec(&sizes, &subscriptions, &targets)), &targets, "nothing has changed");
        }
    }

    #[test]
    fn no_single_move_makes_a_uniform_assignment_more_even((sizes, subscriptions) in groups(), (_, earlier) in groups()) {
        let previous = Assignor::Range.assign(&spec(&sizes, &earlier, &[]));
        let targets = Assignor::Uniform.assign(&spec(&sizes, &subscriptions, &previous));
        for (taker, topics) in targets.iter().zip(&subscriptions) {
            for (giver, has) in topics.iter().flat_map(|topic| targets.iter().zip(indexes(&targets, *topic))) {
                prop_assert!(has.is_empty() || giver.len() <= taker.len() + 1, "{targets:?}");
            }
        }
    }

    #[test]
    fn a_member_that_joins_or_leaves_moves_only_its_own_share(sizes in vec(0..30usize, 3), members in 2..12usize) {
        let assign = |members, previous: &[Partitions]| Assignor::Uniform.assign(&spec(&sizes, &vec![vec![0, 1, 2]; members], previous));
        let before = assign(members, &[]);
        prop_assert_eq!(moved(&before, &assign(members + 1, &before)), sizes.iter().sum::<usize>() / (members + 1));
        prop_assert_eq!(moved(&before, &assign(members - 1, &before)), 0);
    }
}

/// Racks of members, and of the replicas of partitions, each taken in turn.
type Racks = (Vec<Option<Rack>>, Vec<Vec<Rack>>);

fn racks() -> impl Strategy<Value = Racks> {
    (vec(proptest::option::weighted(0.8, 0..3usize), 8), vec(vec(0..3usize, 0..3), 1..30))
}

fn in_racks<'a>(mut spec: GroupSpec<'a>, (of_members, of_partitions): &Racks) -> GroupSpec<'a> {
    spec.members.iter_mut().zip(of_members).for_each(|(member, rack)| member.rack = *rack);
    let partitions = spec.topics.iter_mut().flat_map(|topic| &mut topic.racks);
    partitions.zip(of_partitions.iter().cycle()).for_each(|(racks, given)| racks.clone_from(given));
    spec
}

/// Groups whose members have the same topics, and others.
fn any_groups() -> impl Strategy<Value = (Vec<usize>, Vec<Vec<usize>>)> {
    let same = groups().prop_map(|(sizes, members)| (sizes, vec![vec![0, 1, 2, 3]; members.len()]));
    prop_oneof![groups(), same]
}

fn sorted_loads(targets: &[Partitions]) -> Vec<usize> {
    let mut loads: Vec<usize> = targets.iter().map(Partitions::len).collect();
    loads.sort_unstable();
    loads
}

proptest! {
    #[test]
    fn racks_change_no_balance_and_move_no_more((sizes, subscriptions) in any_groups(), (_, earlier) in groups(), racks in racks()) {
        let previous = Assignor::Range.assign(&spec(&sizes, &earlier, &[]));
        for assignor in [Assignor::Uniform, Assignor::Range] {
            let without = assignor.assign(&spec(&sizes, &subscriptions, &previous));
            let with = assignor.assign(&in_racks(spec(&sizes, &subscriptions, &previous), &racks));
            prop_assert_eq!(sorted_loads(&with), sorted_loads(&without));
            prop_assert!(moved(&previous, &with) <= moved(&previous, &without), "{with:?} {without:?}");
            let all = |targets: &[Partitions]| targets.iter().flatten().copied().collect::<Partitions>();
            prop_assert_eq!(all(&with), all(&without));
            // An owner that does not subscribe would lose its partition here.
            prop_assert_eq!(&assignor.assign(&in_racks(spec(&sizes, &subscriptions, &with), &racks)), &with);
        }
    }

    #[test]
    fn racks_of_members_alone_or_of_brokers_alone_change_nothing(
        (sizes, subscriptions) in any_groups(), (_, earlier) in groups(), (of_members, of_partitions) in racks()
    ) {
        let previous = Assignor::Range.assign(&spec(&sizes, &earlier, &[]));
        for racks in [(of_members, Vec::new()), (Vec::new(), of_partitions)] {
            let with = Assignor::Uniform.assign(&in_racks(spec(&sizes, &subscriptions, &previous), &racks));
            prop_assert_eq!(with, Assignor::Uniform.assign(&spec(&sizes, &subscriptions, &previous)));
        }
    }
}
