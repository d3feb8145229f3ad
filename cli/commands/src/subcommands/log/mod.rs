//! `weir log`: reads the files of a log directory, and the objects of a bucket, without a broker. `weir_storage::inspect`
//! and `objects` do the reading; the other files put the results into words.

mod decrypt;
mod dump;
mod keys;
mod line;
mod metadata;
mod objects;
mod remedy;
mod verify;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use weir_storage::encryption::KeyError;
use weir_storage::inspect::{Target, TargetError};

use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::Format;
use crate::process::interrupted;
use crate::terminal;

/// Show and check the files of a log directory, Weir's or Apache Kafka's, and the objects of a bucket. Needs no broker,
/// and writes nothing.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir log verify data", "weir log dump data/orders-0 --records"])]
pub(crate) struct Arguments {
    /// Text for people or JSON for programs.
    #[arg(long, short = 'o', global = true, value_enum, default_value_t = Format::Table, display_order = 1000)]
    output: Format,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Print batches, records, index entries and snapshots.
    Dump(dump::Arguments),
    /// Check CRCs, offsets and indexes, and say what to do about damage.
    Verify(verify::Arguments),
    /// Write the plain bytes of an encrypted file.
    Decrypt(decrypt::Arguments),
}

/// The files that an action reads.
#[derive(Debug, Args)]
struct Paths {
    /// Files, folders of partitions, or log directories; or a bucket, as a directory or a URL such as s3://name/prefix, or its objects.
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    keys: keys::Keys,
    /// A node's server.properties file, for the address and the credentials of a store.
    #[arg(long, short, value_name = "FILE")]
    config: Option<PathBuf>,
}

/// The things that a path names.
enum Input {
    Files(Target),
    Objects(objects::Place),
}

impl Paths {
    /// Fails at a wrong path before anything is read.
    fn inputs(&self) -> Result<Vec<Input>, BadTarget> {
        let input = |path: &PathBuf| match path.to_str().and_then(objects::Place::in_store) {
            Some(place) => Ok(Input::Objects(place)),
            None => Target::find(path)
                .map(Input::Files)
                .or_else(|error| objects::Place::on_disk(path).map(Input::Objects).ok_or(BadTarget(error))),
        };
        self.paths.iter().map(input).collect()
    }

    fn objects(&self, place: objects::Place) -> Result<objects::Objects, CommandError> {
        place.open(self.config.as_deref(), &self.keys)
    }
}

#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct BadTarget(TargetError);

impl Failure for BadTarget {
    fn hint(&self) -> Option<String> {
        let hint = match &self.0 {
            TargetError::UnknownFile(_) => {
                "a file needs the name that the broker gave it, such as 00000000000000000000.log; \
                 .index, .timeindex, .txnindex, .snapshot and .checkpoint are read too. \
                 An object needs its name and two folders, as in CLUSTER_ID/data/NAME"
            }
            TargetError::Io { source, .. } if source.kind() == std::io::ErrorKind::PermissionDenied => remedy::AS_OWNER,
            TargetError::Key { source: KeyError::Damaged, .. } => "put its meta.properties back from a copy",
            TargetError::Key { .. } => keys::GIVE_KEYS,
            TargetError::Io { .. } | TargetError::UnknownFolder(_) => {
                "name one of the broker's log.dirs, a folder in it such as orders-0, a file in that folder, or a bucket"
            }
        };
        Some(hint.to_owned())
    }
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), CommandError> {
    interrupted::obey_signals();
    match &arguments.action {
        Action::Dump(dump) => dump::run(dump, arguments.output),
        Action::Verify(verify) => verify::run(verify, arguments.output),
        Action::Decrypt(decrypt) => decrypt::run(decrypt),
    }
}

/// A path as one line of text.
fn shown(path: &Path) -> String {
    terminal::escaped(&path.to_string_lossy(), &[])
}
