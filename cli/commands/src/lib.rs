//! `weir serve` and every other command, except those of [`weir_records`]. What they share is in [`weir_common`].
//!
//! Each folder imports only from the folders below it:
//!
//! | folder | holds |
//! |---|---|
//! | `kafka_tools` | Kafka's scripts, such as `kafka-topics.sh` |
//! | `subcommands` | one module for each command of `weir` |
//! | `declarative` | a cluster as YAML files: plans, their execution, and exports |
//! | `node` | what commands need that run on a node itself |
//! | `intended.rs` | the line that a user meant who typed the options of another tool |
//!
//! # Invariants
//!
//! - Only `serve`, `recover-quorum`, `log`, `bucket check` and `kafka-storage` touch a node's files. All other commands
//!   are clients. `security` writes new files and replaces none, except in a renewal.
//! - No command uses another. `health` and `security check` decide in pure checks over one survey of the cluster.

mod declarative;
mod intended;
mod kafka_tools;
mod losses;
mod node;
#[cfg(test)]
mod reference;
mod subcommands;

use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use weir_common::{admin, connection, error, input, output, process, registry, terminal};
use weir_services::NewConsole;

use subcommands::{Arguments, carry_out, completions, sql, welcome};
use terminal::secrets;

/// Reads the command line and runs the command. A broker gets its console from `new_console`.
///
/// The exit codes are 0 for success, 1 for failure and 2 for wrong usage; `weir schema check` and `weir apply --check`
/// say no with 3.
pub fn run(new_console: NewConsole) -> ExitCode {
    weir_services::threads::abort_at_other_panics();
    if let Some(status) = kafka_tools::run_by_name(new_console) {
        return status;
    }
    completions::answer_shell::<Arguments>();
    terminal::init(std::env::args_os());
    let line = sql::with_marked_query(std::env::args_os().collect());
    let arguments = Arguments::try_parse_from(line).unwrap_or_else(|mut error| {
        // The tip repeats the whole command line, so there is none if that may hold a secret.
        if !secrets::are_typed() {
            let words = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
            error = intended::with_tip(error, &Arguments::command(), words.collect());
        }
        // A closed output is no failure.
        let _ = secrets::print_usage(&error);
        std::process::exit(error.exit_code())
    });
    let (outcome, done) = match arguments.command {
        // `weir` alone fails, so that a script that runs `weir $COMMAND` with an empty variable notices.
        None => (welcome::run(), ExitCode::from(error::USAGE)),
        Some(command) => (carry_out(command, new_console), ExitCode::SUCCESS),
    };
    match outcome {
        Ok(()) => done,
        Err(error) => error.report(),
    }
}

#[cfg(test)]
mod tests {
    use weir_admin::finding::{Finding, Outcome};
    use weir_protocol::error_code::ErrorCode;
    use weir_protocol::messages::ApiKey;

    use super::*;

    /// The words of an example from `weir` on, up to a pipe or a redirection.
    fn words(example: &str) -> Vec<String> {
        let weir = example.rsplit_once("| weir ").map_or(example, |(_, arguments)| arguments);
        let weir = weir.strip_prefix("weir ").unwrap_or(weir);
        let words = shlex::split(weir).expect("every quote is closed");
        let words = words.into_iter().take_while(|word| !["|", ">", "<"].contains(&&**word));
        std::iter::once("weir".to_owned()).chain(words).collect()
    }

    /// Fails unless clap understands each command that a text has between backticks.
    #[track_caller]
    pub(crate) fn check_commands(text: &str) {
        for command in text.split('`').skip(1).step_by(2).filter(|quoted| quoted.starts_with("weir ")) {
            let parsed = Arguments::command().try_get_matches_from(words(command));
            // Clap returns help as an error too.
            let wrong = parsed.err().filter(clap::Error::use_stderr);
            assert!(wrong.is_none(), "{command}: {wrong:?}");
        }
    }

    #[test]
    fn clap_understands_the_line_that_a_refusal_names() {
        let refusals = [
            (ErrorCode::TopicAuthorizationFailed, ApiKey::Metadata, "topic a-1"),
            (ErrorCode::TopicAuthorizationFailed, ApiKey::DescribeConfigs, "topic -a"),
            (ErrorCode::GroupAuthorizationFailed, ApiKey::JoinGroup, "group my app"),
            (ErrorCode::ClusterAuthorizationFailed, ApiKey::CreateAcls, "the ACLs"),
            (ErrorCode::ClusterAuthorizationFailed, ApiKey::InitProducerId, ""),
            (ErrorCode::TransactionalIdAuthorizationFailed, ApiKey::InitProducerId, "t"),
        ];
        for (code, api, subject) in refusals {
            let hint = error::refusal::hint(code, api, subject).unwrap();
            assert!(hint.contains("`weir acl allow "), "{hint}");
            check_commands(&hint);
        }
    }

    #[test]
    fn every_command_has_examples_and_clap_understands_them() {
        fn check(command: &clap::Command, path: &str) {
            if command.is_hide_set() {
                return;
            }
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(help.starts_with("Examples:\n"), "{path} has no examples");
            for example in help.lines().skip(1).map(str::trim).filter(|it| !it.starts_with("echo '")) {
                let parsed = Arguments::command().try_get_matches_from(words(example));
                assert!(parsed.is_ok(), "{path}: {example}: {}", parsed.unwrap_err());
                assert!(example.len() <= 76, "{path}: {example} is too long");
            }
            for deeper in command.get_subcommands() {
                check(deeper, &format!("{path} {}", deeper.get_name()));
            }
        }
        let weir = Arguments::command();
        weir.clone().debug_assert();
        check(&weir, "weir");
    }

    #[test]
    fn help_fits_a_terminal_of_40_columns() {
        fn check(command: &mut clap::Command, path: &str) {
            let help = command.render_help().to_string();
            // Clap never breaks the line of usage, and a word cannot be broken.
            let is_breakable = |line: &str| !line.starts_with("Usage:") && line.trim().contains(' ');
            let wide = help.lines().find(|line| line.chars().count() > 40 && is_breakable(line));
            assert_eq!(wide, None, "{path}: {help}");
            for deeper in command.get_subcommands_mut() {
                let path = format!("{path} {}", deeper.get_name());
                check(deeper, &path);
            }
        }
        let mut weir = Arguments::command().term_width(40);
        weir.build();
        check(&mut weir, "weir");
    }

    #[test]
    fn the_options_of_connection_stand_in_a_group_of_their_own() {
        const LOGIN: [&str; 6] =
            ["user", "password_file", "mechanism", "delegation_token", "token_file", "sasl_config"];
        fn check(command: &clap::Command, path: &str) {
            for option in command.get_arguments() {
                let is_meant = ["context", "bootstrap", "registry", "registry_config"]
                    .contains(&option.get_id().as_str())
                    || LOGIN.contains(&option.get_id().as_str())
                    || option.get_long().is_some_and(|name| name.starts_with("tls-"));
                let is_apart = option.get_help_heading() == Some(connection::HELP_HEADING);
                assert_eq!(is_meant, is_apart, "{path} {option}");
            }
            for deeper in command.get_subcommands() {
                check(deeper, &format!("{path} {}", deeper.get_name()));
            }
        }
        check(&Arguments::command(), "weir");
    }

    /// The finding of a check that is expected to have one. The commands of its next step are checked.
    #[track_caller]
    pub(crate) fn found(outcome: Outcome) -> Finding {
        let Outcome::Found(finding) = outcome else { panic!("{outcome:?}") };
        check_commands(&finding.next);
        finding
    }
}
