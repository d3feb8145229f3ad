//! `redrive`: stores the order that the jobs carry out. It needs Read on the topic and on the dead-letter topic.
//!
//! A delivery has one redrive at a time, so repeating the command continues an unfinished one.

use weir_client::Client;
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;

use super::commands::{Session, invalid, overtaken, replace};
use super::targets;
use crate::api::{FoundLetters, RedriveAction, RedriveAnswer, RedriveState, RedriveStatus};
use crate::job::{Definition, Fates, Progress, Redrive};
use crate::source;

impl Session {
    pub(super) async fn redrive(&self, name: &str, action: RedriveAction) -> Result<RedriveAnswer, Refused> {
        let definition = self.find(name).await?;
        self.need(Operation::Read, &definition.topic)?;
        self.need(Operation::Read, &definition.dead_letters)?;
        let latest = Redrive::load(&self.node.state, &definition)?;
        let fates = Fates::load(&self.node.state, &definition)?;
        let is_finished = fates.state_of(&latest) == RedriveState::Finished;
        if action == RedriveAction::Start && (definition.is_paused || definition.stop.is_some()) {
            return Err(invalid(format!("delivery {name} is not running: run `weir delivery resume {name}` first")));
        }
        let (new, found) = match action {
            RedriveAction::Start | RedriveAction::DryRun if is_finished => {
                let (new, found) = self.plan(&definition, &latest, &fates, action).await?;
                (new, Some(found))
            }
            RedriveAction::Start => (Redrive { is_stopped: false, ..latest.clone() }, None),
            RedriveAction::Stop if !is_finished => (Redrive { is_stopped: true, ..latest.clone() }, None),
            RedriveAction::Stop | RedriveAction::DryRun => (latest.clone(), None),
        };
        if action == RedriveAction::DryRun {
            let redrive = status(&latest, &fates).filter(|_| !is_finished);
            return Ok(RedriveAnswer { redrive, found, notes: Vec::new() });
        }
        let notes = if new == latest { Vec::new() } else { self.order(&definition, &latest, &new).await? };
        Ok(RedriveAnswer { redrive: status(&new, &Fates::load(&self.node.state, &definition)?), found, notes })
    }

    async fn plan(
        &self,
        definition: &Definition,
        previous: &Redrive,
        fates: &Fates,
        action: RedriveAction,
    ) -> Result<(Redrive, FoundLetters), Refused> {
        let settings = definition.settings(&*self.node.host)?;
        // A letter is written before it is committed, and committed before it is counted. So they are read in reverse.
        let totals = Progress::load(&self.node.state, definition)?.counts;
        let committed = targets::delivered(&self.node, definition, &settings).await?;
        let committed = committed.into_iter().map(|(input, position)| (input, position.offset)).collect();
        let mut redrive = previous.next(definition, &committed, now_ms());
        let mut found = source::count_letters(&self.node, definition, previous, &mut redrive).await?;
        if !found.is_partial {
            let present = found.letters + found.repeated + found.unsigned;
            found.missing = fates.awaiting(previous, totals).saturating_sub(present);
        }
        let first_failures = found.letters.saturating_sub(fates.counts.failed);
        redrive.covered = totals.dead_letters.max(previous.covered + first_failures);
        if action == RedriveAction::DryRun {
            let client = Client::new(self.caller.client());
            source::preview(&self.node, definition, &settings, &client, &redrive, &mut found).await?;
        }
        Ok((redrive, found))
    }

    /// Stores `new`, and restarts the jobs by a new revision if they have work with it. Returns warnings.
    async fn order(&self, definition: &Definition, old: &Redrive, new: &Redrive) -> Result<Vec<String>, Refused> {
        let revision = definition.revision + u64::from(!new.partitions.is_empty());
        let revised = Definition { revision, ..definition.clone() };
        let verb = match new {
            Redrive { is_stopped: true, .. } => "stopped",
            _ if new.number == old.number => "continued",
            _ => "started",
        };
        let line = format!("{verb} redrive {} of delivery {} from topic {}", new.number, definition.name, new.topic);
        let news = Progress { fates: Fates::of_redrive(new.number), ..Progress::default() };
        self.change(&line, &|transaction| {
            // A stop of the delivery changes its definition, and not its revision.
            let is_as_seen = transaction.get(&Definition::key_of(&definition.name))?.as_ref() == Some(definition);
            if !is_as_seen || !new.replace(old, transaction, definition)? {
                return Err(overtaken());
            }
            news.store(transaction, definition)?;
            replace(transaction, Some(definition), &revised)
        })
        .await?;
        Ok(self.settle(&revised, true).await.notes)
    }
}

/// `None` if the delivery was never redriven.
pub(super) fn status(redrive: &Redrive, fates: &Fates) -> Option<RedriveStatus> {
    let Redrive { number, started_ms, letters, .. } = *redrive;
    let counts = if fates.redrive == number { fates.counts } else { Default::default() };
    (number > 0).then(|| RedriveStatus { number, started_ms, state: fates.state_of(redrive), letters, counts })
}
