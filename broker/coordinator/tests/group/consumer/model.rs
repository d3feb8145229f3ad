//! Random histories of one group whose members speak either protocol, while answers are lost, the log refuses records,
//! the coordinator moves and topics grow. No partition ever has two readers, and once all is calm each has one.

use std::collections::BTreeSet;
use std::mem::take;

use proptest::prelude::*;
use weir_coordinator::group::{ConsumerConfig, GroupTiming, MigrationPolicy};

use super::client::*;

const PLACES: usize = 5;

#[derive(Clone, Debug)]
enum Step {
    /// The member in this place sends its next request; the flag tells whether the answer arrives.
    Ask(usize, bool),
    /// The member's process ends, with or without leaving. The next one speaks the classic protocol, or not.
    Restart {
        place: usize,
        leaves: bool,
        is_classic: bool,
    },
    Pass(i64),
    Refuse(bool),
    FailOver,
    Grow,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        24 => (0..PLACES, proptest::bool::weighted(0.85)).prop_map(|(place, arrives)| Step::Ask(place, arrives)),
        3 => (0..PLACES, any::<bool>(), proptest::bool::weighted(0.3))
            .prop_map(|(place, leaves, is_classic)| Step::Restart { place, leaves, is_classic }),
        3 => (0..4_000i64).prop_map(Step::Pass),
        2 => proptest::bool::weighted(0.25).prop_map(Step::Refuse),
        1 => Just(Step::FailOver),
        1 => Just(Step::Grow),
    ]
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a test has a handful of members")]
enum Member {
    /// With the flag, its last answer has arrived and changed no partition, so its next request tells nothing.
    New(Client, bool),
    /// With the flag, its next request is a JoinGroup.
    Classic(Classic, bool),
}

struct World {
    bench: Bench,
    members: Vec<Member>,
    starts: usize,
    has_pattern: bool,
}

impl World {
    /// The first member stays of the new protocol, and no group is downgraded: the members here cannot lead a classic one.
    fn new(has_pattern: bool) -> Self {
        let bench = bench_with(ConsumerConfig { migration: MigrationPolicy::Upgrade, ..ConsumerConfig::default() });
        bench.cluster.set_timing(GroupTiming::default());
        let mut world = World { bench, members: Vec::new(), starts: 0, has_pattern };
        world.members = (0..PLACES).map(|place| world.start(place, false)).collect();
        world
    }

    /// Places 1 and 2 are static, and place 3 may subscribe by an expression.
    fn start(&mut self, place: usize, is_classic: bool) -> Member {
        self.starts += 1;
        let instance = [1, 2].contains(&place).then(|| format!("instance-{place}"));
        if is_classic && place > 0 {
            return Member::Classic(Classic { instance, ..Classic::default() }, true);
        }
        let mut client = client(&format!("member-{}", self.starts));
        client.request.instance_id = instance.as_deref().map(text);
        Member::New(if place == 3 && self.has_pattern { client.matching("top.*") } else { client }, false)
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Ask(place, arrives) => self.ask(place, arrives),
            Step::Restart { place, leaves, is_classic } => {
                let next = self.start(place, is_classic);
                match std::mem::replace(&mut self.members[place], next) {
                    Member::New(old, _) if leaves => {
                        let epoch = if old.request.instance_id.is_some() { -2 } else { -1 };
                        drop(self.bench.ask(&old.brief().with_member_epoch(epoch)));
                    }
                    Member::Classic(old, _) if leaves => drop(self.bench.leave(GROUP, &[(&old.id, None)])),
                    _ => {}
                }
            }
            Step::Pass(ms) => self.bench.advance(ms),
            Step::Refuse(refuses) => self.bench.refuses = refuses,
            Step::FailOver => {
                self.bench.compact(self.bench.log.len() * 2 / 3, true);
                assert_eq!(self.bench.replayed().durable(), self.bench.durable());
                self.bench.fail_over();
            }
            Step::Grow => self.bench.cluster.grow(TOPIC, self.bench.partition_count() as i32 + 1),
        }
        let read = self.read();
        assert_eq!(read.len(), read.iter().collect::<BTreeSet<_>>().len(), "two readers: {:?}", self.members);
    }

    fn ask(&mut self, place: usize, arrives: bool) {
        let bench = &mut self.bench;
        match &mut self.members[place] {
            Member::New(client, is_brief) => {
                match bench.ask(&if take(is_brief) { client.brief() } else { client.full() }) {
                    Ok(response) if arrives => {
                        let before = client.owned.clone();
                        client.obey(&response);
                        *is_brief = client.owned == before;
                    }
                    Err(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch) => {
                        (client.request.member_epoch, client.owned) = (0, BTreeSet::new());
                    }
                    Ok(_) | Err(ErrorCode::CoordinatorNotAvailable | ErrorCode::UnreleasedInstanceId) => {}
                    Err(other) => panic!("{other:?}"),
                }
            }
            Member::Classic(..) if bench.described().members.is_empty() => {}
            Member::Classic(member, joins) => {
                let told = if *joins { join_and_sync(bench, member, arrives) } else { bench.classic_beat(member) };
                *joins = told != ErrorCode::None;
                match told {
                    ErrorCode::UnknownMemberId => {
                        *member = Classic { instance: member.instance.take(), ..Classic::default() }
                    }
                    ErrorCode::IllegalGeneration => member.owned.clear(),
                    _ => {}
                }
            }
        }
    }

    /// The partitions that members of the group read. One that the group has removed learns that with its next request.
    fn read(&mut self) -> Vec<i32> {
        let ids = self.bench.member_ids();
        let mut read = Vec::new();
        for member in &mut self.members {
            match member {
                Member::New(client, _) if ids.contains(&client.request.member_id.to_string()) => {
                    read.extend(client.indexes())
                }
                Member::Classic(member, _) if ids.contains(&member.id) => read.extend(&member.owned),
                Member::New(client, _) => client.owned.clear(),
                Member::Classic(member, _) => member.owned.clear(),
            }
        }
        read
    }
}

fn join_and_sync(bench: &mut Bench, member: &mut Classic, arrives: bool) -> ErrorCode {
    let joined = bench.join_now(member.join());
    if joined.error_code != 0 || !arrives {
        return if arrives { code(joined.error_code) } else { ErrorCode::RequestTimedOut };
    }
    (member.id, member.generation) = (joined.member_id.to_string(), joined.generation_id);
    let synced = bench.sync_now(sync(GROUP, &member.id, member.generation));
    if synced.error_code == 0 {
        member.owned = assigned(&synced.assignment);
    }
    code(synced.error_code)
}

proptest! {
    #[test]
    fn no_partition_has_two_readers_and_in_the_end_each_has_one(
        has_pattern: bool,
        steps in proptest::collection::vec(step(), 0..250),
    ) {
        let mut world = World::new(has_pattern);
        steps.into_iter().for_each(|step| world.take(step));
        world.take(Step::Refuse(false));
        for _ in 0..30 {
            (0..PLACES).for_each(|place| world.take(Step::Ask(place, true)));
            world.take(Step::Pass(3_000));
        }
        let group = world.bench.described();
        prop_assert_eq!((group.group_state.as_str(), group.members.len()), ("Stable", PLACES), "{:?}", world.members);
        prop_assert_eq!(world.read().len(), world.bench.partition_count());
    }
}
