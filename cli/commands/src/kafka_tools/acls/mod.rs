//! `kafka-acls` (Kafka: `AclCommand`). Resources and rules are printed in order; Kafka's tool has none.

mod selection;
mod text;

use std::collections::BTreeSet;

use clap::{ArgGroup, Parser};
use weir_client::Admin;
use weir_protocol::acl::{Acl, AclFilter};
use weir_protocol::ordered::Ordered;

use super::connection::Connection;
use super::{ToolError, Words, also_on_output, parse};
use crate::error::CommandError;
use crate::output;
use crate::process;
use selection::{Comparison, OF_RULES, Resources, Rule, Rules, Selection, principal};
use text::{constant, lines};

/// Add, remove and list ACLs.
#[derive(Debug, Parser)]
#[command(name = "kafka-acls", infer_long_args = true)]
#[command(group = ArgGroup::new("action").required(true).args(["add", "remove", "list"]))]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// Add ACLs.
    #[arg(long)]
    add: bool,
    /// Remove ACLs; without a principal, all of the resources.
    #[arg(long)]
    remove: bool,
    /// List the ACLs of the resources, or all.
    #[arg(long, conflicts_with_all = OF_RULES)]
    list: bool,
    /// With --list: only the ACLs of this principal; may be given many times.
    #[arg(long, num_args = 0..=1, conflicts_with_all = ["add", "remove"], value_parser = principal)]
    principal: Vec<String>,
    /// Do not ask before removing.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    selection: Selection,
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir acl");
    if arguments.selection.passes_over_cluster() {
        output::remark("--cluster has no effect with this --resource-pattern-type, as in Kafka's tool");
    }
    let rules = if arguments.list { Rules::new() } else { arguments.selection.rules()? };
    if arguments.add {
        check_additions(&rules)?;
    }
    process::run(run(&arguments, &rules)).map_err(|error| also_on_output("Error while executing ACL command: ", error))
}

fn check_additions(rules: &Rules) -> Result<(), ToolError> {
    let mut comparisons = rules.keys().map(|resources| resources.comparison);
    if let Some(wrong) = comparisons.find(|it| matches!(it, Comparison::Any | Comparison::Match)) {
        let wrong = constant(wrong);
        return Err(ToolError(format!(
            "A '--resource-pattern-type' value of '{wrong}' is not valid when adding acls."
        )));
    }
    if rules.values().any(BTreeSet::is_empty) {
        let missing = "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.";
        return Err(ToolError(missing.to_owned()));
    }
    Ok(())
}

async fn run(arguments: &Arguments, rules: &Rules) -> Result<(), CommandError> {
    let admin = Admin::new(arguments.connection.connect_patiently().await?);
    if arguments.list {
        return list(&admin, &arguments.selection.resources(), &arguments.principal).await;
    }
    for (resources, rules) in rules {
        if arguments.add {
            add(&admin, resources, rules).await?;
        } else if arguments.force || is_confirmed(resources, rules)? {
            remove(&admin, resources, rules).await?;
        }
    }
    Ok(())
}

async fn describe(admin: &Admin, filter: &AclFilter) -> Result<Vec<Acl>, CommandError> {
    admin.describe_acls(filter).await.map_err(|error| CommandError::client("list the ACLs", error))
}

async fn add(admin: &Admin, resources: &Resources, rules: &BTreeSet<Rule>) -> Result<(), CommandError> {
    let existing = describe(admin, &resources.filter()).await?.iter().map(Rule::of).into_set();
    for rule in rules.intersection(&existing) {
        output::print(&format!("Acl (pattern={resources}, entry={rule}) already exists."))?;
    }
    let new = rules - &existing;
    if new.is_empty() {
        return Ok(());
    }
    output::print(&format!("Adding ACLs for resource `{resources}`: \n {}", lines(&new)))?;
    let acls: Vec<_> = new.iter().filter_map(|rule| resources.with(rule)).collect();
    admin.create_acls(&acls).await.map_err(|error| CommandError::client("add the ACLs", error))
}

/// Asks on standard output and reads the answer, also from a pipe. Without an answer nothing may be removed.
fn is_confirmed(resources: &Resources, rules: &BTreeSet<Rule>) -> Result<bool, CommandError> {
    let what = if rules.is_empty() {
        "delete all ACLs for".to_owned()
    } else {
        format!("remove ACLs: \n {} from", lines(rules))
    };
    output::print(&format!("Are you sure you want to {what} resource filter `{resources}`? (y/n)"))?;
    match std::io::stdin().lines().next() {
        Some(Ok(answer)) => Ok(answer.trim().eq_ignore_ascii_case("y")),
        _ => Err(ToolError("the question got no answer; --force removes without asking".to_owned()).into()),
    }
}

/// Removes the ACLs with these rules, or all if there is no rule.
async fn remove(admin: &Admin, resources: &Resources, rules: &BTreeSet<Rule>) -> Result<(), CommandError> {
    let mut acls = describe(admin, &resources.filter()).await?;
    acls.retain(|acl| rules.is_empty() || rules.contains(&Rule::of(acl)));
    admin.delete_acls(&acls).await.map_err(|error| CommandError::client("remove the ACLs", error))
}

async fn list(admin: &Admin, named: &BTreeSet<Resources>, principals: &[String]) -> Result<(), CommandError> {
    let mut acls = Vec::new();
    for filter in named.iter().map(Resources::filter).chain(named.is_empty().then(AclFilter::default)) {
        acls.extend(describe(admin, &filter).await?);
    }
    if principals.is_empty() {
        return print(acls.iter());
    }
    for principal in principals.iter().into_set() {
        output::print(&format!("ACLs for principal `{principal}`"))?;
        print(acls.iter().filter(|acl| *acl.principal == **principal))?;
    }
    Ok(())
}

fn print<'a>(acls: impl Iterator<Item = &'a Acl>) -> Result<(), CommandError> {
    let mut rules = Rules::new();
    for acl in acls {
        rules.entry(Resources::of(acl)).or_default().insert(Rule::of(acl));
    }
    let block = |(resources, rules)| format!("Current ACLs for resource `{resources}`:\n{}", lines(rules));
    rules.iter().map(block).try_for_each(|block| output::print(&block))
}
