//! One share partition behind its lock. Requests and the queue's task call the core here, and this wakes whom it concerns.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::sleep;
use weir_coordinator::clock::{Clock, Now, SystemClock};
use weir_coordinator::share::{Acknowledgement, MemberNumber, Refusal, Sequence, SharePartition};
use weir_private::settlement::{Revival, Settled, Settlement};
use weir_private::share::Claim;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::QueueParts;
use super::settings::QueueSettings;
use crate::partition::{Isolation, Partition, Reader};

/// The size of a record that is assumed until one has been read.
const FIRST_RECORD_BYTES: usize = 1024;
/// Pause before a redrive looks again at a record whose dead letter is being written.
const SETTLEMENT_PAUSE: Duration = Duration::from_millis(20);

/// A share group's work in a partition, for one leader epoch at most.
pub(crate) struct Queue {
    pub(super) parts: Arc<QueueParts>,
    pub(super) group: Arc<str>,
    pub(crate) partition: Arc<Partition>,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) clock: SystemClock,
    /// The mean size of the records that were read last.
    pub(super) record_bytes: AtomicUsize,
    /// Wakes the task before the time that it sleeps until.
    pub(super) work: Notify,
    pub(super) written: watch::Sender<Written>,
    /// The reason why dead letters cannot be written, while that lasts.
    pub(super) obstacle: Mutex<Option<String>>,
    /// With the offset of the metadata that they were read from.
    settings: Mutex<Option<(Option<Offset>, Arc<QueueSettings>)>>,
    stage: Mutex<Stage>,
    /// A random number that tells the claims on this queue from those on any other, such as the one before a reset.
    holder_mask: i64,
}

/// The sender of acknowledgements.
#[derive(Clone, Copy)]
pub(crate) enum Holder {
    /// A member, in its session.
    Member(MemberNumber),
    /// A detached member, for one delivery.
    Detached(Claim),
    /// The same, which hands the records back undelivered, whatever the verdicts are.
    Returning(Claim),
}

/// How far the writes of a queue have come.
#[derive(Clone, Copy, Default)]
pub(super) struct Written {
    /// The last write that is confirmed. It stays so after the queue is closed.
    pub(super) last: Option<Sequence>,
    /// The error with which the queue was closed.
    pub(super) closed: Option<ErrorCode>,
}

enum Stage {
    Loading,
    Open {
        core: Box<SharePartition>,
        /// The latest time at which the task looks at the core by itself.
        task_wakes_ms: i64,
    },
    Closed(ErrorCode),
}

impl Queue {
    pub(super) fn new(
        parts: Arc<QueueParts>,
        group: Arc<str>,
        partition: Arc<Partition>,
        leader_epoch: LeaderEpoch,
    ) -> Self {
        Self {
            parts,
            group,
            partition,
            leader_epoch,
            clock: SystemClock::start(),
            record_bytes: AtomicUsize::new(FIRST_RECORD_BYTES),
            work: Notify::new(),
            written: watch::Sender::default(),
            obstacle: Mutex::default(),
            settings: Mutex::default(),
            stage: Mutex::new(Stage::Loading),
            holder_mask: fastrand::i64(..),
        }
    }

    /// Whether it serves this replica in this leader epoch, or in one that has begun since the caller looked.
    pub(super) fn is_of(&self, partition: &Arc<Partition>, leader_epoch: LeaderEpoch) -> bool {
        let is_open = self.written.borrow().closed.is_none();
        is_open && Arc::ptr_eq(&self.partition, partition) && self.leader_epoch >= leader_epoch
    }

    /// The group's present settings.
    pub(super) fn settings(&self) -> Arc<QueueSettings> {
        let image = self.parts.node.image();
        let (at, mut known) = (image.applied().map(|applied| applied.offset), self.settings.lock());
        known.take_if(|(known_at, _)| *known_at < at);
        let read = || QueueSettings::new(&self.parts.node, &image, &self.group, self.partition.key());
        known.get_or_insert_with(|| (at, Arc::new(read()))).1.clone()
    }

    /// Ends the loading.
    pub(super) fn begin(&self, core: SharePartition) {
        let mut stage = self.stage.lock();
        if matches!(*stage, Stage::Loading) {
            *stage = Stage::Open { core: Box::new(core), task_wakes_ms: i64::MIN };
        }
        drop(stage);
        self.wake_fetches();
    }

    /// Drops the core. Requests that wait for the queue get `code`.
    pub(super) fn close(&self, code: ErrorCode) {
        let mut stage = self.stage.lock();
        if !matches!(*stage, Stage::Closed(_)) {
            *stage = Stage::Closed(code);
            self.written.send_modify(|written| written.closed = Some(code));
        }
        drop(stage);
        self.wake_fetches();
    }

    /// Calls the core; `None` while it is loading.
    pub(super) fn with_core<R>(
        &self,
        call: impl FnOnce(&mut SharePartition, Now) -> R,
    ) -> Result<Option<R>, ErrorCode> {
        let (rules, mut stage) = (self.settings().rules, self.stage.lock());
        let (core, task_wakes_ms) = match &mut *stage {
            Stage::Loading => return Ok(None),
            Stage::Open { core, task_wakes_ms } => (core, task_wakes_ms),
            Stage::Closed(code) => return Err(*code),
        };
        let now = self.clock.now();
        core.set_rules(rules);
        let result = call(core, now);
        let has_work = core.next_deadline_ms(now).is_some_and(|due_ms| due_ms < *task_wakes_ms);
        if has_work {
            *task_wakes_ms = i64::MIN;
        }
        let has_news = core.take_news();
        drop(stage);
        if has_work {
            self.work.notify_one();
        }
        if has_news {
            self.wake_fetches();
        }
        Ok(Some(result))
    }

    /// The time until which the task may sleep, `latest_ms` at most. [`Self::work`] is notified if that turns out too late.
    pub(super) fn plan_sleep(&self, latest_ms: i64) -> i64 {
        let Stage::Open { core, task_wakes_ms } = &mut *self.stage.lock() else { return latest_ms };
        *task_wakes_ms = core.next_deadline_ms(self.clock.now()).map_or(latest_ms, |due_ms| due_ms.min(latest_ms));
        *task_wakes_ms
    }

    /// The name by which a detached member's records are claimed here.
    pub(crate) fn name_of(&self, member: MemberNumber) -> i64 {
        i64::from(member.0) ^ self.holder_mask
    }

    /// Applies acknowledgements, and returns the write that will confirm them.
    pub(crate) fn acknowledge(&self, holder: Holder, all: &[Acknowledgement<'_>]) -> Result<Sequence, Refusal> {
        let applied = self.with_core(|core, now| {
            let member = match holder {
                Holder::Member(member) => member,
                Holder::Detached(claim) | Holder::Returning(claim) => {
                    core.on_timeout(now);
                    let member = u32::try_from(claim.holder ^ self.holder_mask).ok().map(MemberNumber);
                    member.filter(|_| core.is_in_delivery(all, claim.delivery_count)).ok_or(Refusal::NOT_HELD)?
                }
            };
            match holder {
                Holder::Member(_) | Holder::Detached(_) => core.acknowledge(now, member, all),
                Holder::Returning(_) => Ok(core.take_back(member, all)),
            }
        });
        applied.ok().flatten().unwrap_or(Err(Refusal::NOT_HELD))
    }

    /// Applies a settlement once the state is loaded, and waits until it is stored.
    pub(crate) async fn settle(&self, mut settlement: Settlement) -> Result<Settled, ErrorCode> {
        self.until_written(Sequence(i64::MIN)).await?;
        let reader = Reader::Consumer { isolation: Isolation::ReadUncommitted, takes_followers: false };
        let end = self.partition.readable_end(reader).map_err(|error| error.code)?.get();
        if settlement.required_end() > end {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if let Settlement::Revive(revival) = &mut settlement {
            self.prepare(revival)?;
        }
        loop {
            let applied = self.with_core(|core, now| core.settle(now, &settlement))?;
            let (settled, sequence) = applied.ok_or(ErrorCode::NotLeaderOrFollower)?;
            self.until_written(sequence).await?;
            match settled {
                Some(settled) => return Ok(settled),
                None => sleep(SETTLEMENT_PAUSE).await,
            }
        }
    }

    /// Makes retention wait for the records of a redrive, and fails if one is gone.
    fn prepare(&self, revival: &mut Revival) -> Result<(), ErrorCode> {
        let Some(first) = revival.letters.iter().map(|letter| Offset(letter.record)).min() else { return Ok(()) };
        self.parts.holds.lower(&self.group, self.partition.key(), first);
        if first < self.whole_log().offsets().map_err(|error| error.code)?.start {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if !self.settings().orders_by_key {
            revival.letters.iter_mut().for_each(|letter| letter.key = None);
        }
        Ok(())
    }

    /// Waits until a write is confirmed.
    pub(crate) async fn until_written(&self, awaited: Sequence) -> Result<(), ErrorCode> {
        let mut written = self.written.subscribe();
        let outcome = written.wait_for(|it| it.last >= Some(awaited) || it.closed.is_some()).await;
        let Written { last, closed } = *outcome.expect("the queue has the sender");
        closed.filter(|_| last < Some(awaited)).map_or(Ok(()), Err)
    }

    /// A member no longer fetches from this queue.
    pub(crate) fn forget(&self, member: MemberNumber) {
        // A queue without a core has no members.
        let _ = self.with_core(|core, _| core.on_forgotten(member));
    }

    fn wake_fetches(&self) {
        self.partition.local().committed().notify(&self.partition.key());
    }
}
