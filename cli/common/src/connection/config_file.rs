//! The file of named clusters: `$WEIR_CONTEXTS_FILE`, or `weir/config.toml` in the user's configuration directory
//! (XDG).
//!
//! ```toml
//! current = "prod"
//!
//! [contexts.prod]
//! bootstrap = "a.example:9093,b.example:9093"
//! tls_ca = "/etc/ssl/prod-ca.pem"
//! ```
//!
//! A relative path begins at the file's directory. Keys of a newer release have no effect and are kept when the file is
//! written. The file names the files of secrets and holds none. Still only its owner may read it, and no error quotes a
//! line of it.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use toml_edit::{DocumentMut, Item, Table};
use weir_admin::text::nearest::{did_you_mean, nearest};

use super::Connection;
use crate::error::Failure;

/// The variable that names another file.
const FILE_VARIABLE: &str = "WEIR_CONTEXTS_FILE";

/// The file, or an empty one if there is none.
#[derive(Debug)]
pub struct ConfigFile {
    /// `None` if no variable says where it would be.
    path: Option<PathBuf>,
    text: String,
    config: Config,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Config {
    current: Option<String>,
    contexts: BTreeMap<String, Connection>,
}

/// Why the file is of no use.
#[derive(Debug, thiserror::Error)]
pub enum ConfigFileError {
    /// The system refuses to read it.
    #[error("cannot read {}: {source}", .path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// It is no TOML, or a value has a wrong type.
    #[error("line {line} of {} is wrong: {reason}", .path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The line, counted from one.
        line: usize,
        /// The reason, without the line's text.
        reason: String,
    },
    /// It has no such context.
    #[error("there is no context {name}{}", did_you_mean(.nearest))]
    UnknownContext {
        /// The value that was given.
        name: String,
        /// Contexts with names that come close.
        nearest: Vec<String>,
    },
    /// The system refuses to write it.
    #[error("cannot write {}: {source}", .path.display())]
    Unwritable {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// There is no directory for it.
    #[error("there is no place for the file of contexts: neither {FILE_VARIABLE} nor XDG_CONFIG_HOME nor HOME is set")]
    NoPlace,
}

impl Failure for ConfigFileError {
    fn hint(&self) -> Option<String> {
        match self {
            Self::Invalid { .. } => {
                Some(format!("correct that line; --bootstrap does without the file, {FILE_VARIABLE} names another"))
            }
            Self::UnknownContext { name, .. } => Some(format!(
                "`weir context list` shows what there is, `weir context set {name} --bootstrap HOST:PORT` adds it"
            )),
            _ => None,
        }
    }
}

impl ConfigFile {
    /// Reads the file.
    pub fn read() -> Result<Self, ConfigFileError> {
        let path = path(|name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from));
        let Some(path) = path else { return Ok(Self { path, text: String::new(), config: Config::default() }) };
        let text = match fs::read_to_string(&path) {
            Err(error) if is_absent(&path, &error) => String::new(),
            read => read.map_err(|source| ConfigFileError::Unreadable { path: path.clone(), source })?,
        };
        let mut config = parse(&text, &path)?;
        let directory = path.parent().unwrap_or(Path::new(""));
        for connection in config.contexts.values_mut() {
            *connection = std::mem::take(connection).with_files_in(directory);
        }
        Ok(Self { path: Some(path), text, config })
    }

    /// The name of the context that commands use unless they are told otherwise.
    pub fn current(&self) -> Option<&str> {
        self.config.current.as_deref()
    }

    /// Every context by name.
    pub fn contexts(&self) -> &BTreeMap<String, Connection> {
        &self.config.contexts
    }

    /// The context of this name.
    pub(crate) fn context(&self, name: &str) -> Result<&Connection, ConfigFileError> {
        self.config.contexts.get(name).ok_or_else(|| ConfigFileError::UnknownContext {
            name: name.to_owned(),
            nearest: nearest(name, self.config.contexts.keys().map(String::as_str)),
        })
    }

    /// The current context; one without settings if there is none.
    pub(crate) fn current_context(&self) -> Result<Connection, ConfigFileError> {
        self.current().map_or_else(|| Ok(Connection::default()), |name| self.context(name).cloned())
    }

    /// Makes a context the current one.
    pub fn make_current(&self, name: &str) -> Result<(), ConfigFileError> {
        self.context(name)?;
        self.write(|document| document["current"] = toml_edit::value(name))
    }

    /// Writes a context in place of the one with its name, if there is one.
    pub fn set(&self, name: &str, connection: &Connection) -> Result<(), ConfigFileError> {
        self.write(|document| {
            let contexts = document.entry("contexts").or_insert_with(|| {
                let mut table = Table::new();
                table.set_implicit(true);
                Item::Table(table)
            });
            let context = &mut contexts[name];
            if context.is_none() {
                *context = Item::Table(Table::new());
            }
            for (key, value) in connection.settings() {
                match value {
                    Some(value) => context[key] = value.into(),
                    None => drop(context.as_table_like_mut().and_then(|table| table.remove(key))),
                }
            }
        })
    }

    /// Removes a context. Afterwards there is no current one if it was that.
    pub fn remove(&self, name: &str) -> Result<(), ConfigFileError> {
        self.context(name)?;
        self.write(|document| {
            if let Some(contexts) = document.get_mut("contexts").and_then(Item::as_table_like_mut) {
                contexts.remove(name);
            }
            if self.current() == Some(name) {
                document.remove("current");
            }
        })
    }

    /// Replaces the file by a changed one, at once and for its owner alone.
    fn write(&self, change: impl FnOnce(&mut DocumentMut)) -> Result<(), ConfigFileError> {
        let path = self.path.as_deref().ok_or(ConfigFileError::NoPlace)?;
        let mut document: DocumentMut = self.text.parse().expect("the text was parsed when it was read");
        change(&mut document);
        replace(path, &document.to_string())
            .map_err(|source| ConfigFileError::Unwritable { path: path.to_owned(), source })
    }
}

/// Whether an error means that this user has no such file. The home of a service's user may be no directory
/// (`/dev/null`), or another user's. A file that the user names must be within reach.
fn is_absent(path: &Path, error: &io::Error) -> bool {
    let is_named = std::env::var_os(FILE_VARIABLE).is_some_and(|value| !value.is_empty());
    let is_out_of_reach = || fs::metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied);
    match error.kind() {
        io::ErrorKind::NotFound => true,
        io::ErrorKind::NotADirectory => !is_named,
        io::ErrorKind::PermissionDenied => !is_named && is_out_of_reach(),
        _ => false,
    }
}

/// The path of the file.
fn path(variable: impl Fn(&str) -> Option<PathBuf>) -> Option<PathBuf> {
    let directory = || variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(".config")));
    variable(FILE_VARIABLE).or_else(|| Some(directory()?.join("weir/config.toml")))
}

fn parse(text: &str, path: &Path) -> Result<Config, ConfigFileError> {
    toml_edit::de::from_str(text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
        let line = 1 + before.matches('\n').count();
        ConfigFileError::Invalid { path: path.to_owned(), line, reason: error.message().to_owned() }
    })
}

fn replace(path: &Path, text: &str) -> io::Result<()> {
    // A link stays, and the file that it leads to is replaced.
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let directory = path.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    // Only its owner may read a file that `tempfile` creates.
    let mut new = tempfile::NamedTempFile::new_in(directory)?;
    new.write_all(text.as_bytes())?;
    new.as_file().sync_all()?;
    new.persist(&path)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_lies_where_the_variables_say() {
        let find = |variables: &[(&str, &str)]| {
            path(|name| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| value.into()))
        };
        let found = |text: &str| Some(PathBuf::from(text));
        assert_eq!(find(&[("HOME", "/home/a")]), found("/home/a/.config/weir/config.toml"));
        assert_eq!(find(&[("HOME", "/home/a"), ("XDG_CONFIG_HOME", "/x")]), found("/x/weir/config.toml"));
        assert_eq!(find(&[("HOME", "/home/a"), ("WEIR_CONTEXTS_FILE", "w.toml")]), found("w.toml"));
        assert_eq!(find(&[]), None);
    }

    #[test]
    fn an_error_names_the_line_and_does_not_quote_it() {
        let error = |text: &str| parse(text, Path::new("/c")).unwrap_err().to_string();
        let unclosed = error("[contexts.a]\nbootstrap = \"a:1\"\nsasl_password = \"hunter2\n");
        assert!(unclosed.starts_with("line 3 of /c is wrong: ") && !unclosed.contains("hunter2"), "{unclosed}");
        let address = error("[contexts.a]\nbootstrap = \"nowhere\"\n");
        assert!(address.starts_with("line 2 of /c is wrong: ") && address.contains("host:port"), "{address}");
    }

    #[test]
    fn a_change_keeps_comments_and_the_keys_of_newer_releases() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("new/config.toml");
        let text =
            "# mine\ncurrent = \"a\"\nnewer = 1\n\n[contexts.a]\nbootstrap = \"a:1\" # here\nsasl_newer = \"x\"\n";
        let file = |text: &str| ConfigFile {
            path: Some(path.clone()),
            text: text.to_owned(),
            config: parse(text, &path).unwrap(),
        };
        file(text).set("b c", &Connection { tls_insecure: true, ..Connection::default() }).unwrap();
        let written = fs::read_to_string(&path).unwrap();
        assert_eq!(written, format!("{text}\n[contexts.\"b c\"]\ntls_insecure = true\n"));
        file(&written).remove("a").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "newer = 1\n\n[contexts.\"b c\"]\ntls_insecure = true\n");
        let left = fs::read_dir(path.parent().unwrap()).unwrap().count();
        assert_eq!(left, 1, "no temporary file stays");
    }
}
