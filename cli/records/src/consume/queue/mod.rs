//! `weir consume --queue`: takes records as a member of a share group, and acknowledges each after the work on it.
//!
//! ```text
//! ShareConsumer::poll ──► held ──► worker.rs: printed, or given to command.rs ──► acknowledged with the next poll
//! ```
//!
//! Further records are asked for only while none is held, and never more than will be worked on. So a long job keeps no other
//! record from an idle consumer. Locks are renewed for as long as the work takes, and a command that loses its `lock` is
//! stopped. Records that no work has reached at the end lose no delivery.

mod command;
mod decoding;
mod lock;
mod shell_line;
mod watchdog;
mod worker;

pub(super) use command::time_limit;
pub(super) use worker::Worker;

use std::collections::VecDeque;
use std::io::{self, IsTerminal};
use std::time::Duration;

use futures_util::future::{LocalBoxFuture, OptionFuture};
use tokio::time::{Instant, sleep_until};
use weir_admin::queues::readers;
use weir_admin::queues::share_offsets::share_offsets;
use weir_admin::text::shell::quoted;
use weir_client::{Acknowledged, AcquiredRecords, Admin, ShareConfig, ShareConsumer, ShareProgress};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ordered::Ordered;
use weir_protocol::share::AcknowledgeType;

use super::{CHECK_EVERY, FETCH_BYTES, Selection, TopicChoice};
use crate::admin::{queue_lookup, queue_start, topic_lookup};
use crate::error::{CommandError, reason};
use crate::output::remark;
use crate::process::interrupted::signalled;
use lock::Lock;
use worker::Done;

/// Longest wait of one poll, and so between two looks at the lag for `--exit-at-end`.
const POLL_WAIT: Duration = Duration::from_millis(250);
/// Renewals within the duration of a lock, and the limits of the time between two. Only a renewal shows that a lock is lost.
const RENEWALS_PER_LOCK: u32 = 3;
const MIN_RENEWAL_PAUSE: Duration = Duration::from_millis(100);
const MAX_RENEWAL_PAUSE: Duration = Duration::from_secs(3);

/// The records to take, and the place to stop.
#[derive(Clone, Debug)]
pub(super) struct QueuePlan {
    pub(super) group: String,
    /// Named topics only. None stands for those of the queue.
    pub(super) selection: Selection,
    pub(super) max_records: Option<u64>,
    /// Whether the command ends once the queue has no unfinished record.
    pub(super) stops_at_end: bool,
}

struct Taking {
    admin: Admin,
    plan: QueuePlan,
    consumer: ShareConsumer,
    worker: Worker,
    /// The records of the work in progress.
    current: Option<AcquiredRecords>,
    /// Their lock, until it is lost.
    lock: Option<Lock>,
    /// The records that are held behind those.
    waiting: VecDeque<AcquiredRecords>,
    /// Number of records that may still be asked for.
    left: usize,
    renew_at: Instant,
    check_at: Instant,
    /// The [`look_around`] under way. No poll waits for it, because it may have asked a frozen broker.
    look: Option<LocalBoxFuture<'static, Result<bool, CommandError>>>,
    /// Whether no further work is begun, after a signal or a failure.
    is_stopping: bool,
}

pub(super) async fn run(admin: Admin, mut plan: QueuePlan, worker: Worker) -> Result<(), CommandError> {
    queue_lookup::refuse_reading_bookmark(&admin, &plan.group).await?;
    if plan.selection.topics.is_empty() {
        plan.selection.topics = default_topics(&admin, &plan.group).await;
    }
    check(&admin, &plan).await?;
    // Signals are handled from here on, before any record is held.
    let mut signal = Box::pin(signalled());
    let config = ShareConfig { max_bytes: FETCH_BYTES, hands_back_at_close: true, ..ShareConfig::default() };
    let topics = plan.selection.named().map(Into::into).into_set();
    let mut taking = Taking {
        consumer: ShareConsumer::new(admin.client(), &plan.group, topics, config),
        left: plan.max_records.map_or(usize::MAX, |max| usize::try_from(max).unwrap_or(usize::MAX)),
        admin,
        plan,
        worker,
        current: None,
        lock: None,
        waiting: VecDeque::new(),
        renew_at: Instant::now(),
        check_at: Instant::now() + CHECK_EVERY,
        look: None,
        is_stopping: false,
    };
    let (mut outcome, mut was_signalled) = (Ok(()), false);
    while !taking.is_done() {
        tokio::select! {
            biased;
            kind = &mut signal => {
                if was_signalled {
                    taking.worker.kill();
                    outcome = outcome.and(taking.finish(Ok(Done::NOTHING)));
                    break;
                }
                (signal, was_signalled, taking.is_stopping) = (Box::pin(signalled()), true, true);
                taking.worker.interrupt(kind);
            }
            stepped = taking.step() => {
                taking.is_stopping |= stepped.is_err();
                outcome = outcome.and(stepped);
            }
        }
    }
    // A further signal ends the process at once.
    drop(signal);
    tell_failures(taking.consumer.close().await);
    outcome
}

/// The topic of the queue's name, unless the queue reads only others.
async fn default_topics(admin: &Admin, queue: &str) -> Vec<TopicChoice> {
    // An error is met again by the first heartbeat.
    let read = readers::topics_of(admin, queue).await.unwrap_or_default();
    if read.is_empty() || read.contains(queue) {
        return vec![TopicChoice::Named(queue.to_owned())];
    }
    read.iter().map(|topic| TopicChoice::Named(topic.to_string())).collect()
}

/// Refuses topics that do not exist, and tells a user who may expect old records that a new group gets none.
async fn check(admin: &Admin, plan: &QueuePlan) -> Result<(), CommandError> {
    let (group, create) = (&plan.group, format!("`weir queue create {}`", quoted(&plan.group)));
    let is_own_topic = matches!(&plan.selection.topics[..], [TopicChoice::Named(topic)] if topic == group);
    let checked = plan.selection.check(admin.client()).await;
    if let Err(error @ CommandError::Client { .. }) = checked {
        return Err(error);
    }
    let described = admin.describe_groups_of_any_type(&[group]).await.remove(group);
    let hint = is_own_topic.then(|| match &described {
        Some(Ok(found)) if found.group_type == "share" => queue_lookup::without_topic(group),
        _ => format!("`weir queue list` shows what there is, {create} creates it"),
    });
    checked.map_err(|error| error.with_hint(hint))?;
    // Any other error is met again by the first heartbeat.
    match described {
        Some(Ok(found)) if found.group_type != "share" => {
            let kind = found.group_type;
            return Err(CommandError::Usage(format!(
                "group {group} is a {kind} group, and --queue needs a share group"
            )));
        }
        Some(Err(error)) if error.code() == Some(ErrorCode::GroupIdNotFound) => {
            remark(&format!(
                "there is no share group {group} yet: it begins where its share.auto.offset.reset says, by default at the end, \
                 and {create} would give it dead letters"
            ));
            queue_start::isolate(admin, group).await?;
        }
        _ if io::stderr().is_terminal() => remark(&format!("receiving records from queue {group}; Ctrl-C ends")),
        _ => {}
    }
    Ok(())
}

impl Taking {
    fn is_done(&self) -> bool {
        let has_all = self.left == 0 && self.waiting.is_empty() && !self.consumer.is_fetching();
        self.current.is_none() && (self.is_stopping || has_all)
    }

    /// Waits for one event, and handles it. The future may be dropped at any point.
    async fn step(&mut self) -> Result<(), CommandError> {
        if self.current.is_none()
            && let Some(records) = self.waiting.pop_front()
        {
            self.worker.begin(&records)?;
            self.lock = Some(Lock::new(Instant::now(), records.lock));
            self.current = Some(records);
        }
        let is_working = self.current.is_some();
        let wanted = if is_working { 0 } else { self.left.min(self.worker.records_at_once()) };
        let lock_end = self.lock.as_ref().map(|lock| lock.ends_at);
        tokio::select! {
            biased;
            done = self.worker.done(), if is_working => return self.finish(done),
            () = sleep_until(lock_end.unwrap_or(self.renew_at)), if lock_end.is_some() => {
                self.lock = None;
                self.worker.on_lock_lost();
            }
            () = sleep_until(self.renew_at), if is_working => self.renew(),
            Some(looked) = OptionFuture::from(self.look.as_mut()) => {
                self.look = None;
                if looked? {
                    self.left = 0;
                }
                return Ok(());
            }
            polled = self.consumer.poll(wanted, POLL_WAIT) => {
                let failed = |error| CommandError::client(format!("receive records from queue {}", self.plan.group), error);
                let polled = polled.map_err(failed)?;
                polled.acknowledged.iter().for_each(|outcome| self.follow_lock(outcome));
                tell_failures(polled.acknowledged);
                polled.acquired.into_iter().for_each(|records| self.hold(records));
            }
        }
        let is_idle = !is_working && self.waiting.is_empty() && self.left > 0;
        if is_idle && self.look.is_none() && (self.plan.stops_at_end || self.check_at <= Instant::now()) {
            self.check_at = Instant::now() + CHECK_EVERY;
            self.look = Some(Box::pin(look_around(self.admin.clone(), self.plan.clone())));
        }
        Ok(())
    }

    fn hold(&mut self, records: AcquiredRecords) {
        if self.current.is_none() && self.waiting.is_empty() {
            self.renew_at = next_renewal(&records);
        }
        self.left = self.left.saturating_sub(records.records.len());
        self.waiting.push_back(records);
    }

    /// Notes an outcome, if it is that of a renewal of the current records.
    fn follow_lock(&mut self, Acknowledged { partition, offsets, result }: &Acknowledged) {
        let (Some(current), Some(lock)) = (&self.current, &mut self.lock) else { return };
        let mut renewed = offsets.iter().filter(|(_, verdict)| *verdict == AcknowledgeType::Renew);
        if *partition == current.partition && renewed.any(|(it, _)| it.contains(&current.records[0].record.offset)) {
            lock.on_outcome(Instant::now(), result.as_ref().copied().map_err(|error| error.code()));
        }
    }

    fn renew(&mut self) {
        self.lock.iter_mut().for_each(|lock| lock.on_renewal(Instant::now()));
        for records in self.current.iter().chain(&self.waiting) {
            self.consumer.acknowledge_all(records, AcknowledgeType::Renew);
            self.renew_at = next_renewal(records);
        }
    }

    /// Acknowledges the current records, as far as the work has reached them.
    fn finish(&mut self, done: Result<Done, CommandError>) -> Result<(), CommandError> {
        self.lock = None;
        // Without a verdict, the end of the session hands the record back.
        let Some(records) = self.current.take().filter(|_| !self.worker.cannot_run()) else { return done.map(drop) };
        let Done { count, verdict } = *done.as_ref().unwrap_or(&Done::NOTHING);
        let offsets = records.records.iter().map(|it| it.record.offset);
        self.consumer.acknowledge(&records, offsets.clone().take(count), verdict);
        if self.worker.is_printing() {
            // The output has ended. The end of the session hands the other records back.
            self.is_stopping |= count < records.records.len();
        } else {
            self.consumer.acknowledge(&records, offsets.skip(count), AcknowledgeType::Release);
        }
        done.map(drop)
    }
}

/// Fails if a topic was deleted. Returns whether the queue has come to an end at which the command stops.
async fn look_around(admin: Admin, plan: QueuePlan) -> Result<bool, CommandError> {
    let found = plan.selection.find(admin.client()).await?;
    if let Some(deleted) = plan.selection.named().find(|topic| !found.contains_key(*topic)) {
        return Err(topic_lookup::unknown(&admin, deleted).await);
    }
    if !plan.stops_at_end {
        return Ok(false);
    }
    let offsets = share_offsets(&admin, &plan.group).await?;
    Ok(found.values().flatten().all(|partition| offsets.get(partition).is_some_and(is_worked_off)))
}

fn next_renewal(records: &AcquiredRecords) -> Instant {
    Instant::now() + (records.lock / RENEWALS_PER_LOCK).clamp(MIN_RENEWAL_PAUSE, MAX_RENEWAL_PAUSE)
}

/// Whether no record of a partition will be delivered again.
fn is_worked_off(progress: &ShareProgress) -> bool {
    progress.lag.is_some_and(|lag| lag <= progress.backlog.map_or(0, |backlog| backlog.dying))
}

/// Tells of verdicts that may not hold. Releases and gaps come to the same either way.
fn tell_failures(outcomes: Vec<Acknowledged>) {
    for Acknowledged { partition, offsets, result } in outcomes {
        let matters = |verdict| !matches!(verdict, AcknowledgeType::Release | AcknowledgeType::Gap);
        if let (Err(error), Some((first, _))) = (result, offsets.iter().find(|(_, verdict)| matters(*verdict))) {
            let (first, cause) = (first.start(), reason(&error));
            remark(&format!("records of {partition} from offset {first} on may be delivered again: {cause}"));
        }
    }
}
