//! Takes the steps of planned moves, and reports their progress.

use std::collections::BTreeSet;
use std::time::Duration;

use indicatif::ProgressBar;
use weir_admin::moves::throttle;
use weir_client::{Admin, Election};
use weir_controller::balance::{PlannedMove, Resource};
use weir_controller::moves::{MoveRun, MoveStep};
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::MoveOptions;
use crate::error::{CommandError, Failure};
use crate::output;
use crate::process::interrupted::interrupted;
use crate::terminal::progress;

/// Interval between requests for the list of moves that are still under way.
const POLL: Duration = Duration::from_millis(300);

/// Carries out moves.
pub(crate) struct Mover<'a> {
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

impl<'a> Mover<'a> {
    pub(crate) fn new(admin: &'a Admin, options: MoveOptions) -> Self {
        Self { admin, options }
    }

    /// Carries out the moves; returns when the last has ended. If the command is interrupted, the moves that have begun
    /// go on, and so does their throttle.
    pub(crate) async fn carry_out(&self, moves: Vec<PlannedMove>) -> Result<(), CommandError> {
        let run = MoveRun::new(moves, self.options.at_a_time.into(), self.options.throttle);
        tokio::select! {
            moved = self.finish(run) => moved,
            () = interrupted() => Err(Interrupted { is_throttled: self.options.throttle.is_some() }.into()),
        }
    }

    async fn finish(&self, mut run: MoveRun) -> Result<(), CommandError> {
        let mut refused = Vec::new();
        let watched = self.take_steps(&mut run, &mut refused).await;
        let moved = CommandError::both(CommandError::all(refused), watched);
        // The throttle is removed after a failure too, because no other command would remove it.
        let unthrottled = CommandError::all_of(throttle::remove(self.admin, run.throttle()).await);
        CommandError::both(moved, unthrottled)
    }

    /// Takes every step of the run and waits until its moves have ended. The errors of moves that the cluster refused
    /// are added to `refused`.
    async fn take_steps(&self, run: &mut MoveRun, refused: &mut Vec<CommandError>) -> Result<(), CommandError> {
        let mut moving = BTreeSet::new();
        let bar = progress::of_bytes(run.total().bytes);
        bar.set_message(counted(run));
        while !run.is_done() {
            let steps = run.advance(|partition| moving.contains(partition));
            if steps.is_empty() {
                tokio::time::sleep(POLL).await;
            }
            for step in steps {
                match step {
                    MoveStep::Throttle(changes) => throttle::set(self.admin, &changes).await?,
                    MoveStep::ElectPreferredLeaders(partitions) => {
                        self.elect(&partitions).await;
                        report_progress(run, &bar);
                    }
                    MoveStep::Reassign(moves) => run.on_started(self.reassign(moves, refused).await?),
                }
            }
            if !run.is_done() {
                moving = self.moving().await?;
            }
        }
        Ok(())
    }

    /// Starts moves. Returns those that were not refused.
    async fn reassign(
        &self,
        moves: Vec<PlannedMove>,
        refused: &mut Vec<CommandError>,
    ) -> Result<Vec<PlannedMove>, CommandError> {
        let asked: Vec<_> = moves.iter().map(|it| (it.partition.clone(), Some(it.to.clone()))).collect();
        let outcome = self.admin.move_partitions(&asked).await;
        let mut outcome =
            outcome.map_err(|error| CommandError::client("move partitions", error))?.into_iter().into_map();
        let mut started = Vec::new();
        for it in moves {
            match outcome.remove(&it.partition) {
                Some(Err(error)) => refused.push(CommandError::client(format!("move {}", it.partition), error)),
                Some(Ok(())) | None => started.push(it),
            }
        }
        Ok(started)
    }

    /// The partitions that are being moved.
    async fn moving(&self) -> Result<BTreeSet<TopicPartition>, CommandError> {
        let moves =
            self.admin.list_reassignments().await.map_err(|error| CommandError::client("list the moves", error))?;
        Ok(moves.into_iter().map(|it| it.partition).into_set())
    }

    async fn elect(&self, partitions: &[TopicPartition]) {
        if let Err(error) = self.admin.elect_leaders(Election::Preferred, Some(partitions)).await {
            output::remark(&format!("the preferred leaders were not elected yet: {error}"));
        }
    }
}

/// The progress in words: how many of all the partitions have moved.
fn counted(run: &MoveRun) -> String {
    format!("{} of {}", run.moved().partitions, run.total().partitions)
}

/// Moves the bar, or prints a line if there is no terminal for one.
fn report_progress(run: &MoveRun, bar: &ProgressBar) {
    let (moved, total) = (run.moved(), run.total());
    if !bar.is_hidden() {
        bar.set_message(counted(run));
        return bar.set_position(moved.bytes);
    }
    let bytes = |bytes: u64| Resource::DiskBytes.figure(bytes as f64).to_string();
    let (copied, of) = (bytes(moved.bytes), bytes(total.bytes));
    output::remark(&format!("{} partitions moved, {copied} of {of}", counted(run)));
}
