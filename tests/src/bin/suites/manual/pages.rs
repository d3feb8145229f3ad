//! The documentation as its readers use it: commands to copy, and configuration files.
//!
//! Commands are the lines of `sh` blocks, the examples in each command's help, and what follows `$` at the start of a
//! block without a language; the other lines of such a block are the output.

use std::fs;
use std::io;
use std::process::Command;
use std::str::Lines;

use weir_tests::paths;
use weir_tests::process::output_of;

use super::transcript::with_single_blanks;

/// Pages that other suites run as they stand, because their commands span lines or need several terminals.
const RUN_ELSEWHERE: [&str; 2] = ["docs/guides/devices.md", "docs/start"];

/// A command that a reader can copy.
#[derive(Debug)]
pub(crate) struct Documented {
    /// The page, or the command whose help has it.
    pub(crate) place: String,
    pub(crate) command: String,
    /// Lines of output that the page shows, with single blanks.
    pub(crate) output: Vec<String>,
}

/// The pages, and the commands in them and in the help.
pub(crate) struct Documentation {
    text: String,
    pub(crate) commands: Vec<Documented>,
}

impl Documentation {
    pub(crate) fn read() -> io::Result<Documentation> {
        let mut documentation = Documentation { text: String::new(), commands: Vec::new() };
        for page in pages("README.md")?.into_iter().chain(pages("docs")?) {
            let text = read_page(&page)?;
            documentation.commands.extend(commands_of(&page, &text));
            documentation.text.push_str(&text);
        }
        add_examples(&[], &mut documentation.commands)?;
        Ok(documentation)
    }

    /// Whether a reader finds this command: in a block, in the help, or as code within a sentence or a table.
    pub(crate) fn has(&self, command: &str) -> bool {
        self.commands.iter().any(|it| it.command == command) || self.text.contains(&format!("`{command}`"))
    }
}

/// The configuration file that a page shows: the first, the second and so on, counted from 0.
pub(crate) fn configuration_file(page: &str, index: usize) -> io::Result<String> {
    let text = read_page(page)?;
    let file = blocks(&text, "properties").nth(index).map(str::to_owned);
    file.ok_or_else(|| io::Error::other(format!("{page} shows no configuration file {index}")))
}

/// Returns this page, or the pages below this folder.
fn pages(path: &str) -> io::Result<Vec<String>> {
    if RUN_ELSEWHERE.contains(&path) {
        return Ok(Vec::new());
    }
    if !paths::repository().join(path).is_dir() {
        return Ok(Vec::from_iter(path.ends_with(".md").then(|| path.to_owned())));
    }
    let mut found = Vec::new();
    for entry in fs::read_dir(paths::repository().join(path))? {
        found.extend(pages(&format!("{path}/{}", entry?.file_name().display()))?);
    }
    found.sort();
    Ok(found)
}

fn read_page(page: &str) -> io::Result<String> {
    fs::read_to_string(paths::repository().join(page))
}

/// The blocks of code in a page that are in this language.
fn blocks<'a>(page: &'a str, language: &'a str) -> impl Iterator<Item = &'a str> {
    let blocks = page.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'));
    blocks.filter(move |(found, _)| *found == language).map(|(_, body)| body)
}

fn commands_of(page: &str, text: &str) -> Vec<Documented> {
    let documented = |command: &str, output| Documented { place: page.to_owned(), command: command.to_owned(), output };
    let lines = blocks(text, "sh").flat_map(str::lines).map(without_comment).filter(|command| !command.is_empty());
    let mut commands: Vec<Documented> = lines.map(|command| documented(command, Vec::new())).collect();
    for session in blocks(text, "").filter_map(|block| block.strip_prefix("$ ")) {
        let (command, output) = session.split_once('\n').unwrap_or((session, ""));
        commands.push(documented(command, output.lines().map(with_single_blanks).collect()));
    }
    commands
}

fn without_comment(line: &str) -> &str {
    let line = line.trim();
    let end = if line.starts_with('#') { 0 } else { line.find(" #").unwrap_or(line.len()) };
    line[..end].trim_end()
}

/// Adds the examples in the help of a command and of all commands below it.
fn add_examples(path: &[&str], commands: &mut Vec<Documented>) -> io::Result<()> {
    let help = output_of(Command::new(paths::weir_binary()).args(path).arg("--help"))?;
    for example in section(&help, "Examples:\n") {
        let place = with_single_blanks(&format!("weir {} --help", path.join(" ")));
        commands.push(Documented { place, command: example.trim().to_owned(), output: Vec::new() });
    }
    for line in section(&help, "Commands:\n") {
        // The rest of a long description is indented further, and so names no command.
        let name = line.strip_prefix("  ").and_then(|entry| entry.split(' ').next()).unwrap_or_default();
        if !name.is_empty() && name != "help" {
            add_examples(&[path, &[name]].concat(), commands)?;
        }
    }
    Ok(())
}

/// The lines of a help text from this title up to the next empty line.
fn section<'a>(help: &'a str, title: &str) -> Lines<'a> {
    let below = help.split_once(title).map_or("", |(_, below)| below);
    below.split("\n\n").next().unwrap_or_default().lines()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_found_without_their_comments_and_with_the_output_that_follows() {
        let page =
            "```sh\nweir serve   # a broker\n# stop it\n```\n`weir`\n```\n$ weir topic list\nNAME  REPLICAS\n```\n";
        let found = commands_of("page", page);
        let found: Vec<_> = found.iter().map(|it| (it.command.as_str(), it.output.concat())).collect();
        assert_eq!(found, [("weir serve", String::new()), ("weir topic list", "NAME REPLICAS".to_owned())]);
    }
}
