//! What `kafka-storage format` leaves for a node's first start: the id of a new cluster and its first users (Kafka:
//! `bootstrap.checkpoint`).
//!
//! The file `.weir-format` lies in the directory of the metadata log. It is JSON with a `version`, and holds the keys that
//! check a login, never a password. A directory with nothing but this file counts as new.
//! The settings `cluster.id` and `sasl.scram.first.credentials` win over it.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, chown};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use weir_broker::process::StartError;
use weir_broker::security::settings::parse_credential;
use weir_config::BrokerConfig;
use weir_controller::record::UserScramCredentialRecord;

const FILE: &str = ".weir-format";
const VERSION: u32 = 1;
/// The group may read: an init container and the broker often share nothing else.
const MODE: u32 = 0o640;

/// The content of the file.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Formatted {
    /// The id of the cluster that this node founds.
    pub cluster_id: Option<String>,
    users: Vec<UserScramCredentialRecord>,
}

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u32,
    #[serde(flatten)]
    content: T,
}

/// The reason why the file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FormattedError {
    /// The system refused.
    #[error("cannot {doing} {}, the file of kafka-storage format: {source}", path.display())]
    Io {
        /// `read` or `write`.
        doing: &'static str,
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The file is not what this release writes.
    #[error(
        "{} is damaged, or a newer release wrote it: move it away, and before a node's first start run kafka-storage \
         format again",
        .0.display()
    )]
    Unknown(PathBuf),
}

impl From<FormattedError> for StartError {
    fn from(error: FormattedError) -> Self {
        Self::Part(Box::new(error))
    }
}

impl Formatted {
    /// Reads the file in `dir`. Without the file the result is empty.
    pub fn read(dir: &Path) -> Result<Self, FormattedError> {
        let path = dir.join(FILE);
        // The start has better words for a directory that cannot be used.
        if !path.exists() {
            return Ok(Self::default());
        }
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(source) => return Err(FormattedError::Io { doing: "read", path, source }),
        };
        // The parser's error could quote a key.
        match serde_json::from_slice(&bytes) {
            Ok(Versioned { version: VERSION, content }) => Ok(content),
            _ => Err(FormattedError::Unknown(path)),
        }
    }

    /// Adds the credential that a value of `--add-scram` describes. The error follows "the credential", and repeats
    /// nothing of the text.
    pub fn add_user(&mut self, text: &str) -> Result<(), &'static str> {
        self.keep(parse_credential(text)?);
        Ok(())
    }

    /// Adds what a later format has, in place of what this one has for the same purpose.
    pub fn merge(&mut self, later: Self) {
        self.cluster_id = later.cluster_id.or(self.cluster_id.take());
        later.users.into_iter().for_each(|user| self.keep(user));
    }

    fn keep(&mut self, user: UserScramCredentialRecord) {
        self.users.retain(|it| it.name != user.name || it.mechanism != user.mechanism);
        self.users.push(user);
    }

    /// Replaces the file in `dir`, which is made if it is missing. Durable when this returns.
    pub fn write(&self, dir: &Path) -> Result<(), FormattedError> {
        let written = std::path::absolute(dir).and_then(|dir| self.replace(&dir));
        written.map_err(|source| FormattedError::Io { doing: "write", path: dir.join(FILE), source })
    }

    fn replace(&self, dir: &Path) -> io::Result<()> {
        let missing: Vec<&Path> = dir.ancestors().take_while(|folder| !folder.exists()).collect();
        let around = fs::metadata(missing.last().and_then(|folder| folder.parent()).unwrap_or(dir))?;
        fs::create_dir_all(dir)?;
        let temporary = dir.join(format!("{FILE}.tmp"));
        fs::remove_file(&temporary)
            .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
        let mut file = File::options().write(true).create_new(true).mode(MODE).open(&temporary)?;
        file.write_all(&serde_json::to_vec(&Versioned { version: VERSION, content: self })?)?;
        // Root may format for the user that owns the place, and that user's broker must be able to start there.
        if rustix::process::geteuid().is_root() && around.uid() != 0 {
            for made in missing.iter().copied().chain([&*temporary]) {
                chown(made, Some(around.uid()), Some(around.gid()))?;
            }
        }
        file.sync_all()?;
        fs::rename(&temporary, dir.join(FILE))?;
        let changed = missing.iter().filter_map(|folder| folder.parent());
        changed.chain([dir]).try_for_each(|folder| File::open(folder)?.sync_all())
    }

    /// Makes this a part of the configuration of a start.
    pub(crate) fn apply_to(self, config: &mut BrokerConfig) {
        config.cluster_id = config.cluster_id.take().or(self.cluster_id);
        config.formatted_users = self.users;
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::sasl::ScramMechanism;

    use super::*;

    fn with_users(texts: &[&str]) -> Formatted {
        let mut formatted = Formatted::default();
        texts.iter().for_each(|text| formatted.add_user(text).unwrap());
        formatted
    }

    #[test]
    fn a_file_of_version_1_reads_and_one_of_another_version_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(Formatted::read(dir.path()).unwrap(), Formatted::default());
        let text = r#"{"version":1,"cluster_id":"c","users":[{"name":"a","mechanism":"Sha256","credential":{"salt":[1],"stored_key":[2],"server_key":[3],"iterations":4096}}]}"#;
        fs::write(dir.path().join(FILE), text).unwrap();
        let read = Formatted::read(dir.path()).unwrap();
        let below = dir.path().join("not/yet");
        read.write(&below).unwrap();
        assert_eq!(fs::read_to_string(below.join(FILE)).unwrap(), text);
        assert_eq!(fs::metadata(below.join(FILE)).unwrap().mode() & 0o007, 0, "others cannot read it");
        for wrong in [&*text.replace(":1,", ":2,"), &text[..60]] {
            fs::write(dir.path().join(FILE), wrong).unwrap();
            assert!(matches!(Formatted::read(dir.path()), Err(FormattedError::Unknown(_))), "{wrong}");
        }
    }

    #[test]
    fn a_later_format_adds_to_an_earlier_one() {
        let mut first = with_users(&["SCRAM-SHA-256=[name=a,password=old]", "SCRAM-SHA-512=[name=a,password=kept]"]);
        first.cluster_id = Some("c".to_owned());
        first.merge(with_users(&["SCRAM-SHA-256=[name=a,password=n]e[w]"]));
        assert_eq!((first.cluster_id.as_deref(), first.users.len()), (Some("c"), 2));
        let expected = [(ScramMechanism::Sha512, "kept"), (ScramMechanism::Sha256, "n]e[w")];
        for (user, (mechanism, password)) in first.users.iter().zip(expected) {
            assert_eq!(
                user.credential,
                mechanism.password_credential(password.as_bytes(), &user.credential.salt, 4096)
            );
        }
    }
}
