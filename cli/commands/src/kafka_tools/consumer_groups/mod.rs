//! `kafka-consumer-groups` (Kafka: `ConsumerGroupCommand`): `weir group` with Kafka's options and output.
//!
//! Kafka's tool prints its errors to standard output and succeeds all the same, except for wrong usage. Scripts rely on
//! that, so this one does so too.

mod delete;
mod describe;
mod reset;
mod table;

use std::collections::BTreeMap;
use std::time::Duration;

use clap::{ArgGroup, Parser};
use weir_client::{Admin, GroupListing};
use weir_coordinator::group::TopicPattern;

use super::connection::Connection;
use super::{Words, parse};
use crate::error::CommandError;
use crate::output;
use crate::process;
use crate::subcommands::group;
use crate::terminal::{self, secrets};
use table::table;

/// List, describe and delete consumer groups, and change their offsets.
#[derive(Debug, Parser)]
#[command(name = "kafka-consumer-groups", infer_long_args = true)]
#[command(group = ArgGroup::new("action").required(true)
    .args(["list", "describe", "delete", "reset_offsets", "delete_offsets", "validate_regex"]))]
#[command(mut_arg("bootstrap_server", |it| it.required(false).required_unless_present("validate_regex")))]
#[command(group = ArgGroup::new("groups").args(["group", "all_groups"]))]
#[command(group = ArgGroup::new("shown").args(["offsets", "members", "state"]))]
struct Arguments {
    #[command(flatten)]
    connection: Option<Connection>,
    /// List the groups.
    #[arg(long, conflicts_with_all = ["group", "topic"])]
    list: bool,
    /// Show how far groups are in each partition.
    #[arg(long, requires = "groups", conflicts_with = "topic")]
    describe: bool,
    /// Delete groups without members, with their offsets in all topics.
    // Kafka's tool ignores --dry-run here, and deletes.
    #[arg(long, requires = "groups", conflicts_with_all = ["topic", "dry_run"])]
    delete: bool,
    /// Show the offsets from which groups without members are to continue, and with --execute commit them.
    #[arg(long, requires_all = ["groups", "target", "scope"])]
    reset_offsets: bool,
    /// Delete the offsets that a group has committed in the topics.
    #[arg(long, requires_all = ["group", "topic"])]
    delete_offsets: bool,
    /// Say whether a consumer could subscribe to this regular expression. Needs no cluster.
    #[arg(long, value_name = "PATTERN", allow_hyphen_values = true)]
    validate_regex: Option<String>,
    /// A group; may be given many times.
    #[arg(long, value_name = "NAME")]
    group: Vec<String>,
    /// Every group.
    #[arg(long)]
    all_groups: bool,
    /// With --describe: the offsets of each group, which is the default.
    #[arg(long, requires = "describe")]
    offsets: bool,
    /// With --describe: the members of each group.
    #[arg(long, requires = "describe")]
    members: bool,
    /// With --describe: the state of each group. With --list: the states too, or only groups in these states.
    #[arg(long, value_name = "STATE,...", num_args = 0..=1, value_delimiter = ',', 
          value_parser = |text: &str| one_of(text, &group::STATES))]
    state: Option<Vec<String>>,
    /// With --list: the types too, or only groups of these types.
    #[arg(long = "type", value_name = "TYPE,...", num_args = 0..=1, value_delimiter = ',', 
          value_parser = |text: &str| one_of(text, &["classic", "consumer"]), requires = "list")]
    group_type: Option<Vec<String>>,
    /// With --describe: more columns.
    #[arg(long, requires = "describe")]
    verbose: bool,
    #[command(flatten)]
    reset: reset::Reset,
    /// How long to wait for the cluster, in milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    timeout: u64,
    /// Has no effect: every consumer is a new one.
    #[arg(long, hide = true)]
    new_consumer: bool,
}

/// An element of a list, which may have blanks after its commas or be empty.
fn one_of(text: &str, known: &[&str]) -> Result<String, String> {
    let word = text.trim();
    let is_known = word.is_empty() || known.iter().any(|known| known.eq_ignore_ascii_case(word));
    is_known.then(|| word.to_owned()).ok_or_else(|| format!("write one of {}", known.join(", ")))
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir group");
    let (None, Some(connection)) = (&arguments.validate_regex, &arguments.connection) else {
        return output::print(&verdict_on(arguments.validate_regex.as_deref().unwrap_or_default()));
    };
    match process::run(run(connection, &arguments)) {
        Err(error) if !matches!(error, CommandError::Output(_)) => {
            print_error(&format!("Executing consumer group command failed due to {error}"))?;
            // The error goes to standard error too, with its hint. The exit status is 0, as that of Kafka's tool.
            let _ = error.report();
            Ok(())
        }
        done => done,
    }
}

fn verdict_on(pattern: &str) -> String {
    let verdict = TopicPattern::new(pattern).map_or_else(|reason| format!("invalid: {reason}"), |_| "valid".to_owned());
    format!("The regular expression `{pattern}` is {verdict}.")
}

async fn run(connection: &Connection, arguments: &Arguments) -> Result<(), CommandError> {
    let patience = Duration::from_millis(arguments.timeout);
    let admin = Admin::new(connection.connect_within(patience).await?);
    if arguments.list {
        return list(&admin, arguments).await;
    }
    let names = if arguments.all_groups {
        groups_of_consumers(&admin).await?.into_keys().collect()
    } else {
        arguments.group.clone()
    };
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    if arguments.delete {
        return delete::groups(&admin, &names).await;
    }
    if arguments.delete_offsets {
        for name in names {
            delete::offsets(&admin, name, &arguments.reset.topic).await?;
        }
        return Ok(());
    }
    if arguments.reset_offsets {
        let is_single = arguments.group.len() == 1;
        return reset::run(&admin, &names, &arguments.reset, is_single).await;
    }
    let groups = describe::find(&admin, &names).await?;
    match (arguments.members, &arguments.state) {
        (true, _) => describe::members(&groups, arguments.verbose),
        (false, Some(_)) => describe::states(&admin, &groups, arguments.verbose),
        (false, None) => describe::offsets(&admin, &groups, arguments.verbose).await,
    }
}

/// Every group whose members are consumers, or that has had none. Others, such as those of Kafka Connect, are left out.
async fn groups_of_consumers(admin: &Admin) -> Result<BTreeMap<String, GroupListing>, CommandError> {
    let mut groups = admin.list_groups().await.map_err(|error| CommandError::client("list the groups", error))?;
    groups.retain(|_, group| matches!(&*group.protocol_type, "" | "consumer"));
    Ok(groups)
}

async fn list(admin: &Admin, arguments: &Arguments) -> Result<(), CommandError> {
    let (types, states) = (&arguments.group_type, &arguments.state);
    let is_wanted = |wanted: &Option<Vec<String>>, found: &Option<String>| {
        let is_found = |name: &String| found.as_ref().is_some_and(|found| found.eq_ignore_ascii_case(name));
        wanted.as_ref().is_none_or(|wanted| wanted.iter().all(String::is_empty) || wanted.iter().any(is_found))
    };
    let mut groups = groups_of_consumers(admin).await?;
    groups.retain(|_, group| is_wanted(types, &group.group_type) && is_wanted(states, &group.state));
    if types.is_none() && states.is_none() {
        let names: Vec<_> = groups.keys().map(|name| terminal::escaped(name, &[])).collect();
        return if names.is_empty() { Ok(()) } else { output::print(&names.join("\n")) };
    }
    let longest = groups.keys().map(|name| name.chars().count()).fold(15, usize::max);
    let mut columns = vec![("GROUP", longest + 10)];
    columns.extend(types.as_ref().map(|_| ("TYPE", 20)));
    columns.extend(states.as_ref().map(|_| ("STATE", 20)));
    let row = |(name, group): (String, GroupListing)| -> Vec<String> {
        let group_type = types.as_ref().map(|_| type_name(&group).to_owned());
        let state = states.as_ref().map(|_| group.state.unwrap_or_else(|| "Unknown".to_owned()));
        [Some(name), group_type, state].into_iter().flatten().collect()
    };
    output::print(&table(&columns, &groups.into_iter().map(row).collect::<Vec<_>>()))
}

/// Kafka's name of a group's type.
fn type_name(group: &GroupListing) -> &'static str {
    match group.group_type.as_deref() {
        Some("classic") => "Classic",
        Some("consumer") => "Consumer",
        _ => "Unknown",
    }
}

fn print_error(text: &str) -> Result<(), CommandError> {
    output::print(&format!("\nError: {}", secrets::hidden(text)))
}

/// A group's name in a sentence.
fn quoted(name: &str) -> String {
    format!("'{}'", terminal::escaped(name, &[]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Arguments, clap::Error> {
        Arguments::try_parse_from(format!("kafka-consumer-groups --bootstrap-server b:1 {line}").split(' '))
    }

    #[test]
    fn each_action_has_what_it_needs() {
        let right = [
            "--list",
            "--describe --group g --group h --members --verbose",
            "--describe --all-groups --state",
            "--delete --group g",
            "--delete-offsets --group g --topic t:0,1 --topic u",
            "--reset-offsets --group g --topic t --to-earliest --execute",
            "--reset-offsets --all-groups --all-topics --shift-by -10 --dry-run",
            "--reset-offsets --group g --from-file f --export",
        ];
        for line in right {
            assert!(parse(line).is_ok(), "{line}: {}", parse(line).unwrap_err());
        }
        let wrong = [
            "--group g",
            "--list --describe --group g",
            "--list --group g",
            "--describe --group g --topic t",
            "--delete --group g --topic t",
            "--delete --group g --dry-run",
            "--describe",
            "--describe --group g --all-groups",
            "--describe --group g --members --state",
            "--delete-offsets --group g",
            "--reset-offsets --group g --topic t",
            "--reset-offsets --group g --to-earliest",
            "--reset-offsets --group g --topic t --to-earliest --to-latest",
            "--reset-offsets --group g --topic t --to-earliest --execute --dry-run",
            "--list --state asleep",
        ];
        for line in wrong {
            assert!(parse(line).is_err(), "{line}");
        }
    }

    #[test]
    fn a_pattern_is_judged_without_a_cluster() {
        assert!(Arguments::try_parse_from(["kafka-consumer-groups", "--validate-regex", "a.*"]).is_ok());
        assert!(Arguments::try_parse_from(["kafka-consumer-groups", "--list"]).is_err());
        assert_eq!(verdict_on(r"a\d+"), r"The regular expression `a\d+` is valid.");
        assert!(verdict_on("a(").starts_with("The regular expression `a(` is invalid: "));
    }

    #[test]
    fn states_and_types_may_be_shown_or_chosen() {
        let shown = |line: &str| parse(line).map(|it| (it.state, it.group_type)).unwrap();
        assert_eq!(shown("--list"), (None, None));
        assert_eq!(shown("--list --state stable,\tempty").0.unwrap(), ["stable", "empty"]);
        assert_eq!(shown("--list --state --type"), (Some(vec![]), Some(vec![])));
        let chosen = vec!["stable".to_owned(), "Empty".to_owned()];
        assert_eq!(
            shown("--list --type classic --state stable,Empty"),
            (Some(chosen), Some(vec!["classic".to_owned()]))
        );
    }
}
