//! A schema as a word of the command line: `latest`, `3`, `id:7`, or a file.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_admin::text::shell::quoted;
use weir_schema::Schema;
use weir_schema::frame::SchemaId;

use super::{Definition, FileOptions, Registry, RegistryError, Stored, code};
use crate::error::{CommandError, Failure};

/// A version of a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    Latest,
    Number(i32),
}

/// A schema, given a subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaChoice {
    Version(Version),
    Id(i32),
    File(PathBuf),
}

#[derive(Debug, thiserror::Error)]
enum ChoiceError {
    #[error("there is no subject {subject}{}", did_you_mean(.nearest))]
    UnknownSubject { subject: String, nearest: Vec<String> },
    #[error("the schema for {subject} is not valid: {reason}")]
    Invalid { subject: String, reason: String },
}

impl Failure for ChoiceError {
    fn hint(&self) -> Option<String> {
        let Self::UnknownSubject { subject, .. } = self else { return None };
        Some(format!("`weir schema list` shows what there is, `weir schema register {} FILE` adds it", quoted(subject)))
    }
}

impl FromStr for Version {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.parse() {
            Ok(number @ 1..) => Ok(Self::Number(number)),
            _ if text == "latest" => Ok(Self::Latest),
            _ => Err("write latest, or a number from 1 on"),
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Latest => f.write_str("latest"),
            Self::Number(number) => number.fmt(f),
        }
    }
}

impl FromStr for SchemaChoice {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if let Some(id) = text.strip_prefix("id:") {
            id.parse().map(Self::Id).map_err(|_| "write a number after id:")
        } else if text == "latest" || text.bytes().all(|byte| byte.is_ascii_digit()) {
            text.parse().map(Self::Version)
        } else {
            Ok(Self::File(text.into()))
        }
    }
}

impl Registry {
    /// The schema that the user means. That of a file has no id.
    pub async fn chosen(
        &self,
        subject: &str,
        choice: &SchemaChoice,
        file: &FileOptions,
    ) -> Result<Stored, CommandError> {
        match choice {
            SchemaChoice::Version(version) => self.chosen_version(subject, *version).await,
            SchemaChoice::Id(id) => self
                .by_id(SchemaId::Number(*id), Some(subject))
                .await
                .map_err(|error| error.at(format!("get schema {id}"))),
            SchemaChoice::File(path) => {
                Ok(Stored { definition: file.read(self, subject, path).await?, ..Stored::default() })
            }
        }
    }

    pub async fn chosen_version(&self, subject: &str, version: Version) -> Result<Stored, CommandError> {
        match self.version(subject, version).await {
            Ok(stored) => Ok(stored),
            Err(error) => Err(self.explain(error, &format!("get version {version} of"), subject).await),
        }
    }

    /// The failure of `doing` something with a subject. For an unknown one, it names those that come close.
    pub async fn explain(&self, error: RegistryError, doing: &str, subject: &str) -> CommandError {
        if error.code() != Some(code::NO_SUBJECT) {
            return error.at(format!("{doing} {subject}"));
        }
        let known = self.subjects(false).await.unwrap_or_default();
        let nearest = match known.get(&format!("{subject}-value")) {
            Some(of_topic) => vec![of_topic.clone()],
            None => nearest(subject, known.iter().map(String::as_str)),
        };
        ChoiceError::UnknownSubject { subject: subject.to_owned(), nearest }.into()
    }

    /// Fetches the references of a schema, and parses it.
    pub async fn parsed(&self, subject: &str, definition: &Definition) -> Result<Schema, CommandError> {
        let references = self.references(subject, definition).await;
        let references = references.map_err(|error| error.at(format!("get the references of {subject}")))?;
        let parsed = references.parse(subject, definition);
        parsed.map_err(|error| ChoiceError::Invalid { subject: subject.to_owned(), reason: error.0 }.into())
    }
}
