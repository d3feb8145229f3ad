//! The schema registry as deliveries see it, and the subjects that belong to a topic.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use weir_client::host::Caller;
use weir_schema::Schema;
use weir_schema::frame::SchemaId;
use weir_table::entry::Part;

use crate::settings::ANY_SUBJECT;

/// The registry of the node. It answers by the rights of a delivery's owner.
pub trait Schemas: Send + Sync + 'static {
    /// The schema with `id`. With `needs_versions`, the answer has all versions of its subject.
    fn find<'a>(
        &'a self,
        owner: &'a dyn Caller,
        id: SchemaId,
        subjects: &'a Subjects,
        needs_versions: bool,
    ) -> BoxFuture<'a, Result<Found, SchemaError>>;

    /// The versions of the topic's subjects that the owner may read. Empty if none of [`Subjects::own`] has one.
    fn of_topic<'a>(
        &'a self,
        owner: &'a dyn Caller,
        subjects: &'a Subjects,
    ) -> BoxFuture<'a, Result<Vec<Arc<Schema>>, SchemaError>>;

    /// The latest version of the subject of a topic's values.
    fn latest<'a>(&'a self, owner: &'a dyn Caller, topic: &'a str) -> BoxFuture<'a, Result<Arc<Schema>, SchemaError>>;
}

/// The reason why there is no schema.
pub enum SchemaError {
    /// The registry is current, and has no such schema. The record is bad.
    Unknown(String),
    /// The owner may not read it. The delivery waits.
    Denied(String),
    /// The registry cannot tell now. The delivery waits.
    Away(String),
}

/// A registered schema.
pub struct Found {
    /// The schema.
    pub schema: Arc<Schema>,
    /// The closest tie of any of its subjects.
    pub tie: Tie,
    /// The versions of that subject, if they were requested.
    pub versions: Vec<Arc<Schema>>,
    /// The reason why the owner may not read it. It must not be used then.
    pub denial: Option<String>,
}

/// The relation of a subject to the keys or values of a topic, from the loosest to the closest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tie {
    /// It has none.
    Foreign,
    /// It may serve any topic, as with `RecordNameStrategy`, or it belongs to the topic's other part.
    Shared,
    /// It serves the topic, for keys or for values: `TopicRecordNameStrategy`, or a reference of an own subject.
    Topic,
    /// The delivery accepts it among all subjects.
    Accepted,
    /// It is one of [`Subjects::own`].
    Own,
}

/// The subjects whose schemas may decode the keys or the values of a topic.
pub struct Subjects {
    /// `TOPIC-key` or `TOPIC-value`, and then the subjects that the user has named.
    pub own: Vec<String>,
    /// The topic.
    pub topic: String,
    part: Part,
    takes_any: bool,
}

impl Subjects {
    pub(crate) fn new(topic: &str, part: Part, named: &[String], takes_any: bool) -> Self {
        let named = named.iter().filter(|subject| *subject != ANY_SUBJECT && !subject.ends_with(other_suffix(part)));
        let own = [format!("{topic}-{part}")].into_iter().chain(named.cloned()).collect();
        Self { own, topic: topic.to_owned(), part, takes_any }
    }

    /// The name of the record, if `subject` has the form of `TopicRecordNameStrategy` for this topic.
    pub fn record_in<'a>(&self, subject: &'a str) -> Option<&'a str> {
        subject.strip_prefix(&self.topic)?.strip_prefix('-')
    }

    /// The tie of a subject that is not among the own ones. Its name has no context.
    pub fn tie(&self, subject: &str, schema: &Schema, is_referenced: bool) -> Tie {
        let has_record = |name| schema.message_named(name).is_some();
        let is_for_other_part = subject.ends_with(other_suffix(self.part));
        if self.takes_any && !(self.part == Part::Key && is_for_other_part) {
            Tie::Accepted
        } else if is_referenced || self.record_in(subject).is_some_and(has_record) {
            Tie::Topic
        } else if self.takes_any || has_record(subject) || matches!(self.record_in(subject), Some("key" | "value")) {
            Tie::Shared
        } else {
            Tie::Foreign
        }
    }
}

fn other_suffix(part: Part) -> &'static str {
    if part == Part::Key { "-value" } else { "-key" }
}

#[cfg(test)]
mod tests {
    use weir_schema::{Format, Origin};

    use super::*;

    #[test]
    fn a_subject_is_tied_to_a_topic_by_the_names_that_serializers_give() {
        let text = r#"{"type":"record","name":"shop.Order","fields":[]}"#;
        let schema = Schema::parse(Format::Avro, text, &[], Origin::New).unwrap();
        let names = ["t-shop.Order", "shop.Order", "t-value", "u-shop.Order", "t-2-key", "u-value", "custom"];
        let ties =
            |takes_any| names.map(|name| Subjects::new("t", Part::Key, &[], takes_any).tie(name, &schema, false));
        let [foreign, shared, any] = [Tie::Foreign, Tie::Shared, Tie::Accepted];
        assert_eq!(ties(false), [Tie::Topic, shared, shared, foreign, foreign, foreign, foreign]);
        assert_eq!(ties(true), [any, any, shared, any, any, shared, any]);
        let named = ["u-key", "u-value", "*", "custom"].map(str::to_owned);
        assert_eq!(Subjects::new("t", Part::Key, &named, true).own, ["t-key", "u-key", "custom"]);
    }
}
