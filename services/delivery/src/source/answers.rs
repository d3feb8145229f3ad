//! The effect of answers on a source: records are queued, an absent leader is waited for, and a lost log stops the delivery.

use std::time::Duration;

use tokio::time::Instant;
use weir_client::{ClientError, Metadata};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;

use super::ChunkSource;
use super::fetch::{Found, Wanted};
use super::leaders::Answer;
use super::piece::Piece;
use crate::halt::Halt;
use crate::settings::Target;

/// Bounds of the pause after a failure. It grows with the time for which the partition has failed.
const MIN_PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// The time for which a failure is not shown: a change of leader, or news of a topic, may take that long.
const GRACE: Duration = Duration::from_secs(3);

impl ChunkSource {
    /// Must be called only while no piece is queued: every position is then the place of the next fetch.
    pub(super) fn on_answer(&mut self, answer: Answer) -> Result<(), Halt> {
        match answer {
            Answer::Fetched(outcomes) => {
                outcomes.into_iter().try_for_each(|(wanted, found)| self.on_found(wanted, found))
            }
            Answer::Metadata(Ok(metadata)) => self.on_metadata(&metadata),
            Answer::Metadata(Err(error)) => Err(self.unanswered(&error)),
        }
    }

    fn on_found(&mut self, wanted: Wanted, found: Found) -> Result<(), Halt> {
        let Wanted { partition, position, leader_epoch, .. } = wanted;
        if self.cursor(partition).position.offset != position.offset {
            return Ok(());
        }
        match found {
            Found::Records(piece) => self.on_records(piece, leader_epoch),
            Found::Away(cause) => self.on_failure(partition, &cause),
            Found::Denied => return Err(self.denied()),
            Found::Cut => {
                let (topic, offset) = (&self.job.definition.topic, position.offset);
                let cause = format!(
                    "the log of {topic}-{partition} was truncated before offset {offset}, up to which it was read"
                );
                let next = match self.job.settings.target {
                    Target::Table(_) | Target::Files(_) | Target::Topic(_) => {
                        format!(
                            "continue at the truncation point with {}, which repeats no record",
                            self.restart_command("beginning")
                        )
                    }
                    _ => format!("choose where to continue with {}", self.restart_command("TIME|end")),
                };
                return Err(Halt::stop(cause, next));
            }
        }
        Ok(())
    }

    fn on_records(&mut self, piece: Piece, leader_epoch: i32) {
        let cursor = self.cursor(piece.partition);
        // The target also hears that a partition has no more records.
        let is_news = !piece.is_done() || (piece.is_at_end() && !cursor.is_at_end);
        cursor.is_at_end &= piece.is_at_end();
        (cursor.fetched, cursor.checked_epoch, cursor.failing_since) = (piece.end, Some(leader_epoch), None);
        if is_news {
            cursor.served_at = Some(Instant::now());
        }
        if std::mem::take(&mut cursor.is_reported) {
            self.job.trouble(piece.partition, None);
        }
        self.pieces.extend(is_news.then_some(piece));
    }

    fn on_failure(&mut self, partition: i32, cause: &str) {
        let cursor = self.cursor(partition);
        let lasted = cursor.failing_since.get_or_insert_with(Instant::now).elapsed();
        (cursor.leader, cursor.is_reported) = (None, lasted >= GRACE);
        if cursor.is_reported {
            let cause = format!("{}-{partition} cannot be read: {cause}", self.job.definition.topic);
            self.job.trouble(partition, Some(Halt::wait(cause, "see `weir health`")));
        }
        self.leaders.refresh((lasted / 4).clamp(MIN_PAUSE, MAX_PAUSE));
    }

    fn on_metadata(&mut self, metadata: &Metadata) -> Result<(), Halt> {
        let job = self.job.clone();
        let topic = metadata.topics.get(&*job.definition.topic);
        match topic.map(|topic| (topic.error, topic.id)) {
            Some((ErrorCode::TopicAuthorizationFailed, _)) => return Err(self.denied()),
            None | Some((ErrorCode::UnknownTopicOrPartition, _)) => return self.on_missing("was deleted"),
            Some((ErrorCode::None, id)) if id != Some(job.definition.topic_id) => {
                return self.on_missing("was deleted and created again");
            }
            Some(_) => self.missing_since = None,
        }
        for partition in self.cursors.keys().copied().collect::<Vec<_>>() {
            let found = topic.and_then(|topic| topic.partitions.get(&PartitionIndex(partition)));
            match found.and_then(|found| Some((found.leader?, found.leader_epoch.get()))) {
                Some(leader) => self.cursor(partition).leader = Some(leader),
                None => self.on_failure(partition, "it has no leader"),
            }
        }
        Ok(())
    }

    fn on_missing(&mut self, fate: &str) -> Result<(), Halt> {
        let lasted = self.missing_since.get_or_insert_with(Instant::now).elapsed();
        if lasted < GRACE {
            self.leaders.refresh((lasted / 4).max(MIN_PAUSE));
            return Ok(());
        }
        let next = format!(
            "delete the delivery, or deliver a new topic of that name with {}; after `weir topic restore`, that repeats no \
             record",
            self.restart_command("beginning")
        );
        Err(Halt::stop(format!("topic {} {fate}", self.job.definition.topic), next))
    }

    fn denied(&self) -> Halt {
        let cause = format!("{} may not read topic {}", self.job.caller.name(), self.job.definition.topic);
        Halt::wait(cause, "grant that right, or alter the delivery as a user who has it")
    }

    fn unanswered(&self, error: &ClientError) -> Halt {
        Halt::wait(format!("topic {} cannot be read: {error}", self.job.definition.topic), "see `weir health`")
    }

    fn restart_command(&self, from: &str) -> String {
        format!("`weir delivery alter {} --from {from}`", self.job.definition.name)
    }
}
