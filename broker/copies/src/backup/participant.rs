//! A broker's side of a backup. It takes part in one attempt at a time, and gives that up if the driver falls silent.

use std::sync::Arc;

use ahash::AHashMap;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use weir_broker::coordinators::transactions::Hold;
use weir_broker::durability::tiering::decide::Draft;
use weir_broker::durability::tiering::{Paused, on_disk};
use weir_broker::partition::{Isolation, Partition, Reader};
use weir_coordinator::CONSUMER_OFFSETS;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::Backups;
use super::copies::{Copier, Noted, Terms};
use super::coverage::{Coverage, withholds_tail};
use super::steps::{Answer, Call, Continued, Done, End, Kind, Report, STEP_TIMEOUT, Step};

/// However short the backups' retention is, no log is copied anew for its dropped records more often than once in so many upload
/// intervals.
const MIN_ERASURE_INTERVALS: i64 = 10;

/// A call, and the way back.
pub(super) type Queued = (Call, oneshot::Sender<Answer>);

/// An attempt between its steps `Prepare` and `Copy`. Dropping it lets uploads and markers go on.
struct Attempt<'a> {
    id: u64,
    /// While pointers stand still, the records after them stay on disk.
    uploads: Paused<'a>,
    hold: Option<Hold>,
    noted: Vec<Noted>,
}

pub(super) async fn run(backups: Arc<Backups>, mut queue: mpsc::Receiver<Queued>) {
    let mut attempt = None;
    loop {
        let queued = if attempt.is_some() { timeout(STEP_TIMEOUT, queue.recv()).await } else { Ok(queue.recv().await) };
        match queued {
            Ok(Some((call, answer))) if !answer.is_closed() || matches!(call.step, Step::End(_)) => {
                // The driver may have stopped waiting meanwhile.
                let _ = answer.send(take_step(&backups, &mut attempt, call).await);
            }
            Ok(Some(_)) => {}
            Ok(None) => return,
            Err(_) => attempt = None,
        }
    }
}

async fn take_step<'a>(backups: &'a Backups, slot: &mut Option<Attempt<'a>>, call: Call) -> Answer {
    let own = slot.take_if(|attempt| attempt.id == call.attempt);
    match (call.step, own) {
        (Step::End(outcome), _) => {
            // It can now read a head, and then drop segments.
            if outcome.is_ok() && !backups.tiering.store.is_proved() && !backups.is_driver() {
                backups.wake.notify_one();
            }
            backups.note(outcome);
        }
        // The driver of an earlier attempt has died, or is about to learn that it was replaced.
        (Step::Upload, _) => {
            *slot = None;
            if !backups.tiering.store.is_own() {
                backups.check_ownership(false).await?;
            }
            backups.tiering.upload_now().await.map_err(|error| error.to_string())?;
        }
        (Step::Prepare, None) => {
            *slot = None;
            let uploads = backups.tiering.pause_uploads().await;
            backups.transactions.settle().await?;
            *slot = Some(Attempt { id: call.attempt, uploads, hold: None, noted: Vec::new() });
        }
        (Step::Hold, Some(attempt)) => {
            let hold = backups.transactions.hold_markers().await?;
            *slot = Some(Attempt { hold: Some(hold), ..attempt });
        }
        (step @ (Step::NoteOffsets | Step::NoteLogs), Some(mut attempt)) => {
            attempt.noted.extend(note_ends(backups, matches!(step, Step::NoteOffsets), call.all_topics).await?);
            *slot = Some(attempt);
        }
        (Step::Release, Some(mut attempt)) => {
            let hold = attempt.hold.take().ok_or("no markers were held back")?;
            let shards = hold.shards.clone();
            if !hold.release() {
                return Err("choosing the backup point took too long".to_owned());
            }
            let applied = backups.node.image().applied().map_or(Offset::NONE, |applied| applied.offset);
            let ends = attempt.noted.iter().map(|noted| noted.end).collect();
            *slot = Some(attempt);
            return Ok(Done::Released(Report { applied, shards, ends }));
        }
        (Step::Copy { continued: None, .. }, _) => {
            return Err("it is of a later release than the broker that makes the backups. Upgrade the broker with the lowest id next".to_owned());
        }
        (Step::Copy { cut_ms, continued: Some(continued), .. }, Some(Attempt { uploads, noted, .. })) => {
            return copy(backups, cut_ms, continued, noted, uploads).await;
        }
        _ => return Err("another broker has begun a backup".to_owned()),
    }
    Ok(Done::Nothing)
}

/// Each kind of copy gets objects of its own, because their parts die at different times: tails with the next upload, and
/// compacted logs when they are copied anew.
async fn copy(
    backups: &Backups,
    cut_ms: i64,
    continued: Continued,
    mut noted: Vec<Noted>,
    uploads: Paused<'_>,
) -> Answer {
    let tiering = &backups.tiering;
    let erasure_ms = backups.retention_ms().max(MIN_ERASURE_INTERVALS * backups.interval.as_millis() as i64);
    let mut copier =
        Copier::new(Terms { sweep: continued.sweep, cut_ms, encrypts: tiering.store.encrypts(), erasure_ms });
    let mut earlier = AHashMap::from_iter(continued.copies);
    noted.retain(|it| it.end.kind != Kind::Unsaved);
    let tails = noted.extract_if(.., |it| it.end.kind == Kind::Tiered).collect();
    let compacted = noted.extract_if(.., |it| it.log.config().cleanup.compact).collect();
    copier = copier.copy(tiering, tails, &mut earlier).await?;
    drop(uploads);
    copier = copier.copy(tiering, compacted, &mut earlier).await?;
    copier.copy(tiering, noted, &mut earlier).await?.store(tiering).await
}

/// Notes the partitions that this broker leads and serves: those of the groups' offsets, or all others.
async fn note_ends(backups: &Backups, of_offsets: bool, all_topics: bool) -> Result<Vec<Noted>, String> {
    let (mut partitions, image) = (backups.transactions.partitions.all(), backups.node.image());
    partitions.retain(|partition| (*partition.topic().name == *CONSUMER_OFFSETS.name) == of_offsets);
    let note = move |partition: Arc<Partition>| {
        let coverage = Coverage { image: &image, all_topics };
        let topic = partition.topic();
        let kind = coverage.kind(&topic.name, topic.config.load().log.cleanup.compact);
        let is_withheld = kind == Kind::Tiered && withholds_tail(&image, &topic.name);
        let mut noted = note_end(partition, kind)?;

        if is_withheld && noted.partition.is_copy() {
            // After a restore, its link fetches the rest again.
            noted.end.offset = noted.start;
        } else if is_withheld {
            noted.start = noted.end.offset;
        }
        Some(noted)
    };
    on_disk(move || partitions.into_iter().filter_map(note).collect()).await.ok_or_else(|| "it stops".to_owned())
}

fn note_end(partition: Arc<Partition>, kind: Kind) -> Option<Noted> {
    partition.opened_log()?;
    let (log, leader_epoch) = partition.log_as_leader(LeaderEpoch::NONE).ok()?;
    let (log, local_start, pointer) = (Arc::clone(&log), log.log_start_offset(), partition.pointer());
    let reader = Reader::Consumer { isolation: Isolation::ReadUncommitted, takes_followers: false };
    // The disk is about to follow a pointer that a rewind has moved back.
    let rewound_end = partition.unfinished_cut().and(pointer).map(|pointer| pointer.end.offset);
    // A new leader may not know the high watermark for long. Where no record is saved, any offset above it will do.
    let offset = if kind == Kind::Unsaved { log.log_end_offset() } else { partition.readable_end(reader).ok()? };
    partition.check_leadership(leader_epoch).ok()?;
    if pointer.is_some_and(|pointer| offset < pointer.end.offset) {
        return None;
    }
    let pointer = pointer.filter(|_| kind == Kind::Tiered);
    let offset = rewound_end.unwrap_or(offset);
    let start = Draft::first_offset(pointer.as_ref(), local_start).min(offset);
    let stable = log.last_stable_offset().min(offset);
    Some(Noted {
        end: End { key: partition.key(), leader_epoch, offset, kind },
        stable,
        start,
        pointer,
        log,
        partition,
    })
}
