//! `redrive`: stores the order that the jobs carry out. It needs Read on the topic and on the dead-letter topic.
//!
//! A delivery has one redrive at a time, so repeating the command continues an unfinished one.

use weir_private::Refused;
use weir_protocol::acl::Operation;

use super::census::{self, Census};
use super::commands::{Session, invalid, overtaken, replace};
use super::targets;
use crate::api::{FoundLetters, RedriveAction, RedriveAnswer, RedriveOptions, RedriveState, RedriveStatus};
use crate::job::{Definition, Erasure, Fates, LostLetters, Progress, Redrive};
use crate::settings::{Settings, Target};
use crate::source::{self, ErasedLetters};
use crate::tables::Contents;

/// The redrive that a command leads to, with the letters of a new one and the warnings about it.
struct Plan {
    redrive: Redrive,
    found: Option<FoundLetters>,
    notes: Vec<String>,
    /// The target, if the plan has loaded it.
    contents: Option<Contents>,
}

fn undecided(name: &str) -> String {
    format!(
        "some dead letters have, or may have, a later record of their key, and Weir cannot tell what the endpoint does \
         with keys: run `weir delivery redrive {name} --skip-superseded` if it keeps the newest state of each key, or \
         `weir delivery redrive {name} --include-superseded` if it needs every event"
    )
}

impl Session {
    pub(super) async fn redrive(
        &self,
        name: &str,
        action: RedriveAction,
        options: RedriveOptions,
    ) -> Result<RedriveAnswer, Refused> {
        let choice = options.skips_superseded;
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
            return Err(invalid(format!("{cause}: run `weir delivery redrive {name}` without it")));
        }
        if options.from_topic_ms.is_some() && !definition.appends_rows() {
            let cause = "only an appending table can tell which records it lacks, as --from-topic needs";
            return Err(invalid(format!("{cause}: deliver the topic to a new target instead")));
        }
        if !is_finished && options.from_topic_ms.is_some_and(|ms| latest.rescan_since_ms.is_none_or(|since| ms < since))
        {
            return Err(invalid(
                "an unfinished redrive does not check the topic from that time on: finish it without --from-topic first".to_owned(),
            ));
        }
        let unplanned = |redrive| Plan { redrive, found: None, notes: Vec::new(), contents: None };
        let Plan { redrive: mut new, found, mut notes, contents } = match action {
            RedriveAction::Start | RedriveAction::DryRun if is_finished => {
                self.plan(&definition, &latest, action, options).await?
            }
            RedriveAction::Start => {
                let skips_superseded = choice.unwrap_or(latest.skips_superseded);
                unplanned(Redrive { is_stopped: false, skips_superseded, ..latest.clone() })
            }
            RedriveAction::Stop if !is_finished => unplanned(Redrive { is_stopped: true, ..latest.clone() }),
            RedriveAction::Stop | RedriveAction::DryRun => unplanned(latest.clone()),
        };
        if action != RedriveAction::Stop {
            let retry = "The retry of one dead letter is unfinished. Repeat the command after its end, for the others.";
            notes.extend((latest.is_retry && !is_finished).then(|| retry.to_owned()));
            let is_allowed = options.despite_erasure || action == RedriveAction::DryRun;
            let contents = match contents {
                Some(contents) => contents,
                None => targets::contents(&self.node, &definition, &definition.settings(&*self.node.host)?).await?,
            };
            notes.extend(self.check_erasures(&definition, &mut new, contents.erasure_ms, is_allowed)?);
        }
        if action == RedriveAction::DryRun {
            let redrive = status(&latest, &fates).filter(|_| !is_finished);
            return Ok(RedriveAnswer { redrive, found, notes });
        }
        let has_lost_letters = LostLetters::load(&self.node.state, &definition)?.unreported(&latest) > 0;
        // A redrive with nothing to take or to leave behind would only hide the outcome of the last one.
        if found.as_ref().is_some_and(|found| found.is_empty() && found.repeated == 0) && !has_lost_letters {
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
        options: RedriveOptions,
    ) -> Result<Plan, Refused> {
        let settings = definition.settings(&*self.node.host)?;
        let Census { mut redrive, mut found, contents } =
            census::take(&self.node, definition, &settings, previous).await?;
        if let Some(since_ms) = options.from_topic_ms {
            source::add_rescan(&self.node, definition, &*self.caller, since_ms, &mut redrive, &mut found).await?;
            if found.topic_offsets > 0 {
                // Each rescan undoes an erasure anew.
                redrive.despite_erasure_ms = 0;
            }
        }
        let choice = options.skips_superseded;
        let skips = match choice.or(settings.target.keeps_state_by_key()) {
            None if !redrive.partitions.is_empty() => self.skips_by_compaction(definition, &settings).await?,
            known => known.or(Some(false)),
        };
        redrive.skips_superseded = skips.unwrap_or(true);
        if action == RedriveAction::DryRun || skips.is_none() {
            source::preview(&self.node, definition, &settings, &*self.caller, &redrive, &mut found).await?;
        }
        let name = &definition.name;
        let is_undecided = skips.is_none() && (found.superseded, found.unverifiable) != (Some(0), Some(0));
        if is_undecided && action == RedriveAction::Start {
            return Err(invalid(undecided(name)));
        }
        let note = match &settings.target {
            _ if redrive.partitions.is_empty() => None,
            _ if is_undecided => Some(format!("The redrive needs an option, because {}.", undecided(name))),
            Target::Topic(_) if choice.is_none() && skips == Some(false) => Some(format!(
                "Neither topic is compacted, so a record follows any later records of its key, except with \
                 `weir delivery redrive {name} --skip-superseded`."
            )),
            Target::Table(table) if action == RedriveAction::DryRun => {
                let has_erased = !ErasedLetters::load(&self.node.state, definition)?.is_empty();
                let note = "This count includes records that the redrive skips: those that the table has, those of erased \
                            keys, and those older than --keep-rows.";
                (has_erased || redrive.follows_rollback || table.keep_rows.is_some()).then(|| note.to_owned())
            }
            _ => None,
        };
        Ok(Plan { redrive, found: Some(found), notes: Vec::from_iter(note), contents: Some(contents) })
    }

    /// Refuses a redrive that may deliver erased keys again, unless that `is_allowed`. Returns a warning.
    pub(super) fn check_erasures(
        &self,
        definition: &Definition,
        redrive: &mut Redrive,
        in_table_ms: Option<i64>,
        is_allowed: bool,
    ) -> Result<Option<String>, Refused> {
        let known = Erasure::load(&self.node.state, definition)?;
        let Some(started_ms) = redrive.endangered_erasure(definition, in_table_ms, known.as_ref()) else {
            return Ok(None);
        };
        let (cause, erasures) = if redrive.rescan.is_empty() {
            ("the cluster was restored from a backup that lacks an erasure", "the erasures since that backup")
        } else {
            ("the topic may still have their records", "the table's erasures")
        };
        if !is_allowed {
            return Err(invalid(format!(
                "the redrive may deliver erased keys again, because {cause}: give --despite-erasure to \
                 `weir delivery redrive {}`, and repeat {erasures} afterwards",
                definition.name
            )));
        }
        redrive.despite_erasure_ms = started_ms;
        Ok(Some(format!(
            "With --despite-erasure, the redrive may deliver erased keys again, because {cause}. Repeat {erasures} afterwards."
        )))
    }

    /// Whether a topic or an endpoint goes without superseded records. Compaction shows that keys stand for state. A target
    /// topic without it keeps every record. `None` for an endpoint, which may do either.
    pub(super) async fn skips_by_compaction(
        &self,
        definition: &Definition,
        settings: &Settings,
    ) -> Result<Option<bool>, Refused> {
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
