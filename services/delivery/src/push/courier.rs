//! Prepares records for a job's target, and performs the tasks of its lanes.

use std::sync::Arc;

use bytes::Bytes;

use super::endpoint::Endpoint;
use super::function::Function;
use super::item::{Batch, Item, Stretch};
use super::lane::{Done, Task};
use super::outcome::Outcome;
use super::search::Search;
use super::witness::Witness;
use crate::halt::Halt;
use crate::job::Job;
use crate::letters::{Letter, Letters};
use crate::settings::{CallSettings, Target};
use crate::source::Chunk;

enum Api {
    Function(Function),
    Search(Search),
}

pub(super) struct Courier {
    job: Arc<Job>,
    endpoint: Endpoint,
    api: Api,
    letters: Letters,
    witness: Witness,
}

impl Courier {
    pub(super) async fn open(job: &Arc<Job>) -> Result<Self, Halt> {
        let metadata = job.client.refresh(Some(&[&job.definition.topic]), false).await?;
        let api = match &job.settings.target {
            Target::Search(settings) => Api::Search(Search::new(job, settings, &metadata)),
            _ => Api::Function(Function::new(job, &metadata)?),
        };
        Ok(Self {
            job: job.clone(),
            endpoint: Endpoint::new(&job.node, &job.settings)?,
            api,
            letters: Letters::new(job),
            witness: Witness::default(),
        })
    }

    pub(super) fn settings(&self) -> &CallSettings {
        &self.endpoint.calls
    }

    /// Writes each record as the target takes it. The stretch ends before the chunk does once it exceeds `max_bytes`, since
    /// JSON may be many times as long as Avro.
    pub(super) fn prepare(&self, mut chunk: Chunk, max_bytes: usize) -> Stretch {
        let letters = std::mem::take(&mut chunk.letters);
        let mut stretch =
            Stretch { items: Vec::new(), letters, filtered: 0, gap: chunk.gap, base: chunk.base, next: chunk.next };
        let (mut text, mut size_bytes) = (Vec::new(), 0);
        for (index, entry) in chunk.entries.iter().enumerate() {
            let at = chunk.position_at(entry.record.offset);
            if size_bytes > max_bytes {
                stretch.letters.retain(|letter| letter.offset() < entry.record.offset);
                stretch.next = at;
                chunk.filtered = chunk.filtered.min((at.offset - chunk.from) as u64 - index as u64);
                break;
            }
            text.clear();
            let written = match &self.api {
                Api::Function(function) => function.write(&self.endpoint, chunk.origin(), entry, &mut text),
                Api::Search(search) => search.write(chunk.origin(), entry, &mut text),
            };
            match written {
                Ok(()) if text.is_empty() => stretch.filtered += 1,
                Ok(()) => size_bytes += stretch.items.push_mut(Item::new(at, &entry.record, &text)).size_bytes,
                Err(cause) => stretch.letters.push(Letter::new(chunk.partition, &entry.record, cause)),
            }
        }
        stretch.filtered += chunk.filtered;
        stretch
    }

    /// An answer may be `spare_bytes` longer than its request, which some handlers repeat. An error ends the run.
    pub(super) async fn perform(&self, task: Task, spare_bytes: usize) -> Result<Done, Halt> {
        match task {
            Task::Call(batch) => self.call(&batch, spare_bytes).await.map(Done::Called),
            Task::SetAside(letters) => match self.letters.send(&letters).await {
                Err(fenced) if !self.job.is_ending() => Err(fenced),
                sent => Ok(Done::SetAside(letters, sent)),
            },
        }
    }

    async fn call(&self, batch: &Batch, spare_bytes: usize) -> Result<Outcome, Halt> {
        let Self { endpoint, api, .. } = self;
        let request = match api {
            Api::Function(function) => function.request(endpoint, batch),
            Api::Search(_) => Search::request(endpoint, batch),
        };
        let max_bytes = request.body.as_ref().map_or(0, Bytes::len) + spare_bytes;
        let number = self.witness.on_call();
        match (endpoint.client.send_bounded(request, max_bytes).await, api) {
            (answer, Api::Function(function)) => {
                let outcome =
                    answer.map_or_else(Outcome::from, |response| function.outcome(endpoint, batch, &response));
                Ok(self.witness.judge(number, batch.offsets.len(), outcome))
            }
            (Ok(response), Api::Search(search)) => search.outcome(endpoint, batch, &response).await,
            (Err(unanswered), Api::Search(_)) => Ok(unanswered.into()),
        }
    }
}
