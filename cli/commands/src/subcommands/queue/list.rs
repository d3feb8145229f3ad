//! `weir queue list`.

use clap::Args;
use futures_util::future::join_all;
use serde::Serialize;
use weir_admin::groups::lookup::if_exists;
use weir_admin::queues::description::{Counts, Dead, QueueDescription};
use weir_admin::queues::readers;
use weir_client::Admin;

use super::state::{EARLY_COUNT, cells, remark_on_omitted};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::input::name_pattern::NamePattern;
use crate::output::{self, Format, numbers, words};

/// Queues that are asked about at the same time.
const AT_ONCE: usize = 16;

/// List the queues with their consumers and their records.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir queue list"])]
pub(super) struct Arguments {
    /// Only queues whose name matches this regular expression; ^jobs- finds those that begin with "jobs-".
    pattern: Option<NamePattern>,
}

#[derive(Debug, Serialize)]
struct Listed<'a> {
    name: &'a str,
    consumers: usize,
    #[serde(flatten)]
    counts: Counts,
    #[serde(flatten)]
    dead: Dead,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let names = readers::names(admin).await?.queues;
    let is_wanted = |name: &&str| arguments.pattern.as_ref().is_none_or(|pattern| pattern.matches(name));
    let names: Vec<&str> = names.iter().map(String::as_str).filter(is_wanted).collect();
    let mut queues = Vec::new();
    let mut failures = Vec::new();
    for (name, group) in admin.describe_share_groups(&names).await {
        match if_exists(group) {
            Ok(group) => queues.extend(group.map(|group| (name, group.members.len()))),
            Err(error) => failures.push(CommandError::client(format!("describe queue {name}"), error)),
        }
    }
    let mut listed = Vec::new();
    let mut may_count_early = false;
    for queues in queues.chunks(AT_ONCE) {
        let states = join_all(queues.iter().map(|(name, _)| QueueDescription::ask(admin, name))).await;
        for ((name, consumers), state) in queues.iter().zip(states) {
            listed.push(Listed { name, consumers: *consumers, counts: state.total(), dead: state.dead });
            may_count_early |= state.may_count_early();
            remark_on_omitted(&state, name);
            failures.extend(state.failures.into_iter().map(CommandError::from));
        }
    }
    match format {
        Format::Json => output::print_json(&listed)?,
        Format::Table => {
            output::print(&table(&listed))?;
            if may_count_early {
                output::remark(EARLY_COUNT);
            }
        }
    }
    CommandError::all(failures)
}

fn table(listed: &[Listed<'_>]) -> String {
    let [consumers, waiting, held, delayed, dead, oldest] =
        ["CONSUMERS", "WAITING", "HELD", "DELAYED", "DEAD", "OLDEST"].map(numbers);
    let row = |it: &Listed<'_>| {
        let [waiting, held, delayed, oldest] = cells(&it.counts);
        [it.name.to_owned(), it.consumers.to_string(), waiting, held, delayed, output::or_dash(it.dead.count()), oldest]
    };
    output::table([words("NAME"), consumers, waiting, held, delayed, dead, oldest], listed.iter().map(row))
}
