//! The question before a command deletes something, and `--yes`, which answers it in advance.
//!
//! It is asked wherever a person can answer: standard input and standard error are terminals. That includes a wrapper
//! script, which is how many reach their production cluster. Each question names the cluster, and says whether the change can
//! be undone.

use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;

use clap::Args;
use weir_admin::undo::Undo;
use weir_client::Client;

use crate::error::{CommandError, Failure};

/// The first line of a question.
static PLACE: OnceLock<String> = OnceLock::new();

/// The option of commands that ask before they delete.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct Confirmation {
    /// Do not ask for confirmation (only a terminal is asked).
    #[arg(long, short = 'y')]
    yes: bool,
}

/// The person said no.
#[derive(Debug, thiserror::Error)]
#[error("nothing was done")]
struct Declined;

impl Failure for Declined {}

/// No person could be asked.
#[derive(Debug, thiserror::Error)]
#[error("nothing was changed: add --yes to {0}")]
struct Unconfirmed(String);

impl Failure for Unconfirmed {}

impl Confirmation {
    /// Whether a question would be shown, so that its facts are worth a request.
    pub fn will_ask(self) -> bool {
        !self.yes && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// [`Self::ask`] for a loss that only the command has found out: a script needs `--yes` too.
    pub fn insist(self, question: &str) -> Result<(), CommandError> {
        self.require(question)?;
        self.ask(question)
    }

    /// Fails in a script without `--yes`, where nothing would answer `question`.
    pub fn require(self, question: &str) -> Result<(), CommandError> {
        if !self.yes && !self.will_ask() {
            return Err(Unconfirmed(question.trim_end_matches('?').to_owned()).into());
        }
        Ok(())
    }

    /// [`Self::ask_with`] for a change that no undo takes back.
    pub fn ask(self, question: &str) -> Result<(), CommandError> {
        self.ask_with(question, &Undo::Impossible)
    }

    /// Returns once `question`, such as "delete topic orders with 3 partitions?", is answered with yes.
    pub fn ask_with(self, question: &str, undo: &Undo) -> Result<(), CommandError> {
        if !self.will_ask() {
            return Ok(());
        }
        let mut answer = String::new();
        let place = PLACE.get().map_or("", String::as_str);
        let asked = write!(io::stderr(), "{place}{}\n{question} [y/N] ", undo.remedy());
        asked.and_then(|()| io::stdin().read_line(&mut answer)).map_err(CommandError::Output)?;
        if is_yes(&answer) { Ok(()) } else { Err(Declined.into()) }
    }
}

/// `cluster ID at HOST:PORT`.
pub fn cluster_name(client: &Client) -> String {
    let metadata = client.metadata();
    let id = metadata.cluster_id.as_deref().unwrap_or("without an id");
    let address = client.config().bootstrap.first().map_or_else(String::new, |address| format!(" at {address}"));
    format!("cluster {id}{address}")
}

/// Notes the cluster or the registry that questions name: the first one that the command has reached.
pub(crate) fn note_place(name: impl FnOnce() -> String) {
    PLACE.get_or_init(|| format!("On {}:\n", name()));
}

fn is_yes(answer: &str) -> bool {
    matches!(&*answer.trim().to_lowercase(), "y" | "yes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_yes_is_a_yes() {
        assert!(["y\n", "Yes", " YES "].into_iter().all(is_yes));
        assert!(!["", "\n", "n", "yeah", "yy"].into_iter().any(is_yes));
    }
}
