//! A claim: the record that a set of files declares an item, and whether that set has created it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::files::Declaration;
use super::item::{Instance, Item, Wanted};

/// The version of the stored claims.
pub(super) const VERSION: u32 = 1;

/// Its JSON is a stored format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Claim {
    pub(super) version: u32,
    pub(super) origin: Origin,
    /// The claim holds for no other instance. `None` for the kinds of item that have none.
    pub(super) instance: Option<Instance>,
    /// The value that the set has last applied to a setting or a quota. The claim holds for no other value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) value: Option<String>,
    /// Whether a folder has declared the item. A single file is only a part of that set, and cannot prune the item.
    pub(super) of_folder: bool,
    /// The name of the single file that has last declared the item. No other file beside it prunes the item.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) file: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Origin {
    /// The request that creates the item is about to be sent, or its answer is lost. Only that answer confirms the
    /// claim, because another client may create an equal item.
    Pending,
    Created,
    /// The item existed before the set declared it. The claim only keeps other sets from pruning it.
    Adopted,
}

/// The claims in a cluster, as one set sees them.
#[derive(Debug, Default)]
pub(super) struct Claims {
    pub(super) own: BTreeMap<Item, Claim>,
    /// The names of the other sets that claim each item.
    pub(super) others: BTreeMap<Item, BTreeSet<String>>,
}

/// An item's new claim, or `None` to remove its claim.
pub(super) type ClaimUpdate = (Item, Option<Claim>);

impl Claim {
    pub(super) fn new(origin: Origin, instance: Option<Instance>, declaration: &Declaration) -> Self {
        Self {
            version: VERSION,
            origin,
            instance,
            value: None,
            of_folder: declaration.folder.is_some(),
            file: declaration.file.clone(),
        }
    }

    /// Whether the item that exists now is the claimed one. An ACL without a known id goes by its content: otherwise no
    /// file could revoke a right at Kafka.
    pub(super) fn is_of(&self, present: Option<Instance>) -> bool {
        matches!((self.instance, present), (Some(Instance::AclId(_)), None) | (None, Some(Instance::AclId(_))))
            || self.instance == present
    }

    pub(super) fn with_value(self, wanted: Option<&Wanted>) -> Self {
        let value = match wanted {
            Some(Wanted::Setting(value)) => Some(value.clone()),
            Some(Wanted::Quota(value)) => Some(value.to_string()),
            _ => None,
        };
        Self { value, ..self }
    }
}

impl Claims {
    /// Applies a record of the set `writer`, for the set `reader`.
    pub(super) fn replay(&mut self, reader: &str, writer: String, (item, claim): ClaimUpdate) {
        if writer == reader {
            match claim {
                Some(claim) => self.own.insert(item, claim),
                None => self.own.remove(&item),
            };
        } else if claim.is_some() {
            self.others.entry(item).or_default().insert(writer);
        } else if let Some(sets) = self.others.get_mut(&item) {
            sets.remove(&writer);
        }
    }
}
