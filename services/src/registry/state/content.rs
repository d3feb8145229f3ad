//! A stored schema, and its place in a subject. Both are immutable, so work on them needs no lock.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use md5::{Digest, Md5};
use serde::Serialize;
use serde_json::Value;
use uuid::Uuid;
use weir_schema::Format;

use crate::registry::api::{Metadata, Reference};
use crate::registry::names;

/// An estimate of the memory that parsed JSON takes for each byte of its text.
const TREE_BYTES_PER_BYTE: usize = 16;

/// A version of a subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The name of the subject, with its context.
    pub subject: Arc<str>,
    /// Its number in the subject.
    pub version: i32,
    /// The id of its schema.
    pub id: i32,
    /// The timestamp of its record; 0 until it is written.
    pub timestamp_ms: i64,
    /// Whether it is soft-deleted.
    pub is_deleted: bool,
    /// Its schema.
    pub content: Arc<Content>,
}

impl Entry {
    pub(crate) fn context(&self) -> &str {
        names::context_of(&self.subject)
    }

    /// The subjects and versions that it refers to.
    pub fn targets(&self) -> impl Iterator<Item = (Cow<'_, str>, i32)> {
        self.content.extras().references.iter().map(|it| (names::qualify(self.context(), &it.subject), it.version))
    }

    /// The value of a property of its metadata.
    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.content.extras().property(name)
    }
}

/// A hash that all spellings of one schema share.
pub(crate) type Fingerprint = [u8; 16];

/// All that an id names.
#[derive(Debug)]
pub struct Content {
    /// The language of the text.
    pub format: Format,
    /// The text of the schema.
    pub text: Box<str>,
    /// The id that is the same in every registry.
    pub guid: Uuid,
    /// Set at the first comparison, because it needs the parser.
    pub(crate) fingerprint: OnceLock<Fingerprint>,
    extras: Option<Box<Extras>>,
}

impl Content {
    /// Computes the GUID, unless a record has named it.
    pub(crate) fn new(format: Format, text: String, extras: Extras, guid: Option<Uuid>) -> Self {
        let guid = guid.unwrap_or_else(|| guid_of(&text, &extras));
        let extras = (extras != NO_EXTRAS).then(|| extras.into());
        Self { format, text: text.into(), guid, fingerprint: OnceLock::new(), extras }
    }

    /// Its references, metadata and rules.
    pub fn extras(&self) -> &Extras {
        self.extras.as_deref().unwrap_or(&NO_EXTRAS)
    }

    /// An estimate of its memory.
    pub(crate) fn size_bytes(&self) -> usize {
        self.text.len() + self.extras.as_ref().map_or(0, tree_bytes)
    }
}

impl PartialEq for Content {
    fn eq(&self, other: &Self) -> bool {
        self.format == other.format && self.text == other.text && self.extras == other.extras
    }
}

impl Eq for Content {}

/// The parts that most schemas lack.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Extras {
    /// The schemas that it uses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    /// Its annotations.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    /// The rules that clients run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Value>,
}

static NO_EXTRAS: Extras = Extras { references: Vec::new(), metadata: None, rule_set: None };

impl Extras {
    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.properties.get(name).map(String::as_str)
    }
}

/// The MD5 of a schema's parts, without the version bits of a UUID.
pub(super) fn guid_of(text: &str, extras: &Extras) -> Uuid {
    let mut hash = Md5::new_with_prefix(text);
    for Reference { name, subject, version } in &extras.references {
        hash.update(name);
        hash.update(subject);
        hash.update(version.to_be_bytes());
    }
    if let Some(Metadata { tags, properties, sensitive }) = &extras.metadata {
        hash.update([1]);
        let tags = tags.iter().flat_map(|(path, tags)| [path].into_iter().chain(tags));
        let properties = properties.iter().flat_map(|(name, value)| [name, value]);
        tags.chain(properties).chain(sensitive).for_each(|text| hash.update(text));
    }
    if let Some(rule_set) = &extras.rule_set {
        hash.update([1]);
        hash.update(to_json(rule_set));
    }
    Uuid::from_bytes(hash.finalize().into())
}

pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("the registry's maps have only strings as keys")
}

/// An estimate of the memory of `value`.
pub(super) fn tree_bytes(value: &impl Serialize) -> usize {
    TREE_BYTES_PER_BYTE * to_json(value).len()
}
