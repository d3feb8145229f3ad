//! The subjects in which a topic keeps its schemas, as its `schema.*` keys say.
//!
//! Validation, writers and readers all go by these, because each context of a registry has its own ids. Confluent's and
//! Redpanda's keys count where Weir's own key is not set.

use crate::validator::{Field, NameStrategy};

const CONTEXT: [&str; 2] = ["schema.validation.context", "confluent.schema.validation.context.name"];
const KEY_STRATEGY: [&str; 3] =
    ["schema.validation.key.strategy", "confluent.key.subject.name.strategy", "redpanda.key.subject.name.strategy"];
const VALUE_STRATEGY: [&str; 3] = [
    "schema.validation.value.strategy",
    "confluent.value.subject.name.strategy",
    "redpanda.value.subject.name.strategy",
];

/// The way from a topic's keys or values to their subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Naming {
    /// The keys or the values.
    pub field: Field,
    /// The source of the subject's name.
    pub strategy: NameStrategy,
    /// The context of the subject, without its leading dot; empty for the default context.
    pub context: String,
    /// `SUBJECT[:VERSION][#MESSAGE]` with its context, if the keys or values have no schema id.
    pub bare_subject: Option<String>,
}

impl Naming {
    /// `set` gives the value of a key, if the topic sets it.
    pub fn read(field: Field, set: impl Fn(&'static str) -> Option<String>) -> Self {
        let keys = if field == Field::Key { KEY_STRATEGY } else { VALUE_STRATEGY };
        let strategy = match keys.into_iter().find_map(&set).unwrap_or_default().trim().rsplit('.').next() {
            Some("RecordNameStrategy") => NameStrategy::Record,
            Some("TopicRecordNameStrategy") => NameStrategy::TopicRecord,
            _ => NameStrategy::Topic,
        };
        let context = CONTEXT.into_iter().find_map(&set).filter(|name| name.trim() != "default").unwrap_or_default();
        let context = context.trim().trim_matches(':');
        let context = context.strip_prefix('.').unwrap_or(context).to_owned();
        let naming = Self { field, strategy, context, bare_subject: None };
        let bare = set(if field == Field::Key { "schema.key.subject" } else { "schema.value.subject" });
        let bare = bare.map(|subject| subject.trim().to_owned()).filter(|subject| !subject.is_empty());
        Self { bare_subject: bare.map(|subject| naming.in_context(subject)), ..naming }
    }

    /// Whether the subject depends on the name of the record.
    pub fn needs_name(&self) -> bool {
        self.strategy != NameStrategy::Topic
    }

    /// The subject, with its context. Without the name of the record, it is `TOPIC-key` or `TOPIC-value`.
    pub fn subject(&self, topic: &str, record_name: Option<&str>) -> String {
        self.in_context(match (self.strategy, record_name) {
            (NameStrategy::Topic, _) | (_, None) => [topic, "-", self.field.name()].concat(),
            (NameStrategy::Record, Some(name)) => name.to_owned(),
            (NameStrategy::TopicRecord, Some(name)) => [topic, "-", name].concat(),
        })
    }

    /// `subject` in the topic's context, unless it names a context itself.
    pub fn in_context(&self, subject: String) -> String {
        if self.context.is_empty() || subject.starts_with(":.") {
            return subject;
        }
        [":.", &self.context, ":", &subject].concat()
    }

    /// The subject that a writer has named. If the topic has a context, the subject must be in it.
    pub fn named(&self, subject: &str) -> Result<String, OtherContext> {
        let subject = self.in_context(subject.to_owned());
        if subject.starts_with(&self.in_context(String::new())) {
            return Ok(subject);
        }
        Err(OtherContext { subject, context: self.context.clone() })
    }
}

/// A subject whose ids would mean other schemas in a topic.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{subject:.200} is not in the topic's schema.validation.context .{context}, which has other ids: name a subject of that context"
)]
pub struct OtherContext {
    subject: String,
    context: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_subject_of_a_topic_is_in_its_context() {
        let set = |key: &str| match key {
            "schema.validation.context" => Some(".eu".to_owned()),
            "schema.validation.value.strategy" => Some("TopicRecordNameStrategy".to_owned()),
            "schema.key.subject" => Some("k:2".to_owned()),
            _ => None,
        };
        assert_eq!(Naming::read(Field::Key, set).bare_subject.as_deref(), Some(":.eu:k:2"));
        assert_eq!(Naming::read(Field::Key, set).subject("t", Some("a.B")), ":.eu:t-key");
        let values = Naming::read(Field::Value, set);
        assert_eq!([Some("a.B"), None].map(|name| values.subject("t", name)), [":.eu:t-a.B", ":.eu:t-value"]);
        assert_eq!(["s", ":.eu:s"].map(|name| values.named(name).unwrap()), [":.eu:s"; 2]);
        assert!(values.named(":.:s").is_err() && values.named(":.eu2:s").is_err());
        assert_eq!(Naming::read(Field::Value, |_| None).named(":.us:s").unwrap(), ":.us:s");
    }
}
