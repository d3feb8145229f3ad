//! The trait by which a broker has records checked against their schemas. A service implements it, so that neither
//! imports the other.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use weir_protocol::records::Screen;

/// Checks records in two stages: a quick one that can only pass them, and one that may wait and gives reasons.
pub trait Validator: Send + Sync + 'static {
    /// The quick check of one batch's records, for a network thread. A record that it does not pass may still be valid.
    fn screen<'a>(&'a self, topic: &'a str, rules: &'a [Rule]) -> Box<Screen<'a>>;

    /// Finds all invalid records of a batch, on other threads. Dropping the future ends the work.
    fn judge(&self, case: Case) -> BoxFuture<'static, Result<Findings, NoVerdict>>;
}

/// What a topic demands of the keys or of the values of its records. A null passes every rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// The field that must name a schema.
    pub field: Field,
    /// The subject that must have that schema.
    pub strategy: NameStrategy,
    /// The context of the subject, without its leading dot; empty for the default context.
    pub context: String,
    /// Whether the payload must decode, too.
    pub decodes: bool,
    /// Set if the field has no id, and must be a value of this `SUBJECT[:VERSION][#MESSAGE]`. The three above do not apply then.
    pub bare_subject: Option<String>,
}

/// A field of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl Field {
    /// Its name in subjects and settings.
    pub fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }
}

/// The way in which serializers name a schema's subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameStrategy {
    /// `TOPIC-key` or `TOPIC-value`.
    Topic,
    /// The full name of the record or message.
    Record,
    /// The topic, a hyphen and that name.
    TopicRecord,
}

/// A batch to judge.
#[derive(Debug)]
pub struct Case {
    /// Its topic.
    pub topic: Arc<str>,
    /// At most one rule for each field.
    pub rules: Vec<Rule>,
    /// The batch. A log has checked its format and its decompressed size.
    pub batch: Bytes,
    /// Whether a producer waits for the verdict.
    pub is_awaited: bool,
}

/// The invalid records of a batch. Each counts once, for its first fault.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// The index in the batch and the reason, for the first of them. No reason quotes a payload.
    pub named: Vec<(i32, String)>,
    /// The subject that the very first was checked against.
    pub subject: String,
    /// Records that name no schema of their subject.
    pub bad_ids: u64,
    /// Records whose payload does not fit its schema.
    pub bad_payloads: u64,
}

/// The reason why a batch cannot be judged at the moment.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NoVerdict(pub String);
