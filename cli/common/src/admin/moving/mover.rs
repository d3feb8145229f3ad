//! Carries out planned moves until they end or the command is interrupted, and shows their progress.

use indicatif::ProgressBar;
use weir_admin::failure::Failed;
use weir_admin::moves::execution::{self, Event};
use weir_admin::moves::replication::{Rejected, ReplicationChange, ReplicationError};
use weir_client::Admin;
use weir_controller::balance::{PlannedMove, Resource};
use weir_controller::moves::{MoveRun, Progress};
use weir_protocol::ids::TopicPartition;

use super::MoveOptions;
use crate::error::{CommandError, Failure};
use crate::output;
use crate::process::interrupted::interrupted;
use crate::terminal::progress;

/// Carries out moves.
pub struct Mover<'a> {
    admin: &'a Admin,
    options: MoveOptions,
}

/// The command was interrupted before the moves that it watches had ended.
#[derive(Debug, thiserror::Error)]
#[error("interrupted: moves that were begun continue{}", if *.is_throttled { ", and stay throttled" } else { "" })]
struct Interrupted {
    is_throttled: bool,
}

impl Failure for Interrupted {
    fn hint(&self) -> Option<String> {
        let unthrottle = if self.is_throttled {
            "; `weir partition unthrottle` removes the throttle, when they have ended or before"
        } else {
            ""
        };
        Some(format!("`weir partition moves` shows them, `weir partition cancel` cancels them{unthrottle}"))
    }
}

/// A move that ended with other replicas than those that were asked for.
#[derive(Debug, thiserror::Error)]
#[error("{partition} was not moved: another client cancelled the move, or deleted the topic")]
pub struct CalledOff {
    pub partition: TopicPartition,
}

impl Failure for CalledOff {}

impl Failure for Rejected {
    fn hint(&self) -> Option<String> {
        Some(self.remedy())
    }
}

impl From<ReplicationError> for CommandError {
    fn from(error: ReplicationError) -> Self {
        match error {
            ReplicationError::Failed(failed) => failed.into(),
            ReplicationError::Rejected(rejected) => rejected.into(),
        }
    }
}

impl<'a> Mover<'a> {
    pub fn new(admin: &'a Admin, options: MoveOptions) -> Self {
        Self { admin, options }
    }

    /// Carries out the moves; returns when the last has ended. If the command is interrupted, the moves that have begun
    /// go on, and so does their throttle.
    pub async fn carry_out(&self, moves: Vec<PlannedMove>) -> Result<(), CommandError> {
        self.follow(self.run_of(moves)).await
    }

    /// The same for replicas that the operator has chosen, which pins their partitions.
    pub async fn place(&self, moves: &[PlannedMove]) -> Result<(), CommandError> {
        self.follow(self.run_of(moves.to_vec()).pinning()).await
    }

    fn run_of(&self, moves: Vec<PlannedMove>) -> MoveRun {
        MoveRun::new(moves, self.options.at_a_time.into(), self.options.throttle)
    }

    async fn follow(&self, run: MoveRun) -> Result<(), CommandError> {
        let bar = new_bar(run.total());
        self.watch(execution::carry_out(self.admin, run, &mut |event| show(event, &bar)), None).await
    }

    /// The same for the moves of another replication factor. Fails unless each partition has it afterwards.
    pub async fn change_replication(&self, change: &ReplicationChange) -> Result<(), CommandError> {
        let bar = new_bar(Progress { partitions: change.moves.len(), bytes: change.copied_bytes() });
        let mut observe = |event: Event<'_>| show(event, &bar);
        let run = change.carry_out(self.admin, self.options.at_a_time.into(), self.options.throttle, &mut observe);
        self.watch(run, Some("run the command again: it finishes the change, and removes any throttle")).await?;
        let missed = execution::missed(self.admin, &change.moves, |it, found| found.len() == it.to.len()).await?;
        CommandError::all(missed.into_iter().map(|partition| CalledOff { partition }.into()).collect())
    }

    /// Waits for a run. `hint` replaces the usual advice after an interruption.
    async fn watch(&self, run: impl Future<Output = Vec<Failed>>, hint: Option<&str>) -> Result<(), CommandError> {
        let interruption = Interrupted { is_throttled: self.options.throttle.is_some() };
        tokio::select! {
            failures = run => CommandError::all_of(failures),
            () = interrupted() => Err(CommandError::from(interruption).with_hint(hint.map(str::to_owned))),
        }
    }
}

fn new_bar(total: Progress) -> ProgressBar {
    let bar = progress::of_bytes(total.bytes);
    bar.set_message(counted(Progress::default(), total));
    bar
}

/// The progress in words: how many of all the partitions have moved.
fn counted(moved: Progress, total: Progress) -> String {
    format!("{} of {}", moved.partitions, total.partitions)
}

/// Moves the bar, or prints a line if there is no terminal for one.
fn show(event: Event<'_>, bar: &ProgressBar) {
    let bytes = |it: Progress| Resource::DiskBytes.figure(it.bytes as f64).to_string();
    match event {
        Event::Started { .. } => {}
        Event::NotElected(error) => output::remark(&format!("the preferred leaders were not elected yet: {error}")),
        Event::Moved { moved, total } if bar.is_hidden() => {
            output::remark(&format!(
                "{} moves have ended, {} of {}",
                counted(moved, total),
                bytes(moved),
                bytes(total)
            ));
        }
        Event::Moved { moved, total } => {
            bar.set_message(counted(moved, total));
            bar.set_position(moved.bytes);
        }
    }
}
