//! Figures for metrics that need a disk or another broker: the lag of groups, and the free space on disks.
//!
//! A scrape, a page or a sample of the history starts a survey. It runs on a thread of its own, `weir-survey`: the
//! thread that serves the scrape also tells whether the broker is alive, and must not wait for a disk. Nor does a survey
//! wait for long: a figure that a disk or a busy partition withholds is left out, and the others are told.
//!
//! The coordinator of a group reports its lag, so each group is reported by one broker. The coordinator has the committed
//! offsets. The leaders of the partitions tell it where these end, and when the next record of the group was written.
//! `lag` decides what to ask, and computes the lag from the answers; `surveyor` and `leaders` ask, `disks` reads.
//! `report` has the console's view, which is surveyed anew for each page.
//!
//! `tracker` compares each survey with the previous one, and so learns how long an offset has not moved; `progress` does that for
//! one partition, and `attendance` decides which time counts. Heartbeats and commits do no work for it.

mod attendance;
mod disks;
mod lag;
mod leaders;
mod progress;
mod report;
mod surveyor;
mod tracker;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ahash::AHashSet;
use bytes::Bytes;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout};
use weir_controller::image::MetadataImage;
use weir_coordinator::group::GroupId;
use weir_private::groups::{GroupList, Groups};
use weir_private::next_record::encode_numbers;
use weir_protocol::ordered::Ordered;

pub(crate) use disks::Place;
pub use lag::GroupLag;
pub(crate) use lag::{Answer, Question};
pub use leaders::Leaders;
pub use surveyor::Surveyor;
pub(crate) use surveyor::share_isolation;

use crate::process::lazy_thread::LazyHandle;
use disks::Disks;

/// Time that a scrape waits for its survey. If the survey takes longer, the scrape shows the previous one.
const PATIENCE: Duration = Duration::from_millis(50);
/// Age from which a survey is no longer shown. The previous survey is as old as the previous scrape, and Prometheus
/// scrapes every minute unless told otherwise.
const MAX_AGE: Duration = Duration::from_secs(300);

/// Runs surveys; those of scrapes one at a time.
pub struct Surveys {
    thread: LazyHandle,
    /// Locked while the survey of a scrape runs.
    turn: Arc<Mutex<()>>,
    surveyor: Surveyor,
    latest: watch::Sender<Option<(Arc<Survey>, Instant)>>,
    disks: Arc<Disks>,
}

/// The outcome of a survey.
#[derive(Debug, Default)]
pub struct Survey {
    /// Bytes that can still be written, by log directory.
    pub free_bytes: Vec<(PathBuf, u64)>,
    /// The lag of every group that this broker coordinates, by topic.
    pub lags: Vec<GroupLag>,
}

impl Surveys {
    /// They will run on `thread`, and read from disks on the blocking threads beside it.
    pub fn new(thread: LazyHandle, surveyor: Surveyor) -> Self {
        let disks = Arc::new(Disks::new(thread.clone()));
        Self { thread, turn: Arc::default(), surveyor, latest: watch::Sender::new(None), disks }
    }

    /// A new survey or, if that takes long, the previous one. Leaves out the lag of groups unless `with_lags`.
    pub async fn latest(&self, with_lags: bool) -> Arc<Survey> {
        let mut latest = self.latest.subscribe();
        // Without the lock, the survey of another scrape runs, and its outcome is awaited.
        if let Ok(turn) = self.turn.clone().try_lock_owned()
            && let Some(thread) = self.thread.start()
        {
            let (surveyor, told, disks) = (self.surveyor.clone(), self.latest.clone(), self.disks.clone());
            thread.spawn(async move {
                let survey = surveyor.survey(&disks, with_lags).await;
                told.send_replace(Some((Arc::new(survey), Instant::now())));
                drop(turn);
            });
        }
        // A survey that takes longer goes on.
        let _ = timeout(PATIENCE, latest.changed()).await;
        let latest = latest.borrow();
        latest
            .as_ref()
            .filter(|(_, ended)| ended.elapsed() < MAX_AGE)
            .map(|(survey, _)| survey.clone())
            .unwrap_or_default()
    }

    /// The present lag of all groups, for the history. It is not kept, and no scrape sees it. Tracks their progress.
    /// The `detailed` groups come with their partitions.
    pub(crate) async fn lags(&self, detailed: AHashSet<GroupId>) -> Vec<GroupLag> {
        let Some(thread) = self.thread.start() else { return Vec::new() };
        let (surveyor, disks) = (self.surveyor.clone(), self.disks.clone());
        thread.spawn(async move { surveyor.tracked_lags(&disks, &detailed).await }).await.unwrap_or_default()
    }

    /// Asks the leaders of partitions outside a survey. A question that its leader does not answer is left out.
    pub(crate) async fn ask_leaders(
        &self,
        image: Arc<MetadataImage>,
        questions: BTreeSet<Question>,
    ) -> BTreeMap<Question, Answer> {
        if questions.is_empty() {
            return BTreeMap::new();
        }
        let Some(thread) = self.thread.start() else { return BTreeMap::new() };
        let (leaders, disks) = (self.surveyor.leaders.clone(), self.disks.clone());
        let answers = thread.spawn(async move { leaders.ask(&image, questions, &disks).await });
        answers.await.into_iter().flatten().into_map()
    }

    /// The groups that this broker coordinates, with their present lag; `None` while the node stops.
    pub async fn groups(&self, question: Groups) -> Option<GroupList> {
        let (surveyor, disks) = (self.surveyor.clone(), self.disks.clone());
        self.thread.start()?.spawn(async move { surveyor.groups(&disks, question).await }).await.ok()
    }

    /// The next records from these places on, and their log starts, as the answer of [`weir_private::next_record`].
    pub(crate) async fn next_records(&self, asked: Vec<Place>) -> Bytes {
        let starts = Vec::from_iter(asked.iter().map(|(partition, ..)| partition.as_ref()?.surveyed_start()));
        let times = self.disks.next_records(asked).await.into_iter().map(i64::from);
        encode_numbers(times.chain(starts.into_iter().map(|start| start.map_or(-1, |start| start.get()))))
    }
}
