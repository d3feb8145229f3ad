//! The outcome of a command that deletes several things by name, and goes on after a failure.

use serde::Serialize;

use crate::error::CommandError;
use crate::output::{self, Format};

/// Names that were deleted, names that were not there, and failures.
#[derive(Debug)]
pub struct Deletions {
    /// The word for one of the things, such as `topic`.
    kind: &'static str,
    done: Vec<Deleted>,
    failures: Vec<CommandError>,
}

#[derive(Debug, Serialize)]
struct Deleted {
    name: String,
    /// False if it was not there.
    deleted: bool,
}

impl Deletions {
    pub fn of(kind: &'static str) -> Self {
        Self { kind, done: Vec::new(), failures: Vec::new() }
    }

    pub fn deleted(&mut self, name: String) {
        self.done.push(Deleted { name, deleted: true });
    }

    /// Notes a name that did not exist, where that is no failure.
    pub fn absent(&mut self, name: String) {
        self.done.push(Deleted { name, deleted: false });
    }

    pub fn failed(&mut self, error: CommandError) {
        self.failures.push(error);
    }

    /// Prints what was done, and returns the failures.
    pub fn report(self, format: Format) -> Result<(), CommandError> {
        match format {
            Format::Json => output::print_json(&self.done)?,
            Format::Table => {
                for it in self.done {
                    let what = if it.deleted { "deleted" } else { "there was no" };
                    output::print(&format!("{what} {} {}", self.kind, it.name))?;
                }
            }
        }
        CommandError::all(self.failures)
    }
}
