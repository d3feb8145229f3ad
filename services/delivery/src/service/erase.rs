//! `erase`: stores the order that the table's upkeep carries out. No message and no log line has a key.
//!
//! A delivery has one erasure at a time, so repeating the command joins an unfinished one.

use weir_admin::finding::counted;
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;
use weir_table::change::{has_one_spelling, key_forms};
use weir_table::mask::Mask;

use super::commands::{Session, invalid, overtaken};
use super::{identity, targets};
use crate::api::{EraseAnswer, RedriveState, check_erased_keys};
use crate::job::{Definition, Erasure, Fates, Redrive};
use crate::settings::Kind;
use crate::source::ErasedLetters;

impl Session {
    pub(super) async fn erase(&self, name: &str, keys: &[String]) -> Result<EraseAnswer, Refused> {
        let definition = self.find(name).await?;
        self.need(Operation::Read, &definition.topic)?;
        check_erased_keys(keys).map_err(invalid)?;
        if definition.options.kind() != Ok(Kind::Table) {
            return Err(invalid(format!("delivery {name} has no table: erase the records in its target yourself")));
        }
        if definition.is_paused || definition.stop.is_some() || identity::step_back(&self.node, &definition).is_some() {
            let next = format!("run `weir delivery resume {name}` first");
            return Err(invalid(format!("delivery {name} is not running, so nothing was erased: {next}")));
        }
        let mut notes = vec![format!(
            "Not erased: topic {} with its undelivered records, the dead letters in topic {}, other deliveries, and \
             copies of the table's files, such as the versions in a versioned bucket.",
            definition.topic, definition.dead_letters
        )];
        let settings = definition.settings(&*self.node.host)?;
        let known = targets::key_forms(&self.node, &definition, &settings)?;
        let needs_templates = settings.hashes_written_keys()
            && !known.has_only_plain_keys()
            && !keys.iter().all(|key| has_one_spelling(key));
        let in_table_ms = targets::contents(&self.node, &definition, &settings).await?.erasure_ms;
        let mut mask = settings.mask;
        let is_of_key = |path: &String| matches!(path.split('.').next(), Some("key" | "_key"));
        if definition.options.0.get("omit").is_some_and(|paths| paths.iter().any(is_of_key)) {
            // Without the omitted fields, a key would also match the rows of other keys.
            mask = Mask::default();
            notes.push("Because of --omit, a key matches only as the column _key shows it.".to_owned());
        }
        let forms: Vec<_> = keys.iter().map(|key| key_forms(key, &mask, &known.templates)).collect();

        let previous = Erasure::load(&self.node.state, &definition)?;
        if let Some(running) = previous.as_ref().filter(|it| it.is_running()) {
            if running.has_keys(&forms) {
                return Ok(EraseAnswer { erasure: running.status.clone(), notes });
            }
            let next = format!("repeat the command when `weir delivery describe {name}` shows its end");
            return Err(invalid(format!("an erasure of other keys is running: {next}")));
        }
        let mut erasure = Erasure::new(previous.as_ref(), &definition, &forms, now_ms());
        erasure.needs_templates = needs_templates;
        erasure.lost_ms = Erasure::lost_ms(previous.as_ref(), in_table_ms);
        // A running redrive has chosen its letters already.
        let redrive = Redrive::load(&self.node.state, &definition)?;
        if Fates::load(&self.node.state, &definition)?.state_of(&redrive) == RedriveState::Running {
            let next = format!("wait for its end, or run `weir delivery redrive {name} --stop` first");
            return Err(invalid(format!(
                "a redrive is running and could deliver the keys, so nothing was erased: {next}"
            )));
        }
        let mut letters = ErasedLetters::load(&self.node.state, &definition)?;
        notes.extend(letters.add(&self.node, &definition, &*self.caller, erasure.key_set()).await);
        let key = Erasure::key(&definition);
        let line =
            format!("started erasure {} of {} in delivery {name}", erasure.status.number, counted(keys.len(), "key"));
        self.change(&line, &|transaction| {
            let is_as_seen = transaction.get(&Definition::key_of(name))?.as_ref() == Some(&definition);
            if !is_as_seen || transaction.get(&key)? != previous {
                return Err(overtaken());
            }
            transaction.put(&key, &erasure);
            letters.store(transaction, &definition);
            Ok(())
        })
        .await?;
        Ok(EraseAnswer { erasure: erasure.status, notes })
    }
}
