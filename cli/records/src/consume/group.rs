//! Reads the partitions that a consumer group gives this member.
//!
//! Commits only offsets of records that are printed and flushed, and the places where reading began: every few seconds,
//! before each rebalance, and at the end, also after Ctrl-C or when the output is closed. A member that the coordinator
//! has removed commits nothing more of what it had.
//!
//! An output that pauses (`| less`) would hold up the whole group: the member leaves it, and joins again when everything
//! is printed.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout};
use weir_admin::log_position::{self, LogPosition};
use weir_admin::text::shell::quoted;
use weir_client::{ClientError, GroupEvent, MemberConfig, Membership};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::{CHECK_EVERY, Offsets, Reading};
use crate::error::{CommandError, Failure};
use crate::output::remark;
use crate::process::interrupted::interrupted;

/// Longest wait for the output at the end: its reader may have paused.
const PRINT_WITHIN: Duration = Duration::from_secs(1);
/// Longest wait for the coordinator at the end.
const LEAVE_WITHIN: Duration = Duration::from_secs(5);
/// Longest pause of the output in which the member stays in the group: `max.poll.interval.ms` of Kafka's consumers.
const MAX_PAUSE: Duration = Duration::from_secs(300);
/// Longest pause of the output in which the member stays in the group, while the other members wait for it.
const MAX_PAUSE_IN_REBALANCE: Duration = Duration::from_secs(5);

/// The last offsets are not committed.
#[derive(Debug, thiserror::Error)]
#[error(
    "group {group} did not accept the last offsets: records that were printed since its last commit will be read again"
)]
struct NotCommitted {
    group: String,
}

impl Failure for NotCommitted {}

/// A partition in which the group has no place to go on from.
#[derive(Debug, thiserror::Error)]
#[error("group {group} has committed no offset in {partition}, and auto.offset.reset is none")]
struct NoOffset {
    group: String,
    partition: TopicPartition,
}

impl Failure for NoOffset {}

/// A group, and how to read in it.
#[derive(Debug)]
pub struct GroupOptions {
    pub name: String,
    /// `enable.auto.commit`.
    pub commits: bool,
    /// `auto.commit.interval.ms`.
    pub commit_interval: Duration,
    /// Whether a partition without a valid committed offset is an error (`auto.offset.reset=none`).
    pub needs_offsets: bool,
    pub member: MemberConfig,
}

impl GroupOptions {
    /// A membership with the defaults of Kafka's consumers.
    pub fn new(name: &str) -> Self {
        let (name, member) = (name.to_owned(), MemberConfig::default());
        Self { name, commits: true, commit_interval: CHECK_EVERY, needs_offsets: false, member }
    }
}

/// A member that reads.
struct Member {
    reading: Reading,
    group: GroupOptions,
    membership: Membership,
    /// The partitions that were there when the command began. Others are read from their beginning.
    known: BTreeSet<TopicPartition>,
    /// The offset after the last printed record of each partition that the member has.
    printed: Offsets,
    /// The offsets that were last handed over to be committed.
    committed: Offsets,
    has_partitions: bool,
    /// The group rebalances as soon as everything is printed.
    is_releasing: bool,
    /// When the output last took something, or had nothing to take.
    printed_at: Instant,
}

pub(super) async fn read(reading: Reading, group: GroupOptions) -> Result<(), CommandError> {
    let found = reading.selection.find(&reading.client).await?;
    let topics = found.keys().cloned().into_set();
    let (name, commits) = (group.name.clone(), group.commits);
    let mut member = Member {
        membership: Membership::with_config(&reading.client, &name, topics, group.member.clone()),
        reading,
        group,
        known: found.into_values().flatten().collect(),
        printed: Offsets::new(),
        committed: Offsets::new(),
        has_partitions: false,
        is_releasing: false,
        printed_at: Instant::now(),
    };
    let read = tokio::select! {
        read = member.read() => read,
        () = interrupted() => Ok(()),
    };
    let left = tokio::select! {
        left = member.leave() => left,
        // A second Ctrl-C ends the wait for the commit.
        () = interrupted() => Err(NotCommitted { group: name }.into()),
    };
    // Without commits there is nothing to lose.
    CommandError::both(read, if commits { left } else { Ok(()) })
}

impl Member {
    async fn read(&mut self) -> Result<(), CommandError> {
        let mut check_at = Instant::now() + self.group.commit_interval;
        loop {
            let is_done = self.reading.is_done() && (self.has_partitions || self.reading.limits.records == Some(0));
            if self.reading.writer.is_idle() {
                self.printed_at = Instant::now();
                if is_done {
                    return Ok(());
                }
                if self.is_releasing {
                    self.is_releasing = false;
                    self.membership.release(self.to_commit());
                }
            }
            let max_pause = if self.is_releasing { MAX_PAUSE_IN_REBALANCE } else { MAX_PAUSE };
            tokio::select! {
                event = self.membership.next() => {
                    let event = event.map_err(|error| self.failed(error))?;
                    self.follow(event).await?;
                }
                printed = self.reading.writer.printed() => {
                    self.printed.extend(printed?);
                    self.printed_at = Instant::now();
                }
                polled = self.reading.consumer.poll(self.reading.poll_wait), if !is_done && self.reading.writer.has_room() => {
                    self.reading.take(polled)?;
                }
                () = sleep_until(check_at) => {
                    check_at = Instant::now() + self.group.commit_interval;
                    self.check().await?;
                }
                () = sleep_until(self.printed_at + max_pause), if !self.reading.writer.is_idle() => {
                    self.sit_out().await?;
                }
            }
        }
    }

    async fn follow(&mut self, event: GroupEvent) -> Result<(), CommandError> {
        match event {
            GroupEvent::Assigned(partitions) => return self.begin(partitions).await,
            GroupEvent::Rebalancing => self.is_releasing = true,
            GroupEvent::Lost => {
                remark(&format!(
                    "group {} has removed this member; records that were printed since its last commit may be read \
                     again",
                    self.group.name
                ));
                self.is_releasing = false;
                self.print_rest().await?;
            }
            GroupEvent::Left => {}
        }
        self.has_partitions = false;
        self.reading.consumer.assign_offsets([]);
        Ok(())
    }

    /// Waits until everything is printed, however long the output pauses. Nothing of it is committed meanwhile, because
    /// another member may read it already.
    async fn print_rest(&mut self) -> Result<(), CommandError> {
        while !self.reading.writer.is_idle() {
            let printed = self.reading.writer.printed().await?;
            self.printed.extend(printed);
        }
        Ok(())
    }

    /// Leaves the group while the output pauses, and joins it again when everything is printed.
    async fn sit_out(&mut self) -> Result<(), CommandError> {
        remark(&format!(
            "the output has paused: group {} continues without this member, and what it prints meanwhile may be read \
             again",
            self.group.name
        ));
        (self.is_releasing, self.has_partitions) = (false, false);
        self.reading.consumer.assign_offsets([]);
        if let Err(error) = self.leave_group().await {
            remark(&error.to_string());
        }
        self.print_rest().await?;
        let topics = self.reading.selection.find(&self.reading.client).await?;
        let (topics, config) = (topics.into_keys().into_set(), self.group.member.clone());
        self.membership = Membership::with_config(&self.reading.client, &self.group.name, topics, config);
        Ok(())
    }

    /// Reads the partitions from where the group stopped, or from where `--from` says.
    async fn begin(&mut self, partitions: BTreeSet<TopicPartition>) -> Result<(), CommandError> {
        // The printed offsets belong to an earlier generation, and must not be committed in this one.
        let mut printed = std::mem::take(&mut self.printed);
        let committed = self.membership.committed(&partitions).await.map_err(|error| self.failed(error))?;
        let reading = &mut self.reading;
        let partitions: Vec<_> = partitions.into_iter().collect();
        let new = partitions.iter().filter(|partition| !committed.contains_key(partition)).cloned();
        let (new, added): (Vec<_>, Vec<_>) = new.partition(|partition| self.known.contains(partition));
        if let Some(partition) = new.iter().chain(&added).next().filter(|_| self.group.needs_offsets) {
            return Err(NoOffset { group: self.group.name.clone(), partition: partition.clone() }.into());
        }
        let mut positions = log_position::resolve(&reading.client, &new, reading.from, reading.isolation).await?;
        let earliest = log_position::resolve(&reading.client, &added, LogPosition::Earliest, reading.isolation).await?;
        positions.extend(earliest);
        positions.extend(committed.clone());
        // Records that this member printed while it was out of the group are skipped, unless another member has
        // committed in their partition since.
        printed.retain(|it, _| positions.contains_key(it) && committed.get(it) == self.committed.get(it));
        positions.extend(printed);
        // The ends are read after the positions. Otherwise the last N records of a growing topic could lie beyond them.
        reading.note_ends(&partitions).await?;
        if io::stderr().is_terminal() {
            // `--from` counts only once for a group, because the place where it begins is committed too.
            let begun = match (committed.is_empty(), reading.from) {
                // The remark at an earlier assignment has said where the group begins.
                _ if !self.committed.is_empty() => "",
                (false, _) => ", which continues where it stopped; `weir group reset` goes back",
                (true, LogPosition::Latest) => ", which begins with new records; `weir group reset` goes back",
                (true, _) => "",
            };
            remark(&match positions.len() {
                0 => format!("group {} has no partition left for this member, which waits for one", self.group.name),
                1 => format!("reading 1 partition as a member of group {}{begun}", self.group.name),
                count => format!("reading {count} partitions as a member of group {}{begun}", self.group.name),
            });
        }
        self.committed = committed;
        self.printed.clone_from(&positions);
        self.has_partitions = true;
        reading.assign(positions);
        Ok(())
    }

    /// Commits what was printed since the last time, and follows the topics.
    async fn check(&mut self) -> Result<(), CommandError> {
        if self.group.commits && self.has_partitions && self.printed != self.committed {
            self.committed.clone_from(&self.printed);
            self.membership.commit(self.printed.clone());
        }
        if self.reading.selection.has_pattern() {
            let topics = self.reading.selection.find(&self.reading.client).await?;
            self.membership.subscribe(topics.into_keys().into_set());
        }
        Ok(())
    }

    /// Prints no further record, and leaves the group.
    async fn leave(&mut self) -> Result<(), CommandError> {
        let writer = &mut self.reading.writer;
        writer.stop();
        let last = async {
            while !writer.is_idle()
                && let Ok(printed) = writer.printed().await
            {
                self.printed.extend(printed);
            }
        };
        // The wait is limited, because the reader of the output may have paused for good.
        let _ = timeout(PRINT_WITHIN, last).await;
        self.leave_group().await
    }

    /// Commits what was printed, and leaves the group.
    async fn leave_group(&mut self) -> Result<(), CommandError> {
        if self.group.commits {
            self.committed.clone_from(&self.printed);
        }
        self.membership.leave(self.to_commit());
        let left = async {
            let mut committed = Ok(());
            loop {
                match self.membership.next().await {
                    Ok(GroupEvent::Left) => return committed,
                    // A member that may not commit still leaves, so that the group does not wait for its session's end.
                    Err(error) if committed.is_ok() && error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                        committed = Err(self.failed(error));
                    }
                    Ok(GroupEvent::Lost) => return Err(NotCommitted { group: self.group.name.clone() }.into()),
                    Ok(_) => {}
                    Err(error) => return Err(self.failed(error)),
                }
            }
        };
        timeout(LEAVE_WITHIN, left)
            .await
            .unwrap_or_else(|_| Err(NotCommitted { group: self.group.name.clone() }.into()))
    }

    /// The offsets of what was printed, or none if the group is to stay where it is.
    fn to_commit(&self) -> Offsets {
        if self.group.commits { self.printed.clone() } else { Offsets::new() }
    }

    fn failed(&self, error: ClientError) -> CommandError {
        let name = &self.group.name;
        let hint = (error.code() == Some(ErrorCode::InconsistentGroupProtocol)).then(|| {
            format!(
                "`weir group describe {0}` shows its type; a share group is read with `weir consume --queue {0}`",
                quoted(name)
            )
        });
        CommandError::client(format!("read as a member of group {name}"), error).with_hint(hint)
    }
}
