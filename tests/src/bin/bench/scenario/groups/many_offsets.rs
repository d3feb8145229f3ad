//! A million committed offsets, of a thousand groups: the time from a restart until all of them are served, and from the
//! move of their partition's leader.

use std::io;
use std::thread;
use std::time::{Duration, Instant};

use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use kafka_protocol::messages::{GroupId, OffsetCommitRequest, OffsetFetchRequest, TopicName};
use weir_protocol::error_code::ErrorCode;
use weir_tests::member::{self, TOPIC, text, until_served};
use weir_tests::wire::Wire;

use crate::report::{Measured, Sheet};
use crate::scenario::idle::ms;
use crate::scenario::{Bench, cluster};
use crate::subject::Subject;

const GROUPS: i32 = 1000;
const PARTITIONS: i32 = 1000;
const OFFSET: i64 = 7;
const OFFSET_COMMIT: i16 = 8;
const OFFSET_FETCH: i16 = 8;
/// One leader has all offsets, so that all of them move, and one thread loads them.
const ONE_SHARD: &str = "offsets.topic.num.partitions=1";
/// Any group finds that leader.
const ANY_GROUP: &str = "first";
/// How long a node may take to come back, and the cluster to be whole.
const PATIENCE: Duration = Duration::from_secs(120);

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    after_restart(bench, measured, sheet)?;
    after_move(bench, measured, sheet)
}

fn after_restart(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &[])?;
    subject.create_topic(TOPIC, PARTITIONS as u32, &[])?;
    let mut wire = subject.wire()?;
    member::coordinator(&mut wire, ANY_GROUP)?;
    commit_all(&mut wire)?;
    for _ in 0..bench.options.repeat() {
        let (_, stopped) = subject.stop()?;
        let started = Instant::now();
        subject = stopped.start()?;
        fetch_from_all(&mut subject.wire()?)?;
        sheet.add("offsets.million", measured, ms(started.elapsed()));
    }
    subject.discard()
}

/// The leader is stopped as an operator does it, and hands its partitions over.
fn after_move(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = tempfile::Builder::new().prefix("offsets-").tempdir_in(bench.work_dir)?;
    let mut cluster = cluster::start_with(dir.path(), measured, &[ONE_SHARD])?;
    cluster::create(&cluster, TOPIC, PARTITIONS)?;
    let (_, address) = member::coordinator(&mut Wire::connect(&cluster.node(0).options().bootstrap())?, ANY_GROUP)?;
    commit_all(&mut Wire::connect(&address)?)?;
    for _ in 0..bench.options.repeat() {
        let watch = cluster.watch();
        watch.wait_until_all_whole(PATIENCE)?;
        watch.return_leaders("__consumer_offsets", PATIENCE)?;
        let (old, address) =
            member::coordinator(&mut Wire::connect(&cluster.node(0).options().bootstrap())?, ANY_GROUP)?;
        fetch_from_all(&mut Wire::connect(&address)?)?;
        let leader = cluster.place_of(old).ok_or_else(|| io::Error::other("the coordinator is no node"))?;
        let other = (leader + 1) % cluster.len();
        let mut other = Wire::connect(&cluster.node(other).options().bootstrap())?;
        let (served, stopped) = thread::scope(|scope| {
            let stopping = scope.spawn(|| cluster.node(leader).stop());
            (served_elsewhere(&mut other, old), stopping.join())
        });
        stopped.map_err(|_| io::Error::other("the stop of a node panicked"))??;
        sheet.add("offsets.million.move", measured, ms(served?));
        cluster.start_all()?;
    }
    Ok(())
}

/// The time until another node than `old` is the coordinator and has served every group.
fn served_elsewhere(wire: &mut Wire, old: i32) -> io::Result<Duration> {
    let started = Instant::now();
    let address = until_served(|| {
        let (id, address) = member::coordinator(wire, ANY_GROUP)?;
        Ok((if id == old { ErrorCode::NotCoordinator.code() } else { 0 }, address))
    })?;
    fetch_from_all(&mut Wire::connect(&address)?)?;
    Ok(started.elapsed())
}

fn groups() -> impl Iterator<Item = GroupId> {
    (0..GROUPS).map(|group| GroupId(text(format!("application-{group}"))))
}

fn commit_all(wire: &mut Wire) -> io::Result<()> {
    let partition =
        |index| OffsetCommitRequestPartition::default().with_partition_index(index).with_committed_offset(OFFSET);
    let topic = OffsetCommitRequestTopic::default().with_name(TopicName(text(TOPIC)));
    let mut commit = OffsetCommitRequest::default()
        .with_topics(vec![topic.with_partitions((0..PARTITIONS).map(partition).collect())]);
    groups().try_for_each(|group| {
        commit.group_id = group;
        until_served(|| wire.call(&commit, OFFSET_COMMIT).map(|it| (it.topics[0].partitions[0].error_code, ())))
    })
}

/// Asks for the last offset of each group. One group at a time, so that the questions take little from the load.
fn fetch_from_all(wire: &mut Wire) -> io::Result<()> {
    let last = OffsetFetchRequestTopics::default()
        .with_name(TopicName(text(TOPIC)))
        .with_partition_indexes(vec![PARTITIONS - 1]);
    groups().try_for_each(|group| {
        let ask = OffsetFetchRequestGroup::default().with_group_id(group).with_topics(Some(vec![last.clone()]));
        let fetch = OffsetFetchRequest::default().with_groups(vec![ask]);
        let found = until_served(|| wire.call(&fetch, OFFSET_FETCH).map(|it| (it.groups[0].error_code, it)))?;
        match found.groups[0].topics[0].partitions[0].committed_offset {
            OFFSET => Ok(()),
            _ => Err(io::Error::other(format!("an offset is lost: {found:?}"))),
        }
    })
}
