//! The line to type in place of one that clap refuses, for people who know `kafka-topics`, kcat, kubectl or rpk:
//! `weir list topics`, `weir topic --create --topic orders`, `weir produce orders hello`.
//!
//! Pure. Mends one mistake after the other, and suggests nothing unless clap takes the result.

use std::iter;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, Error};

use crate::terminal;

/// Most mistakes in a line that are mended.
const MOST_MISTAKES: usize = 8;

/// Options of other tools, and the words that stand for each here, before its value.
const OPTIONS: [(&str, &[&str]); 8] = [
    ("--topic", &[]),
    ("-t", &[]),
    ("--group", &[]),
    ("--brokers", &["--bootstrap"]),
    ("-b", &["--bootstrap"]),
    ("--from-beginning", &["--from", "earliest"]),
    ("--to-earliest", &["--to", "earliest"]),
    ("--to-latest", &["--to", "latest"]),
];

/// Puts the line that was probably meant into the error, in place of clap's guesses. `words` follow the program's name.
pub(crate) fn with_tip(mut error: Error, weir: &Command, words: Vec<String>) -> Error {
    if matches!(error.kind(), ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument)
        && let Some(line) = intended(weir, words)
    {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        let tip = format!("did you mean `{}`?", terminal::escaped(&line, &[]));
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// The line that clap takes, or that lacks nothing but arguments, which it then names.
fn intended(weir: &Command, mut words: Vec<String>) -> Option<String> {
    for _ in 0..=MOST_MISTAKES {
        let line = iter::once("weir").chain(words.iter().map(String::as_str));
        let error = match weir.clone().try_get_matches_from(line.clone()) {
            Err(error) if error.use_stderr() => error,
            // Clap returns help as an error too.
            _ => return shlex::try_join(line).ok(),
        };
        let wrong = error.get(ContextKind::InvalidSubcommand).or_else(|| error.get(ContextKind::InvalidArg))?;
        words = match (error.kind(), wrong) {
            (ErrorKind::InvalidSubcommand, ContextValue::String(wrong)) => reordered(weir, words, wrong)?,
            (ErrorKind::UnknownArgument, ContextValue::String(wrong)) => translated(weir, words, wrong)?,
            (ErrorKind::MissingRequiredArgument, ContextValue::Strings(missing)) => {
                return Some(format!("{} {}", shlex::try_join(line).ok()?, missing.join(" ")));
            }
            _ => return None,
        };
    }
    None
}

/// Puts the names of a command where they belong: `list topics`, `create orders`, `topic produce orders`.
fn reordered(weir: &Command, mut words: Vec<String>, wrong: &str) -> Option<Vec<String>> {
    let at = words.iter().position(|word| word == wrong)?;
    let next = words.get(at + 1).and_then(|next| weir.find_subcommand(next));
    let name = |command: &Command| command.get_name().to_owned();
    if let Some(command) = weir.find_subcommand(wrong) {
        // Clap took the command's name for a subcommand of the word before it, so that word is dropped.
        words.splice(at.checked_sub(1)?..=at, [name(command)]);
    } else if let Some(subject) = next {
        words.splice(at..=at + 1, [name(subject), name(subject.find_subcommand(wrong)?)]);
    } else if words[..at].iter().any(|word| weir.find_subcommand(word).is_some()) {
        // The line is about something else than a topic: `queue trim jobs`.
        return None;
    } else {
        let topic = weir.find_subcommand("topic")?;
        words.splice(at..=at, [name(topic), name(topic.find_subcommand(wrong)?)]);
    }
    Some(words)
}

/// Puts the words of this program in place of an option of another tool, or an option where `weir produce` needs one.
fn translated(weir: &Command, mut words: Vec<String>, wrong: &str) -> Option<Vec<String>> {
    let value = |word: &String| word.strip_prefix(wrong)?.strip_prefix('=').map(str::to_owned);
    let at = words.iter().position(|word| word == wrong || value(word).is_some())?;
    if let Some((_, here)) = OPTIONS.iter().find(|(option, _)| *option == wrong) {
        let value = value(&words[at]);
        words.splice(at..=at, here.iter().map(|word| (*word).to_owned()).chain(value));
    } else if let Some(action) = wrong.strip_prefix("--") {
        let action = weir.find_subcommand(words.first()?)?.find_subcommand(action)?;
        words[at] = action.get_name().to_owned();
    } else if words.first()? == "produce" {
        let text: Vec<_> = words[at..].iter().take_while(|word| !word.starts_with('-')).cloned().collect();
        words.splice(at..at + text.len(), ["-v".to_owned(), text.join(" ")]);
    } else {
        return None;
    }
    Some(words)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    fn line(typed: &str) -> Option<String> {
        intended(&crate::Arguments::command(), typed.split(' ').map(str::to_owned).collect())
    }

    #[test]
    fn habits_of_other_tools_lead_to_the_line_to_type() {
        let cases = [
            ("list topics", "weir topic list"),
            ("get topics", "weir topic list"),
            ("list brokers", "weir cluster describe"),
            ("describe orders", "weir topic describe orders"),
            ("create topic orders --partitions 3", "weir topic create orders --partitions 3"),
            ("create topic", "weir topic create <NAME>"),
            ("topic produce orders", "weir produce orders"),
            ("topic --create --topic orders --partitions 3", "weir topic create orders --partitions 3"),
            ("topic create --topic=orders", "weir topic create orders"),
            ("group --describe --group billing", "weir group describe billing"),
            ("consume --topic orders --from-beginning", "weir consume orders --from earliest"),
            ("consume -b localhost:9092 -t orders", "weir consume --bootstrap localhost:9092 orders"),
            ("produce orders hello", "weir produce orders -v hello"),
            ("produce orders hello world --key k", "weir produce orders -v 'hello world' --key k"),
        ];
        for (typed, meant) in cases {
            assert_eq!(line(typed).as_deref(), Some(meant), "{typed}");
        }
    }

    #[test]
    fn nothing_is_suggested_that_clap_refuses() {
        for typed in [
            "fly",
            "health orders",
            "queue trim jobs",
            "topic list --colour",
            "topic list --topic orders --zookeeper z:2181",
        ] {
            assert_eq!(line(typed), None, "{typed}");
        }
    }
}
