//! Two schemas line by line, and whether each reads the records of the other, whatever the level of their subject is.

use std::fmt::Display;
use std::sync::Arc;

use serde::Serialize;
use serde_json::Value;
use weir_schema::{Policy, Schema};

use super::layout::readable;
use super::line_diff::changes;

/// One of the two schemas. It is printed as Weir stores it, so blanks and comments are no difference.
pub struct Side {
    schema: Arc<Schema>,
    parts: Vec<String>,
}

impl Side {
    /// A schema with its references.
    pub fn new(schema: Arc<Schema>, references: &[impl Display]) -> Self {
        let mut parts = vec![readable(&schema.text())];
        parts.extend(references.iter().map(|it| format!("reference {it}")));
        Self { schema, parts }
    }

    /// Has the annotations compared too.
    pub fn annotated(mut self, metadata: Option<&Value>, rule_set: Option<&Value>) -> Self {
        self.parts.extend(metadata.map(|it| format!("metadata {it:#}")));
        self.parts.extend(rule_set.map(|it| format!("rule set {it:#}")));
        self
    }

    fn lines(&self) -> Vec<&str> {
        self.parts.iter().flat_map(|part| part.lines()).collect()
    }

    fn faults_as_reader_of(&self, writer: &Self) -> Vec<String> {
        self.schema.incompatibilities(&writer.schema, Policy::Strict).iter().map(ToString::to_string).collect()
    }
}

/// The outcome of a comparison.
#[derive(Debug, Serialize)]
pub struct Difference {
    /// The changed lines, marked with `-` and `+`, among their neighbours. Empty if the schemas are the same.
    pub lines: Vec<String>,
    /// The reasons why the new schema cannot read old records.
    pub breaks_backward: Vec<String>,
    /// The reasons why the old schema cannot read new records.
    pub breaks_forward: Vec<String>,
    /// Warnings that the compatibility check does not cover, such as a changed scale of a decimal.
    pub warnings: Vec<String>,
}

impl Difference {
    /// Compares two schemas.
    pub fn between(old: &Side, new: &Side) -> Self {
        Self {
            lines: changes(&old.lines(), &new.lines()),
            breaks_backward: new.faults_as_reader_of(old),
            breaks_forward: old.faults_as_reader_of(new),
            warnings: new.schema.warnings(Some(&old.schema)),
        }
    }
}
