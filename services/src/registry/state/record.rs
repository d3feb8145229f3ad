//! The records of `_schemas`, in Confluent's format. Keys and values are JSON.
//!
//! Compaction compares keys as bytes, so their fields have a fixed order. One record is Weir's own. It has the type NOOP, from
//! which other registries take nothing:
//!
//! ```text
//! {"keytype":"NOOP","subject":":.c:__weir_highest_id","magic":0}    {"format":1,"highestId":24}
//! ```

use std::borrow::Cow;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Value, from_slice, json};
use uuid::Uuid;
use weir_json::tree;
use weir_schema::Format;

use super::content::{Content, Entry, Extras, guid_of, to_json};
use super::settings::{Config, Mode};
use crate::registry::api::{Metadata, Reference, or_default};
use crate::registry::names::{self, DEFAULT_CONTEXT};

const HIGHEST_ID_SUBJECT: &str = "__weir_highest_id";
const HIGHEST_ID_FORMAT: i32 = 1;
const TENANT: &str = "default";

/// The meaning of a record's key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Key {
    Schema(Arc<str>, i32),
    DeleteSubject(Arc<str>),
    ClearSubject(Arc<str>),
    Config(Arc<str>),
    Mode(Arc<str>),
    Context(Arc<str>),
    HighestId(Arc<str>),
    /// A barrier or an association of another registry.
    Unused,
}

/// The meaning of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fact {
    Schema(Entry),
    /// Soft-deletes the versions up to this one.
    DeleteSubject(Arc<str>, i32),
    /// Forgets the soft-deleted versions of a scope.
    ClearSubject(Arc<str>),
    Config(Arc<str>, Box<Config>),
    Mode(Arc<str>, Mode),
    Context(Arc<str>),
    HighestId(Arc<str>, i32),
    Tombstone(Key),
}

/// A record that was read, or is to be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) fact: Fact,
    /// The bytes of its key, if another registry spells it differently.
    pub(crate) spelling: Option<Bytes>,
    /// Whether Redpanda wrote it, whose nodes race for a version and leave the loser's record in the log.
    pub(crate) may_have_lost: bool,
}

impl From<Fact> for Record {
    fn from(fact: Fact) -> Self {
        Self { fact, spelling: None, may_have_lost: false }
    }
}

impl Record {
    /// Returns `None` for bytes that no registry has written.
    pub(crate) fn decode(key_bytes: &[u8], value: Option<&[u8]>, timestamp_ms: i64) -> Option<Self> {
        let fields: KeyFields<'_> = from_slice(key_bytes).ok()?;
        let key = fields.key()?;
        let gets_tombstone = matches!(key, Key::Schema(..) | Key::Config(_) | Key::Mode(_) | Key::Context(_));
        let spelling = (gets_tombstone && key.encode() != key_bytes).then(|| Bytes::copy_from_slice(key_bytes));
        let fact = match value.filter(|value| !value.is_empty()) {
            Some(value) => Fact::decode(key, value, timestamp_ms)?,
            None => Fact::Tombstone(key),
        };
        Some(Self { fact, spelling, may_have_lost: fields.seq.is_some() })
    }

    /// Its key and its value.
    pub(crate) fn encode(&self) -> (Bytes, Option<Bytes>) {
        (self.spelling.clone().unwrap_or_else(|| self.fact.key().encode().into()), self.fact.encode().map(Bytes::from))
    }
}

#[derive(Deserialize)]
struct KeyFields<'a> {
    #[serde(borrow)]
    keytype: Cow<'a, str>,
    subject: Option<String>,
    version: Option<i32>,
    context: Option<String>,
    seq: Option<i64>,
}

impl KeyFields<'_> {
    fn key(&self) -> Option<Key> {
        let name: Arc<str> = names::qualify(DEFAULT_CONTEXT, self.subject.as_deref().unwrap_or_default()).into();
        Some(match &*self.keytype {
            "SCHEMA" if self.subject.is_some() => Key::Schema(name, self.version.filter(|version| *version >= 0)?),
            "DELETE_SUBJECT" => Key::DeleteSubject(name),
            "CLEAR_SUBJECT" => Key::ClearSubject(name),
            "CONFIG" => Key::Config(name),
            "MODE" => Key::Mode(name),
            "CONTEXT" => Key::Context(names::context_named(self.context.as_ref()?).into()),
            "NOOP" if names::split(&name).1 == HIGHEST_ID_SUBJECT => Key::HighestId(names::context_of(&name).into()),
            "NOOP" | "ASSOC" => Key::Unused,
            _ => return None,
        })
    }
}

impl Key {
    fn encode(&self) -> Vec<u8> {
        let of = |keytype, scope: &str| format!(r#"{{"keytype":"{keytype}","subject":{},"magic":0}}"#, or_null(scope));
        let text = match self {
            Self::Schema(subject, version) => {
                format!(r#"{{"keytype":"SCHEMA","subject":{},"version":{version},"magic":1}}"#, json!(subject))
            }
            Self::DeleteSubject(subject) => of("DELETE_SUBJECT", subject),
            Self::ClearSubject(scope) => of("CLEAR_SUBJECT", scope),
            Self::Config(scope) => of("CONFIG", scope),
            Self::Mode(scope) => of("MODE", scope),
            Self::Context(context) => {
                format!(r#"{{"keytype":"CONTEXT","tenant":"{TENANT}","context":{},"magic":0}}"#, json!(context))
            }
            Self::HighestId(context) => of("NOOP", &names::qualify(context, HIGHEST_ID_SUBJECT)),
            Self::Unused => r#"{"keytype":"NOOP","magic":0}"#.to_owned(),
        };
        text.into_bytes()
    }
}

fn or_null(scope: &str) -> Value {
    if scope == names::GLOBAL { Value::Null } else { scope.into() }
}

impl Fact {
    pub(crate) fn key(&self) -> Key {
        match self {
            Self::Schema(entry) => Key::Schema(entry.subject.clone(), entry.version),
            Self::DeleteSubject(subject, _) => Key::DeleteSubject(subject.clone()),
            Self::ClearSubject(scope) => Key::ClearSubject(scope.clone()),
            Self::Config(scope, _) => Key::Config(scope.clone()),
            Self::Mode(scope, _) => Key::Mode(scope.clone()),
            Self::Context(context) => Key::Context(context.clone()),
            Self::HighestId(context, _) => Key::HighestId(context.clone()),
            Self::Tombstone(key) => key.clone(),
        }
    }

    fn decode(key: Key, value: &[u8], timestamp_ms: i64) -> Option<Self> {
        let fields = || from_slice::<SmallValue>(value).ok();
        Some(match key {
            Key::Schema(subject, version) => {
                let value: SchemaValue = from_slice(value).ok()?;
                let (id, is_deleted) = (value.id, value.deleted);
                Self::Schema(Entry { subject, version, id, timestamp_ms, is_deleted, content: value.content()?.into() })
            }
            Key::DeleteSubject(subject) => Self::DeleteSubject(subject, fields()?.version?),
            Key::ClearSubject(scope) => Self::ClearSubject(scope),
            Key::Config(scope) => Self::Config(scope, from_slice(value).ok()?),
            Key::Mode(scope) => Self::Mode(scope, fields()?.mode?),
            Key::Context(context) => Self::Context(context),
            // A later format may add fields, and keeps this one.
            Key::HighestId(context) => Self::HighestId(context, fields()?.highest_id?),
            Key::Unused => Self::Tombstone(Key::Unused),
        })
    }

    fn encode(&self) -> Option<Vec<u8>> {
        Some(match self {
            Self::Schema(entry) => to_json(&SchemaValue::of(entry)),
            Self::DeleteSubject(subject, version) => to_json(&json!({"subject": subject, "version": version})),
            Self::ClearSubject(scope) => to_json(&json!({"subject": or_null(scope)})),
            Self::Config(scope, config) => to_json(&Scoped { subject: scope, value: config }),
            Self::Mode(scope, mode) => to_json(&Scoped { subject: scope, value: json!({"mode": mode}) }),
            Self::Context(context) => to_json(&json!({"tenant": TENANT, "context": context})),
            Self::HighestId(_, id) => to_json(&json!({"format": HIGHEST_ID_FORMAT, "highestId": id})),
            Self::Tombstone(_) => return None,
        })
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SmallValue {
    version: Option<i32>,
    mode: Option<Mode>,
    highest_id: Option<i32>,
}

#[derive(Serialize)]
struct Scoped<'a, T> {
    #[serde(skip_serializing_if = "str::is_empty")]
    subject: &'a str,
    #[serde(flatten)]
    value: T,
}

/// The value of a SCHEMA record. Subject and version are read from the key.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SchemaValue {
    #[serde(skip_deserializing)]
    subject: String,
    #[serde(skip_deserializing)]
    version: i32,
    id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<String>,
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<Metadata>,
    #[serde(default, deserialize_with = "tree::optional", skip_serializing_if = "Option::is_none")]
    rule_set: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    md5: Option<String>,
    schema: String,
    #[serde(default, deserialize_with = "or_default")]
    deleted: bool,
}

impl SchemaValue {
    fn of(entry: &Entry) -> Self {
        let Content { format, text, guid, .. } = &*entry.content;
        let Extras { references, metadata, rule_set } = entry.content.extras().clone();
        Self {
            subject: entry.subject.to_string(),
            version: entry.version,
            id: entry.id,
            schema_type: (*format != Format::Avro).then(|| format.name().to_owned()),
            references,
            metadata,
            rule_set,
            md5: (*guid != guid_of(text, entry.content.extras())).then(|| BASE64_STANDARD.encode(guid)),
            schema: text.to_string(),
            deleted: entry.is_deleted,
        }
    }

    fn content(self) -> Option<Content> {
        let Self { schema_type, references, metadata, rule_set, md5, schema, .. } = self;
        let format = schema_type.map_or(Some(Format::Avro), |name| Format::from_name(&name))?;
        let from_base64 = |text: &str| Uuid::from_slice(&BASE64_STANDARD.decode(text).ok()?).ok();
        let guid = md5.and_then(|text| Uuid::try_parse(&text).ok().or_else(|| from_base64(&text)));
        Some(Content::new(format, schema, Extras { references, metadata, rule_set }, guid))
    }
}

/// The id that an unreadable SCHEMA record has taken, such as one of a format that Weir lacks. No other schema may get it.
pub(crate) fn taken_id(key: &[u8], value: &[u8]) -> Option<Record> {
    #[derive(Deserialize)]
    struct OnlyId {
        id: i32,
    }
    let Key::Schema(subject, _) = from_slice::<KeyFields<'_>>(key).ok()?.key()? else { return None };
    Some(Fact::HighestId(names::context_of(&subject).into(), from_slice::<OnlyId>(value).ok()?.id).into())
}
