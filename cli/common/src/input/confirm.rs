//! The question before a command deletes something, and `--yes`, which answers it in advance.
//!
//! It is asked only if a person can answer: standard input and standard error are terminals, and the command was typed
//! there. Scripts are never stopped, even if a person starts them.

use std::io::{self, IsTerminal, Write};

use clap::Args;
use rustix::process::{getpgrp, getpid};

use crate::error::{CommandError, Failure};

/// The option of commands that ask before they delete.
#[derive(Clone, Copy, Debug, Args)]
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
        !self.yes && is_typed() && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// [`Self::ask`] for a loss that only the command has found out: a script needs `--yes` too.
    pub fn insist(self, question: &str) -> Result<(), CommandError> {
        if !self.yes && !self.will_ask() {
            return Err(Unconfirmed(question.trim_end_matches('?').to_owned()).into());
        }
        self.ask(question)
    }

    /// Returns once `question`, such as "delete topic orders with 3 partitions?", is answered with yes.
    pub fn ask(self, question: &str) -> Result<(), CommandError> {
        if !self.will_ask() {
            return Ok(());
        }
        let mut answer = String::new();
        let asked = write!(io::stderr(), "{question} [y/N] ");
        asked.and_then(|()| io::stdin().read_line(&mut answer)).map_err(CommandError::Output)?;
        if is_yes(&answer) { Ok(()) } else { Err(Declined.into()) }
    }
}

/// Whether this is a job of its own: a shell makes one of each line that is typed, but not of the commands in a script.
fn is_typed() -> bool {
    getpgrp() == getpid()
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
