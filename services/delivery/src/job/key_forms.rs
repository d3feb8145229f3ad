//! The forms in which a keyed target has got its keys, under `keys/TABLE_UUID` or `job/ID/keys`.
//!
//! A key replaces and deletes only the records whose key has the same form. So the first reading of a schema id is final:
//! a schema that is registered later does not decode keys like those that were delivered as bytes. A form is stored before
//! its first key is delivered, and a table's forms outlive its delivery.
//!
//! A target whose stored state lacks `knows_glue` may have keys in AWS Glue's format as bytes, with no form stored for them. So
//! these keys stay bytes there. A table has that field in its ledger; other targets have it in their forms.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_table::mask::Rule;

use super::{Definition, Job, Progress};
use crate::halt::Halt;
use crate::settings::{Kind, Settings, Target};
use crate::state::{State, Transaction};

const KEY: &str = "keys";
/// The most tags of keys that are bytes. Keys with so many are binary data, and no further tag is decoded.
const MAX_BYTES_TAGS: usize = 1000;
const MAX_TEMPLATES: usize = 8;
const MAX_TEMPLATE_BYTES: usize = 16 << 10;

/// The schema id in front of a key, and whether the key has the eight bytes of a long.
pub(crate) type KeyTag = (i32, bool);

/// The one tag of all keys in AWS Glue's format. No schema has its number.
pub(crate) const GLUE_KEYS: KeyTag = (-1, false);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct KeyForms {
    /// The tags whose schemas decode keys. The registry's schemas bound their number.
    pub(crate) decoded: BTreeSet<KeyTag>,
    /// The tags of keys that stay bytes.
    pub(crate) bytes: BTreeSet<KeyTag>,
    /// Whether a schema has decoded any key, also by a GUID or a header.
    pub(crate) has_decoded: bool,
    /// The [templates](weir_table::change::key_template) of the keys that were hashed as they were written.
    pub(crate) templates: BTreeSet<String>,
    /// Whether there were more templates, or a larger one.
    pub(crate) lacks_templates: bool,
    /// Whether each key of Glue that was delivered has its form stored. A table has this in its ledger.
    #[serde(default)]
    pub(crate) knows_glue: bool,
}

impl KeyForms {
    /// The key in the state; `None` if the target's keys depend on no schema, or need not keep their form.
    pub(crate) fn key(definition: &Definition, settings: &Settings, table: Option<Uuid>) -> Option<String> {
        match settings.target {
            _ if !settings.has_keys() => None,
            Target::Table(_) => table.map(Self::key_of_table),
            Target::Topic(_) if settings.mask.key().is_keep() => None,
            _ => Some(definition.key(KEY)),
        }
    }

    pub(crate) fn key_of_table(table: Uuid) -> String {
        format!("keys/{table}")
    }

    pub(crate) fn load(state: &State, key: Option<&str>) -> Result<Self, Halt> {
        Ok(key.map_or(Ok(None), |key| state.get(key))?.unwrap_or_default())
    }

    /// Stores the first forms of a new delivery to an index or a topic.
    pub(crate) fn begin(transaction: &mut Transaction<'_>, definition: &Definition) {
        if matches!(definition.options.kind(), Ok(Kind::Search | Kind::Topic)) {
            transaction.put(definition.key(KEY), &Self { knows_glue: true, ..Self::default() });
        }
    }

    /// Whether the index or the topic that has these forms may have keys of Glue without a stored form.
    pub(crate) fn may_lack_glue(&self, state: &State, definition: &Definition) -> Result<bool, Halt> {
        let is_table = definition.options.kind() == Ok(Kind::Table);
        Ok(!is_table && !self.knows_glue && Progress::load(state, definition)?.counts.records > 0)
    }

    /// Makes Glue's keys bytes, unless they have a form. Returns whether that is a change.
    pub(crate) fn keep_glue_as_bytes(&mut self, settings: &Settings) -> bool {
        // A mask on a key's fields has made dead letters of them.
        let took_bytes = !matches!(settings.mask.key(), Rule::Within(_));
        took_bytes && self.decodes(GLUE_KEYS).is_none() && self.bytes.insert(GLUE_KEYS)
    }

    /// Adds these forms to the stored ones, and returns all. Fails if another node has read a tag differently.
    pub(crate) async fn store(&self, job: &Job, key: &str) -> Result<Self, Halt> {
        let update = job.node.state.update(|transaction| {
            job.confirm(transaction)?;
            let old: Self = transaction.get(key)?.unwrap_or_default();
            let conflict = || Halt::wait("a key schema was registered while keys were delivered", "wait a moment");
            let new = old.with(self).ok_or_else(conflict)?;
            if new != old {
                transaction.put(key, &new);
            }
            Ok(new)
        });
        update.await
    }

    /// Adds the forms of a link's source to those of its copied delivery, or of that delivery's `table`.
    pub(crate) fn store_copied(
        &self,
        transaction: &mut Transaction<'_>,
        definition: &Definition,
        table: Option<Uuid>,
    ) -> Result<(), Halt> {
        let key = table.map_or_else(|| definition.key(KEY), Self::key_of_table);
        let old: Self = transaction.get(&key)?.unwrap_or_default();
        let new = old.with_copied(self);
        if new != old {
            transaction.put(key, &new);
        }
        Ok(())
    }

    /// The source's forms win a contradiction, because the source writes the target.
    fn with_copied(&self, theirs: &Self) -> Self {
        let mut all = self.with(theirs).unwrap_or_else(|| theirs.clone());
        all.lacks_templates |= theirs.lacks_templates;
        all
    }

    /// Whether keys with this tag are decoded; `None` if that is still open.
    pub(crate) fn decodes(&self, tag: KeyTag) -> Option<bool> {
        if self.decoded.contains(&tag) {
            return Some(true);
        }
        (self.bytes.contains(&tag) || self.bytes.len() >= MAX_BYTES_TAGS).then_some(false)
    }

    /// Whether all keys are known to have been hashed as plain text or bytes, which have one spelling.
    pub(crate) fn has_only_plain_keys(&self) -> bool {
        !self.lacks_templates && self.templates.iter().eq([""])
    }

    /// `None` if `news` contradict these forms.
    fn with(&self, news: &Self) -> Option<Self> {
        if news.decoded.iter().any(|tag| self.decodes(*tag) == Some(false)) || !news.bytes.is_disjoint(&self.decoded) {
            return None;
        }
        let mut all = self.clone();
        all.decoded.extend(&news.decoded);
        all.bytes.extend(news.bytes.difference(&self.bytes).take(MAX_BYTES_TAGS.saturating_sub(self.bytes.len())));
        all.has_decoded |= news.has_decoded;
        all.knows_glue |= news.knows_glue;
        for template in news.templates.difference(&self.templates) {
            if all.templates.len() < MAX_TEMPLATES && template.len() <= MAX_TEMPLATE_BYTES {
                all.templates.insert(template.clone());
            } else {
                all.lacks_templates = true;
            }
        }
        Some(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tags(decoded: &[i32], bytes: impl IntoIterator<Item = i32>) -> KeyForms {
        let decoded = decoded.iter().map(|id| (*id, true)).collect();
        KeyForms { decoded, bytes: bytes.into_iter().map(|id| (id, true)).collect(), ..KeyForms::default() }
    }

    #[test]
    fn the_first_reading_of_a_tag_is_final() {
        let first = tags(&[1], [2]);
        assert_eq!([1, 2, 3].map(|id| first.decodes((id, true))), [Some(true), Some(false), None]);
        assert_eq!(first.with(&tags(&[2], [])), None);
        assert_eq!(first.with(&tags(&[], [1])), None);
        let full = first.with(&tags(&[3], 4..5000)).unwrap();
        assert_eq!(full.bytes.len(), MAX_BYTES_TAGS);
        assert_eq!([3, 4999].map(|id| full.decodes((id, true))), [Some(true), Some(false)]);
    }

    #[test]
    fn a_standby_gets_the_forms_of_its_source_and_knows_of_missing_templates() {
        let theirs = KeyForms { templates: [" ".to_owned()].into(), lacks_templates: true, ..tags(&[1], [2]) };
        assert_eq!(KeyForms::default().with_copied(&theirs), theirs);
        assert_eq!(tags(&[2], []).with_copied(&theirs), theirs);
        assert_eq!(tags(&[3], []).with_copied(&theirs).decodes((3, true)), Some(true));
    }

    #[test]
    fn templates_beyond_the_limit_are_known_to_be_missing() {
        let kept = |count: usize| {
            let news = KeyForms { templates: (0..count).map(|n| " ".repeat(n)).collect(), ..KeyForms::default() };
            let all = KeyForms::default().with(&news).unwrap();
            (all.templates.len(), all.lacks_templates, all.has_only_plain_keys())
        };
        assert_eq!([0, 1, 8, 9].map(kept), [(0, false, false), (1, false, true), (8, false, false), (8, true, false)]);
    }
}
