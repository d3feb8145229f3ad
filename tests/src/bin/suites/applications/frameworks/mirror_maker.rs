//! MirrorMaker 2 from one cluster to another, exactly once, with the topic's settings and the offsets of groups.
//!
//! Aborted transactions and markers give a record different offsets in the two clusters.

use std::fs;
use std::path::Path;

use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::protocol::StrBytes;
use weir_tests::apache_kafka::java_from;
use weir_tests::cluster::Cluster;
use weir_tests::load::AnyError;
use weir_tests::ports;
use weir_tests::verdict::Verdict;
use weir_tests::wire::Wire;

use super::output::Output;
use super::reader::{GroupOffsets, Reader, Record, unread};
use super::sender::Sender;
use super::{INPUT, PARTITIONS, PATIENCE, jvm_flags, nodes};
use crate::applications::application::Application;

/// The name of the input topic in the target cluster.
const MIRRORED: &str = "source.input";
/// A setting of the input topic that is not the default.
const RETENTION: (&str, &str) = ("retention.ms", "123456789");
/// Groups of the source cluster, with the records of each partition that they have not read.
const GROUPS: [(&str, usize); 2] = [("finished", 0), ("behind", 20)];
const DESCRIBE_CONFIGS: i16 = 4;
const TOPIC_RESOURCE: i8 = 2;
/// MirrorMaker's settings besides its addresses.
const SETTINGS: &str = "clusters=source,target
source->target.enabled=true
topics=input
replication.factor=3
emit.heartbeats.enabled=false
sync.topic.acls.enabled=false
sync.group.offsets.enabled=true
sync.group.offsets.interval.seconds=1
emit.checkpoints.interval.seconds=1
refresh.groups.interval.seconds=2
offset.lag.max=0
offset.storage.partitions=1
status.storage.partitions=1
dedicated.mode.enable.internal.rest=true
source.consumer.isolation.level=read_committed
source->target.transaction.boundary=interval
source->target.transaction.boundary.interval.ms=1000
target.exactly.once.source.support=enabled
target.session.timeout.ms=6000
target.heartbeat.interval.ms=1000
target.scheduled.rebalance.max.delay.ms=0
plugin.discovery=service_load
target.plugin.discovery=service_load
";

/// MirrorMaker is killed, and then each node of both clusters.
pub(super) fn exactly_once(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let (mut source, mut target) = (nodes::start(&dir.join("source"), &[])?, nodes::start(&dir.join("target"), &[])?);
    let (mut mirror_maker, mut output) = begin(dir, &source, &target)?;
    output.kill_in_transaction(&mut mirror_maker, "MirrorMaker")?;
    nodes::kill_each(&mut source, |fault| output.catch_up(&format!("{fault} of the source")))?;
    nodes::kill_each(&mut target, |fault| output.catch_up(&format!("{fault} of the target")))?;

    copy_past_the_backlog(&mut output)?;
    let copies = output.check_exactly_once(verdict)?;
    check_copy(&source, &mut target, &copies, verdict)?;
    Ok(mirror_maker.check_runs()?)
}

/// No fault.
pub(super) fn small(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let (source, mut target) = (nodes::start(&dir.join("source"), &[])?, nodes::start(&dir.join("target"), &[])?);
    let (mut mirror_maker, mut output) = begin(dir, &source, &target)?;
    copy_past_the_backlog(&mut output)?;
    let copies = output.check_each_number(verdict)?;
    check_copy(&source, &mut target, &copies, verdict)?;
    Ok(mirror_maker.check_runs()?)
}

/// Starts the input and MirrorMaker, and waits until the copy has caught up.
fn begin(dir: &Path, source: &Cluster, target: &Cluster) -> Result<(Application, Output), AnyError> {
    nodes::create_topic(source, INPUT, &[RETENTION])?;
    let sender = Sender::to_topic(&source.bootstrap())?;
    let mirror_maker = start(dir, source, target)?;
    target.watch().wait_until_whole(MIRRORED, PATIENCE)?;
    let mut output = Output::follow(&target.bootstrap(), MIRRORED, sender)?;
    output.catch_up("the start")?;
    Ok((mirror_maker, output))
}

/// MirrorMaker writes few offset syncs for a backlog, and none for some partitions. So the groups' places must lie after it.
fn copy_past_the_backlog(output: &mut Output) -> Result<(), AnyError> {
    output.catch_up("the backlog")
}

/// Compares records, offsets of groups and settings in both clusters, and checks the nodes' logs.
fn check_copy(
    source: &Cluster,
    target: &mut Cluster,
    copies: &[Record],
    verdict: &mut Verdict,
) -> Result<(), AnyError> {
    let originals = Reader::committed(&source.bootstrap(), INPUT)?.read_all()?;
    for partition in 0..PARTITIONS {
        let contents = |records: &[Record]| -> Vec<(u64, Option<i64>)> {
            of_partition(records, partition).map(|record| (record.number, record.timestamp_ms)).collect()
        };
        let is_same = contents(&originals) == contents(copies);
        verdict.holds("records keep partition, order and timestamp", is_same, || format!("partition {partition}"));
    }
    for (group, behind) in GROUPS {
        let offsets = offsets_behind(&originals, behind)?;
        GroupOffsets::new(&source.bootstrap(), group, INPUT)?.commit(&offsets)?;
        let translated = GroupOffsets::new(&target.bootstrap(), group, MIRRORED)?;
        check_translation(&unread(&originals, &offsets), &translated, copies, verdict)?;
    }
    let retention = retention_of_copy(target)?;
    verdict.holds("the topic keeps its settings", retention == RETENTION.1, || retention.clone());
    nodes::check_logs(source, verdict)?;
    nodes::check_logs(target, verdict)
}

fn start(dir: &Path, source: &Cluster, target: &Cluster) -> Result<Application, AnyError> {
    let ([port], config) = (ports::free_ports()?, dir.join("mirror-maker.properties"));
    let addresses = format!(
        "source.bootstrap.servers={}\ntarget.bootstrap.servers={}\nlisteners=http://127.0.0.1:{port}\n",
        source.bootstrap(),
        target.bootstrap()
    );
    fs::write(&config, addresses + SETTINGS)?;
    let mut command = java_from("mirror-maker", &jvm_flags(384));
    command.arg("org.apache.kafka.connect.mirror.MirrorMaker").arg(config);
    Ok(Application::start(command, dir.join("mirror-maker.log"))?)
}

fn of_partition(records: &[Record], partition: i32) -> impl DoubleEndedIterator<Item = &Record> {
    records.iter().filter(move |record| record.partition == partition)
}

/// The offsets of a group that has read all but the last `behind` records of each partition.
fn offsets_behind(records: &[Record], behind: usize) -> Result<Vec<i64>, AnyError> {
    let offset = |partition| Ok(of_partition(records, partition).nth_back(behind).ok_or("too few records")?.offset + 1);
    (0..PARTITIONS).map(offset).collect()
}

/// Checks where a group goes on in the target cluster. MirrorMaker rounds down, the more the further a group is behind.
fn check_translation(
    expected: &[u64],
    translated: &GroupOffsets,
    copies: &[Record],
    verdict: &mut Verdict,
) -> Result<(), AnyError> {
    let is_near = |offsets: &[i64]| {
        offsets.iter().all(|offset| *offset >= 0) && unread(copies, offsets).len() <= expected.len() * 8
    };
    let offsets = translated.wait_until(is_near)?;
    let found = unread(copies, &offsets);
    println!("frameworks:   a group with {} records to read has {} in the target", expected.len(), found.len());
    let skipped = expected.iter().filter(|number| !found.contains(number)).map(u64::to_string);
    verdict.check("a translated offset skips no record", &skipped.collect::<Vec<String>>());
    verdict.holds("a translated offset is near the group's place", is_near(&offsets), || format!("{offsets:?}"));
    Ok(())
}

fn retention_of_copy(target: &mut Cluster) -> Result<String, AnyError> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(TOPIC_RESOURCE)
        .with_resource_name(StrBytes::from_static_str(MIRRORED))
        .with_configuration_keys(Some(vec![StrBytes::from_static_str(RETENTION.0)]));
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let response = Wire::connect(&target.node(0).options().bootstrap())?.call(&request, DESCRIBE_CONFIGS)?;
    let value = response.results.first().and_then(|result| result.configs.first()?.value.as_ref());
    Ok(value.ok_or("the copy has no retention")?.to_string())
}
