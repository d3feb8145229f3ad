//! Confirmed acknowledgements outlive leaders, coordinators, restarts and restores. Records that were only held come again.

use std::time::UNIX_EPOCH;

use weir_coordinator::share::StateRequest;
use weir_protocol::codec::Writer;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::LeaderEpoch;
use weir_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use weir_protocol::messages::{DescribeShareGroupOffsetsRequest, GroupId};
use weir_protocol::share::AcknowledgeType::{Accept, Reject, Release};
use weir_wait::PATIENCE;

use super::dead_letters::{CONSENT, TOPIC_KEY, offsets};
use super::member::{Member, counts, fetch_error};
use super::site::{Site, ask_for_state};
use super::{JOBS, text};

/// The next deliveries after [`work_on_six`], once the locks are gone.
const UNFINISHED: [(i64, i16); 3] = [(1, 2), (3, 1), (5, 1)];

/// Produces six records, and returns a member that has accepted 0 and 4, released 1, rejected 2, and holds 3.
fn work_on_six(site: &Site) -> Member {
    site.fill(0, 6);
    let mut member = Member::new(site, "a");
    member.take(5);
    for (offset, verdict) in [(0, Accept), (1, Release), (2, Reject), (4, Accept)] {
        member.judge(offset..offset + 1, verdict);
    }
    member
}

/// Three nodes whose queue has dead letters. Returns the ids of its coordinator and of its leader, which differ.
fn three_nodes(settings: &[&str]) -> (Site, i32, i32) {
    let site = Site::start(3, settings);
    site.weir(&format!("config set group jobs {TOPIC_KEY}=dlq.jobs"));
    site.create_jobs(1, "-r 3");
    let coordinator = site.cluster.watch().coordinator(JOBS).expect("a coordinator");
    let leader = coordinator % 3 + 1;
    site.lead_at(leader);
    (site, coordinator, leader)
}

/// KAFKA-20672 too.
#[test]
fn a_new_leader_delivers_what_was_not_finished_and_writes_the_dead_letter_that_is_due() {
    let (mut site, _, leader) = three_nodes(&[]);
    let holder = work_on_six(&site);
    site.node(leader).kill().unwrap();
    let mut member = Member { epoch: holder.epoch, ..Member::new(&site, "a") };
    assert_eq!(member.try_judge(0, 3..4, Accept), ErrorCode::ShareSessionNotFound);
    member.epoch = 0;
    assert_eq!(member.take(3), UNFINISHED);
    site.weir(&format!("topic create dlq.jobs -r 2 -c {CONSENT}"));
    assert_eq!(offsets(&site.await_records("dlq.jobs", 1)), [2]);
}

#[test]
fn a_new_coordinator_has_every_confirmed_verdict_and_members_keep_their_locks() {
    let (mut site, coordinator, _) = three_nodes(&["share.coordinator.write.timeout.ms=60000"]);
    let mut member = work_on_six(&site);
    let group = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(GroupId(text(JOBS))).with_topics(None);
    let describe = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    assert_eq!(member.wire.call(&describe, 1).unwrap().groups[0].error_code, ErrorCode::NotCoordinator.code());

    site.node(coordinator).kill().unwrap();
    member.judge(3..4, Accept);
    site.cluster.start_all().unwrap();
    site.cluster.watch().wait_until_whole(JOBS, PATIENCE).unwrap();
    site.lead_at(coordinator);
    assert_eq!(Member::new(&site, "b").take(2), [(1, 2), (5, 1)]);
}

#[test]
fn without_its_coordinator_a_queue_confirms_nothing_and_writes_no_letter_but_its_delays_end() {
    let (mut site, coordinator, _) =
        three_nodes(&["offsets.topic.replication.factor=1", "share.coordinator.write.timeout.ms=100"]);
    site.weir("config set group jobs share.backoff.ms=1000");
    site.weir(&format!("topic create dlq.jobs -r 3 -c {CONSENT}"));
    site.fill(0, 2);
    let mut member = Member::new(&site, "a");
    member.take(2);
    site.node(coordinator).kill().unwrap();
    assert_eq!(member.try_judge(0, 0..1, Reject), ErrorCode::RequestTimedOut);
    assert_eq!(member.try_judge(0, 1..2, Release), ErrorCode::RequestTimedOut);
    assert_eq!(member.take(1), [(1, 2)]);
    assert_eq!(site.await_records("dlq.jobs", 0), []);

    site.cluster.start_all().unwrap();
    assert_eq!(offsets(&site.await_records("dlq.jobs", 1))[0], 0);
}

#[test]
fn one_node_goes_on_after_a_kill_and_a_stop_does_not_wait_for_its_fetches() {
    let mut site = Site::start(1, &[]);
    site.create_jobs(1, "");
    let _holder = work_on_six(&site);
    site.node(1).kill().unwrap();
    site.cluster.start_all().unwrap();
    let mut member = Member::new(&site, "a");
    assert_eq!(member.take(3), UNFINISHED);
    [1, 3, 5].into_iter().for_each(|offset| member.judge(offset..offset + 1, Accept));

    member.send(|it| it.request(1));
    site.until_metric("weir_purgatory_watched", 1.0);
    site.node(1).stop().unwrap();
    assert!(member.receive().responses.iter().flat_map(|it| &it.partitions).all(|it| it.acquired_records.is_empty()));
    site.cluster.start_all().unwrap();
    site.fill(0, 1);
    assert_eq!(Member::new(&site, "a").take(1), [(6, 1)]);
}

#[test]
fn a_cluster_that_is_restored_from_its_bucket_goes_on_where_the_backup_was_cut() {
    let mut site = Site::start(1, &["bucket.url=DIR/bucket", "bucket.upload.interval.ms=500"]);
    site.create_jobs(1, "-c remote.storage.enable=true");
    let _holder = work_on_six(&site);
    let (now, node) = (UNIX_EPOCH.elapsed().unwrap().as_secs_f64(), &site.cluster.nodes()[0]);
    site.until("a backup", || Ok(node.metric("weir_backup_timestamp_seconds")? > now));
    site.restore();
    site.fill(0, 1);
    assert_eq!(Member::new(&site, "a").take(4), [&UNFINISHED[..], &[(6, 1)]].concat());
}

/// The metadata of a cluster can be older than its groups, if only some of its disks come from a backup.
#[test]
fn a_state_from_a_later_leader_epoch_is_reported_and_a_reset_mends_it() {
    let site = Site::start(1, &[]);
    site.create_jobs(1, "");
    site.fill(0, 1);
    let (mut member, mut body) = (Member::new(&site, "a"), Writer::flexible(Vec::new()));
    body.string(JOBS);
    body.uuid(&member.topic);
    body.i32(0);
    StateRequest::Open { owner: 1, leader_epoch: LeaderEpoch(1_000) }.put(&mut body);
    assert_eq!(ask_for_state(&mut member.wire, body.written()), ErrorCode::None);
    assert_eq!(fetch_error(&member.call(|it| it.request(1))), ErrorCode::NotLeaderOrFollower);
    site.until("reported", || Ok(!site.cluster.complaints(&["later leader epoch"])?.is_empty()));
    site.start_at(JOBS, JOBS, &[0]);
    assert_eq!(counts(&member.call(|it| it.request(1))), [(0, 1)]);
}
