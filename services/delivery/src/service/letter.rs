//! The commands for single dead letters. A retry is a redrive of one letter, so it has all the checks of a redrive.
//!
//! A letter that would be skipped is refused beforehand, and so stays dead.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use weir_admin::queues::redrive::single::{Correction, LetterState, Place};
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;

use super::commands::{Session, invalid, overtaken, refused, replace};
use super::{redrive, targets};
use crate::api::letter::{LetterId, LetterOrder, RetryOrder, SeenLetter};
use crate::api::{FoundLetters, RedriveAnswer, RedriveState};
use crate::job::{Definition, Fates, Marks, Redrive, Selection, Stamp};
use crate::letters::{Journal, Restored, Signer, write_corrected};
use crate::settings::Settings;
use crate::source::{self, ErasedLetters};

/// Most letters that one question for states reads. Further ones are judged by their time alone.
const MAX_VERIFIED_LETTERS: usize = 100;

impl Session {
    /// `None` for a letter that is older than the delivery and lacks its signature. The time only saves reads: clocks differ.
    pub(super) async fn letter_states(
        &self,
        name: &str,
        topic: &str,
        letters: &[SeenLetter],
    ) -> Result<Vec<Option<LetterState>>, Refused> {
        let definition = self.with_letters_in(name, topic).await?;
        let latest = Redrive::load(&self.node.state, &definition)?;
        let marks = Marks::load(&self.node.state, &definition)?;
        let signer = Signer::load(&self.node.state, &definition)?;
        let (mut states, mut verified) = (Vec::new(), 0);
        for letter in letters {
            let mut is_own = letter.written_ms >= definition.created_ms;
            if !is_own && verified < MAX_VERIFIED_LETTERS {
                verified += 1;
                let found = source::read_letter(&self.node, &definition, letter.place).await?;
                is_own = found.is_none_or(|(_, record)| signer.open(&record).is_some());
            }
            states.push(is_own.then(|| marks.state_of(letter.id, &latest)));
        }
        Ok(states)
    }

    pub(super) async fn settle_letter(&self, order: &LetterOrder) -> Result<RedriveAnswer, Refused> {
        let LetterOrder { name, topic, place, retry } = order;
        let state = &self.node.state;
        let definition = self.with_letters_in(name, topic).await?;
        self.need(Operation::Read, &definition.topic)?;
        let latest = Redrive::load(state, &definition)?;
        let fates = Fates::load(state, &definition)?;
        let mut marks = Marks::load(state, &definition)?;
        let found = source::read_letter(&self.node, &definition, *place).await?;
        let (topic_id, record) = found.ok_or_else(|| invalid(format!("topic {topic} has no record there")))?;
        let Some((stamp, letter)) = Signer::load(state, &definition)?.open(&record) else {
            let origins = "it is unsigned, or from an earlier delivery or topic, or another client wrote it";
            return Err(invalid(format!("the letter lacks the signature of delivery {name}: {origins}")));
        };
        let id = stamp.id(letter.partition, letter.record.offset);
        match marks.state_of(id, &latest) {
            LetterState::Dead => {}
            settled => return Err(invalid(format!("the letter was {} already", settled.name()))),
        }
        if fates.state_of(&latest) != RedriveState::Finished {
            let next = format!("wait for its end; `weir delivery redrive {name}` continues one that was stopped");
            return Err(invalid(format!("the delivery has an unfinished redrive or retry: {next}")));
        }
        let settings = definition.settings(&*self.node.host)?;
        let contents = targets::contents(&self.node, &definition, &settings).await?;
        let committed = contents.positions.iter().map(|(&input, position)| (input, position.offset)).collect();
        let mut next = latest.next(&definition, &committed, contents.rollback, now_ms());
        next.void = Journal::void(state, &definition, &committed)?;
        check_taken(&next, stamp, id, name)?;
        let mut new = match retry {
            None => Redrive { marked: latest.marked + 1, ..latest.clone() },
            Some(_) => latest.retry(next, topic_id, fates.counts.failed),
        };
        marks.add(id, retry.is_none());
        if let Some(retry) = retry {
            new.topic.clone_from(topic);
            new.ranges = [(place.partition, place.offset..place.offset + 1)].into();
            new.partitions = [letter.partition].into();
            self.check_erasures(&definition, &mut new, contents.erasure_ms, false)?;
            self.check_retry(&definition, &settings, &letter, *place, retry, &mut new).await?;
            if let Some(offset) = self.correct(&definition, (stamp, letter), retry, place.partition).await? {
                new.ranges = [(place.partition, offset..offset + 1)].into();
            }
        }
        let verb = if retry.is_some() { "retried" } else { "discarded" };
        let line = format!("{verb} dead letter {place} of delivery {name} in topic {topic}");
        let notes = self.store_mark(&line, &definition, (&latest, &new), &marks).await?;
        let redrive = redrive::status(&new, &Fates::load(state, &definition)?).filter(|_| retry.is_some());
        Ok(RedriveAnswer { redrive, found: None, notes })
    }

    /// The delivery, if `topic` is its dead-letter topic and the caller may read that.
    async fn with_letters_in(&self, name: &str, topic: &str) -> Result<Definition, Refused> {
        let definition = self.find(name).await?;
        if definition.dead_letters != topic {
            let message = format!("delivery {name} has its dead letters in topic {}", definition.dead_letters);
            return Err(refused(ErrorCode::ResourceNotFound, message));
        }
        self.need(Operation::Read, topic)?;
        Ok(definition)
    }

    /// Refuses a retry that would undo an erasure, or take a key back in time.
    async fn check_retry(
        &self,
        definition: &Definition,
        settings: &Settings,
        letter: &Restored,
        place: Place,
        retry: &RetryOrder,
        new: &mut Redrive,
    ) -> Result<(), Refused> {
        let name = &definition.name;
        if definition.is_paused || definition.stop.is_some() {
            return Err(invalid(format!("delivery {name} is not running: run `weir delivery resume {name}` first")));
        }
        if ErasedLetters::load(&self.node.state, definition)?.has(letter.partition, &letter.record) {
            return Err(invalid("an erasure has named the letter's key: discard the letter".to_owned()));
        }
        let keeps_state = settings.target.keeps_state_by_key();
        new.skips_superseded = match keeps_state {
            Some(keeps_state) => keeps_state,
            None if retry.includes_superseded => false,
            None => self.skips_by_compaction(definition, settings).await?.unwrap_or(true),
        };
        let mut found = FoundLetters { letters: 1, ..FoundLetters::default() };
        source::preview(&self.node, definition, settings, &*self.caller, new, &mut found).await?;
        let cause = match (found.superseded, found.unverifiable) {
            (Some(1..), _) => "the letter's key has a later record",
            (_, Some(1..)) => "retention hides whether the letter's key has a later record",
            // After a check that took too long, the job makes it again.
            _ => return Ok(()),
        };
        let command = format!("weir dead-letter retry {place} --delivery {name} --include-superseded");
        let other = match keeps_state {
            Some(_) => String::new(),
            None => format!(", or add an option if the target needs every event, as in `{command}`"),
        };
        Err(invalid(format!("{cause}: discard the letter{other}")))
    }

    /// Writes the corrected copy if there is a correction, and returns its offset.
    async fn correct(
        &self,
        definition: &Definition,
        (stamp, mut letter): (Stamp, Restored),
        retry: &RetryOrder,
        partition: i32,
    ) -> Result<Option<i64>, Refused> {
        let Some(text) = &retry.value_base64 else { return Ok(None) };
        let value = BASE64_STANDARD.decode(text).map_err(|_| invalid("the corrected value is no base64".to_owned()))?;
        if !letter.has_copy {
            return Err(invalid("the letter has no copy of its record: retry it without a correction".to_owned()));
        }
        self.need(Operation::Write, &definition.dead_letters)?;
        Correction { value: value.into(), stale_header: retry.stale_header.clone() }
            .apply(&mut letter.record.value, &mut letter.record.headers);
        let signer = Signer::load(&self.node.state, definition)?;
        Ok(Some(write_corrected(definition, &*self.caller, &signer, (stamp, &letter), partition).await?))
    }

    /// Stores the marks with `new`, and for a retry restarts the jobs. Returns warnings.
    async fn store_mark(
        &self,
        line: &str,
        definition: &Definition,
        (old, new): (&Redrive, &Redrive),
        marks: &Marks,
    ) -> Result<Vec<String>, Refused> {
        let is_retry = new.number != old.number;
        let revised = Definition { revision: definition.revision + 1, ..definition.clone() };
        self.change(line, &|transaction| {
            let is_as_seen = transaction.get(&Definition::key_of(&definition.name))?.as_ref() == Some(definition);
            if !is_as_seen || !new.replace(old, transaction, definition)? {
                return Err(overtaken());
            }
            marks.store(transaction, definition);
            if is_retry {
                Fates::begin_retry(new.number, transaction, definition)?;
                replace(transaction, Some(definition), &revised)?;
            }
            Ok(())
        })
        .await?;
        Ok(if is_retry { self.settle(&revised, true).await.notes } else { Vec::new() })
    }
}

/// Refuses a letter that the `next` full redrive would not take.
fn check_taken(next: &Redrive, stamp: Stamp, id: LetterId, name: &str) -> Result<(), Refused> {
    let cause = match next.select(stamp, id.partition, id.offset) {
        _ if next.follows_rollback => format!("the table was rolled back: run `weir delivery redrive {name}` first"),
        Selection::Taken => return Ok(()),
        Selection::Repeated => "a redrive has taken the letter's record already".to_owned(),
        Selection::Replayed => "the delivery has read the letter's record again, so no redrive takes it".to_owned(),
        Selection::Uncommitted => {
            "the letter is not committed yet: try again after the delivery's next commit".to_owned()
        }
    };
    Err(invalid(cause))
}
