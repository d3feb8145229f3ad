//! A place in a file, and an error at that place.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use crate::error::Failure;

/// No valid key has one of these.
pub(super) const SEPARATORS: [char; 3] = [':', '=', ' '];

#[derive(Clone, Debug)]
pub(crate) struct Place {
    pub(super) file: Arc<Path>,
    pub(super) line: usize,
    /// The nearest key around the value; empty at the top of a document.
    pub(super) key: Arc<str>,
}

#[derive(Debug, thiserror::Error)]
#[error("{place}: {problem}")]
pub(crate) struct Mistake {
    place: Place,
    problem: String,
    remedy: String,
}

impl Place {
    pub(crate) fn mistake(&self, problem: &str, remedy: &str) -> Mistake {
        Mistake { place: self.clone(), problem: problem.to_owned(), remedy: remedy.to_owned() }
    }

    pub(crate) fn file_and_line(&self) -> String {
        format!("{}:{}", self.file.display(), self.line)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // In `{password:secret}` the value is a part of the key.
        let key = self.key.split(SEPARATORS).next().unwrap_or_default();
        write!(f, "{}{}{key}", self.file_and_line(), if key.is_empty() { "" } else { ": " })
    }
}

impl Failure for Mistake {
    fn hint(&self) -> Option<String> {
        Some(self.remedy.clone())
    }
}
