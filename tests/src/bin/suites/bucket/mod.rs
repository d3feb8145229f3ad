//! The bucket suite: tiered storage on real nodes, with a directory or SeaweedFS as the store.
//!
//! `bucket [TEXT]` runs the cases whose names contain TEXT. Each case has nodes of its own. None judges how soon
//! something happens, so several run side by side.
//!
//! - `site`: the nodes of a case; `topic`: a partition, and the records that were written to it.
//! - The other files hold the cases.

mod damage;
mod encryption;
mod faults;
mod reads;
mod replicas;
mod retention;
mod site;
mod switching;
mod topic;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Instant;
use std::{env, io, thread};

use tempfile::TempDir;
use weir_tests::bucket::SeaweedFs;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;

/// Cases that run at once: they wait more than they work.
const WORKERS: usize = 6;

/// A case fails with an error or a panic.
type Outcome = Result<(), AnyError>;
type Case = (&'static str, fn(&Place<'_>) -> Outcome);

macro_rules! cases {
    ($($file:ident :: $case:ident),* $(,)?) => {
        &[$((concat!(stringify!($file), "::", stringify!($case)), $file::$case)),*]
    };
}

/// Those of `faults` need SeaweedFS, which starts while the others run.
const CASES: &[Case] = cases![
    retention::a_trim_deep_in_the_bucket_outlasts_uploads_and_restarts,
    damage::a_manifest_of_a_newer_release_is_named_and_nothing_is_deleted,
    switching::tiering_is_switched_on_paused_switched_off_and_on_again,
    retention::a_deleted_topic_leaves_the_bucket_although_its_broker_is_killed,
    retention::uploads_that_were_never_committed_do_not_count_and_are_swept,
    retention::records_expire_by_time_in_both_tiers,
    replicas::a_moved_replica_copies_only_the_tail_and_knows_the_producers,
    replicas::a_follower_that_was_away_starts_from_the_bucket_and_leads,
    replicas::an_unclean_election_loses_nothing_that_was_uploaded,
    replicas::the_only_replica_comes_back_on_an_empty_disk,
    retention::two_clusters_share_a_prefix,
    retention::the_size_of_a_log_counts_each_record_once,
    retention::a_record_from_the_future_does_not_pin_the_disk,
    reads::offsets_times_and_records_are_those_of_one_log,
    reads::committed_records_are_the_same_from_every_offset,
    reads::a_fetch_serves_all_its_partitions_within_its_limit,
    reads::a_log_that_was_once_compacted_is_read_across_its_gaps,
    reads::operators_see_what_lies_where,
    switching::quotas_hold_back_uploads_and_old_readers,
    switching::an_upload_waits_for_its_lag,
    damage::a_missing_or_changed_object_is_named_and_can_be_given_up,
    encryption::a_scan_finds_the_records_of_a_node_without_a_key,
    encryption::objects_outlive_the_master_key_that_they_were_written_under,
    faults::a_store_that_fails_every_other_request_loses_nothing,
    faults::a_store_that_is_away_for_longer_than_the_retention,
    faults::a_slow_store_is_asked_once_for_each_range,
    faults::a_leader_does_not_read_back_the_pages_that_it_writes,
    faults::a_new_cluster_does_not_take_its_late_markers_for_a_takeover,
    faults::a_silent_store_holds_up_only_the_readers_of_old_records,
    faults::the_entries_of_a_request_share_one_wait_for_a_silent_store,
    faults::wrong_keys_region_and_clock_are_named,
    faults::a_disk_that_fills_while_the_store_is_away_is_freed_by_the_uploads,
];

/// The surroundings of a case.
struct Place<'a> {
    /// Its name, without the file's.
    name: &'static str,
    dir: PathBuf,
    server: &'a OnceLock<io::Result<SeaweedFs>>,
}

impl Place<'_> {
    /// Waits until SeaweedFS serves, and returns its address.
    fn server(&self) -> Result<SocketAddr, AnyError> {
        Ok(self.server.wait().as_ref().map_err(ToString::to_string)?.address())
    }
}

pub(crate) fn main(mut arguments: env::Args) -> Result<ExitCode, AnyError> {
    let text = arguments.next().unwrap_or_default();
    let mut cases: Vec<&Case> = CASES.iter().filter(|(name, _)| name.contains(&text)).collect();
    if cases.is_empty() {
        return Err(format!("no case has `{text}` in its name").into());
    }
    if !SeaweedFs::is_installed() {
        println!("bucket: skipped: the faults of the store need SeaweedFS");
        cases.retain(|case| !needs_server(case));
    }
    let dir = TempDir::new()?;
    let verdict = run(&cases, dir.path());
    if verdict.is_broken() {
        println!("bucket: everything is kept in {}", dir.keep().display());
    }
    Ok(verdict.finish())
}

fn needs_server((name, _): &Case) -> bool {
    name.starts_with("faults::")
}

fn run(cases: &[&Case], dir: &Path) -> Verdict {
    let (server, next, verdict) = (OnceLock::new(), AtomicUsize::new(0), Mutex::new(Verdict::new("bucket")));
    let work = || {
        while let Some((name, case)) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
            let (short, started) = (name.rsplit(':').next().unwrap_or(name), Instant::now());
            let place = Place { name: short, dir: dir.join(short), server: &server };
            let failure = thread::scope(|scope| {
                let thread = thread::Builder::new().name((*name).to_owned()).spawn_scoped(scope, || case(&place))?;
                thread.join().map_err(|_| "it panicked")?
            });
            println!("bucket: {name} took {:.1?}", started.elapsed());
            let failure = failure.err().map(|error| error.to_string());
            verdict.lock().unwrap_or_else(PoisonError::into_inner).check(name, failure.as_slice());
        }
    };
    thread::scope(|scope| {
        if cases.iter().any(|case| needs_server(case)) {
            scope.spawn(|| server.get_or_init(|| SeaweedFs::start(&dir.join("seaweedfs"))));
        }
        for _ in 0..WORKERS {
            scope.spawn(work);
        }
    });
    verdict.into_inner().unwrap_or_else(PoisonError::into_inner)
}
