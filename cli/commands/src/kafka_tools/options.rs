//! Reads the command line of a script as Kafka's parsers do (joptsimple, argparse4j), where clap has other habits.
//!
//! - A long option may have one dash, and an option without a value may be repeated.
//! - A value may begin with a dash, unless it is an option of the script.
//! - A script without actions and operands passes over words that belong to no option, as in `--cluster kafka-cluster`.
//!
//! A wrong line ends the process with status 1, and the message repeats no secret.

use std::ffi::OsString;

use clap::{Arg, ArgAction, Command, Parser};

use super::Words;
use crate::output;

/// Sentences about words that are not understood.
const NOT_UNDERSTOOD: [(&str, &str); 8] = [
    ("--authorizer", "brokers keep the ACLs, as in Kafka 4: write --bootstrap-server HOST:PORT instead"),
    ("--bootstrap-controller", "brokers answer for the controllers: write --bootstrap-server HOST:PORT instead"),
    ("--zookeeper", "there is no ZooKeeper here, as in Kafka 4: write --bootstrap-server HOST:PORT instead"),
    ("add-controller", "`weir cluster add-voter` gives a controller a vote"),
    ("feature-dependencies", "`kafka-features describe` shows the features of a cluster"),
    ("remove-controller", "`weir cluster remove-voter` takes a controller's vote away"),
    ("unregister-controller", "the cluster forgets a controller without a vote by itself once it has stopped"),
    ("version-mapping", "`kafka-features describe` shows the features of a cluster"),
];

/// A command line in clap's habits.
#[derive(Debug, Default)]
struct Line {
    words: Words,
    /// The places of the words that were left out, counted from the first word after the script's name.
    passed_over: Vec<usize>,
}

/// Reads the words, or ends the process with a usage error that names the command to use `instead`.
pub(super) fn parse<T: Parser>(words: Words, instead: &str) -> T {
    let typed: Vec<_> = words.iter().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    try_parse(words).unwrap_or_else(|error| {
        // A closed output is no failure.
        let _ = crate::terminal::secrets::print_usage(&error);
        if !error.use_stderr() {
            std::process::exit(0);
        }
        let is_typed = |start: &str| typed.iter().any(|word| word.starts_with(start));
        NOT_UNDERSTOOD.iter().filter(|(start, _)| is_typed(start)).for_each(|(_, sentence)| output::remark(sentence));
        output::remark(&format!("`{instead}` can do more; its --help tells"));
        std::process::exit(1)
    })
}

/// Reads the words. The error may quote any of them.
pub(super) fn try_parse<T: Parser>(words: Words) -> Result<T, clap::Error> {
    let mut command = T::command();
    command.build();
    let line = Line::new(&command, words);
    // After an unknown option, the word that was passed over may be its value.
    let parsed = T::try_parse_from(line.words)?;
    for place in line.passed_over {
        output::remark(&format!("argument {place} belongs to no option and is ignored, as Kafka's tool does"));
    }
    Ok(parsed)
}

impl Line {
    fn new(mut command: &Command, words: Words) -> Self {
        let has_operands = command.has_subcommands() || command.get_positionals().next().is_some();
        let mut words = words.into_iter().enumerate().peekable();
        let mut line = Self { words: words.next().map(|(_, name)| name).into_iter().collect(), ..Self::default() };
        while let Some((place, word)) = words.next() {
            let text = word.to_string_lossy().into_owned();
            if text == "--" {
                line.words.extend(std::iter::once(word).chain(words.map(|(_, word)| word)));
                break;
            }
            if !text.starts_with('-') || text == "-" {
                if has_operands {
                    command = command.find_subcommand(&word).unwrap_or(command);
                    line.words.push(word);
                } else {
                    line.passed_over.push(place);
                }
                continue;
            }
            let mut word = if is_long_with_one_dash(command, &text) { joined("-", &word) } else { word };
            let Some(option) = option(command, &text).filter(|_| !text.contains('=')) else {
                line.words.push(word);
                continue;
            };
            if matches!(option.get_action(), ArgAction::SetTrue) && line.words.contains(&word) {
                continue;
            }
            let range = option.get_num_args().unwrap_or_default();
            let is_value = |(_, next): &(usize, OsString)| {
                let next = next.to_string_lossy();
                !next.starts_with('-') || (range.min_values() > 0 && !is_option(command, &next))
            };
            let mut values: Words = std::iter::from_fn(|| words.next_if(is_value))
                .take(range.max_values())
                .map(|(_, value)| value)
                .collect();
            if let Some(value) =
                values.pop_if(|value| range.max_values() == 1 && value.to_string_lossy().starts_with('-'))
            {
                word.push(joined("=", &value));
            }
            line.words.push(word);
            line.words.extend(values);
        }
        line
    }
}

fn joined(start: &str, word: &OsString) -> OsString {
    let mut joined = OsString::from(start);
    joined.push(word);
    joined
}

/// The name in a word that begins with a dash, without dashes and without a value.
fn name(word: &str) -> &str {
    word.trim_start_matches('-').split('=').next().unwrap_or_default()
}

/// The option that a word names: by its letter, by its name, or by a start that no other option has.
fn option<'c>(command: &'c Command, word: &str) -> Option<&'c Arg> {
    let name = name(word);
    let names = |option: &'c Arg| option.get_long().into_iter().chain(option.get_all_aliases().unwrap_or_default());
    if !word.starts_with("--") && name.len() == 1 {
        return command.get_arguments().find(|option| option.get_short() == name.chars().next());
    }
    command.get_arguments().find(|&option| names(option).any(|long| long == name)).or_else(|| {
        let mut begun = command.get_arguments().filter(|&option| names(option).any(|long| long.starts_with(name)));
        begun.next().filter(|_| begun.next().is_none())
    })
}

/// Whether a word is an option and not the value of the one before it. An option of another release counts too.
fn is_option(command: &Command, word: &str) -> bool {
    word.starts_with("--") || (word != "-" && option(command, word).is_some())
}

/// Whether a word is `-describe`, and neither a letter with its value (`-cserver.properties`) nor a number.
fn is_long_with_one_dash(command: &Command, word: &str) -> bool {
    let name = name(word);
    let is_letter_first = || command.get_arguments().any(|option| option.get_short() == name.chars().next());
    !word.starts_with("--")
        && name.len() > 1
        && name.starts_with(|first: char| first.is_ascii_alphabetic())
        && (option(command, word).is_some() || !is_letter_first())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(typed: &str, read: &str, passed_over: &[usize]) {
        let flag = |name| Arg::new(name).long(name).action(ArgAction::SetTrue);
        let options = [
            flag("describe"),
            flag("delete"),
            Arg::new("topic").long("topic").short('t'),
            Arg::new("state").long("state").num_args(0..=1),
        ];
        let mut command = Command::new("tool").args(options.clone());
        if typed.starts_with("format") {
            command = Command::new("tool").subcommand(Command::new("format").args(options));
        }
        command.build();
        let line = Line::new(&command, format!("tool {typed}").split(' ').map(OsString::from).collect());
        let words: Vec<_> = line.words[1..].iter().map(|word| word.to_str().unwrap()).collect();
        assert_eq!((words.join(" ").as_str(), &line.passed_over[..]), (read, passed_over), "{typed}");
    }

    #[test]
    fn a_long_option_may_have_one_dash() {
        check("-describe -topic a", "--describe --topic a", &[]);
        check("-desc -topic=a -unknown", "--desc --topic=a --unknown", &[]);
        check("format -t a -tb -t=c -10", "format -t a -tb -t=c -10", &[]);
    }

    #[test]
    fn a_value_may_begin_with_a_dash_unless_it_is_an_option() {
        check("--topic -orders", "--topic=-orders", &[]);
        check("format -t -1", "format -t=-1", &[]);
        check("--topic --delete", "--topic --delete", &[]);
        check("--topic -delete", "--topic --delete", &[]);
        check("--state -describe --state stable", "--state --describe --state stable", &[]);
    }

    #[test]
    fn repeated_flags_and_words_without_an_option_are_passed_over() {
        check("--delete true --topic a b --delete", "--delete --topic a", &[2, 5]);
        check("--topic=a b", "--topic=a", &[2]);
        check("format --topic a b", "format --topic a b", &[]);
    }
}
