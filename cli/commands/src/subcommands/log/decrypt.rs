//! `weir log decrypt`: writes the plain bytes of one segment or snapshot, for repairs by hand and for other programs.

use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;

use clap::Args;
use weir_storage::inspect::Target;

use super::BadTarget;
use super::keys::Keys;
use crate::error::CommandError;
use crate::input::help::examples;

/// Write the plain bytes of an encrypted segment or metadata snapshot to the standard output, secrets and damage too.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir log decrypt data/orders-0/*.log --key-file master.key > plain.log"])]
pub(super) struct Arguments {
    /// The file, in its log directory.
    file: PathBuf,
    #[command(flatten)]
    keys: Keys,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), CommandError> {
    let mut out = io::stdout().lock();
    if out.is_terminal() {
        return Err(CommandError::Usage("the output is binary: redirect it into a file".to_owned()));
    }
    let unreadable = |source| CommandError::File { path: arguments.file.clone(), source };
    let access = arguments.keys.access(&Target::find(&arguments.file).map_err(BadTarget)?)?;
    let (mut contents, mut position) = (access.open(&arguments.file).map_err(unreadable)?, 0);
    while position < contents.size() {
        let piece = contents.piece_at(position).map_err(unreadable)?;
        out.write_all(piece).map_err(CommandError::Output)?;
        position += piece.len() as u64;
    }
    out.flush().map_err(CommandError::Output)
}
