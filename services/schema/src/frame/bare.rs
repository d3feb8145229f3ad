//! Keys and values without an id, which a subject describes: plain JSON, or bare Avro or Protobuf.
//!
//! Such a payload does not say which version has written it. So the newest version that it fits counts.

use std::sync::Arc;

use super::FIRST_MESSAGE;
use crate::schema::Schema;
use crate::terms::{BadPayload, Format, JsonStyle};

/// The most versions that a payload is tried with.
pub const MAX_VERSIONS: usize = 16;

/// `SUBJECT[:VERSION][#MESSAGE]`, as a topic's setting or an option has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    /// The subject, with its context if it has one.
    pub subject: String,
    /// The only version that counts; `None` stands for the live ones.
    pub version: Option<i32>,
    /// The full name of a Protobuf message; `None` stands for the first.
    pub message: Option<String>,
}

impl Choice {
    /// Any text names a subject. One that contains `#` needs another `#` at its end.
    pub fn parse(text: &str) -> Self {
        let (rest, message) = text.rsplit_once('#').unwrap_or((text, ""));
        let numbered =
            rest.rsplit_once(':').and_then(|(subject, version)| Some((subject, Some(version.parse().ok()?))));
        let (subject, version) = numbered.unwrap_or((rest, None));
        Self { subject: subject.to_owned(), version, message: (!message.is_empty()).then(|| message.to_owned()) }
    }
}

/// A version of a subject.
#[derive(Debug)]
pub struct Version {
    /// Its number in the subject.
    pub number: i32,
    /// The id of its schema.
    pub id: i32,
    /// Its schema.
    pub schema: Arc<Schema>,
}

/// The versions that a [`Choice`] stands for, the newest first. There is at least one.
#[derive(Debug)]
pub struct Versions {
    subject: String,
    /// Each with the path of its message.
    all: Vec<(Version, Vec<u32>)>,
}

/// The reason why a [`Choice`] stands for no version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NoVersion(pub String);

impl Versions {
    /// Keeps those of `newest_first` that have the chosen message.
    pub fn new(choice: &Choice, newest_first: Vec<Version>) -> Result<Self, NoVersion> {
        let Choice { subject, message, .. } = choice;
        let with_path = |version: Version| {
            let path = message.as_ref().map_or(Some(FIRST_MESSAGE.to_vec()), |name| version.schema.message_named(name));
            Some((version, path?))
        };
        let all: Vec<_> = newest_first.into_iter().take(MAX_VERSIONS).filter_map(with_path).collect();
        match message {
            _ if !all.is_empty() => Ok(Self { subject: subject.clone(), all }),
            Some(name) => Err(NoVersion(format!("no version of {subject} has a message with the full name {name}"))),
            None => Err(NoVersion(format!("{subject} has no version that can be parsed"))),
        }
    }

    /// The name of the subject.
    pub fn subject(&self) -> &str {
        &self.subject
    }

    /// Each version with the path of its message, in the order in which they are tried.
    pub fn all(&self) -> &[(Version, Vec<u32>)] {
        &self.all
    }

    /// The format of each version.
    pub fn formats(&self) -> impl ExactSizeIterator<Item = Format> {
        self.all.iter().map(|(version, _)| version.schema.format())
    }

    /// Checks that `payload` is exactly one value of some version.
    pub fn validate(&self, payload: &[u8]) -> Result<(), BadPayload> {
        self.first(|schema, message| schema.validate(message, payload)).map(drop)
    }

    /// Appends `payload` to `json`, and returns the version that has decoded it. After an error, `json` may have a part.
    pub fn decode(&self, payload: &[u8], style: JsonStyle, json: &mut Vec<u8>) -> Result<&Version, BadPayload> {
        let start = json.len();
        self.first(|schema, message| {
            json.truncate(start);
            schema.decode(message, payload, style, json)
        })
    }

    /// The first version with which `attempt` succeeds, or else the failure with the newest.
    fn first(
        &self,
        mut attempt: impl FnMut(&Schema, &[u32]) -> Result<(), BadPayload>,
    ) -> Result<&Version, BadPayload> {
        let ((newest, message), older) = self.all.split_first().expect("there is a version");
        let Err(cause) = attempt(&newest.schema, message) else { return Ok(newest) };
        let fitting = older.iter().find(|(version, message)| attempt(&version.schema, message).is_ok());
        let nor_older = if older.is_empty() { "" } else { ", nor an older one" };
        fitting.map(|(version, _)| version).ok_or_else(|| {
            BadPayload(format!("does not fit version {} of {}{nor_older}: {cause}", newest.number, self.subject))
        })
    }
}
