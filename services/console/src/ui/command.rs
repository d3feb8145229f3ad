//! The `weir` command that does the same as a page or an action.

use std::fmt::{self, Display};

use maud::{Html, Output, ToHtml};
use weir_admin::text::shell::quoted;

use super::{parts, text};

/// A command line. A shell reads each value as one word, and `weir` takes none for an option.
#[derive(Clone)]
pub(crate) struct Command {
    name: &'static str,
    words: Vec<String>,
    options: Vec<String>,
    /// The command before the pipe.
    input: Option<String>,
}

impl Command {
    /// `name` follows `weir`, such as `topic create`.
    pub(crate) fn new(name: &'static str) -> Self {
        Self { name, words: Vec::new(), options: Vec::new(), input: None }
    }

    pub(crate) fn word(mut self, value: impl Display) -> Self {
        self.words.push(value.to_string());
        self
    }

    /// `--name`.
    pub(crate) fn flag(mut self, name: &str) -> Self {
        self.options.push(format!("--{name}"));
        self
    }

    /// `--name value`.
    pub(crate) fn option(mut self, name: &str, value: impl Display) -> Self {
        let value = value.to_string();
        self.options.push(format!("--{name}{}{}", if value.starts_with('-') { '=' } else { ' ' }, shell_word(&value)));
        self
    }

    /// The same for each of `values`, which may be an `Option`.
    pub(crate) fn options(self, name: &str, values: impl IntoIterator<Item = impl Display>) -> Self {
        values.into_iter().fold(self, |command, value| command.option(name, value))
    }

    /// Pipes a line into the command.
    pub(crate) fn input(self, line: impl Display) -> Self {
        Self { input: Some(format!(r"printf '%s\n' {}", shell_word(&line.to_string()))), ..self }
    }

    /// Pipes the output of `source` into the command.
    pub(crate) fn piped_from(self, source: &Self) -> Self {
        Self { input: Some(source.to_string()), ..self }
    }

    /// Shows `weir` with arguments that are complete and not quoted.
    pub(crate) fn line(arguments: &[String]) -> Html {
        parts::command(&arguments.iter().fold("weir".to_owned(), |line, word| line + " " + &shell_word(word)))
    }
}

/// Quotes a word. Hidden letters become the escapes of Bash and Zsh, so that the copy of a command is what its reader saw.
fn shell_word(word: &str) -> String {
    if word.contains(text::is_hidden) { format!("$'{}'", word.as_bytes().escape_ascii()) } else { quoted(word) }
}

impl Display for Command {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(source) = &self.input {
            write!(to, "{source} | ")?;
        }
        write!(to, "weir {}", self.name)?;
        let (words, options) = (self.words.iter().map(|word| shell_word(word)), self.options.iter().cloned());
        let write = |argument| write!(to, " {argument}");
        if self.words.iter().any(|word| word.starts_with('-')) {
            options.chain(["--".to_owned()]).chain(words).try_for_each(write)
        } else {
            words.chain(options).try_for_each(write)
        }
    }
}

impl ToHtml for Command {
    fn append_html_to(&self, output: &mut Output) {
        output.push(parts::command(&self.to_string()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_neither_shell_code_nor_an_option() {
        let line = |name| Command::new("group reset").word(name).option("topic", name).to_string();
        assert_eq!(line("a"), "weir group reset a --topic a");
        assert_eq!(line("$(a)"), "weir group reset '$(a)' --topic '$(a)'");
        assert_eq!(line("--all"), "weir group reset --topic=--all -- --all");
        assert_eq!(line("'\n"), r"weir group reset $'\'\n' --topic $'\'\n'");
    }
}
