//! One run of a job: it gathers records and commits them, until it ends or is deposed.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use uuid::Uuid;
use weir_admin::text::timestamp;
use weir_protocol::clock::now_ms;
use weir_protocol::ordered::Ordered;
use weir_table::types::Schema;

use super::bundle::Bundle;
use super::columns;
use super::ledger::{Intent, bundle_name};
use super::open_files::OpenFiles;
use super::pending::Pending;
use super::stage::Stage;
use crate::halt::Halt;
use crate::job::{Counts, Definition, Job, Progress};
use crate::letters::{Journal, Letters};
use crate::position::Positions;
use crate::settings::FilesSettings;
use crate::source::{Chunk, ChunkSource};

/// The most bytes of one commit, however much memory there is. One request carries them.
const MAX_PENDING_BYTES: usize = 1 << 30;
/// The upload of a deposed run may arrive after its successor has tidied up, so that is repeated.
const TIDY_INTERVAL: Duration = Duration::from_secs(3600);
/// A former owner that wakes may take the claim, commit and end. An idle run looks for that, to publish such a commit.
const IDLE_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Writer<'a> {
    job: &'a Arc<Job>,
    settings: Arc<FilesSettings>,
    stage: Stage<'a>,
    letters: Letters,
    run: Uuid,
    /// The part of a chunk that did not fit into the last commit.
    rest: Option<Chunk>,
    /// The earliest time for a commit of files that are not full.
    due: Instant,
}

impl<'a> Writer<'a> {
    pub(super) fn new(job: &'a Arc<Job>, settings: &FilesSettings, stage: Stage<'a>) -> Self {
        let (settings, letters) = (Arc::new(settings.clone()), Letters::new(job));
        Self { job, settings, stage, letters, run: Uuid::new_v4(), rest: None, due: Instant::now() }
    }

    pub(super) async fn run(mut self) -> Result<(), Halt> {
        let job = self.job;
        let Some(positions) = self.begin().await? else {
            job.ending().await;
            return Ok(());
        };
        let mut tidied = Instant::now();
        let mut source = ChunkSource::open(job, positions);
        while !job.is_ending() && self.may_commit()? {
            let (pending, outcome) = self.gather(&mut source).await?;
            if !pending.positions.is_empty() && !self.flush(pending).await? {
                return self.stage.tidy().await;
            }
            outcome?;
            if tidied.elapsed() > TIDY_INTERVAL {
                self.stage.tidy().await?;
                tidied = Instant::now();
            }
        }
        Ok(())
    }

    /// Deposes the earlier runs, finishes their commits, and returns the positions from which to read. `None` if the job's
    /// definition is outdated.
    pub(super) async fn begin(&self) -> Result<Option<Positions>, Halt> {
        let Job { node, definition, partitions, inputs, .. } = &**self.job;
        let claim = self.stage.update(|ledger, transaction| {
            let is_current = transaction.get(&Definition::key_of(&definition.name))?.as_ref() == Some(definition);
            if is_current {
                ledger.claim(self.run, partitions);
            }
            Ok(is_current)
        });
        if !claim.await? {
            return Ok(None);
        }
        self.stage.tidy().await?;
        // An earlier run may have committed between the start of the job and the claim.
        let progress = Progress::load(&node.state, definition)?;
        let positions = inputs.iter().map(|&it| (it, progress.position(it))).into_map();
        self.job.advance(&positions, Counts::default());
        Ok(Some(positions))
    }

    /// Whether the run still has its claim, as far as this node has read the state.
    pub(super) fn may_commit(&self) -> Result<bool, Halt> {
        Ok(self.stage.ledger()?.has_run(self.run))
    }

    /// Reads until it is time to commit. The source's halt comes with the records before it, which need not wait for it.
    async fn gather(&mut self, source: &mut ChunkSource) -> Result<(Pending, Result<(), Halt>), Halt> {
        let job = self.job;
        let mut pending = Pending::new(OpenFiles::new(self.settings.clone(), &job.settings.mask, &columns::load(job)?));
        let (mut deadline, idle_end) = (None, Instant::now() + IDLE_INTERVAL);
        loop {
            // The first records after a quiet time, and the end of a backlog, do not wait for a whole interval.
            let due = deadline.filter(|_| !source.is_at_end()).unwrap_or(self.due);
            let chunk = match self.rest.take() {
                Some(rest) => rest,
                None => tokio::select! {
                    biased;
                    () = job.ending() => break,
                    () = sleep_until(due), if deadline.is_some() => break,
                    () = sleep_until(idle_end), if deadline.is_none() => return Ok((pending, Ok(()))),
                    chunk = source.next() => match chunk {
                        Ok(chunk) => chunk,
                        Err(halt) => return Ok((pending, Err(halt))),
                    },
                },
            };
            // The rest of the share is for the source, for spare capacity and for the encoded files.
            let (topic, max_bytes) = (job.definition.topic.clone(), MAX_PENDING_BYTES.min(job.memory.bytes() / 3));
            (self.rest, pending) = job.node.compute(move || (pending.add(&topic, chunk, max_bytes), pending)).await;
            if pending.is_full(max_bytes) {
                // A steady stream that fills files within the interval needs no small ones between them.
                if source.is_at_end() && self.due > Instant::now() {
                    break;
                }
                return Ok((pending, Ok(())));
            }
            if !pending.positions.is_empty() {
                deadline.get_or_insert_with(|| Instant::now() + self.settings.interval);
            }
        }
        self.due = Instant::now() + self.settings.interval;
        Ok((pending, Ok(())))
    }

    /// Returns whether the records are delivered. If not, the job must begin again from the stored positions.
    pub(super) async fn flush(&self, Pending { files, letters, positions, counts, .. }: Pending) -> Result<bool, Halt> {
        let Self { job, stage, .. } = self;
        debug_assert!(
            positions.keys().all(|input| job.inputs.contains(input)),
            "a run moves a position outside its claim"
        );
        let time = timestamp::format(now_ms()).replace(['-', ':', '.'], "");
        let stem = format!("{time}-{}", Uuid::new_v4().simple());
        let name = bundle_name(self.run, &stem);
        let fits = files.fits();
        let Some(bundle) = self.pack(files, stem).await? else { return Ok(false) };
        let intent = Intent { fingerprint: bundle.fingerprint, records: counts.records, lost_in: None };
        let intent = (!bundle.files.is_empty()).then_some(&intent);
        if intent.is_some() {
            stage.put(&name, &bundle).await?;
            job.step("files-staged");
        }
        self.letters.send(&letters).await?;
        job.step("files-letters-sent");

        let counts = job.with_letters(&positions, counts);
        let named = job.matches.take_before(&positions);
        let progress = Progress { round: job.definition.round, positions, counts, named, ..Progress::default() };
        let commit = stage.update(|ledger, transaction| {
            let may_commit = job.definition.is_current(transaction)?
                && self.letters.is_sole_writer(transaction)?
                && ledger.commit(&name, intent);
            if may_commit {
                Journal::confirm(transaction, &job.definition, progress.round, &progress.positions)?;
                progress.store(transaction, &job.definition)?;
            }
            Ok(may_commit)
        });
        if !commit.await? {
            return Ok(false);
        }
        job.step("files-committed");

        let published = stage.publish(&bundle.files).await;
        job.count_misfits(fits);
        job.advance_committed(&progress.positions, counts);
        published?;
        if intent.is_some() {
            job.step("files-published");
            stage.settle(&name).await?;
            job.step("files-settled");
            stage.remove(&name).await?;
        }
        Ok(true)
    }

    /// `None` if the rows no longer fit the delivery's columns.
    async fn pack(&self, files: OpenFiles, stem: String) -> Result<Option<Bundle>, Halt> {
        let columns = match files.columns() {
            Some(needed) => columns::extend(self.job, &needed).await?,
            None => Some(Schema::default()),
        };
        let Some(columns) = columns else { return Ok(None) };
        let bundle = self.job.node.compute(move || files.close(&stem, &columns).map(Bundle::pack)).await;
        let next = "choose another --file-format or --compression";
        bundle.map(Some).map_err(|cause| Halt::wait(format!("a file cannot be encoded ({cause})"), next))
    }
}
