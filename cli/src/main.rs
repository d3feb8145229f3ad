//! Weir: a Kafka-compatible message broker, and every command to run it.
//!
//! Owns the list of commands and the exit codes: 0 success, 1 failure, 2 wrong usage. Each command is a module of its
//! own that uses no other command; what several commands need has modules beside them. All but `serve` and
//! `recover-quorum` speak the Kafka protocol and nothing else, so they work against any Kafka cluster.

mod acl;
mod acl_words;
mod base64;
mod bench;
mod checked;
mod cluster;
mod cluster_options;
mod command_error;
mod completions;
mod config;
mod confirm;
mod connection;
mod consume;
mod context;
mod data_owner;
mod deletions;
mod delivery_options;
mod ends;
mod finding;
mod group;
mod health;
mod help;
mod intended;
mod interrupted;
mod kafka_tools;
mod log_position;
mod man;
mod moving;
mod name_pattern;
mod name_value;
mod nearest;
mod node_options;
mod orphans;
mod output;
mod partition;
mod password;
mod patience;
mod produce;
mod progress;
mod quantity;
mod quorum;
mod quota;
mod recover_quorum;
mod refusal;
mod secrets;
mod security;
mod serve;
mod setting;
mod survey;
mod taken_port;
mod terminal;
mod timestamp;
mod topic;
mod topic_lookup;
mod transaction;
mod user;
mod welcome;
mod zone_risk;

use std::process::ExitCode;

use clap::{ColorChoice, CommandFactory, Parser, Subcommand};

use command_error::CommandError;
use help::examples;

/// A Kafka-compatible message broker in one binary, and every command to run it.
#[derive(Debug, Parser)]
#[command(name = "weir", version, propagate_version = true)]
#[command(after_help = examples![
    "weir serve",
    "weir topic create greetings",
    "echo hello | weir produce greetings",
    "weir consume greetings --from earliest",
])]
struct Arguments {
    /// Colours: on a terminal (unless NO_COLOR is set), everywhere or nowhere.
    #[arg(long, global = true, value_enum, default_value_t = ColorChoice::Auto, value_name = "WHEN", display_order = 1001)]
    color: ColorChoice,
    #[command(subcommand)]
    command: Option<Command>,
}

/// The commands, in the order in which a new user needs them.
#[derive(Debug, Subcommand)]
enum Command {
    /// Run a broker.
    Serve(serve::Arguments),
    /// Create, list, describe, alter, trim and delete topics.
    #[command(alias = "topics")]
    Topic(topic::Arguments),
    /// Write records to a topic.
    Produce(produce::Arguments),
    /// Read records of topics, alone or in a consumer group.
    Consume(consume::Arguments),
    /// Show consumer groups and their lag, and change their offsets.
    #[command(alias = "groups")]
    Group(group::Arguments),
    /// Show the transactions that keep readers waiting, and abort them.
    #[command(alias = "transactions")]
    Transaction(transaction::Arguments),
    /// Show and change the settings of topics, brokers and groups.
    #[command(alias = "configs")]
    Config(config::Arguments),
    /// Make the files of a secured cluster, and say what is open in a running one.
    Security(security::Arguments),
    /// Create, list and delete users, and change their passwords and access keys.
    #[command(alias = "users")]
    User(user::Arguments),
    /// Say who may do what with topics, groups and the cluster.
    #[command(alias = "acls")]
    Acl(acl::Arguments),
    /// Limit the bytes, time, topic changes and connections of clients.
    #[command(alias = "quotas")]
    Quota(quota::Arguments),
    /// Say whether all is well with the cluster, and what to do if not.
    Health(health::Arguments),
    /// Show the cluster, its brokers and its quorum, and change its members.
    #[command(aliases = ["broker", "brokers"])]
    Cluster(cluster::Arguments),
    /// Move partitions between brokers and elect their leaders.
    #[command(alias = "partitions")]
    Partition(partition::Arguments),
    /// Measure how fast the cluster takes and gives records.
    Bench(bench::Arguments),
    /// Restart a metadata quorum whose majority is lost for good.
    RecoverQuorum(recover_quorum::Arguments),
    /// Name clusters, and choose the one that commands talk to.
    #[command(alias = "contexts")]
    Context(context::Arguments),
    /// Print the script that completes commands and names in a shell.
    Completions(completions::Arguments),
    /// Print the manual page, or write those of all commands.
    Man(man::Arguments),
}

fn main() -> ExitCode {
    if let Some(status) = kafka_tools::run_by_name() {
        return status;
    }
    completions::answer_shell::<Arguments>();
    terminal::init(std::env::args_os());
    let arguments = Arguments::try_parse().unwrap_or_else(|mut error| {
        // The tip is the whole line.
        if !secrets::are_typed() {
            let words = std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned());
            error = intended::with_tip(error, &Arguments::command(), words.collect());
        }
        // A closed output is no failure.
        let _ = secrets::print_usage(&error);
        std::process::exit(error.exit_code())
    });
    let (outcome, done) = match arguments.command {
        // A script whose variable is empty must not take this for success.
        None => (welcome::run(), ExitCode::from(command_error::USAGE)),
        Some(command) => (carry_out(command), ExitCode::SUCCESS),
    };
    match outcome {
        Ok(()) => done,
        Err(error) => error.report(),
    }
}

fn carry_out(command: Command) -> Result<(), CommandError> {
    match command {
        Command::Serve(arguments) => serve::run(&arguments).map_err(CommandError::Serve),
        Command::Topic(arguments) => run(topic::run(arguments)),
        Command::Produce(arguments) => run(produce::run(arguments)),
        Command::Consume(arguments) => run(consume::run(arguments)),
        Command::Group(arguments) => run(group::run(arguments)),
        Command::Transaction(arguments) => run(transaction::run(arguments)),
        Command::Config(arguments) => run(config::run(arguments)),
        Command::Security(arguments) => run(security::run(arguments)),
        Command::User(arguments) => run(user::run(arguments)),
        Command::Acl(arguments) => run(acl::run(arguments)),
        Command::Quota(arguments) => run(quota::run(arguments)),
        Command::Health(arguments) => run(health::run(arguments)),
        Command::Cluster(arguments) => run(cluster::run(arguments)),
        Command::Partition(arguments) => run(partition::run(arguments)),
        Command::Bench(arguments) => run(bench::run(arguments)),
        Command::RecoverQuorum(arguments) => recover_quorum::run(&arguments),
        Command::Context(arguments) => context::run(arguments),
        Command::Completions(arguments) => completions::run(&arguments),
        Command::Man(arguments) => man::run(&arguments, Arguments::command()),
    }
}

fn run(command: impl Future<Output = Result<(), CommandError>>) -> Result<(), CommandError> {
    interrupted::obey_signals();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CommandError::Runtime)?;
    let outcome = runtime.block_on(command);
    // The lookup of a host's name may still block a thread.
    runtime.shutdown_background();
    outcome
}

#[cfg(test)]
mod tests {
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
                let is_meant = ["context", "bootstrap"].contains(&option.get_id().as_str())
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
}
