//! `redrive`: stores the order that the jobs carry out. It needs Read on the topic and on the dead-letter topic.
//!
//! A delivery has one redrive at a time, so repeating the command continues an unfinished one.

use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;

use super::commands::{Session, invalid, overtaken, replace};
use super::targets;
use crate::api::{FoundLetters, RedriveAction, RedriveAnswer, RedriveState, RedriveStatus};
use crate::job::{Definition, Erasure, Fates, Progress, Redrive};
use crate::letters::Journal;
use crate::settings::{Settings, Target};
use crate::source::{self, ErasedLetters};
use crate::tables;

const UNDECIDED: &str = "some dead letters have, or may have, a later record of their key, and Weir cannot tell what the \
                         endpoint does with keys: give --skip-superseded if it keeps the newest state of each key, or \
                         --include-superseded if it needs every event";

/// The redrive that a command leads to, with the letters of a new one and the warnings about it.
struct Plan {
    redrive: Redrive,
    found: Option<FoundLetters>,
    notes: Vec<String>,
}

impl Session {
    /// `choice` is the user's word on whether superseded letters are skipped.
    pub(super) async fn redrive(
        &self,
        name: &str,
        action: RedriveAction,
        choice: Option<bool>,
    ) -> Result<RedriveAnswer, Refused> {
        let definition = self.find(name).await?;
        self.need(Operation::Read, &definition.topic)?;
        self.need(Operation::Read, &definition.dead_letters)?;
        let latest = Redrive::load(&self.node.state, &definition)?;
        let fates = Fates::load(&self.node.state, &definition)?;
        let is_finished = fates.state_of(&latest) == RedriveState::Finished;
        if action == RedriveAction::Start && (definition.is_paused || definition.stop.is_some()) {
            return Err(invalid(format!("delivery {name} is not running: run `weir delivery resume {name}` first")));
        }
        if choice.is_some() && definition.settings(&*self.node.host)?.target.keeps_state_by_key().is_some() {
            let cause = "only a topic, an endpoint or a function takes --include-superseded or --skip-superseded";
            return Err(invalid(format!("{cause}: leave it out")));
        }
        let unplanned = |redrive| Plan { redrive, found: None, notes: Vec::new() };
        let Plan { redrive: new, found, mut notes } = match action {
            RedriveAction::Start | RedriveAction::DryRun if is_finished => {
                self.plan(&definition, &latest, action, choice).await?
            }
            RedriveAction::Start => {
                let skips_superseded = choice.unwrap_or(latest.skips_superseded);
                unplanned(Redrive { is_stopped: false, skips_superseded, ..latest.clone() })
            }
            RedriveAction::Stop if !is_finished => unplanned(Redrive { is_stopped: true, ..latest.clone() }),
            RedriveAction::Stop | RedriveAction::DryRun => unplanned(latest.clone()),
        };
        if action == RedriveAction::DryRun {
            let redrive = status(&latest, &fates).filter(|_| !is_finished);
            return Ok(RedriveAnswer { redrive, found, notes });
        }
        // A redrive with nothing to take or to leave behind would only hide the outcome of the last one.
        if let Some(FoundLetters { letters: 0, repeated: 0, unsigned: 0, missing: 0, is_partial: false, .. }) = found {
            return Ok(RedriveAnswer { redrive: None, found, notes });
        }
        if new != latest {
            notes.extend(self.order(&definition, &latest, &new).await?);
        }
        Ok(RedriveAnswer { redrive: status(&new, &Fates::load(&self.node.state, &definition)?), found, notes })
    }

    async fn plan(
        &self,
        definition: &Definition,
        previous: &Redrive,
        action: RedriveAction,
        choice: Option<bool>,
    ) -> Result<Plan, Refused> {
        let settings = definition.settings(&*self.node.host)?;
        if matches!(settings.target, Target::Table(_)) {
            // After a restore, only the table knows of the letters that were lost.
            tables::store_totals(&self.node, definition, &settings).await?;
        }
        // A letter is written before it is committed, and committed before it is counted. So they are read in reverse.
        let totals = Progress::load(&self.node.state, definition)?.counts;
        let fates = Fates::load(&self.node.state, definition)?;
        let rollback = targets::last_rollback(&self.node, &settings).await?;
        let committed = targets::delivered(&self.node, definition, &settings).await?;
        let committed = committed.into_iter().map(|(input, position)| (input, position.offset)).collect();
        let mut redrive = previous.next(definition, &committed, rollback, now_ms());
        redrive.void = Journal::void(&self.node.state, definition, &committed)?;
        // Any client may have written an unsigned letter. Only a table can keep it from doubling a record.
        redrive.takes_unsigned = definition.appends_rows()
            && totals.dead_letters > fates.signed
            && Erasure::load(&self.node.state, definition)?.is_none();
        redrive.covered = totals.dead_letters - fates.unusable(definition, totals);
        if redrive.follows_rollback {
            // The delivery has counted letters twice, so all that it has counted so far is covered.
            tables::store_totals(&self.node, definition, &settings).await?;
            redrive.covered = Progress::load(&self.node.state, definition)?.counts.dead_letters;
        }
        let mut found = source::count_letters(&self.node, definition, previous, &mut redrive).await?;
        if !redrive.follows_rollback {
            if !found.is_partial {
                let present = found.letters + found.repeated + found.unsigned;
                found.missing = fates.awaiting(previous, definition, totals).saturating_sub(present);
            }
            let first_failures = found.letters.saturating_sub(fates.counts.failed);
            redrive.covered = redrive.covered.max(previous.covered + first_failures);
        }

        let skips = match choice.or(settings.target.keeps_state_by_key()) {
            None if !redrive.partitions.is_empty() => self.skips_by_compaction(definition, &settings).await?,
            known => known.or(Some(false)),
        };
        redrive.skips_superseded = skips.unwrap_or(true);
        if action == RedriveAction::DryRun || skips.is_none() {
            source::preview(&self.node, definition, &settings, &*self.caller, &redrive, &mut found).await?;
        }
        let is_undecided = skips.is_none() && (found.superseded, found.unverifiable) != (Some(0), Some(0));
        if is_undecided && action == RedriveAction::Start {
            return Err(invalid(UNDECIDED.to_owned()));
        }
        let note = match &settings.target {
            _ if redrive.partitions.is_empty() => None,
            _ if is_undecided => Some(format!("The redrive needs an option, because {UNDECIDED}.")),
            Target::Topic(_) if choice.is_none() && skips == Some(false) => Some(
                "Neither topic is compacted, so a record follows any later records of its key, unless you give \
                 --skip-superseded."
                    .to_owned(),
            ),
            Target::Table(table) if action == RedriveAction::DryRun => {
                let has_erased = !ErasedLetters::load(&self.node.state, definition)?.is_empty();
                let note = "This count includes records that the redrive skips: those that the table has, those of erased \
                            keys, and those older than --keep-rows.";
                (has_erased || redrive.follows_rollback || table.keep_rows.is_some()).then(|| note.to_owned())
            }
            _ => None,
        };
        Ok(Plan { redrive, found: Some(found), notes: Vec::from_iter(note) })
    }

    /// Whether a topic or an endpoint goes without superseded records. Compaction shows that keys stand for state. A target
    /// topic without it keeps every record. `None` for an endpoint, which may do either.
    async fn skips_by_compaction(&self, definition: &Definition, settings: &Settings) -> Result<Option<bool>, Refused> {
        if self.node.is_compacted(&definition.topic).await? {
            return Ok(Some(true));
        }
        let Target::Topic(target) = &settings.target else { return Ok(None) };
        Ok(Some(self.node.is_compacted(target).await?))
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
