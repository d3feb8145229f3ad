//! The options of `create` and `alter`, made from the deliveries' table. Secrets are read from files, never typed.

use std::fs::File;
use std::io::{self, Read};

use clap::builder::PossibleValuesParser;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, ValueHint};
use weir_delivery::settings::{self, Flag, MAX_VALUE_BYTES, Options, SECTIONS, Takes};

use crate::connection::candidates;
use crate::error::{CommandError, Failure};

const STANDARD_INPUT: &str = "-";

/// The options as they were typed: one that takes a file still has its path.
#[derive(Debug, Default)]
pub(super) struct Flags(Options);

/// It does not repeat the path, which may be the secret itself, typed by mistake.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the file of --{name}: {source}")]
struct Unreadable {
    name: String,
    source: io::Error,
}

impl Failure for Unreadable {
    fn hint(&self) -> Option<String> {
        Some("give the path of a text file on this machine, or - for standard input".to_owned())
    }
}

impl Flags {
    /// Returns the options with the content of each file in place of its path.
    pub(super) fn read_files(mut self) -> Result<Options, CommandError> {
        let is_file =
            |name: &str| settings::flag(name).is_some_and(|it| matches!(it.takes, Takes::File | Takes::Secret));
        let files: Vec<_> = self.0.0.iter_mut().filter(|(name, _)| is_file(name)).collect();
        if files.iter().filter(|(_, paths)| **paths == [STANDARD_INPUT]).count() > 1 {
            return Err(CommandError::Usage(
                "only one option can read standard input: give files to the others".into(),
            ));
        }
        for (name, paths) in files {
            for path in paths {
                *path = read(path).map_err(|source| Unreadable { name: name.clone(), source })?;
            }
        }
        Ok(self.0)
    }
}

fn read(path: &str) -> io::Result<String> {
    let file: Box<dyn Read> = if path == STANDARD_INPUT { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    // One byte more lets the check of the options see that the file is too long.
    io::read_to_string(file.take(MAX_VALUE_BYTES as u64 + 1))
}

/// Hides the options that `alter` refuses. They still parse, so that the refusal can say why.
pub(super) fn hide_if_fixed(argument: Arg) -> Arg {
    let is_fixed = settings::flag(argument.get_id().as_str()).is_some_and(|flag| flag.fixed_for == flag.kinds);
    argument.hide(is_fixed)
}

fn argument(flag: &Flag) -> Arg {
    // Clap is not told the default, for `alter` sends only the options that were typed.
    let default = flag.default.map(|default| format!(" [default: {default}]")).unwrap_or_default();
    let argument = Arg::new(flag.name).long(flag.name).help(format!("{}{default}", flag.help));
    let argument = match flag.takes {
        Takes::Nothing => argument.action(ArgAction::SetTrue),
        Takes::One(value) => argument.value_name(value),
        Takes::Many(value) => argument.value_name(value).action(ArgAction::Append),
        Takes::Choice(words) => argument.value_name("WORD").value_parser(PossibleValuesParser::new(words)),
        Takes::Address => argument.value_name("URL"),
        Takes::File | Takes::Secret => argument.value_name("FILE").value_hint(ValueHint::FilePath),
    };
    match flag.name {
        "opensearch" => argument.alias("elasticsearch"),
        "from" => argument.add(candidates::words(&["beginning", "end"])),
        "dead-letters" | "to-topic" => argument.add(candidates::topics()),
        _ => argument,
    }
}

impl Args for Flags {
    fn augment_args(command: Command) -> Command {
        SECTIONS.iter().fold(command, |command, section| {
            command.args(section.flags.iter().map(|flag| argument(flag).help_heading(section.heading)))
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Flags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut flags = Self::default();
        flags.update_from_arg_matches(matches)?;
        Ok(flags)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        for flag in settings::flags() {
            let values = match flag.takes {
                Takes::Nothing => matches.get_flag(flag.name).then(Vec::new),
                _ => matches.get_many::<String>(flag.name).map(|values| values.cloned().collect()),
            };
            self.0.0.extend(values.map(|values| (flag.name.to_owned(), values)));
        }
        Ok(())
    }
}
