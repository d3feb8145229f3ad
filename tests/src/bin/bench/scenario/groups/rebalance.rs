//! A group of the consumer protocol with a hundred members, at the default intervals: the time from a change of its members
//! until every member has its share, and the pause of partitions that need not have moved.

use std::collections::BTreeSet;
use std::io;
use std::thread;
use std::time::{Duration, Instant};

use uuid::Uuid;
use weir_tests::member::{self, Member, TOPIC};
use weir_tests::wire::Wire;

use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const GROUP: &str = "hundred";
const MEMBERS: u32 = 100;
const PARTITIONS: usize = 400;
/// Members are started within the default interval of heartbeats, so that their heartbeats are spread over it.
const SPREAD: Duration = Duration::from_secs(5);
const PATIENCE: Duration = Duration::from_secs(120);

/// The members, each with the time of its next heartbeat.
struct Group {
    wire: Wire,
    members: Vec<(Instant, Member)>,
}

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let subject = Subject::start(measured, bench.work_dir, &[])?;
    subject.create_topic(TOPIC, PARTITIONS as u32, &[])?;
    let mut wire = subject.wire()?;
    member::coordinator(&mut wire, GROUP)?;
    let members = (0..MEMBERS).map(|index| (Instant::now() + SPREAD * index / MEMBERS, Member::new(GROUP))).collect();
    let mut group = Group { wire, members };
    group.settle()?;
    let (mut leave, mut join, mut needless) = (0f64, 0f64, 0);
    for _ in 0..bench.options.repeat() {
        let (_, leaver) = group.members.swap_remove(rand::random_range(0..group.members.len()));
        let before: Vec<_> = group.members.iter().map(|(_, member)| member.owned.clone()).collect();
        leaver.leave(&mut group.wire)?;
        leave = leave.max(group.settle()?.as_secs_f64());
        group.members.push((Instant::now(), Member::new(GROUP)));
        join = join.max(group.settle()?.as_secs_f64());
        let lost = before.iter().zip(&group.members).map(|(before, (_, now))| before.difference(&now.owned).count());
        needless = needless.max(lost.sum());
    }
    sheet.add("rebalance.leave", measured, leave);
    sheet.add("rebalance.join", measured, join);
    sheet.add("rebalance.needless", measured, needless as f64);
    subject.discard()
}

impl Group {
    /// Sends heartbeats until the shares are even; returns how long that took.
    fn settle(&mut self) -> io::Result<Duration> {
        let started = Instant::now();
        while !self.is_even()? {
            let next = self.members.iter_mut().min_by_key(|(due, _)| *due).filter(|_| started.elapsed() < PATIENCE);
            let (due, member) = next.ok_or_else(|| io::Error::other("the group does not settle"))?;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            member.beat(&mut self.wire)?;
            *due = Instant::now() + member.interval;
        }
        Ok(started.elapsed())
    }

    fn is_even(&self) -> io::Result<bool> {
        let shares = || self.members.iter().map(|(_, member)| member.owned.len());
        let read: BTreeSet<&(Uuid, i32)> = self.members.iter().flat_map(|(_, member)| &member.owned).collect();
        if read.len() != shares().sum::<usize>() {
            return Err(io::Error::other("a partition has two owners"));
        }
        let least = PARTITIONS / self.members.len();
        Ok(read.len() == PARTITIONS && shares().all(|share| (least..=least + 1).contains(&share)))
    }
}
