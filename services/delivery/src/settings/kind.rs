//! The kinds of targets, and the options that choose one.

use serde::{Deserialize, Serialize};

use super::{Flag, Section, Takes};

pub(super) const SECTION: Section = Section {
    heading: "Target",
    flags: &[
        Flag::new("table", Takes::Nothing, &[Kind::Table], "An Iceberg table, exactly once").fixed(),
        Flag::new("files", Takes::Nothing, &[Kind::Files], "Files of JSON lines, CSV or Parquet, exactly once").fixed(),
        Flag::new("to-topic", Takes::One("TOPIC"), &[Kind::Topic], "Another topic, exactly once").fixed(),
        Flag::new("http", Takes::Address, &[Kind::Http], "Post batches to this endpoint").steering(),
        Flag::new("lambda", Takes::One("FUNCTION"), &[Kind::Lambda], "Invoke the function of this name or ARN")
            .steering(),
        Flag::new("opensearch", Takes::Address, &[Kind::Search], "Index in OpenSearch or Elasticsearch").steering(),
    ],
};

/// A kind of target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// An Iceberg table.
    Table,
    /// Files in a bucket or a folder.
    Files,
    /// Another topic.
    #[serde(rename = "to-topic")]
    Topic,
    /// An HTTP endpoint.
    Http,
    /// A function behind Lambda's Invoke API.
    Lambda,
    /// An index of OpenSearch or Elasticsearch.
    #[serde(rename = "opensearch")]
    Search,
}

impl Kind {
    /// Every kind.
    pub const ALL: &[Self] = &[Self::Table, Self::Files, Self::Topic, Self::Http, Self::Lambda, Self::Search];

    /// Returns its name, which is also that of the option that chooses it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Table => "table",
            Self::Files => "files",
            Self::Topic => "to-topic",
            Self::Http => "http",
            Self::Lambda => "lambda",
            Self::Search => "opensearch",
        }
    }
}
