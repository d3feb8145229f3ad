//! Replicas that start after the records in the bucket. Each topic lives on nodes 2 and 3.

use std::io;

use kafka_protocol::messages::InitProducerIdRequest;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::bucket::{Tiers, files_below};
use weir_wait::PATIENCE;

use super::site::{ONLY_IN_BUCKET, Site, TIERED};
use super::topic::{RECORDS, Topic, now_ms};
use super::{Outcome, Place};

pub(super) const TOPIC: &str = "replicated";
const INIT_PRODUCER_ID: i16 = 4;

fn start(place: &Place<'_>, replicas: &[i32], configs: &str) -> io::Result<(Site, Topic)> {
    let site = Site::start(place, 3, &[])?;
    let topic = site.create(TOPIC, &format!("{configs} min.insync.replicas=1"))?;
    move_to(&site, replicas)?;
    Ok((site, topic))
}

/// Gives the partition these replicas, and has the first one lead.
pub(super) fn move_to(site: &Site, replicas: &[i32]) -> io::Result<()> {
    site.weir(&format!("partition move {TOPIC}-0={}", Vec::from_iter(replicas.iter().map(i32::to_string)).join(",")))?;
    let watch = site.cluster.watch();
    site.wait_until("the move ends", || watch.partitions(TOPIC), |states| states[0].replicas == replicas)?;
    watch.wait_until_whole(TOPIC, PATIENCE)?;
    watch.return_leaders(TOPIC, PATIENCE)
}

/// Waits until the broker `leader` leads, or none for -1, with so many replicas in sync.
fn wait_for_leader(site: &Site, leader: i32, in_sync: usize) -> io::Result<()> {
    let state = || site.cluster.watch().partitions(TOPIC).map(|states| (states[0].leader, states[0].in_sync.len()));
    site.wait_until("the leader changes", state, |found| found.0 == leader && (leader < 0 || found.1 == in_sync))
        .map(drop)
}

pub(super) fn a_moved_replica_copies_only_the_tail_and_knows_the_producers(place: &Place<'_>) -> Outcome {
    let (mut site, mut topic) = start(place, &[2], TIERED)?;
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    let init = || topic.leader()?.call(&request, INIT_PRODUCER_ID);
    let producer = site.wait_until("a producer gets an id", init, |answer| answer.error_code == 0)?;
    let batch = BatchBuilder::new(Codec::None).producer(producer.producer_id.0, producer.producer_epoch, 0);
    let idempotent = Topic::finish(batch, &[now_ms()], 100);
    topic.write_batch(&idempotent)?;
    let uploaded_end = topic.upload(90_000)?;
    site.alter(&topic, "remote.log.copy.disable=true")?;
    let end = topic.write(100)?;
    site.wait_for_metric(2, "weir_bucket_pending_records", RECORDS)?;

    move_to(&site, &[3, 2])?;
    assert_eq!(topic.wait_until("led", |_| true)?, Tiers { start: 0, local_start: uploaded_end, uploaded_end, end });
    let files = files_below(&site.node(3).options().data_dir().join(format!("{TOPIC}-0")));
    let segments = files.iter().filter(|file| file.extension().is_some_and(|it| it == "log"));
    assert!(segments.map(|file| Ok(file.metadata()?.len())).sum::<io::Result<u64>>()? < 2_000);
    assert_eq!(topic.append(&idempotent)?, 0, "a repeated batch is recognised");
    topic.assert_holds_from(0)?;
    site.wait_for_metric(3, "weir_bucket_pending_records", RECORDS)?;
    Ok(site.wait_for_metric(2, "weir_bucket_pending_records", 0)?)
}

pub(super) fn a_follower_that_was_away_starts_from_the_bucket_and_leads(place: &Place<'_>) -> Outcome {
    let (mut site, mut topic) = start(place, &[2, 3], TIERED)?;
    topic.upload(100)?;
    site.node(3).stop()?;
    site.alter(&topic, ONLY_IN_BUCKET)?;
    topic.write(100)?;
    topic.wait_until_only_in_bucket()?;
    site.alter(&topic, "local.retention.ms=-2")?;
    site.cluster.start_all()?;
    wait_for_leader(&site, 2, 2)?;
    site.wait_for_metric(3, "weir_bucket_replica_starts_total", 1)?;

    // The next leader's upload begins in the middle of its segment, and its log starts where the last one's did.
    topic.upload(100)?;
    site.weir(&format!("topic trim {TOPIC} --before 5 --yes"))?;
    topic.write(100)?;
    site.node(2).kill()?;
    wait_for_leader(&site, 3, 1)?;
    topic.write(100)?;
    site.alter(&topic, ONLY_IN_BUCKET)?;
    topic.wait_until_only_in_bucket()?;
    Ok(topic.assert_holds_from(5)?)
}

pub(super) fn an_unclean_election_loses_nothing_that_was_uploaded(place: &Place<'_>) -> Outcome {
    let (mut site, mut topic) = start(place, &[2, 3], TIERED)?;
    topic.write(100)?;
    site.node(3).stop()?;
    wait_for_leader(&site, 2, 1)?;
    let uploaded_end = topic.upload(100)?;
    site.alter(&topic, "remote.log.copy.disable=true")?;
    topic.append(&Topic::batch(&[now_ms(); 25], 100))?;
    let lost_epoch = topic.epoch_at(uploaded_end)?;
    site.node(2).kill()?;
    site.node(3).start(PATIENCE)?;
    wait_for_leader(&site, -1, 0)?;
    site.weir(&format!("partition elect --unclean {TOPIC}-0"))?;

    assert_eq!(topic.write(100)?, uploaded_end + RECORDS, "the new leader goes on after the bucket");
    topic.assert_holds_from(0)?;
    // The former leader has other records at those offsets, and gives them up.
    site.cluster.start_all()?;
    move_to(&site, &[2, 3])?;
    topic.assert_holds_from(0)?;
    site.alter(&topic, &format!("remote.log.copy.disable=false {ONLY_IN_BUCKET}"))?;
    topic.wait_until_only_in_bucket()?;
    let end = site.wait_until("the epoch's end is found", || topic.end_of_epoch(lost_epoch), |_| true)?;
    assert_eq!(end, (lost_epoch, uploaded_end), "a consumer of the lost records learns where they began");
    Ok(topic.assert_holds_from(0)?)
}

pub(super) fn the_only_replica_comes_back_on_an_empty_disk(place: &Place<'_>) -> Outcome {
    let (mut site, mut topic) = start(place, &[2], TIERED)?;
    let uploaded_end = topic.upload(100)?;
    site.node(2).kill()?;
    site.node(2).wipe()?;
    site.cluster.start_all()?;
    wait_for_leader(&site, -1, 0)?;
    site.weir(&format!("partition elect --unclean {TOPIC}-0"))?;
    assert_eq!(topic.upload(100)?, uploaded_end + RECORDS);
    Ok(topic.assert_holds_from(0)?)
}
