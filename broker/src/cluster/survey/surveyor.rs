//! Collects the committed offsets of all groups, asks the leaders of their partitions, and looks at the disks.
//!
//! Waits for no partition: on a disk that does not answer, its locks may be held until the disk does.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use weir_controller::image::MetadataImage;
use weir_coordinator::clock::now_ms;
use weir_coordinator::group::GroupCoordinator;
use weir_protocol::ids::{Offset, PartitionIndex};
use weir_storage::manager::LogManager;

use super::Survey;
use super::disks::Disks;
use super::lag::{Answer, Committed, GroupLag, Known, Question};
use super::leaders;
use crate::cluster::administration::Administration;
use crate::partition::PartitionTable;
use crate::peers::Peers;

/// Longest wait for the offsets of groups, over all groups. Only a shard whose disk does not answer is busy for so long.
const OFFSETS_PATIENCE: Duration = Duration::from_millis(500);

/// The parts of a broker that a survey uses.
pub(crate) struct Surveyor {
    administration: Arc<Administration>,
    logs: Arc<LogManager>,
    groups: Arc<GroupCoordinator>,
    partitions: Arc<PartitionTable>,
    peers: Arc<Peers>,
    known: Known,
}

impl Surveyor {
    /// A surveyor that knows nothing yet.
    pub(crate) fn new(
        administration: Arc<Administration>,
        logs: Arc<LogManager>,
        groups: Arc<GroupCoordinator>,
        partitions: Arc<PartitionTable>,
        peers: Arc<Peers>,
    ) -> Self {
        Self { administration, logs, groups, partitions, peers, known: Known::default() }
    }

    pub(super) async fn survey(&mut self, disks: &Disks, with_lags: bool) -> Survey {
        let online = self.logs.usage().into_iter().filter(|dir| !dir.offline);
        let online: Vec<PathBuf> = online.map(|dir| dir.path).collect();
        let free_bytes = disks.free_bytes(online).await;
        Survey { free_bytes, lags: if with_lags { self.lags(disks).await } else { Vec::new() } }
    }

    async fn lags(&mut self, disks: &Disks) -> Vec<GroupLag> {
        let image = self.administration.image();
        let committed = self.committed(&image);
        let mut known = self.known.about(&committed);
        let questions = known.questions(&committed);
        let (mut asked, mut own) = (JoinSet::new(), Vec::new());
        for of_leader in questions.chunk_by(|one, next| one.leader == next.leader) {
            if of_leader[0].leader == self.administration.id() {
                own = of_leader.to_vec();
            } else {
                asked.spawn(leaders::ask(self.peers.clone(), &image, of_leader));
            }
        }
        for (question, answer) in self.answer(own, disks).await {
            known.learn(question, answer);
        }
        while let Some(answers) = asked.join_next().await {
            answers.into_iter().flatten().for_each(|(question, answer)| known.learn(question, answer));
        }
        self.known = known;
        let now_ms = now_ms();
        committed.iter().filter_map(|committed| self.known.lag(committed, now_ms)).collect()
    }

    fn committed(&self, image: &MetadataImage) -> Vec<Committed> {
        let mut committed = Vec::new();
        self.groups.for_each_with_offsets(Instant::now() + OFFSETS_PATIENCE, |group, topics| {
            for (name, partitions) in topics {
                let Some(topic) = image.topic_by_name(name) else { continue };
                let offsets = partitions.iter().filter(|(_, offset)| !offset.is_of_another_topic(topic.id));
                // As for Kafka's own tool, a negative offset stands for none.
                let offsets = offsets.filter(|(_, offset)| offset.value.offset >= 0);
                let offsets = offsets.map(|(index, offset)| (PartitionIndex(*index), Offset(offset.value.offset)));
                committed.push(Committed { group: group.clone(), topic: topic.clone(), offsets: offsets.collect() });
            }
        });
        committed
    }

    /// Answers questions about partitions that this broker leads.
    async fn answer(&self, questions: Vec<Question>, disks: &Disks) -> Vec<(Question, Answer)> {
        let (mut ends, mut behind) = (Vec::new(), Vec::new());
        for question in &questions {
            let partition = self.partitions.get(question.partition.0, question.partition.1);
            // Right after an election it may be a little lower than the end that consumers have seen.
            let end = partition.as_ref().and_then(|partition| Some(partition.opened_log()?.high_watermark()));
            behind.push((partition.filter(|_| end.is_some_and(|end| question.committed < end)), question.committed));
            ends.push(end);
        }
        let times = disks.record_times(behind).await;
        let answers = ends.into_iter().zip(times).map(|(end, time_ms)| Answer { end, time_ms });
        questions.into_iter().zip(answers).collect()
    }
}
