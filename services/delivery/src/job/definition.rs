//! A delivery as it is stored, under `delivery/NAME`. All else that belongs to it lies below `job/ID/`.

use std::collections::BTreeSet;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_client::host::{DELIVERY_GROUP_PREFIX, DeliveryHost, Owner};
use weir_protocol::ids::TopicId;
use weir_protocol::ordered::Ordered;

use crate::api::Obstacle;
use crate::halt::Halt;
use crate::position::{Position, Positions};
use crate::settings::{ANY_SUBJECT, HASH_KEY, Kind, Options, Settings};
use crate::state::{State, Transaction};

/// The key of the paths among a definition's unchecked masks that have matched since.
pub(crate) const MATCHED_MASKS_KEY: &str = "matched-masks";
/// The prefix of the keys of all definitions.
pub(crate) const DEFINITIONS: &str = "delivery/";
/// The key that tells whether a delivery's schemas must belong to its topic.
const OWN_SUBJECTS_KEY: &str = "own-subjects";
/// A sealed option without a value, in a delivery whose masks and filters have always looked inside Kafka Connect's wrapper.
/// A definition that is stored without it may have delivered such fields unmasked.
const RULES_MARK: &str = "masks-and-filters-2";
/// A sealed option whose value is in the clear: the key of the hashes, unless the user has given one. A node that does not know
/// it cannot open it, and so delivers nothing. A definition that is stored without it hashes without a key.
const GENERATED_HASH_KEY: &str = "generated-hash-key";

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Definition {
    pub(crate) name: String,
    /// Tells it from earlier deliveries of the same name.
    pub(crate) id: Uuid,
    /// Rises with each change.
    pub(crate) revision: u64,
    pub(crate) created_ms: i64,
    pub(crate) owner: Owner,
    pub(crate) topic: String,
    pub(crate) topic_id: TopicId,
    /// The topic of the round before, if this one was restored from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) former_topic_id: Option<TopicId>,
    pub(crate) dead_letters: String,
    /// Rises with each new start. Positions of an earlier round do not count.
    pub(crate) round: u32,
    /// The time at which offsets last got a new meaning: by a round, or by a restore. It only rises.
    pub(crate) round_ms: i64,
    /// The start of this round in each partition that the topic had then.
    pub(crate) start: Positions,
    /// The partitions whose logs had lost delivered records at the start of this round.
    pub(crate) cut: BTreeSet<i32>,
    /// The options with their secrets hidden.
    pub(crate) options: Options,
    /// The sealed values of the options that hold a secret.
    pub(crate) sealed: Options,
    pub(crate) is_paused: bool,
    /// The final halt that a node has met.
    pub(crate) stop: Option<Obstacle>,
    /// The number of the cluster's restores that a user has accepted.
    pub(crate) restores: u64,
    /// The paths of the masks that no record or schema could confirm yet. The first records must match them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unchecked_masks: BTreeSet<String>,
}

impl Definition {
    /// A delivery that still lacks its start and its options.
    pub(crate) fn new(name: String, topic: String, owner: Owner, created_ms: i64) -> Self {
        Self {
            name,
            id: Uuid::new_v4(),
            revision: 0,
            created_ms,
            owner,
            topic,
            topic_id: TopicId::nil(),
            former_topic_id: None,
            dead_letters: String::new(),
            round: 0,
            round_ms: created_ms,
            start: Positions::new(),
            cut: BTreeSet::new(),
            options: Options::default(),
            sealed: Options::default(),
            is_paused: false,
            stop: None,
            restores: 0,
            unchecked_masks: BTreeSet::new(),
        }
    }

    #[cfg(test)]
    pub(crate) fn sample(topic: &str, dead_letters: &str) -> Self {
        let owner = Owner { name: "ann".to_owned(), address: ([127, 0, 0, 1], 1).into(), has_account: true };
        Self { dead_letters: dead_letters.to_owned(), ..Self::new(topic.to_owned(), topic.to_owned(), owner, 0) }
    }

    pub(crate) fn key_of(name: &str) -> String {
        format!("{DEFINITIONS}{name}")
    }

    /// All definitions that this node knows, by name.
    pub(crate) fn all(state: &State) -> Result<Vec<Self>, Halt> {
        Ok(state.scan(DEFINITIONS)?.into_iter().map(|(_, definition)| definition).collect())
    }

    /// A key that is deleted with the delivery.
    pub(crate) fn key(&self, rest: &str) -> String {
        format!("job/{}/{rest}", self.id)
    }

    /// Deletes all keys of [`Self::key`].
    pub(crate) fn delete_keys(&self, transaction: &mut Transaction<'_>) -> Result<(), Halt> {
        for (key, IgnoredAny) in transaction.scan(&self.key(""))? {
            transaction.delete(key);
        }
        Ok(())
    }

    /// A value that each command changes.
    pub(crate) fn version(&self) -> (Uuid, u64) {
        (self.id, self.revision)
    }

    /// Decides whether the delivery decodes only with the schemas of its topic, unless that is decided. Returns the decision.
    pub(crate) fn keep_to_own_subjects(&self, transaction: &mut Transaction<'_>, keeps: bool) -> Result<bool, Halt> {
        let key = self.key(OWN_SUBJECTS_KEY);
        let decided = transaction.get(&key)?;
        if decided.is_none() {
            transaction.put(key, &keeps);
        }
        Ok(decided.unwrap_or(keeps))
    }

    /// Whether it decodes with the schemas of all subjects. `None` if it is stored without that key: it does so
    /// until its records have shown whether it needs them.
    pub(crate) fn takes_any_subject(&self, state: &State) -> Result<Option<bool>, Halt> {
        Ok(match self.options.all("schema-subject") {
            [] => state.get::<bool>(&self.key(OWN_SUBJECTS_KEY))?.map(|keeps| !keeps),
            subjects => Some(subjects.iter().any(|subject| subject == ANY_SUBJECT)),
        })
    }

    /// Raises `round_ms`, also if the clock has gone back.
    pub(crate) fn date_round(&mut self, now_ms: i64) {
        self.round_ms = now_ms.max(self.round_ms + 1);
    }

    /// Whether it writes a mirror, for which one job reads all partitions.
    pub(crate) fn is_mirror(&self) -> bool {
        self.options.has("upsert")
    }

    /// Whether it writes a table that is no mirror.
    pub(crate) fn appends_rows(&self) -> bool {
        self.options.kind() == Ok(Kind::Table) && !self.is_mirror()
    }

    /// Whether its target gets each record exactly once.
    pub(crate) fn writes_once(&self) -> bool {
        matches!(self.options.kind(), Ok(Kind::Table | Kind::Files | Kind::Topic))
    }

    pub(crate) fn group(&self) -> String {
        format!("{DELIVERY_GROUP_PREFIX}{}", self.name)
    }

    /// The start of this round. A partition that was added later starts at 0.
    pub(crate) fn start_of(&self, partition: i32) -> Position {
        self.start.get(&partition).copied().unwrap_or_default()
    }

    /// The start for a target that an earlier round has filled up to `delivered`, in the same topic. A frozen node may have
    /// committed after the start was chosen.
    pub(crate) fn start_after(&self, delivered: &Positions) -> Positions {
        let later =
            delivered.iter().filter(|(at, it)| !self.cut.contains(at) && it.offset >= self.start_of(**at).offset);
        self.start.iter().chain(later).map(|(&partition, &position)| (partition, position)).into_map()
    }

    /// Whether the delivery exists, and is still in this round.
    pub(crate) fn is_current(&self, transaction: &Transaction<'_>) -> Result<bool, Halt> {
        let stored = transaction.get::<Self>(&Self::key_of(&self.name))?;
        Ok(stored.is_some_and(|stored| (stored.id, stored.round) == (self.id, self.round)))
    }

    /// Takes `options`, and seals their secrets.
    pub(crate) fn seal(&mut self, host: &dyn DeliveryHost, options: &Options) -> Result<(), String> {
        let mut sealed = options.secrets();
        for (option, values) in &mut sealed.0 {
            for value in values {
                *value = host.seal(value.as_bytes(), &self.label(option))?;
            }
        }
        let has_new = |name: &str| options.all(name).iter().any(|rule| !self.options.all(name).contains(rule));
        let is_marked = |name: &str| has_new(name) || options.has(name) && self.has_present_rules();
        if ["omit", "hash", "filter"].into_iter().any(is_marked) {
            sealed.0.insert(RULES_MARK.to_owned(), Vec::new());
        }
        sealed.0.extend(self.sealed.0.remove_entry(GENERATED_HASH_KEY).filter(|_| options.lacks_hash_key()));
        (self.options, self.sealed) = (options.shown(), sealed);
        Ok(())
    }

    pub(crate) fn generated_hash_key(&self) -> Option<&str> {
        self.sealed.get(GENERATED_HASH_KEY)
    }

    /// The unchecked masks that no record has matched. `None` until the first records are read.
    pub(crate) fn unmatched_masks(&self, state: &State) -> Result<Option<BTreeSet<String>>, Halt> {
        Ok(state.get(&self.key(MATCHED_MASKS_KEY))?.map(|matched| &self.unchecked_masks - &matched))
    }

    pub(crate) fn set_generated_hash_key(&mut self, key: &str) {
        self.sealed.0.insert(GENERATED_HASH_KEY.to_owned(), vec![key.to_owned()]);
    }

    /// The settings that it has with these `options`.
    pub(crate) fn settings_with(&self, options: &Options) -> Result<Settings, String> {
        let mut options = options.clone();
        if let Some(key) = self.generated_hash_key().filter(|_| options.lacks_hash_key()) {
            options.0.insert(HASH_KEY.to_owned(), vec![key.to_owned()]);
        }
        Settings::parse(&self.name, &self.topic, &options)
    }

    /// Whether it has the [`RULES_MARK`].
    pub(crate) fn has_present_rules(&self) -> bool {
        self.sealed.has(RULES_MARK)
    }

    /// The options with their secrets in the clear.
    pub(crate) fn open(&self, host: &dyn DeliveryHost) -> Result<Options, Halt> {
        let mut options = self.options.clone();
        for (option, values) in
            self.sealed.0.iter().filter(|(option, _)| ![RULES_MARK, GENERATED_HASH_KEY].contains(&option.as_str()))
        {
            let open = |sealed: &String| {
                String::from_utf8(host.open(sealed, &self.label(option))?).map_err(|_| "it is no text".to_owned())
            };
            let opened = values.iter().map(open).collect::<Result<_, String>>().map_err(|cause| {
                let next = format!("give it again with `weir delivery alter {} --{option}`", self.name);
                Halt::wait(format_args!("the secret of --{option} cannot be opened ({cause})"), next)
            })?;
            options.0.insert(option.clone(), opened);
        }
        Ok(options)
    }

    pub(crate) fn settings(&self, host: &dyn DeliveryHost) -> Result<Settings, Halt> {
        self.settings_with(&self.open(host)?).map_err(|cause| {
            let next = "upgrade this node, or change them with `weir delivery alter`";
            Halt::wait(format_args!("this node rejects the options ({cause})"), next)
        })
    }

    /// Binds a secret to its place, so that a copy in another delivery or option does not open.
    fn label(&self, option: &str) -> String {
        format!("delivery {} --{option}", self.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_commit_moves_the_start_except_in_a_log_that_was_cut() {
        let at = |offsets: &[i64]| (0..).zip(offsets.iter().map(|&offset| Position { offset, epoch: None })).collect();
        let definition = Definition { start: at(&[5, 5, 5]), cut: [2].into(), ..Definition::sample("a", "b") };
        assert_eq!(definition.start_after(&at(&[3, 8, 8, 1])), at(&[5, 8, 5, 1]));
    }
}
