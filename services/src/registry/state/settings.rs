//! The config and the mode of a scope.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use weir_json::tree;

use crate::registry::api::Metadata;

/// The versions that a new one is compared with, and the direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Level {
    /// No comparison.
    None,
    /// The new version reads the data of the latest.
    #[default]
    Backward,
    /// The new version reads the data of all earlier ones.
    BackwardTransitive,
    /// The latest version reads the data of the new one.
    Forward,
    /// All earlier versions read the data of the new one.
    ForwardTransitive,
    /// Both directions, with the latest version.
    Full,
    /// Both directions, with all earlier versions.
    FullTransitive,
}

impl Level {
    /// Whether a new version must read the data of earlier ones.
    pub fn new_reads_old(self) -> bool {
        !matches!(self, Self::None | Self::Forward | Self::ForwardTransitive)
    }

    /// Whether earlier versions must read the data of a new one.
    pub fn old_reads_new(self) -> bool {
        !matches!(self, Self::None | Self::Backward | Self::BackwardTransitive)
    }

    /// Whether a new version is compared with all earlier ones, and not only with the latest.
    pub fn is_transitive(self) -> bool {
        matches!(self, Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive)
    }
}

/// The stored form of [`weir_schema::Policy`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Strictness {
    Strict,
    Lenient,
}

/// The changes that a scope takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Mode {
    /// All changes.
    #[default]
    ReadWrite,
    /// No changes.
    ReadOnly,
    /// Read-only, whatever narrower scopes say.
    #[serde(rename = "READONLY_OVERRIDE")]
    ReadOnlyOverride,
    /// Clients choose ids and versions.
    Import,
    /// Another registry takes the changes. Weir forwards none, so the scope is read-only.
    Forward,
}

/// The level, strictness or mode with this name, in any case.
pub fn named<T: DeserializeOwned>(name: &str) -> Option<T> {
    serde_json::from_value(name.to_ascii_uppercase().into()).ok()
}

/// The name of a level or a mode.
pub fn name_of(value: impl Serialize) -> String {
    serde_json::json!(value).as_str().unwrap_or_default().to_owned()
}

macro_rules! config {
    ($($(#[$attribute:meta])? $key:ident: $type:ty,)*) => {
        /// The keys that are set on a scope.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "camelCase")]
        pub(crate) struct Config {
            $($(#[$attribute])? #[serde(skip_serializing_if = "Option::is_none")] pub(crate) $key: Option<$type>,)*
        }

        impl Config {
            /// Takes each key that it lacks from `other`.
            pub(crate) fn or(self, other: &Self) -> Self {
                Self { $($key: self.$key.or_else(|| other.$key.clone()),)* }
            }
        }
    };
}

config! {
    alias: String,
    normalize: bool,
    validate_fields: bool,
    validate_new_schemas: bool,
    validate_rules: bool,
    compatibility_level: Level,
    compatibility_policy: Strictness,
    compatibility_group: String,
    default_metadata: Metadata,
    override_metadata: Metadata,
    #[serde(default, deserialize_with = "tree::optional")]
    default_rule_set: Value,
    #[serde(default, deserialize_with = "tree::optional")]
    override_rule_set: Value,
}
