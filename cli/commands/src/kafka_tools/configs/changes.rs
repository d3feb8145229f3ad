//! The options of `kafka-configs` that say what changes.
//!
//! A password with a comma or a line break falls into pieces, and a piece then looks like the name of a setting. So an
//! error names no setting while a secret is among them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use clap::Args;
use weir_protocol::ordered::Ordered;

use super::super::{ToolError, connection};
use super::credentials;
use crate::error::CommandError;

/// Parts of the names of settings whose values are secret.
const SECRETS: [&str; 6] = ["passw", "secret", "jaas", "scram-", "keystore.key", "credentials"];

const FORM: &str = "Invalid entity config: all configs to be added must be in the format \"key=val\" or  \
                    \"key=[val1,val2]\" to group values which contain commas.";

/// The options as clap reads them.
#[derive(Debug, Args)]
pub(super) struct ChangeOptions {
    /// Settings to make, with commas between; a value with commas stands in brackets, such as
    /// `SCRAM-SHA-512=[iterations=8192,password=...]`.
    #[arg(long, value_name = "NAME=VALUE,...")]
    add_config: Option<String>,
    /// A properties file with settings to make.
    #[arg(long, value_name = "FILE", conflicts_with = "add_config")]
    add_config_file: Option<PathBuf>,
    /// Settings to remove, with commas between.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    delete_config: Vec<String>,
}

/// The settings to make and to remove. It has no `Debug`, as values may be passwords.
pub(super) struct Changes {
    pub(super) added: BTreeMap<String, String>,
    pub(super) deleted: BTreeSet<String>,
}

impl ChangeOptions {
    pub(super) fn changes(&self) -> Result<Changes, CommandError> {
        let added = match (&self.add_config, &self.add_config_file) {
            (Some(text), _) => pairs(text)?,
            (None, Some(path)) => pairs_in(path)?,
            (None, None) if self.delete_config.is_empty() => {
                let missing = "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter";
                return Err(ToolError(missing.to_owned()).into());
            }
            (None, None) => BTreeMap::new(),
        };
        let changes =
            Changes { added, deleted: self.delete_config.iter().map(|name| name.trim().to_owned()).into_set() };
        if let Some(names) = changes.unexpected(is_name) {
            return Err(ToolError(format!("Invalid character found for config key: {names}")).into());
        }
        Ok(changes)
    }
}

impl Changes {
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.added.keys().chain(&self.deleted).map(String::as_str)
    }

    pub(super) fn has_secret(&self) -> bool {
        self.names().chain(self.added.values().map(String::as_str)).any(names_secret)
    }

    /// The names that are not expected, as an error may show them; `None` if there are none.
    pub(super) fn unexpected(&self, is_expected: impl Fn(&str) -> bool) -> Option<String> {
        let unexpected: Vec<_> = self.names().filter(|name| !is_expected(name)).collect();
        // A comma in a password splits it into what look like further settings. A single setting cannot be such a
        // piece.
        let is_whole = self.names().count() == 1 && self.names().all(is_name);
        match unexpected[..] {
            [] => None,
            _ if self.has_secret() && !is_whole => Some("[hidden] (a value with a comma needs brackets)".to_owned()),
            _ => Some(unexpected.join(",")),
        }
    }
}

fn is_name(text: &str) -> bool {
    text.chars().all(|letter| letter.is_ascii_alphanumeric() || "$._-".contains(letter))
}

fn names_secret(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    SECRETS.iter().any(|part| text.contains(part))
}

/// The settings in a value of `--add-config`.
fn pairs(text: &str) -> Result<BTreeMap<String, String>, ToolError> {
    let mut is_inside = false;
    let parts = text.split_terminator(|letter| {
        is_inside = (is_inside || letter == '[') && letter != ']';
        letter == ',' && !is_inside
    });
    let pair = |part: &str| {
        let (name, value) = part.split_once('=').ok_or_else(|| ToolError(FORM.to_owned()))?;
        let name = name.trim();
        // The brackets inside a credential are part of its password.
        let value =
            if credentials::mechanism(name).is_some() { value.to_owned() } else { value.replace(['[', ']'], "") };
        Ok((name.to_owned(), value.trim().to_owned()))
    };
    parts.map(pair).collect()
}

fn pairs_in(path: &Path) -> Result<BTreeMap<String, String>, CommandError> {
    let properties = connection::read(path)?;
    let has_secret = properties.iter().any(|it| names_secret(&it.key) || it.value.as_deref().is_some_and(names_secret));
    let mut pairs = BTreeMap::new();
    for property in properties {
        let wrong = |what| ToolError(format!("{}, line {}: {what}", path.display(), property.line));
        if has_secret && !property.is_separated {
            return Err(
                wrong("expected NAME=VALUE; a value that goes on needs a backslash at the end of its line").into()
            );
        }
        let value = property.value.ok_or_else(|| wrong("the value is not in UTF-8"))?;
        pairs.insert(property.key, value);
    }
    Ok(pairs)
}

#[cfg(test)]
mod tests {
    use super::super::Arguments;
    use super::*;

    fn changes(line: &str) -> Result<Changes, CommandError> {
        Arguments::of_line(&format!("--alter --topic t {line}")).changes.changes()
    }

    #[test]
    fn a_value_in_brackets_has_commas() {
        let expected =
            BTreeMap::from([("a", "1"), ("b", "c,d")].map(|(name, value)| (name.to_owned(), value.to_owned())));
        let typed = changes("--add-config a=0,b=[c,d],a=1, --delete-config e,f").unwrap();
        assert_eq!(typed.names().collect::<Vec<_>>(), ["a", "b", "e", "f"]);
        assert_eq!(typed.added, expected);
        assert!(changes("--add-config a").is_err() && changes("--force").is_err());
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "# later\na=1\nb=c,d\n").unwrap();
        assert_eq!(changes(&format!("--add-config-file {}", file.path().display())).unwrap().added, expected);
    }
}
