//! A million committed offsets, of a thousand groups: the time from a restart until all of them are served.

use std::io;
use std::time::Instant;

use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use kafka_protocol::messages::{GroupId, OffsetCommitRequest, OffsetFetchRequest, TopicName};

use super::member::{self, TOPIC, text, until_served};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::idle::ms;
use crate::subject::Subject;

const GROUPS: i32 = 1000;
const PARTITIONS: i32 = 1000;
const OFFSET: i64 = 7;
const OFFSET_COMMIT: i16 = 8;
const OFFSET_FETCH: i16 = 8;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &[])?;
    subject.create_topic(TOPIC, PARTITIONS as u32, &[])?;
    let mut wire = subject.wire()?;
    member::coordinator(&mut wire, "first")?;
    let groups = || (0..GROUPS).map(|group| GroupId(text(format!("application-{group}"))));
    let partition =
        |index| OffsetCommitRequestPartition::default().with_partition_index(index).with_committed_offset(OFFSET);
    let topic = OffsetCommitRequestTopic::default().with_name(TopicName(text(TOPIC)));
    let mut commit = OffsetCommitRequest::default()
        .with_topics(vec![topic.with_partitions((0..PARTITIONS).map(partition).collect())]);
    for group in groups() {
        commit.group_id = group;
        until_served(|| wire.call(&commit, OFFSET_COMMIT).map(|it| (it.topics[0].partitions[0].error_code, ())))?;
    }

    let last = OffsetFetchRequestTopics::default()
        .with_name(TopicName(text(TOPIC)))
        .with_partition_indexes(vec![PARTITIONS - 1]);
    let ask = |group| OffsetFetchRequestGroup::default().with_group_id(group).with_topics(Some(vec![last.clone()]));
    for _ in 0..bench.options.repeat() {
        let (_, stopped) = subject.stop()?;
        let started = Instant::now();
        subject = stopped.start()?;
        let mut wire = subject.wire()?;
        // One group at a time, so that the questions take little from the load.
        for group in groups() {
            let fetch = OffsetFetchRequest::default().with_groups(vec![ask(group)]);
            let found = until_served(|| wire.call(&fetch, OFFSET_FETCH).map(|it| (it.groups[0].error_code, it)))?;
            if found.groups[0].topics[0].partitions[0].committed_offset != OFFSET {
                return Err(io::Error::other(format!("an offset is lost: {found:?}")));
            }
        }
        sheet.add("offsets.million", measured, ms(started.elapsed()));
    }
    subject.discard()
}
