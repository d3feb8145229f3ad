//! `weir man`: the manual pages, made from the same text as `--help`.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;

use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output;

/// Print the manual page of weir, or write those of all commands into a directory.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir man | man -l -", "weir man ~/.local/share/man/man1"])]
pub(crate) struct Arguments {
    /// Where to write a page for each command; the directory is created if it is missing.
    directory: Option<PathBuf>,
}

/// The pages cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write manual pages into {}: {source}", .directory.display())]
struct Unwritable {
    directory: PathBuf,
    source: io::Error,
}

impl Failure for Unwritable {}

/// `weir` is the whole command line.
pub(crate) fn run(arguments: &Arguments, weir: clap::Command) -> Result<(), CommandError> {
    if let Some(directory) = &arguments.directory {
        write_all(directory, weir).map_err(|source| Unwritable { directory: directory.clone(), source })?;
        return output::print(&format!("the manual pages are in {}", directory.display()));
    }
    let mut page = Vec::new();
    clap_mangen::Man::new(weir).render(&mut page).map_err(CommandError::Output)?;
    output::print(String::from_utf8_lossy(&page).trim_end())
}

fn write_all(directory: &Path, weir: clap::Command) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    clap_mangen::generate_to(weir, directory)
}
