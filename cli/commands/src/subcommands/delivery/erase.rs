//! `weir delivery erase`. The nodes do the work, so the erasure goes on if the command is interrupted.

use std::fs::File;
use std::io::{self, Read};
use std::ops::ControlFlow;
use std::time::Duration;

use clap::{ArgGroup, Args};
use weir_admin::finding::counted;
use weir_admin::text::quantity;
use weir_delivery::api::{
    self, Description, EraseAnswer, ErasureState, ErasureStatus, MAX_ERASED_KEY_BYTES, MAX_ERASED_KEYS,
};

use super::watch::watch;
use crate::admin::deliveries::failed;
use crate::connection::{ClusterOptions, candidates};
use crate::error::{CommandError, Failure};
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::input::text;
use crate::output::{self, Format};

/// The keys with their line breaks.
const MAX_FILE_BYTES: usize = MAX_ERASED_KEY_BYTES + 2 * MAX_ERASED_KEYS;

/// Erase the rows of some keys from all files of a delivery's table.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("keys").args(["key", "keys_file"]).required(true).multiple(true), after_help = examples![
    "weir delivery erase orders --key customer-17",
    "weir delivery erase orders --keys-file keys.txt --yes",
])]
pub(super) struct Arguments {
    /// Its name.
    #[arg(add = candidates::deliveries())]
    name: String,
    /// A key, as the column _key shows it or as the producer wrote it; may be repeated.
    #[arg(long)]
    key: Vec<String>,
    /// A file with one key in each line, or - for standard input.
    #[arg(long, value_name = "PATH")]
    keys_file: Option<String>,
    /// Longest wait for the outcome. With 0s, only start the erasure.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = quantity::duration)]
    wait: Duration,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Debug, thiserror::Error)]
enum EraseError {
    #[error("cannot read --keys-file: {0}")]
    Unreadable(io::Error),
    #[error("the erasure has not finished")]
    Unfinished { name: String },
    #[error("files of the table may still hold the keys")]
    Incomplete,
}

impl Failure for EraseError {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Unreadable(_) => "give the path of a text file on this machine, or - for standard input".to_owned(),
            Self::Unfinished { name } => format!(
                "it goes on while the delivery runs; `weir delivery describe {name}` shows its state, and repeating this \
                 command waits for it"
            ),
            Self::Incomplete => "fix the causes above, and repeat the command".to_owned(),
        })
    }
}

pub(super) async fn run(cluster: &ClusterOptions, arguments: Arguments) -> Result<(), CommandError> {
    let Arguments { name, key: mut keys, keys_file, wait, confirmation } = arguments;
    if let Some(path) = keys_file {
        keys.extend(read(&path).map_err(EraseError::Unreadable)?);
    }
    api::check_erased_keys(&keys).map_err(CommandError::Usage)?;
    let client = &cluster.connect().await?;
    confirmation.ask(&format!(
        "erase the rows of {} from the table of delivery {name} for good, and expire all its earlier snapshots?",
        counted(keys.len(), "key")
    ))?;
    let failure = |error| failed(format!("erase rows of delivery {name}"), error);
    let EraseAnswer { mut erasure, notes } = api::erase(client, &name, keys.clone()).await.map_err(failure)?;
    if !wait.is_zero() {
        watch(client, &name, wait, |delivery| follow(&mut erasure, delivery)).await.map_err(failure)?;
    }
    let has_ended = erasure.state != ErasureState::Running;
    let unmatched: Vec<_> =
        erasure.unmatched.iter().filter_map(|index| keys.get(*index).filter(|_| has_ended)).collect();
    if cluster.output == Format::Json {
        output::print_json(&serde_json::json!({ "name": name, "erasure": erasure, "unmatched_keys": unmatched }))?;
    } else {
        output::print(&erasure.to_string())?;
    }
    unmatched.iter().for_each(|key| output::remark(&format!("The key {key:?} matched no row.")));
    erasure.remains.iter().chain(&notes).for_each(|note| output::remark(note));
    match erasure.state {
        ErasureState::Running if !wait.is_zero() => Err(EraseError::Unfinished { name }.into()),
        ErasureState::Incomplete => Err(EraseError::Incomplete.into()),
        ErasureState::Running | ErasureState::Done => Ok(()),
    }
}

fn read(path: &str) -> io::Result<Vec<String>> {
    let file: Box<dyn Read> = if path == "-" { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let mut bytes = Vec::new();
    file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > MAX_FILE_BYTES {
        return Err(io::Error::other(format!("it has more than {MAX_FILE_BYTES} bytes")));
    }
    keys_in(&bytes).map_err(io::Error::other)
}

/// A line whose key would miss its rows for an invisible reason.
#[derive(Debug, thiserror::Error)]
enum KeyLineError {
    #[error("line {0} is not text in UTF-8: save the file as UTF-8, or write bytes as \\x00ff")]
    NotText(usize),
    #[error("line {0} begins or ends with white space: remove it, or give that key with --key")]
    WhiteSpace(usize),
}

/// Reads a key from each line that is not blank.
fn keys_in(bytes: &[u8]) -> Result<Vec<String>, KeyLineError> {
    let text = text::utf8(bytes).map_err(|error| KeyLineError::NotText(error.line))?;
    let mut keys = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        // Files that were joined have a byte order mark in the middle.
        let line = line.trim_start_matches('\u{feff}');
        let key = line.trim_matches(|letter: char| letter.is_whitespace() || letter == '\u{200b}');
        if key.is_empty() {
            continue;
        }
        if key.contains(|letter: char| letter == char::REPLACEMENT_CHARACTER || letter.is_control() && letter != '\t') {
            return Err(KeyLineError::NotText(number));
        }
        if key != line {
            return Err(KeyLineError::WhiteSpace(number));
        }
        keys.push(key.to_owned());
    }
    Ok(keys)
}

/// Keeps `latest` up to date while it runs.
fn follow(latest: &mut ErasureStatus, delivery: Description) -> ControlFlow<()> {
    match delivery.erasure {
        Some(erasure) if erasure.number == latest.number => *latest = erasure,
        // The outcome of a later erasure says nothing about these keys.
        Some(erasure) if erasure.number > latest.number => return ControlFlow::Break(()),
        _ => {}
    }
    if latest.state == ErasureState::Running { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
}
