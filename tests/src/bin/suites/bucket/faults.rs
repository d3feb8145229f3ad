//! SeaweedFS as the store, behind a proxy that causes faults.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use weir_protocol::error_code::ErrorCode;
use weir_tests::bucket::{Fault, Proxy, Request, SECRET_ACCESS_KEY, Verb, new_master_key};
use weir_tests::disk::{NoDisk, SmallDisk};

use super::reads::{fetch_of_both, record_bytes};
use super::replicas::{TOPIC, move_to};
use super::site::{NO_UNDO, ONLY_IN_BUCKET, Site, TIERED};
use super::topic::{RECORDS, Topic, now_ms};
use super::{Outcome, Place};

pub(super) fn a_store_that_fails_every_other_request_loses_nothing(place: &Place<'_>) -> Outcome {
    const FAULTS: [Fault; 4] = [Fault::LostAnswer, Fault::CutBody, Fault::SLOW_DOWN, Fault::Away];
    let key = format!("encryption.key={}", new_master_key());
    let (mut site, proxy) = Site::start_with_proxy(place, &["bucket.sweep.interval.ms=2000", &key])?;
    let mut turns = [0; 4];
    proxy.cause(move |request| {
        let turn = &mut turns[request.verb as usize];
        *turn += 1;
        let otherwise = (request.verb == Verb::List).then_some(Fault::ReversedListing);
        if *turn % 2 == 1 { Some(FAULTS[*turn / 2 % FAULTS.len()]) } else { otherwise }
    });
    let mut topic = site.create("flaky", ONLY_IN_BUCKET)?;
    (0..5).try_for_each(|_| topic.upload(10_000).map(drop))?;
    topic.wait_until_only_in_bucket()?;
    site.weir(&format!("topic trim flaky --before {RECORDS} --yes"))?;
    let deletes = || site.cluster.nodes()[0].metric("weir_bucket_requests_total{kind=\"delete\"}");
    let earlier = deletes()?;
    site.wait_until("the sweep deletes objects", deletes, |count| *count >= earlier + 2.0)?;
    site.restart()?;
    topic.assert_holds_from(RECORDS)?;

    let requests = proxy.requests();
    for (verb, fault) in [Verb::Put, Verb::Get].into_iter().flat_map(|verb| FAULTS.map(|fault| (verb, fault))) {
        assert!(requests.iter().any(|it| (it.verb, it.fault) == (verb, Some(fault))), "no {verb:?} met {fault:?}");
    }
    assert!(!requests.iter().any(|request| request.is_conditional), "a store may ignore conditions");
    Ok(())
}

pub(super) fn a_new_cluster_does_not_take_its_late_markers_for_a_takeover(place: &Place<'_>) -> Outcome {
    const ATTEMPTS: usize = 3;
    let is_marker = |request: &Request| request.verb == Verb::Put && request.target.contains("/generations/");
    let proxy = Proxy::start(place.server()?)?;
    // Each marker arrives after the node has given it up, and has taken another generation.
    proxy.cause(move |request| is_marker(request).then_some(Fault::Delay(Duration::from_secs(20))));
    let site = Site::start_behind(place, &proxy, 1, &["bucket.request.timeout.ms=1000"])?;
    let markers = || proxy.requests().into_iter().filter(is_marker).map(|it| it.target).collect::<Vec<_>>();
    // On a very slow machine, a marker arrives in time, and backups begin.
    let has_backup = || proxy.requests().iter().any(|it| it.verb == Verb::Put && it.target.contains("/heads/"));
    let is_enough = |all: &Vec<String>| BTreeSet::from_iter(all).len() >= ATTEMPTS || has_backup();
    let sent = site.wait_until("the node tries several generations", || Ok(markers()), is_enough)?;
    assert!(sent.is_sorted(), "{sent:?}");
    proxy.heal();
    let mut topic = site.create("first", ONLY_IN_BUCKET)?;
    topic.write(100)?;
    topic.wait_until_only_in_bucket()?;
    site.wait_until_well()?;
    assert_eq!(site.cluster.complaints(&["Another cluster"])?, [""; 0]);
    Ok(())
}

pub(super) fn a_store_that_is_away_for_longer_than_the_retention(place: &Place<'_>) -> Outcome {
    let (site, proxy) = Site::start_with_proxy(place, &[NO_UNDO])?;
    let (mut topic, mut late) = (site.create("away", ONLY_IN_BUCKET)?, site.create("late", "")?);
    topic.write(100)?;
    let uploaded_end = topic.wait_until_only_in_bucket()?.end;
    proxy.always(Fault::Away);
    late.write(100)?;
    site.alter(&late, ONLY_IN_BUCKET)?;
    for batches in 2..5 {
        topic.write(100)?;
        site.wait_for_metric(1, "weir_bucket_pending_records", batches * RECORDS)?;
    }
    site.wait_for_trouble(&["check that the store runs"])?;
    assert_eq!(
        (topic.tiers()?.local_start, late.tiers()?.local_start),
        (uploaded_end, 0),
        "nothing goes without an upload"
    );

    site.alter(&topic, "retention.ms=1")?;
    let expired = topic.wait_until("empty", |tiers| tiers.start == tiers.end && tiers.local_start == tiers.end)?.end;
    site.alter(&topic, "retention.ms=-1")?;
    topic.write(100)?;
    // Uploads resume at the log start, which lies within a batch.
    site.weir(&format!("topic trim away --before {} --yes", expired + 3))?;
    proxy.heal();
    for (topic, start) in [(&topic, expired + 3), (&late, 0)] {
        topic.wait_until_only_in_bucket()?;
        topic.assert_holds_from(start)?;
    }
    Ok(site.wait_until_well()?)
}

pub(super) fn a_slow_store_is_asked_once_for_each_range(place: &Place<'_>) -> Outcome {
    const BATCHES: usize = 100;
    let (mut site, proxy) = Site::start_with_proxy(place, &[])?;
    let mut topic = site.create("slow", "")?;
    (0..BATCHES).try_for_each(|_| topic.write(10_000).map(drop))?;
    site.alter(&topic, ONLY_IN_BUCKET)?;
    topic.wait_until_only_in_bucket()?;
    site.restart()?;
    let reads = || proxy.requests().into_iter().filter(is_read).count();
    let earlier = reads();
    // Longer than a fetch waits.
    proxy.cause(|request| is_read(request).then_some(Fault::Delay(Duration::from_millis(1_200))));
    topic.wait_until("led", |_| true)?;
    (0..BATCHES as i64).try_for_each(|batch| topic.poll(batch * RECORDS, 1).map(drop))?;
    topic.assert_holds_from(0)?;
    // The index, and 10 MB in large ranges.
    assert!(reads() - earlier <= 5, "{} GETs", reads() - earlier);
    Ok(())
}

pub(super) fn a_leader_does_not_read_back_the_pages_that_it_writes(place: &Place<'_>) -> Outcome {
    /// The sixteenth fills a page, and the check for lost objects runs during the others.
    const PARTS: usize = 22;
    let (site, proxy) = Site::start_with_proxy(place, &["scrub.bucket.bytes.per.second=0"])?;
    let mut topic = site.create("paged", TIERED)?;
    (0..PARTS).try_for_each(|_| topic.upload(10).map(drop))?;
    assert_eq!(proxy.requests().into_iter().filter(is_read).count(), 0);
    Ok(())
}

fn is_read(request: &Request) -> bool {
    request.verb == Verb::Get && request.target.contains("/data/")
}

pub(super) fn a_silent_store_holds_up_only_the_readers_of_old_records(place: &Place<'_>) -> Outcome {
    let (mut site, proxy) = Site::start_with_proxy(
        place,
        &["bucket.request.timeout.ms=2000", "remote.list.offsets.request.timeout.ms=500"],
    )?;
    let (mut old, mut live) = (site.create("old", ONLY_IN_BUCKET)?, site.create("live", TIERED)?);
    old.write(100)?;
    old.wait_until_only_in_bucket()?;
    proxy.always(Fault::Silence);
    site.restart()?;
    old.write(100)?;
    live.write(100)?;
    live.assert_holds_from(0)?;
    assert!(matches!(record_bytes(&old, &fetch_of_both(&old, &live))?[..], [0, (1..)]));

    // An error or a prompt empty answer would make a consumer ask thousands of times a second.
    // This fetch asks for no wait and no bytes.
    let (asked, answer) = (Instant::now(), old.leader()?.fetch(&old.topic, 0, 0, 1 << 20)?);
    assert_eq!((answer.error_code, answer.records.unwrap_or_default().len()), (0, 0));
    assert!(asked.elapsed() >= Duration::from_millis(400));
    // A consumer that hears of no such record would jump to the end.
    let found = old.list(0);
    assert!(found.is_err(), "{found:?}");
    proxy.heal();
    Ok(old.assert_holds_from(0)?)
}

pub(super) fn the_entries_of_a_request_share_one_wait_for_a_silent_store(place: &Place<'_>) -> Outcome {
    /// With a wait for each, the connection would time out.
    const ENTRIES: usize = 1_000;
    let proxy = Proxy::start(place.server()?)?;
    // Once a request to the store has failed, no entry waits.
    let mut site = Site::start_behind(place, &proxy, 2, &["bucket.request.timeout.ms=3600000"])?;
    let mut topic = site.create(TOPIC, ONLY_IN_BUCKET)?;
    for leader in [2, 1] {
        move_to(&site, &[leader])?;
        topic.write(100)?;
    }
    let first_epoch = topic.epoch_at(0)?;
    topic.wait_until_only_in_bucket()?;
    proxy.always(Fault::Silence);
    site.restart()?;
    topic.write(100)?;
    let codes: Vec<_> = topic.ask_for_end_of_epoch(first_epoch, ENTRIES)?.iter().map(|it| it.error_code).collect();
    assert_eq!(codes, [ErrorCode::OffsetNotAvailable.code(); ENTRIES]);
    proxy.heal();
    site.restart()?;
    let end = site.wait_until("the epoch's end is found", || topic.end_of_epoch(first_epoch), |_| true)?;
    assert_eq!(end, (first_epoch, RECORDS));
    Ok(())
}

pub(super) fn wrong_keys_region_and_clock_are_named(place: &Place<'_>) -> Outcome {
    const WRONG: &str = "a-wrong-secret";
    let (mut site, proxy) = Site::start_with_proxy(place, &[&format!("bucket.secret.access.key={WRONG}")])?;
    let mut topic = site.create("refused", ONLY_IN_BUCKET)?;
    topic.write(100)?;
    site.wait_for_trouble(&["bucket.secret.access.key"])?;
    site.node(1).options_mut().settings.pop();
    // SeaweedFS minds neither, so the proxy answers as S3 does.
    for (refusal, remedy) in [
        (Fault::Refusal(301, "PermanentRedirect"), "set bucket.region"),
        (Fault::Refusal(403, "RequestTimeTooSkewed"), "set the clocks"),
    ] {
        proxy.always(refusal);
        site.restart()?;
        site.wait_for_trouble(&[remedy])?;
        topic.write(100)?;
    }
    assert_eq!(topic.tiers()?.local_start, 0);
    proxy.heal();
    topic.wait_until_only_in_bucket()?;
    topic.assert_holds_from(0)?;
    site.wait_until_well()?;
    assert_eq!(site.cluster.complaints(&[WRONG, SECRET_ACCESS_KEY])?, [""; 0]);
    Ok(())
}

pub(super) fn a_disk_that_fills_while_the_store_is_away_is_freed_by_the_uploads(place: &Place<'_>) -> Outcome {
    let disk = match SmallDisk::mount(place.dir.join("disk"), 256 << 20) {
        Err(NoDisk::Io(error)) => return Err(error.into()),
        Err(reason) => {
            println!("bucket: skipped: {reason}");
            return Ok(());
        }
        Ok(disk) => disk,
    };
    let log_dirs = format!("log.dirs={}", disk.path().join("data").display());
    let (site, proxy) =
        Site::start_with_proxy(place, &[&log_dirs, "replica.high.watermark.checkpoint.interval.ms=200"])?;
    let mut topic = site.create("filling", &format!("{TIERED} segment.bytes=2000000"))?;
    proxy.always(Fault::Away);
    (0..20).try_for_each(|_| topic.write(90_000).map(drop))?;
    // Less than the reserve of 2 %.
    disk.fill_to(4 << 20);
    site.wait_for_metric(1, "weir_log_dir_full", 1)?;
    let refused = topic.leader()?.produce(&topic.topic, 0, Topic::batch(&[now_ms()], 100))?;
    assert_ne!(refused.error_code, ErrorCode::None.code());
    assert_eq!(topic.tiers()?.local_start, 0);

    // The local retention would keep everything.
    proxy.heal();
    site.wait_for_metric(1, "weir_log_dir_full", 0)?;
    topic.write(100)?;
    Ok(topic.assert_holds_from(0)?)
}
