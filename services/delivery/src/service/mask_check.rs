//! Checks the new masks of `create` and `alter` against the topic's schemas and its newest records.

use std::time::Duration;

use tokio::time::timeout;
use weir_client::host::Resource;
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;
use weir_table::entry::{Part, PartFormat};

use super::commands::{Session, invalid};
use super::mask_rules::{self, Declared};
use super::{patterns, targets, topic};
use crate::api::Create;
use crate::halt::Halt;
use crate::job::{Definition, SchemaError, Subjects};
use crate::settings::{OPTIONAL_MASKS, Options, Settings, Version};
use crate::source::{Sample, Sampler, unmatched_mask};

/// Time for the sample and the schemas. A check that takes longer is left to the first records.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The same for all topics of a pattern.
const PATTERN_TIMEOUT: Duration = Duration::from_secs(25);

impl Session {
    /// The warnings of a creation about its masks, while no record has been delivered yet. Stores nothing.
    pub(super) async fn try_masks(&self, Create { name, topic, options }: &Create) -> Result<Vec<String>, Refused> {
        let host = &*self.node.host;
        let topic = topic.as_ref().unwrap_or(name);
        let settings = Settings::parse(name, topic, options).map_err(invalid)?;
        let topics = if options.is_pattern() {
            let mut topics = patterns::eligible_topics(&self.node, &Definition::all(&self.node.state)?).await?;
            topics.retain(|it| options.matches_topic(it) && self.caller.may(Operation::Read, Resource::Topic(it)));
            topics
        } else {
            self.need(Operation::Read, topic)?;
            vec![topic.clone()]
        };
        let mut new = Definition::new(name.clone(), topic.clone(), host.owner(&*self.caller), now_ms());
        new.seal(host, options).map_err(invalid)?;
        self.check_masks(None, &mut new, &settings, &topics).await
    }

    /// `old` is the delivery before `alter`. A path must fit any one of the `topics`, or is noted in `new` as unchecked if
    /// they have no records to tell. Returns warnings.
    pub(super) async fn check_masks(
        &self,
        old: Option<&Definition>,
        new: &mut Definition,
        settings: &Settings,
        topics: &[String],
    ) -> Result<Vec<String>, Refused> {
        let mut notes = Vec::new();
        // Options whose secrets are lost cannot be compared, and must stay replaceable.
        if let Some(old) = old
            && let Ok(old_settings) = old.settings(&*self.node.host)
        {
            let before = Version { options: &old.options, settings: &old_settings };
            let after = Version { options: &new.options, settings };
            let has_decoded_keys = targets::key_forms(&self.node, old, &old_settings)?.has_decoded;
            notes = mask_rules::check_change(before, after, has_decoded_keys).map_err(invalid)?;
        } else if old.is_some_and(|old| old.options.has("hash-key-file")) {
            notes.push("The former hash key was not compared. Any other key changes all hashes.".to_owned());
        }
        let is_strict = !new.options.has(OPTIONAL_MASKS);
        new.unchecked_masks.retain(|path| is_strict && new.options.masks().any(|(_, kept)| kept == path));
        let added = added_masks(old.map(|old| &old.options), &new.options);
        if added.is_empty() {
            return Ok(notes);
        }
        for (_, option, path) in &added {
            mask_rules::check_new(option, path, &settings.target).map_err(invalid)?;
        }
        let takes_any_subject = if old.is_some() || new.options.has("schema-subject") {
            new.takes_any_subject(&self.node.state)?.unwrap_or(true)
        } else {
            false
        };
        let inspection = async {
            let mut sample = Sample::default();
            let mut declared = Vec::new();
            for topic in topics {
                let (more, fields) = self.inspect(topic, settings, takes_any_subject).await?;
                sample.records += more.records;
                sample.failed += more.failed;
                sample.failure = sample.failure.or(more.failure);
                sample.matched.extend(more.matched);
                declared.push(fields);
                if added.iter().all(|(index, ..)| sample.matched.contains(index)) {
                    break;
                }
            }
            Ok::<_, Halt>((sample, declared))
        };
        let inspection = timeout(if topics.len() > 1 { PATTERN_TIMEOUT } else { TIMEOUT }, inspection).await;
        let inspection =
            inspection.map_or_else(|_| Err("it takes too long".to_owned()), |it| it.map_err(|halt| halt.cause));
        let (sample, declared) = match inspection {
            Err(cause) if is_strict && new.options.is_pattern() => {
                return Err(invalid(format!(
                    "the masks cannot be checked ({cause}): try again, or add --{OPTIONAL_MASKS}"
                )));
            }
            inspection => inspection.unwrap_or_default(),
        };
        let mut unmatched = Vec::new();
        for (index, option, path) in added.into_iter().filter(|(index, ..)| !sample.matched.contains(index)) {
            let outcome = declared.iter().map(|fields| fields.check(index, option, path)).reduce(Result::or);
            outcome.unwrap_or_else(|| Declared::default().check(index, option, path)).map_err(invalid)?;
            if is_strict && !declared.iter().any(|fields| fields.has(index)) {
                unmatched.push((option, path));
            }
        }
        if let Some(cause) = &sample.failure {
            let Sample { failed, records, .. } = &sample;
            notes.push(format!("{failed} of the topic's newest {records} records would become dead letters: {cause}."));
        }
        if let Some((option, path)) = unmatched.first().filter(|_| sample.records > sample.failed) {
            return Err(invalid(unmatched_mask(option, path, "newest", sample.records).to_string()));
        }
        // Its first records cannot tell: any one of a pattern's topics may be the one that has the field.
        if let Some((option, path)) = unmatched.first().filter(|_| new.options.is_pattern()) {
            return Err(invalid(format!(
                "--{option} {} cannot be checked, for the pattern's topics have no record or schema with it yet: write one \
                 first, or add --{OPTIONAL_MASKS}",
                path.escape_debug()
            )));
        }
        new.unchecked_masks.extend(unmatched.into_iter().map(|(_, path)| path.to_owned()));
        notes.extend(old.map(|_| mask_rules::earlier_records(&settings.target).to_owned()));
        Ok(notes)
    }

    async fn inspect(
        &self,
        name: &str,
        settings: &Settings,
        takes_any_subject: bool,
    ) -> Result<(Sample, Declared), Halt> {
        let client = topic::quick_client(self.caller.client());
        let ends = topic::all_ends(&client, name).await?;
        let sampler =
            Sampler { node: &self.node, caller: &*self.caller, client: &client, topic: name, takes_any_subject };
        let sample = sampler.sample(&ends, settings).await?;
        let mut schemas = Vec::new();
        for part in [Part::Key, Part::Value] {
            if part.may_be_masked(&settings.mask) && settings.formats[part as usize] == PartFormat::Auto {
                let subjects = Subjects::new(name, part, &settings.subjects, takes_any_subject);
                let found = self.node.schemas.of_topic(&*self.caller, &subjects).await.map_err(
                    |(SchemaError::Unknown(cause) | SchemaError::Denied(cause) | SchemaError::Away(cause))| {
                        Halt::wait(cause, "see `weir health`")
                    },
                )?;
                schemas.extend(found.into_iter().map(|schema| (part, schema)));
            }
        }
        let mask = settings.mask.clone();
        let declare = move || {
            let mut declared = Declared::default();
            schemas.iter().for_each(|(part, schema)| declared.add(&mask, *part, schema));
            declared
        };
        Ok((sample, self.node.compute(declare).await))
    }
}

/// The index, the option and the path of each mask that `old` lacks.
fn added_masks<'a>(old: Option<&Options>, new: &'a Options) -> Vec<(usize, &'static str, &'a str)> {
    let is_old = |mask| old.is_some_and(|old| old.masks().any(|known| known == mask));
    new.masks()
        .enumerate()
        .filter(|(_, mask)| !is_old(*mask))
        .map(|(index, (option, path))| (index, option, path))
        .collect()
}
