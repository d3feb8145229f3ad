//! The properties of a Kafka client or tool: those of a file, and over them those of the command line.
//!
//! They hold passwords, so they have no `Debug`, and no error quotes a line or more of a value than one plain word.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use weir_config::properties;
use weir_protocol::ordered::Ordered;

use crate::error::{CommandError, Failure};
use crate::output::remark;

/// Keys whose values decide who connects, and how.
const SECURITY: [&str; 3] = ["security.", "ssl.", "sasl."];

/// Values by their keys.
#[derive(Clone, Default)]
pub struct Properties {
    values: BTreeMap<String, String>,
    /// The file, if all values are from it.
    file: Option<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Wrong(String);

impl Failure for Wrong {}

impl Properties {
    /// Reads a file, which may be a pipe. Tells of lines that have no effect.
    pub fn read(path: &Path) -> Result<Self, CommandError> {
        let mut read = Self { values: BTreeMap::new(), file: Some(path.to_owned()) };
        for passed_over in read.add_lines(&super::read(path)?)? {
            remark(&format!("{}: {passed_over}", path.display()));
        }
        Ok(read)
    }

    /// Adds the settings of a file. Returns a sentence for each line that is passed over.
    fn add_lines(&mut self, bytes: &[u8]) -> Result<Vec<String>, CommandError> {
        let mut passed_over = Vec::new();
        for property in properties::parse(bytes).map_err(|error| self.wrong(error))? {
            let (line, key) = (property.line, property.key);
            match property.value {
                _ if !property.is_separated && !key.contains('.') && !matches!(&*key, "acks" | "retries") => {
                    passed_over.push(format!("line {line} is not NAME=VALUE, and has no effect"));
                }
                Some(value) => drop(self.values.insert(key, value)),
                None if SECURITY.iter().any(|prefix| key.starts_with(prefix)) => {
                    return Err(self.wrong(format!("line {line} is not in UTF-8: save the file in that encoding")));
                }
                None => passed_over.push(format!("line {line} is not in UTF-8, and has no effect")),
            }
        }
        Ok(passed_over)
    }

    /// The properties of a file, if one is named, and over them the `NAME=VALUE` of each pair.
    pub fn of(file: Option<&Path>, pairs: &[String]) -> Result<Self, CommandError> {
        Ok(file.map(Self::read).transpose()?.unwrap_or_default().with(pairs))
    }

    /// These properties, and over them the `NAME=VALUE` of each pair. A name alone has an empty value, as in Kafka.
    pub fn with(mut self, pairs: &[String]) -> Self {
        for pair in pairs {
            let (key, value) = pair.split_once('=').unwrap_or_else(|| {
                remark("a property on the command line has no value: write NAME=VALUE");
                (pair, "")
            });
            self.values.insert(key.trim().to_owned(), value.to_owned());
            self.file = None;
        }
        self
    }

    /// The properties whose keys begin with `prefix`, without it.
    pub(super) fn below(&self, prefix: &str) -> Self {
        let values =
            self.values.iter().filter_map(|(key, value)| Some((key.strip_prefix(prefix)?.to_owned(), value.clone())));
        Self { values: values.into_map(), file: self.file.clone() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The value as it was written.
    pub fn exact(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    /// The value without blanks at its ends, unless it is empty.
    pub fn value(&self, key: &str) -> Option<&str> {
        self.exact(key).map(str::trim).filter(|value| !value.is_empty())
    }

    /// Whether the value is `true`, if the key is set.
    pub fn flag(&self, key: &str) -> Option<bool> {
        self.exact(key).map(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// A whole number.
    pub fn number<T: FromStr>(&self, key: &str) -> Result<Option<T>, CommandError> {
        self.value(key).map(|value| value.parse().map_err(|_| self.invalid(key, "a whole number"))).transpose()
    }

    /// A number of milliseconds. Kafka's "for ever", the largest number, is cut to what a clock can add.
    pub fn duration(&self, key: &str) -> Result<Option<Duration>, CommandError> {
        Ok(self.number(key)?.map(|ms: u64| Duration::from_millis(ms.min(u32::MAX.into()))))
    }

    /// The meaning of a value that is one of some words, in any case.
    pub fn choice<T: Copy>(&self, key: &str, choices: &[(&str, T)]) -> Result<Option<T>, CommandError> {
        let Some(value) = self.value(key) else { return Ok(None) };
        let chosen = choices.iter().find(|(word, _)| word.eq_ignore_ascii_case(value));
        let words = || choices.iter().map(|(word, _)| *word).collect::<Vec<_>>().join(", ");
        chosen.map(|(_, meaning)| Some(*meaning)).ok_or_else(|| self.invalid(key, &format!("one of {}", words())))
    }

    /// The error for a value that is not what is `expected`. A stray backslash may have joined a secret line to it.
    pub fn invalid(&self, key: &str, expected: &str) -> CommandError {
        let is_word = |value: &&str| value.chars().all(|it| it.is_ascii_alphanumeric() || "-_\"'".contains(it));
        let shown = self.value(key).filter(is_word).map_or_else(String::new, |value| format!(", not {value}"));
        self.wrong(format!("{key} must be {expected}{shown}"))
    }

    /// An error about these properties.
    pub fn wrong(&self, reason: impl Display) -> CommandError {
        let place = self.file.as_ref().map_or_else(String::new, |path| format!("{}: ", path.display()));
        Wrong(format!("{place}{reason}")).into()
    }
}

impl Properties {
    /// The properties of a file with this text. For tests.
    pub fn of_text(text: &str) -> Self {
        let mut properties = Self::default();
        properties.add_lines(text.as_bytes()).unwrap();
        properties
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_wins_over_the_file() {
        let read = Properties::of_text("\u{feff}a.b = 1 \r\nc.d=2\r\n\r\n").with(&["c.d= x=y".to_owned()]);
        assert_eq!((read.number("a.b").unwrap(), read.exact("c.d")), (Some(1), Some(" x=y")));
    }

    #[test]
    fn no_line_is_passed_over_without_a_word() {
        let told = Properties::default().add_lines(b"[client]\nacks 1\nclient.id=gr\xfcn\n").unwrap();
        assert_eq!(told, ["line 1 is not NAME=VALUE, and has no effect", "line 3 is not in UTF-8, and has no effect"]);
        let error = Properties::default().add_lines(b"ssl.key.password=gr\xfcn").unwrap_err();
        assert!(error.to_string().starts_with("line 1 is not in UTF-8"), "{error}");
    }

    #[test]
    fn an_error_quotes_one_word_at_most() {
        let error = |text| Properties::of_text(text).choice("a.b", &[("x", ())]).unwrap_err().to_string();
        assert_eq!(error("a.b=TLS"), "a.b must be one of x, not TLS");
        assert_eq!(error("a.b=x\\\nssl.key.password=hunter2"), "a.b must be one of x");
    }
}
