//! The scrub of the bucket: the rounds of the thorough pass for lost objects, at `scrub.bucket.bytes.per.second`.
//! `backup::lost` reads, repairs and reports.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};
use weir_broker::durability::tiering::on_disk;
use weir_bucket::BucketError;
use weir_protocol::clock::now_ms;

use super::Scrub;
use super::round::{Round, SAVE_INTERVAL};
use crate::backup::{Losses, Thorough};

const FILE: &str = ".weir-scrub-bucket";

/// The longest delay after a failure of the store.
const RETRY_DELAY: Duration = Duration::from_secs(60);

pub(super) async fn run(scrub: Arc<Scrub>, losses: Arc<Losses>) {
    let path = scrub.path_of(FILE);
    let Some(mut round) = on_disk(move || Round::load(path.as_deref())).await else { return };
    let mut settings = scrub.settings.subscribe();
    while timeout_at(scrub.first_round(), settings.changed()).await.is_ok() {}
    loop {
        let present = *settings.borrow_and_update();
        let due_in = if present.bucket_rate == 0 { present.interval } else { round.due_in(now_ms(), present.interval) };
        if !due_in.is_zero() {
            let _ = timeout(due_in, settings.changed()).await;
            continue;
        }
        tokio::select! {
            _ = settings.changed() => {}
            // The store has reported its failure.
            outcome = read(&scrub, &losses, &mut round, present.bucket_rate) => if outcome.is_err() {
                sleep(RETRY_DELAY.min(present.interval)).await;
            }
        }
    }
}

/// Reads up to the end of the round.
async fn read(scrub: &Scrub, losses: &Losses, round: &mut Round, rate: u64) -> Result<(), BucketError> {
    let mut thorough = Thorough::new(losses, &scrub.figures.bucket_bytes);
    let mut saved = Instant::now();
    loop {
        let logs = losses.logs();
        let span = round.next(now_ms(), || logs.keys().copied().collect());
        match span.and_then(|span| Some((span, *logs.get(&span.partition)?))) {
            Some((span, pointer)) => {
                let next = thorough.step((span.partition, pointer), span.start, rate).await?;
                round.advance(next, pointer.end.offset);
            }
            None => round.pass_partition(),
        }
        let has_ended = !round.is_under_way();
        if has_ended || saved.elapsed() >= SAVE_INTERVAL {
            let (round, path) = (round.clone(), scrub.path_of(FILE));
            // A disk that does not answer holds up the scrub alone.
            on_disk(move || round.save(path.as_deref())).await;
            saved = Instant::now();
        }
        if has_ended {
            scrub.figures.bucket_rounds.fetch_add(1, Ordering::Relaxed);
            return Ok(());
        }
    }
}
