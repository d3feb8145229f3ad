//! Generates `docs/reference/commands.md` from clap's tree of commands, which `--help` prints too.

use std::fmt::Write;

use clap::{Arg, ArgAction, Command, CommandFactory};

use crate::subcommands::Arguments;

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/commands.md");

const HEAD: &str = "\
<!-- Generated from the text of --help by cli/commands/src/reference.rs. Run: WEIR_WRITE_DOCS=1 cargo test --workspace generated_page -->

# Commands

This page has the `--help` text of every `weir` command. [The command line](../guides/command-line.md) is the guide, and maps Kafka's scripts to
these commands. The exit status is 0 for success, 1 for failure and 2 for wrong usage. `weir schema check` exits with 3 for an incompatible schema,
and `weir apply --check` for a cluster that differs from the files.

| command | purpose | subcommands |
|---|---|---|
";

const GLOBAL: &str = "
## Global options

Every command takes `--help`, `--version` and `--color`. The section of each command says which other global options it takes.
";

#[test]
fn the_generated_page_of_commands_is_up_to_date() {
    let page = page();
    if std::env::var_os("WEIR_WRITE_DOCS").is_some() {
        std::fs::write(PATH, &page).unwrap();
    }
    let is_current = std::fs::read_to_string(PATH).is_ok_and(|stored| stored == page);
    assert!(is_current, "commands.md is out of date: WEIR_WRITE_DOCS=1 cargo test --workspace generated_page");
}

fn page() -> String {
    let mut weir = Arguments::command();
    weir.build();
    let mut page = String::from(HEAD);
    for command in subcommands(&weir) {
        let below: Vec<_> = subcommands(command).map(link).collect();
        let _ = writeln!(page, "| {} | {} | {} |", link(command), about(command), below.join(", "));
    }

    let commands = descendants(&weir);
    let mut globals: Vec<&Arg> = Vec::new();
    for option in commands.iter().flat_map(|command| arguments(command)).filter(|it| it.is_global_set()) {
        if globals.iter().all(|known| known.get_id() != option.get_id()) {
            globals.push(option);
        }
    }
    page.push_str(GLOBAL);
    tables(&mut page, &globals);
    globals.retain(|option| !has(&weir, option));
    for command in commands {
        section(&mut page, command, &globals);
    }
    page
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|it| !it.is_hide_set() && it.get_name() != "help")
}

fn descendants(command: &Command) -> Vec<&Command> {
    subcommands(command).flat_map(|it| std::iter::once(it).chain(descendants(it))).collect()
}

/// The visible arguments and options, without `--help` and `--version`.
fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command
        .get_arguments()
        .filter(|it| !it.is_hide_set() && !matches!(it.get_action(), ArgAction::Help | ArgAction::Version))
}

fn has(command: &Command, global: &Arg) -> bool {
    arguments(command).any(|it| it.is_global_set() && row(it) == row(global))
}

/// The words that run a command, such as `weir topic create`.
fn path(command: &Command) -> &str {
    command.get_bin_name().expect("the tree is built")
}

fn link(command: &Command) -> String {
    format!("[{}](#{})", command.get_name(), path(command).replace(' ', "-"))
}

fn about(command: &Command) -> String {
    sentence(&command.get_about().expect("every command has a description").to_string())
}

fn section(page: &mut String, command: &Command, globals: &[&Arg]) {
    let _ = writeln!(page, "\n## {}", path(command));
    for paragraph in command.get_long_about().or(command.get_about()).unwrap_or_default().to_string().split("\n\n") {
        let _ = writeln!(page, "\n{}", sentence(paragraph));
    }
    let usage = command.clone().render_usage().to_string();
    let _ = writeln!(page, "\n```text\n{}\n```", unindented(usage.trim_start_matches("Usage:")));
    if command.has_subcommands() {
        page.push_str("\n| subcommand | purpose |\n|---|---|\n");
        page.extend(subcommands(command).map(|below| format!("| {} | {} |\n", link(below), about(below))));
    }
    let differs = |option: &Arg| globals.iter().any(|it| it.get_id() == option.get_id() && row(it) != row(option));
    let mut own: Vec<_> = arguments(command).filter(|it| !it.is_global_set() || differs(it)).collect();
    own.sort_by_key(|it| !it.is_positional());
    tables(page, &own);
    let taken = global_options(command, globals);
    if !taken.is_empty() {
        let _ = writeln!(page, "\n[Global options](#global-options): {}.", taken.join(", "));
    }
    let examples = command.get_after_help().expect("every command has examples").to_string();
    let _ = writeln!(page, "\nExamples:\n\n```text\n{}\n```", unindented(examples.trim_start_matches("Examples:")));
}

/// Names the global options of a command. A heading stands for all the options below it.
fn global_options(command: &Command, globals: &[&Arg]) -> Vec<String> {
    let name = |option: &Arg| format!("`--{}`", option.get_long().expect("a global option has a name"));
    let mut names = Vec::new();
    for (heading, options) in by_heading(globals) {
        let (taken, lacking): (Vec<&Arg>, Vec<&Arg>) = options.into_iter().partition(|it| has(command, it));
        match heading {
            Some(heading) if lacking.is_empty() => names.push(format!("all under \"{heading}\"")),
            Some(heading) if lacking.len() < taken.len() => {
                let lacking: Vec<_> = lacking.into_iter().map(name).collect();
                names.push(format!("all under \"{heading}\" except {}", lacking.join(" and ")));
            }
            _ => names.extend(taken.into_iter().map(name)),
        }
    }
    names
}

/// Groups arguments by their heading in `--help`. Those without a heading come first.
fn by_heading<'a>(arguments: &[&'a Arg]) -> Vec<(Option<&'a str>, Vec<&'a Arg>)> {
    let mut groups: Vec<(Option<&str>, Vec<&Arg>)> = Vec::new();
    for &argument in arguments {
        match groups.iter_mut().find(|(heading, _)| *heading == argument.get_help_heading()) {
            Some((_, group)) => group.push(argument),
            None => groups.push((argument.get_help_heading(), vec![argument])),
        }
    }
    groups.sort_by_key(|(heading, _)| heading.is_some());
    groups
}

fn tables(page: &mut String, arguments: &[&Arg]) {
    for (heading, group) in by_heading(arguments) {
        let _ = writeln!(page, "\n| {} | meaning |\n|---|---|", heading.unwrap_or("argument or option"));
        page.extend(group.into_iter().map(row));
    }
}

fn row(argument: &Arg) -> String {
    let short = argument.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
    let mut meaning = argument.get_long_help().or(argument.get_help()).unwrap_or_default().to_string();
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
        let values = values.map(|value| match value.get_help() {
            Some(help) => format!("`{}` ({help})", value.get_name()),
            None => format!("`{}`", value.get_name()),
        });
        note(&mut meaning, "possible values", values);
        note(&mut meaning, "default", argument.get_default_values().iter().map(|it| it.display().to_string()));
    }
    note(&mut meaning, "env", argument.get_env().into_iter().map(|it| it.display().to_string()));
    format!("| `{short}{}` | {} |\n", argument.to_string().replace('|', "\\|"), markdown(&meaning))
}

/// Appends a list in the form that `--help` uses, unless it is empty.
fn note(text: &mut String, title: &str, items: impl Iterator<Item = String>) {
    let items: Vec<_> = items.collect();
    if !items.is_empty() {
        let _ = write!(text, " [{title}: {}]", items.join(", "));
    }
}

/// Clap removes the full stop from a description of one paragraph.
fn sentence(text: &str) -> String {
    format!("{}.", markdown(text).trim_end_matches('.'))
}

/// Joins the lines of a help text, and escapes what Markdown would interpret outside backticks.
fn markdown(text: &str) -> String {
    let mut escaped = String::new();
    let mut is_code = false;
    for letter in text.split_whitespace().collect::<Vec<_>>().join(" ").chars() {
        is_code ^= letter == '`';
        if letter == '|' || !is_code && "\\*<$~".contains(letter) {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}

fn unindented(text: &str) -> String {
    text.trim().lines().map(str::trim).collect::<Vec<_>>().join("\n")
}
