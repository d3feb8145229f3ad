//! Records that are only in the bucket or not in the page cache, and logs from which compaction or a deletion has taken records.

use weir_protocol::compression::Codec;
use weir_protocol::share::AcknowledgeType::{Accept, Reject, Release};

use super::JOBS;
use super::dead_letters::{CONSENT, TOPIC_KEY};
use super::member::Member;
use super::site::Site;
use crate::cold_reads::evict;

#[test]
fn records_that_are_only_in_the_bucket_are_delivered_again_and_become_dead_letters() {
    let settings = ["bucket.url=DIR/bucket", "bucket.upload.interval.ms=500", "log.retention.check.interval.ms=100"];
    let site = Site::start(1, &settings);
    site.weir(&format!("topic create dlq.jobs -c {CONSENT}"));
    site.weir(&format!("config set group jobs {TOPIC_KEY}=dlq.jobs errors.deadletterqueue.copy.record.enable=true"));
    site.create_jobs(1, "-c remote.storage.enable=true -c local.retention.ms=1 -c retention.ms=-1");
    for value in ["first", "second", "third"] {
        site.produce(JOBS, 0, Codec::None, [("", value.into())]);
    }
    site.until("they have left the disk", || {
        let described: serde_json::Value = serde_json::from_str(&site.run("topic describe jobs -o json").0)?;
        Ok(described[0]["partitions"][0]["tiers"]["local_start_offset"] == 3)
    });
    site.weir("topic alter jobs --set local.retention.ms=-2");
    site.fill(0, 1);
    let mut member = Member::new(&site, "a");
    assert_eq!(member.take(4), [(0, 1), (1, 1), (2, 1), (3, 1)]);
    for (offset, verdict) in [(0, Accept), (1, Reject), (2, Release)] {
        member.judge(offset..offset + 1, verdict);
    }
    assert_eq!(member.take(1), [(2, 2)]);
    assert_eq!(site.await_records("dlq.jobs", 1)[0].value, Some("second".into()));
}

#[test]
fn records_that_are_not_in_the_page_cache_are_delivered() {
    let site = Site::start(1, &[]);
    site.create_jobs(1, "-c segment.bytes=1048576");
    // The last one begins a second segment.
    for _ in 0..4 {
        site.produce(JOBS, 0, Codec::None, [("", vec![7; 300_000])]);
    }
    let mut member = Member::new(&site, "a");
    for offset in 0..4 {
        evict(&site.cluster.nodes()[0].options().data_dir(), (JOBS, 0), 0, 0);
        assert_eq!(member.take(1), [(offset, 1)]);
    }
}

/// Clients have panicked at batches without records. The last batch of each idempotent producer stays as one.
#[test]
fn a_batch_that_compaction_has_emptied_is_not_sent() {
    let site = Site::start(1, &[]);
    site.create_jobs(1, "-c cleanup.policy=compact");
    for key in ["kept", "replaced", "replaced"] {
        site.weir(&format!("produce jobs -k {key} -v job"));
    }
    site.weir("topic clean jobs --wait");
    assert_eq!(Member::new(&site, "a").take(2), [(0, 1), (2, 1)]);
}

/// KAFKA-19859.
#[test]
fn a_group_goes_on_at_the_start_of_a_trimmed_log_and_a_late_verdict_finishes_no_other_record() {
    let site = Site::start(1, &[]);
    site.create_jobs(1, "");
    site.fill(0, 5);
    let mut member = Member::new(&site, "a");
    member.take(2);
    site.weir("topic trim jobs --before 3 --yes");
    member.judge(0..1, Release);
    assert_eq!(member.take(1), [(3, 1)]);
    member.judge(1..2, Accept);
    drop(member);
    site.until_metric("weir_share_sessions", 0.0);
    assert_eq!(Member::new(&site, "b").take(2), [(3, 2), (4, 1)]);
}
