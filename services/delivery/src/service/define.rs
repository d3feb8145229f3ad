//! `create` and `alter`: they check a definition with the caller's rights, and fix its start as offsets.

use std::collections::BTreeSet;
use std::slice;
use std::time::Duration;

use uuid::Uuid;
use weir_admin::failure::reason;
use weir_admin::log_position::{LogPosition, resolve};
use weir_admin::text::base64;
use weir_client::host::Resource;
use weir_client::{Client, ClientConfig, Isolation};
use weir_private::Refused;
use weir_protocol::acl::Operation;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::commands::{Session, failed, invalid, overtaken, refused, replace};
use super::rules::MAX_PARTITIONS;
use super::{restart, targets, topic};
use crate::api::{Alter, Changed, Create};
use crate::files;
use crate::job::{DEFINITIONS, Definition, KeyForms, Progress};
use crate::letters::{Journal, random};
use crate::position::Position;
use crate::settings::{Kind, Options, Settings, Start};
use crate::state::Transaction;

const CLUSTER_HASH_KEY: &str = "hash-key";
/// The most times that a creation begins again because another one has come between.
pub(super) const MAX_RACES: usize = 20;
/// Looks for the topic within about a second. One that was just created may not have reached this node.
const TOPIC_ATTEMPTS: u32 = 5;
/// Time for the leaders to tell the start offsets.
const LEADER_TIMEOUT: Duration = Duration::from_secs(15);

impl Session {
    pub(super) async fn create(&self, create: &Create) -> Result<Changed, Refused> {
        for _ in 0..MAX_RACES {
            match self.try_create(create).await {
                Err(refused) if refused == overtaken() => {}
                outcome => return outcome,
            }
        }
        Err(overtaken())
    }

    async fn try_create(&self, create: &Create) -> Result<Changed, Refused> {
        let (host, state, options) = (&*self.node.host, &self.node.state, &create.options);
        let (topic, kind) = (create.topic.as_ref().unwrap_or(&create.name), options.kind().map_err(invalid)?);
        state.catch_up().await?;
        let known = state.scan::<Definition>(DEFINITIONS)?;
        let named = |name: &str| known.iter().map(|(_, it)| it).find(|it| it.name == name);
        let gets_suffix = create.topic.is_none() && named(&create.name).is_some_and(|it| it.options.kind() != Ok(kind));
        let name = if gets_suffix { format!("{}-{}", create.name, kind.name()) } else { create.name.clone() };
        Settings::parse(&name, topic, options).map_err(invalid)?;
        self.need(Operation::Read, topic)?;
        if let Some(old) = named(&name) {
            if old.topic == *topic && old.open(host).as_ref() == Ok(options) {
                return Ok(self.settle(old, false).await);
            }
            let next = format!("change it with `weir delivery alter {name}`, or give another name and --topic {topic}");
            return Err(refused(
                ErrorCode::DuplicateResource,
                format!("delivery {name} exists with other options: {next}"),
            ));
        }
        let mut new = Definition::new(name, topic.clone(), host.owner(&*self.caller), now_ms());
        let settings = self.keyed_settings(&mut new, options).await?;
        self.fix_start(&mut new, settings.from).await?;
        self.complete(&mut new, options, &settings).await?;
        let files_note = files::continue_earlier(&self.node, &mut new, &settings).await?;
        let on_existing = targets::notes_on_existing(&self.node, &new, &settings).await;
        let mask_notes = self.check_masks(None, &mut new, &settings, slice::from_ref(topic)).await?;
        let column_note = self.check_columns(topic, &settings).await?;
        host.create_state_topic().await.map_err(failed)?;
        let line = format!("created delivery {} of topic {topic} with {options:?}", new.name);
        let checked = writers(&known);
        self.change(&line, &|transaction| insert(transaction, &new, &checked)).await?;
        let mut changed = self.settle(&new, true).await;
        changed.notes.extend(on_existing);
        changed.notes.extend(files_note);
        changed.notes.extend(column_note);
        changed.notes.extend(targets::notes(&new, &settings));
        changed.notes.extend(mask_notes);
        Ok(changed)
    }

    pub(super) async fn alter(&self, Alter { name, set, unset }: &Alter) -> Result<Changed, Refused> {
        let (host, old) = (&*self.node.host, self.find(name).await?);
        self.need(Operation::Read, &old.topic)?;
        let (mut new, options) = self.altered(&old, set, unset)?;
        let settings = self.keyed_settings(&mut new, &options).await?;
        if set.has("from") {
            new.round += 1;
            new.date_round(now_ms());
            self.fix_start(&mut new, settings.from).await?;
        }
        self.complete(&mut new, &options, &settings).await?;
        let mask_notes = self.check_masks(Some(&old), &mut new, &settings, slice::from_ref(&old.topic)).await?;
        let is_restored = old.topic_id != new.topic_id && host.is_restored_from(new.topic_id, old.topic_id);
        if old.topic_id != new.topic_id {
            new.former_topic_id = is_restored.then_some(old.topic_id);
        }
        let keeps_offsets = is_restored || (set.has("from") && old.topic_id == new.topic_id);
        let must_not_repeat = is_restored || (keeps_offsets && old.writes_once());
        let mut start_notes = Vec::new();
        if keeps_offsets {
            let delivered = targets::contents(&self.node, &old, &settings).await?.positions;
            if must_not_repeat {
                let note = restart::fit(&self.patient_client(), &old, delivered.clone(), &mut new).await;
                start_notes.extend(note.map_err(invalid)?);
            }
            start_notes.extend(restart::keep_gap(&old, &delivered, settings.from, &mut new));
        }
        let line = format!("altered delivery {name}: set {set:?}, unset {unset:?}");
        self.change(&line, &|transaction| {
            let mut new = new.clone();
            // The earlier round may commit until this update. A table makes the same check when it is claimed.
            if must_not_repeat && matches!(options.kind(), Ok(Kind::Files | Kind::Topic)) {
                new.start = new.start_after(&Progress::read(transaction, &old)?.positions);
            }
            if !Journal::change_topic(transaction, &old, &new.dead_letters)? {
                return Err(invalid(format!(
                    "the delivery left {} before its last letters there were committed, so a redrive could deliver \
                     their records twice: name another topic",
                    new.dead_letters
                )));
            }
            replace(transaction, Some(&old), &new)
        })
        .await?;
        let mut changed = self.settle(&new, true).await;
        changed.notes.extend(start_notes);
        changed.notes.extend(targets::notes(&new, &settings));
        changed.notes.extend(mask_notes);
        Ok(changed)
    }

    /// The next revision with the caller as its owner, and the options that still have to be put into it.
    pub(super) fn altered(
        &self,
        old: &Definition,
        set: &Options,
        unset: &[String],
    ) -> Result<(Definition, Options), Refused> {
        let host = &*self.node.host;
        let mut new =
            Definition { owner: host.owner(&*self.caller), revision: old.revision + 1, stop: None, ..old.clone() };
        let mut before = old.open(host).or_else(|_| {
            // After the loss of a key, the secrets can still be replaced.
            new.sealed.0.retain(|option, _| !set.has(option) && !unset.contains(option));
            new.open(host)
        })?;
        if old.stop.is_some() {
            // A path that has stopped the delivery hides nothing, so a correction may replace it.
            before.drop_masks(&old.unmatched_masks(&self.node.state)?.unwrap_or_default(), set);
        }
        Ok((new, before.altered(set, unset).map_err(invalid)?))
    }

    /// The settings that `definition` gets by `options`. New hashes without a key of the user get the cluster's, so that a value has
    /// the same hash in all targets.
    pub(super) async fn keyed_settings(
        &self,
        definition: &mut Definition,
        options: &Options,
    ) -> Result<Settings, Refused> {
        let settings = definition.settings_with(options).map_err(invalid)?;
        if !options.lacks_hash_key() || definition.options.lacks_hash_key() {
            return Ok(settings);
        }
        self.node.host.create_state_topic().await.map_err(failed)?;
        let key = self.node.state.update(|transaction| {
            Ok(transaction.get::<String>(CLUSTER_HASH_KEY)?.unwrap_or_else(|| {
                let key = base64::encode(&random::<32>());
                transaction.put(CLUSTER_HASH_KEY, &key);
                key
            }))
        });
        definition.set_generated_hash_key(&key.await?);
        definition.settings_with(options).map_err(invalid)
    }

    pub(super) fn patient_client(&self) -> Client {
        Client::new(ClientConfig {
            max_attempts: TOPIC_ATTEMPTS,
            retry_for: Some(LEADER_TIMEOUT),
            ..self.caller.client()
        })
    }

    pub(super) async fn fix_start(&self, definition: &mut Definition, from: Start) -> Result<(), Refused> {
        let (client, name) = (self.patient_client(), definition.topic.as_str());
        let _ = client.retry(|_| client.metadata_of(name)).await;
        let topic = topic::find(&client, name).await.map_err(|error| failed(reason(&error)))?;
        let topic = topic.filter(|topic| !topic.partitions.is_empty()).ok_or_else(|| {
            let message = format!("there is no topic {name:?}: create it, or name another with --topic");
            refused(ErrorCode::UnknownTopicOrPartition, message)
        })?;
        if topic.partitions.len() > MAX_PARTITIONS {
            return Err(invalid(format!("a delivery reads at most {MAX_PARTITIONS} partitions, and {name} has more")));
        }
        let position = match from {
            Start::Beginning => LogPosition::Earliest,
            Start::End => LogPosition::Latest,
            Start::At(time_ms) => LogPosition::At(time_ms),
        };
        let partitions: Vec<_> = topic.partitions.keys().map(|&index| TopicPartition::new(name, index)).collect();
        let offsets = resolve(&client, &partitions, position, Isolation::ReadCommitted).await.map_err(failed)?;
        let start = offsets.into_iter().map(|(it, offset)| (it.partition.get(), Position { offset, epoch: None }));
        definition.start = start.into_map();
        definition.cut.clear();
        definition.topic_id = topic.id.unwrap_or_default();
        definition.restores = self.node.host.restores();
        Ok(())
    }

    /// Puts the options into `definition`, and checks the dead-letter topic and the target.
    pub(super) async fn complete(
        &self,
        definition: &mut Definition,
        options: &Options,
        settings: &Settings,
    ) -> Result<(), Refused> {
        let letters = &settings.dead_letters;
        let explain =
            |it: Refused| refused(it.code, format_args!("{it}, for dead letters: grant it, or see --dead-letters"));
        self.need(Operation::Write, letters).map_err(explain)?;
        if !self.caller.may(Operation::Create, Resource::Cluster) {
            let found = topic::find(&topic::quick_client(self.node.host.own_client()), letters).await;
            if found.map_err(|error| failed(reason(&error)))?.is_none() {
                self.need(Operation::Create, letters).map_err(explain)?;
            }
        }
        definition.dead_letters.clone_from(letters);
        definition.seal(&*self.node.host, options).map_err(invalid)?;
        targets::check(&self.node, definition, settings).await.map_err(invalid)
    }
}

/// Stores a new delivery. The target's check has made sure that none of the `checked` [`writers`] has the same place.
pub(super) fn insert(
    transaction: &mut Transaction<'_>,
    new: &Definition,
    checked: &BTreeSet<Uuid>,
) -> Result<(), Refused> {
    if owns_place(new) && !writers(&transaction.scan(DEFINITIONS)?).is_subset(checked) {
        return Err(overtaken());
    }
    replace(transaction, None, new)?;
    new.keep_to_own_subjects(transaction, true)?;
    KeyForms::begin(transaction, new);
    Ok(())
}

fn owns_place(definition: &Definition) -> bool {
    matches!(definition.options.kind(), Ok(Kind::Table | Kind::Files | Kind::Search))
}

/// The ids of the deliveries to tables, files and indexes.
pub(super) fn writers(definitions: &[(String, Definition)]) -> BTreeSet<Uuid> {
    definitions.iter().filter(|(_, it)| owns_place(it)).map(|(_, it)| it.id).into_set()
}
