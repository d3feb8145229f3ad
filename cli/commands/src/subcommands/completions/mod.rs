//! `weir completions`: the script with which a shell completes the commands of `weir`.
//!
//! The script runs `weir -- LINE` at each Tab, with [`VARIABLE`] set and the line up to the cursor. So names can come
//! from the cluster that the typed options, the environment or the context name. A cluster that does not answer in time
//! completes nothing.
//!
//! clap finds the candidates. The scripts are not clap's: that for bash cuts `--bootstrap HOST:PORT` at the colon, so
//! that another cluster would be asked.

mod typed_line;

use std::env;
use std::ffi::OsString;
use std::path::Path;
use std::process;

use clap::{Args, CommandFactory, FromArgMatches, ValueEnum};
use clap_complete::engine::{self, CompletionCandidate};
use weir_admin::text::shell;

use crate::connection::{ConnectionOptions, candidates};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output;
use typed_line::TypedLine;

/// Names the shell that asks for completions. Not a name that `weir serve` could take for a setting.
const VARIABLE: &str = "_WEIR_COMPLETE";

/// Print the script that completes commands, options and the cluster's names in a shell.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "echo 'source <(weir completions bash)' >> ~/.bashrc",
    "echo 'source <(weir completions zsh)' >> ~/.zshrc",
    "echo 'weir completions fish | source' >> ~/.config/fish/config.fish",
])]
pub(crate) struct Arguments {
    /// The shell.
    shell: Shell,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), CommandError> {
    let script = match arguments.shell {
        Shell::Bash => include_str!("weir.bash"),
        Shell::Zsh => include_str!("weir.zsh"),
        Shell::Fish => include_str!("weir.fish"),
    };
    output::print(script.replace("PROGRAM", &program()).trim_end())
}

/// How the shell calls this program: by its name if it was found in `PATH`, so that an upgrade does not matter.
fn program() -> String {
    let typed = argument(0).unwrap_or_else(|| "weir".to_owned());
    let program = if typed.contains('/') {
        std::path::absolute(Path::new(&typed)).map_or(typed, |path| path.display().to_string())
    } else {
        typed
    };
    shell::quoted(&program)
}

/// An argument of this process. The shell's script passes the line as the second one.
fn argument(index: usize) -> Option<String> {
    env::args_os().nth(index).map(|text| text.to_string_lossy().into_owned())
}

/// Answers the shell and ends the process, if a shell has asked.
pub(crate) fn answer_shell<C: CommandFactory>() {
    let shell = env::var(VARIABLE).ok().and_then(|name| Shell::from_str(&name, false).ok());
    let Some(shell) = shell else { return };
    crate::input::password::never_ask();
    candidates::find_cluster_with(typed_options::<C>);
    let lines = completed(shell, &mut C::command()).unwrap_or_default();
    // An empty line would complete the word with nothing.
    if !lines.is_empty() {
        // The shell's script drops errors.
        let _ = output::print(&lines.join("\n"));
    }
    process::exit(0)
}

/// The line that the shell wants completed.
fn typed_line() -> Option<TypedLine> {
    TypedLine::parse(&argument(2)?)
}

/// A line for each candidate, as the shell's script reads it.
fn completed(shell: Shell, weir: &mut clap::Command) -> Option<Vec<String>> {
    let line = typed_line()?;
    let kept = match shell {
        // For bash, a word begins behind each colon and equals sign too. It tells the part that it will replace.
        Shell::Bash => line.word_before(&argument(3)?)?,
        Shell::Zsh | Shell::Fish => "",
    };
    let words = line.finished.iter().chain([&line.word]).map(OsString::from).collect();
    let directory = env::current_dir().ok();
    let mut found = engine::complete(weir, words, line.finished.len(), directory.as_deref()).ok()?;

    // Options are offered only for a word that begins with a dash, or if there is no other candidate.
    let is_option = |it: &CompletionCandidate| it.get_value().as_encoded_bytes().starts_with(b"-");
    if line.word.is_empty() && !found.iter().all(is_option) {
        found.retain(|it| !is_option(it));
    }
    let answer = |candidate: &CompletionCandidate| {
        let value = candidate.get_value().to_string_lossy();
        // The shell's script reads one candidate a line, so a candidate cannot hold a control character.
        if value.contains(char::is_control) {
            return None;
        }
        let help = candidate.get_help().map(ToString::to_string).unwrap_or_default();
        let help = help.lines().next().unwrap_or_default();
        Some(match shell {
            Shell::Bash => line.quoted(value.strip_prefix(kept)?),
            Shell::Zsh => {
                let value = line.quoted(&value).replace('\\', r"\\").replace(':', r"\:");
                with_help(value, ':', &help.replace('\\', r"\\"))
            }
            // Fish quotes the value itself.
            Shell::Fish => with_help(value.into_owned(), '\t', help),
        })
    };
    Some(found.iter().filter_map(answer).collect())
}

fn with_help(value: String, separator: char, help: &str) -> String {
    if help.is_empty() { value } else { format!("{value}{separator}{help}") }
}

/// The options that name the cluster in the line that is being completed. The line need not be whole.
fn typed_options<C: CommandFactory>() -> Option<ConnectionOptions> {
    // The last word may be half a value, with which clap would give up.
    let words = typed_line()?.finished;
    let matches = C::command().ignore_errors(true).try_get_matches_from(words).ok()?;
    let mut matches = &matches;
    while let Some((_, deeper)) = matches.subcommand() {
        matches = deeper;
    }
    // A line without a command that talks to a cluster has no such options.
    matches.try_contains_id("context").ok()?;
    ConnectionOptions::from_arg_matches(matches).ok()
}
