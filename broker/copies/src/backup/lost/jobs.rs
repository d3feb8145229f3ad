//! The jobs of `weir backup verify` and `weir topic skip-lost`. A job outlives a request, and ends if its client stops asking.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use ahash::AHashMap;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use weir_broker::durability::tiering::copy_key;
use weir_broker::partition::Partition;
use weir_controller::decide::MovePointersRequest;
use weir_private::Refused;
use weir_private::lost::{Answer, LostRecords, Offsets, Task};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{Offset, PartitionIndex};

use super::Losses;
use super::loss::named;
use super::repair::Order;
use super::survey::{Survey, manifest_of};
use super::verify::verify;
use crate::backup::time;

/// The most jobs at a time.
const MAX_JOBS: usize = 8;

/// The time for which a request waits for the end of its job.
const ANSWER_PATIENCE: Duration = Duration::from_secs(1);

/// A job ends this long after the last request for it.
const CLIENT_PATIENCE: Duration = Duration::from_secs(60);

pub(super) type Jobs = AHashMap<u64, Job>;

type Outcome = Result<Answer, Refused>;

#[derive(Clone)]
pub(super) struct Job {
    task: Task,
    asked_at: Instant,
    read_bytes: Arc<AtomicU64>,
    outcome: watch::Receiver<Option<Outcome>>,
}

fn storage_error(error: impl ToString) -> Refused {
    Refused::new(ErrorCode::KafkaStorageError, error)
}

impl Losses {
    /// Starts a job, or tells its progress. The caller has authorised the task.
    pub async fn answer(self: &Arc<Self>, question: LostRecords) -> Outcome {
        let id = question.job;
        let Job { read_bytes, mut outcome, .. } = self.job(question)?;
        let _ = timeout(ANSWER_PATIENCE, outcome.wait_for(Option::is_some)).await;
        let ended = outcome.borrow().clone();
        let read_bytes = read_bytes.load(Ordering::Relaxed);
        let Some(ended) = ended else { return Ok(Answer { read_bytes, ..Answer::default() }) };
        self.jobs.lock().remove(&id);
        ended.map(|answer| Answer { is_done: true, read_bytes, ..answer })
    }

    fn job(self: &Arc<Self>, LostRecords { job: id, task }: LostRecords) -> Result<Job, Refused> {
        let mut jobs = self.jobs.lock();
        jobs.retain(|_, job| job.asked_at.elapsed() < CLIENT_PATIENCE);
        if let Some(job) = jobs.get_mut(&id) {
            if job.task != task {
                return Err(Refused::new(ErrorCode::InvalidRequest, "another task has the number of this job"));
            }
            job.asked_at = Instant::now();
            return Ok(job.clone());
        }
        if jobs.len() >= MAX_JOBS {
            return Err(Refused::new(
                ErrorCode::ThrottlingQuotaExceeded,
                "the broker runs too many checks; try again later",
            ));
        }
        let (sender, outcome) = watch::channel(None);
        let job = Job { task: task.clone(), asked_at: Instant::now(), read_bytes: Arc::default(), outcome };
        let losses = self.clone();
        let read_bytes = job.read_bytes.clone();
        self.tiering.runtime().spawn(async move {
            tokio::select! {
                outcome = losses.work(task, &read_bytes) => drop(sender.send_replace(Some(outcome))),
                () = losses.until_abandoned(id) => {}
            }
        });
        jobs.insert(id, job.clone());
        Ok(job)
    }

    async fn until_abandoned(&self, id: u64) {
        loop {
            sleep(CLIENT_PATIENCE).await;
            if self.jobs.lock().get(&id).is_none_or(|job| job.asked_at.elapsed() >= CLIENT_PATIENCE) {
                return;
            }
        }
    }

    async fn work(&self, task: Task, read_bytes: &AtomicU64) -> Outcome {
        match task {
            Task::Verify { at_ms } => self.verify(at_ms, read_bytes).await,
            Task::Repair { topic } => self.repair_topic(&topic, None, read_bytes).await,
            Task::Supply { topic, offsets } => self.supply(&topic, &offsets, read_bytes).await,
            Task::Skip { topic, offsets } => self.repair_topic(&topic, Some(&offsets), read_bytes).await,
        }
    }

    async fn verify(&self, at_ms: Option<i64>, read_bytes: &AtomicU64) -> Outcome {
        let objects = self.objects().reading_whole().counting(read_bytes);
        // The keys in memory would hide their loss.
        if self.tiering.store.is_own() {
            self.tiering.store.replace_lost_keys().await.map_err(storage_error)?;
        }
        let made_ms = self.node.newest_backup().filter(|_| at_ms.is_none());
        let heads = objects.heads().await.map_err(storage_error)?;
        if let Some(made_ms) = made_ms.filter(|made_ms| heads.iter().all(|head| head.cut_ms < *made_ms)) {
            return Err(storage_error(format!("the newest backup, of {}, is missing from the bucket", time(made_ms))));
        }
        let Some(name) = heads.iter().rfind(|head| at_ms.is_none_or(|at_ms| head.cut_ms <= at_ms)).copied() else {
            let message = match heads.first() {
                Some(oldest) => format!("no backup is that old: the oldest is of {}", time(oldest.cut_ms)),
                None => "the bucket has no backup yet".to_owned(),
            };
            return Err(Refused::new(ErrorCode::InvalidRequest, message));
        };
        let answer = verify(&objects, name).await.map_err(storage_error)?;
        let is_damaged = !answer.lost.is_empty() || !answer.recovered.is_empty();
        if is_damaged && !objects.heads().await.map_err(storage_error)?.contains(&name) {
            let message = format!("the backup of {} has expired while it was read; try again", time(name.cut_ms));
            return Err(storage_error(message));
        }
        // The running cluster mostly needs the same objects.
        let image = self.node.image();
        for damaged in answer.lost.iter().chain(&answer.recovered) {
            if let Some(topic_id) = image.topic_id(&damaged.topic) {
                let key = (topic_id, PartitionIndex(damaged.partition));
                self.tiering.findings.suspect(key, range_of(damaged));
                self.tiering.findings.suspect(copy_key(key), range_of(damaged));
            }
        }
        Ok(answer)
    }

    /// This broker's replicas of a topic, with every pointer that the controller had when this was called. Another broker
    /// may just have repaired records that an earlier pointer names as lost.
    async fn current_replicas(&self, topic: &str) -> Result<Vec<Arc<Partition>>, Refused> {
        // The answer comes once this broker has the metadata on which the controller has based it.
        let no_change = MovePointersRequest { broker: self.node.id(), moves: Vec::new() };
        let answer = self.node.submit(no_change).await;
        answer.map_err(|code| Refused::new(code, "the controller does not answer; see `weir health`"))?;
        let mut replicas = self.partitions.all();
        replicas.retain(|partition| *partition.topic().name == *topic);
        for partition in &replicas {
            self.until_current(partition).await;
        }
        Ok(replicas)
    }

    fn check_may_repair(&self) -> Result<(), Refused> {
        let message = "it may not write to the bucket at present, or weir.bucket.version is below 2; see `weir health`";
        if self.may_repair() { Ok(()) } else { Err(storage_error(message)) }
    }

    /// Repairs the `lost` offsets from this broker's replicas that are in sync.
    async fn supply(&self, topic: &str, lost: &[Offsets], read_bytes: &AtomicU64) -> Outcome {
        let objects = self.objects().counting(read_bytes);
        let mut followed = self.current_replicas(topic).await?;
        followed.retain(|it| it.tiered_pointer().is_some() && !self.leads(it));
        let mut sources = self.sources(&objects, &followed);
        let mut answer = Answer::default();
        for partition in &followed {
            let index = partition.index();
            let suspects: Vec<_> = lost.iter().filter(|it| it.partition == index.get()).map(range_of).collect();
            let is_in_sync = partition.registration().isr.contains(&self.node.id());
            let on_disk = partition.opened_log().map(|log| log.log_start_offset()..log.high_watermark());
            let Some((on_disk, end)) = on_disk.zip(suspects.iter().map(|it| it.end).max()) else { continue };
            if is_in_sync && on_disk.start < end && end <= on_disk.end {
                self.check_may_repair()?;
                let order = Order { suspects: &suspects, searches: true, given_up: &[], gap_end: Some(end) };
                let repaired = self.repair(&mut sources, partition, order).await.map_err(storage_error)?;
                answer.recovered.extend(named(topic, index, Offset(0), &repaired.recovered));
            }
        }
        Ok(answer)
    }

    /// Without offsets that are `given_up`, it reads every part.
    async fn repair_topic(&self, topic: &str, given_up: Option<&[Offsets]>, read_bytes: &AtomicU64) -> Outcome {
        let mut led = self.current_replicas(topic).await?;
        led.retain(|partition| self.leads(partition));
        if led.iter().any(|partition| partition.pointer().is_some()) {
            self.check_may_repair()?;
        }
        let objects = self.objects().counting(read_bytes);
        let mut sources = self.sources(&objects, &led);
        let all = [Offset(0)..Offset(i64::MAX)];
        let mut answer = Answer::default();
        for partition in &led {
            let index = partition.index();
            let own = given_up.unwrap_or_default().iter().filter(|it| it.partition == index.get());
            let own: Vec<_> = own.map(range_of).collect();
            if given_up.is_some() && own.is_empty() {
                continue;
            }
            let known = self.known.lock().get(&partition.key()).cloned().unwrap_or_default();
            let mut suspects: Vec<_> = known.into_iter().map(|loss| loss.offsets).chain(own.iter().cloned()).collect();
            match partition.tiered_pointer().filter(|_| given_up.is_none()) {
                // The long read comes first, because the repair must end before the pointer moves.
                Some(pointer) => {
                    let manifest = manifest_of(&objects, partition.key(), &pointer).await.map_err(storage_error)?;
                    let survey = Survey { reads: &all, ..Survey::of(&objects, &pointer) };
                    let pieces = survey.run(&pointer, manifest).await.map_err(storage_error)?.pieces;
                    suspects.extend(pieces.iter().filter_map(|piece| Some(piece.loss()?.offsets.clone())));
                }
                None if given_up.is_none() => suspects.extend(all.clone()),
                None => {}
            }
            let order = Order { suspects: &suspects, searches: true, given_up: &own, gap_end: None };
            let repaired = self.repair(&mut sources, partition, order).await.map_err(storage_error)?;
            let start = partition.pointer().map_or(Offset(0), |pointer| pointer.start.offset);
            answer.partitions.push(index.get());
            answer.lost.extend(named(topic, index, start, &repaired.lost));
            answer.recovered.extend(named(topic, index, start, &repaired.recovered));
            answer.skipped.extend(named(topic, index, start, &repaired.skipped));
        }
        Ok(answer)
    }
}

fn range_of(offsets: &Offsets) -> Range<Offset> {
    Offset(offsets.first_offset)..Offset(offsets.last_offset.saturating_add(1))
}
