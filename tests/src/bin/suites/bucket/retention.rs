//! Records leave both tiers when they should, and only then. Objects that nothing names leave the bucket.

use std::fs;

use weir_protocol::error_code::ErrorCode;
use weir_tests::bucket::{objects, wait_for_backup};

use super::reads::assert_searches;
use super::site::{NO_UNDO, ONLY_IN_BUCKET, SWEEPS, Site, TIERED};
use super::topic::{RECORDS, Topic, now_ms};
use super::{Outcome, Place};

const HOUR_MS: i64 = 3_600_000;
/// More parts than a manifest holds before it spills into a page.
const MANY_PARTS: i64 = 20;

pub(super) fn a_trim_deep_in_the_bucket_outlasts_uploads_and_restarts(place: &Place<'_>) -> Outcome {
    let mut site = Site::start(place, 1, &[NO_UNDO, SWEEPS, "bucket.upload.interval.ms=100"])?;
    let mut topic = site.create("trimmed", ONLY_IN_BUCKET)?;
    let upload = |topic: &mut Topic, part: i64| {
        topic.write_batch(&Topic::batch(&[10 * part, 10 * part + 1, 10 * part + 2], 100))?;
        topic.wait_until_uploaded()
    };
    upload(&mut topic, 0)?;
    let first_objects = site.data_objects();
    upload(&mut topic, 1)?;
    topic.wait_until_only_in_bucket()?;
    // The new start lies within a batch.
    site.weir("topic trim trimmed --before 4 --yes")?;
    (2..MANY_PARTS).try_for_each(|part| upload(&mut topic, part).map(drop))?;
    topic.wait_until_only_in_bucket()?;
    site.wait_until_swept(&first_objects)?;

    for start in [4, 50, 3 * MANY_PARTS - 1] {
        site.weir(&format!("topic trim trimmed --before {start} --yes"))?;
        site.restart()?;
        topic.assert_holds_from(start)?;
        assert_eq!(topic.fetch(start - 1, 1_000)?.error_code, ErrorCode::OffsetOutOfRange.code());
        assert_searches(&topic, start, [0, 11, 12, 13, 200, 10 * MANY_PARTS - 8, 10 * MANY_PARTS])?;
    }
    Ok(())
}

pub(super) fn records_expire_by_time_in_both_tiers(place: &Place<'_>) -> Outcome {
    let site = Site::start(place, 1, &[NO_UNDO, SWEEPS])?;
    let mut topic = site.create("aging", &format!("{ONLY_IN_BUCKET} retention.ms={}", i64::MAX))?;
    topic.upload(100)?;
    let objects = site.data_objects();
    site.let_rounds_pass()?;
    topic.assert_holds_from(0)?;
    // The topic is silent, and loses its last records all the same.
    site.alter(&topic, "retention.ms=1")?;
    let end = topic.wait_until("empty", |tiers| tiers.start == tiers.end)?.end;
    site.wait_until_swept(&objects)?;
    site.alter(&topic, "retention.ms=-1")?;
    topic.write(100)?;
    topic.wait_until_only_in_bucket()?;
    topic.assert_holds_from(end)?;

    let mut mixed = site.create("mixed", &format!("{ONLY_IN_BUCKET} retention.ms={HOUR_MS}"))?;
    let early = mixed.write_batch(&Topic::batch(&[now_ms() - 2 * HOUR_MS], 100))?;
    mixed.wait_until_only_in_bucket()?;
    site.let_rounds_pass()?;
    // Its age counts from its arrival.
    mixed.assert_holds_from(0)?;
    mixed.write_batch(&Topic::batch(&[now_ms() + HOUR_MS / 2], 100))?;
    mixed.wait_until_uploaded()?;
    site.alter(&mixed, "retention.ms=1")?;
    mixed.wait_until("without its first record", |tiers| tiers.start > 0)?;
    Ok(mixed.assert_holds_from(early)?)
}

pub(super) fn the_size_of_a_log_counts_each_record_once(place: &Place<'_>) -> Outcome {
    let mut site = Site::start(place, 1, &[])?;
    // Five parts of a little more than 100 kB, which are on disk too.
    let mut topic = site.create("sized", &format!("{TIERED} retention.bytes=450000"))?;
    (0..5).try_for_each(|_| topic.upload(10_000).map(drop))?;
    site.restart()?;
    site.let_rounds_pass()?;
    topic.assert_holds_from(0)?;
    site.alter(&topic, "retention.bytes=250000")?;
    topic.wait_until("shorter", |tiers| tiers.start > 0)?;
    site.let_rounds_pass()?;
    Ok(topic.assert_holds_from(2 * RECORDS)?)
}

pub(super) fn a_record_from_the_future_does_not_pin_the_disk(place: &Place<'_>) -> Outcome {
    let site = Site::start(place, 1, &[])?;
    let mut topic = site.create("early", ONLY_IN_BUCKET)?;
    topic.write_batch(&Topic::batch(&[now_ms() + HOUR_MS / 2], 100))?;
    topic.wait_until_only_in_bucket()?;
    Ok(topic.assert_holds_from(0)?)
}

pub(super) fn a_deleted_topic_leaves_the_bucket_although_its_broker_is_killed(place: &Place<'_>) -> Outcome {
    let mut site = Site::start(place, 1, &[NO_UNDO, SWEEPS])?;
    site.create("reused", ONLY_IN_BUCKET)?.upload(100)?;
    let of_deleted = [site.data_objects(), objects(&site.bucket, "manifests")].concat();
    site.weir("topic delete reused --yes")?;
    site.restart()?;
    let mut topic = site.create("reused", ONLY_IN_BUCKET)?;
    assert_eq!(topic.upload(100)?, RECORDS, "the new topic has nothing of the old one");
    site.wait_until_swept(&of_deleted)?;
    site.let_a_sweep_pass()?;
    site.restart()?;
    Ok(topic.assert_holds_from(0)?)
}

pub(super) fn uploads_that_were_never_committed_do_not_count_and_are_swept(place: &Place<'_>) -> Outcome {
    let mut site = Site::start(place, 1, &[NO_UNDO, SWEEPS])?;
    let mut topic = site.create("failing", &format!("{ONLY_IN_BUCKET} retention.bytes=150000"))?;
    wait_for_backup(&site.bucket)?;
    // A file in the place of their folder lets every manifest fail, after its records were written.
    let cluster =
        fs::read_dir(&site.bucket)?.flatten().map(|entry| entry.path()).find(|it| it.join("backups").exists());
    let obstacle = cluster.ok_or("no folder of the cluster")?.join("manifests");
    fs::write(&obstacle, "")?;
    topic.write(10_000)?;
    let remains = site.wait_until("uploads fail", || Ok(site.data_objects()), |objects| objects.len() >= 2)?;
    site.wait_until(
        "another one begins",
        || Ok(site.data_objects()),
        |all| all.iter().any(|it| !remains.contains(it)),
    )?;
    assert_eq!((topic.tiers()?.local_start, topic.tiers()?.uploaded_end), (0, 0));

    fs::remove_file(obstacle)?;
    topic.wait_until_only_in_bucket()?;
    site.wait_until_swept(&remains)?;
    site.restart()?;
    Ok(topic.assert_holds_from(0)?)
}

pub(super) fn two_clusters_share_a_prefix(place: &Place<'_>) -> Outcome {
    let start = |name| Site::start_in(&place.dir.join(name), &place.dir.join("bucket"), 1, &[NO_UNDO, SWEEPS]);
    let (mut one, other) = (start("one")?, start("other")?);
    let (mut kept, mut deleted) = (one.create("same", ONLY_IN_BUCKET)?, other.create("same", ONLY_IN_BUCKET)?);
    kept.upload(100)?;
    deleted.upload(100)?;
    deleted.wait_until_only_in_bucket()?;
    deleted.assert_holds_from(0)?;
    other.weir("topic delete same --yes")?;
    other.let_a_sweep_pass()?;
    one.restart()?;
    Ok(kept.assert_holds_from(0)?)
}
