//! `weir cluster cost`.

use clap::Args;
use weir_admin::brokers;
use weir_admin::cost::{Amount, Report, money};
use weir_client::Client;
use weir_controller::balance::Resource;
use weir_private::cost::{Cause, DescribeCost};

use crate::admin::answers::require_all;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, numbers, or_dash, words};

#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster cost", "weir cluster cost --top 100 -o json"])]
pub(super) struct Arguments {
    /// Number of topics and of clients to list.
    #[arg(long, value_name = "N", default_value_t = 10)]
    top: usize,
}

pub(super) async fn run(client: &Client, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let all = brokers::ask_all(client, &DescribeCost {}).await;
    let all = all.map_err(|error| CommandError::client("find the brokers", error))?;
    match Report::new(&all, arguments.top) {
        Some(report) if format == Format::Json => output::print_json(&report)?,
        Some(report) => print(&report)?,
        None => {}
    }
    require_all(all.missing)
}

fn print(report: &Report) -> Result<(), CommandError> {
    let currency = &report.prices.currency;
    let mut blocks = Vec::new();
    if let Some(total) = report.total() {
        let part = if report.missing_brokers.is_empty() { "" } else { ", on the brokers that answered" };
        blocks.push(format!("{total} {currency} a month, at the rates of the last {}{part}", report.window()));
        blocks.push(causes(report));
        blocks.extend((!report.topics.is_empty()).then(|| topics(report)));
        blocks.extend((!report.clients.is_empty()).then(|| clients(report)));
        for advice in &report.advice {
            let cost = advice.amount.money();
            blocks.push(format!("{}: {cost} {currency} a month.\n  {}", advice.finding, advice.remedy));
        }
        blocks.push(report.assumptions().join("\n"));
    }
    blocks.extend((!report.warnings.is_empty()).then(|| report.warnings.join("\n")));
    output::print(&blocks.join("\n\n"))
}

fn causes(report: &Report) -> String {
    let traffic =
        report.causes.iter().map(|(cause, it)| [cause.name().to_owned(), rate(it), it.money(), it.basis().to_owned()]);
    let requests = report.bucket.iter().map(|it| {
        let rate = format!("{:.2}/s", it.per_second);
        [format!("bucket {}", it.kind), rate, money(it.per_month, false), "measured".to_owned()]
    });
    output::table([words("CAUSE"), numbers("RATE"), numbers("A MONTH"), words("BASIS")], traffic.chain(requests))
}

fn topics(report: &Report) -> String {
    let rows = report.topics.iter().map(|it| {
        let [replication, producers, consumers, services] =
            Cause::ALL.map(|cause| or_dash(it.causes.get(&cause).map(Amount::money)));
        [it.topic.to_string(), replication, producers, consumers, services, it.amount.money()]
    });
    let columns = [
        words("TOPIC"),
        numbers("REPLICATION"),
        numbers("PRODUCERS"),
        numbers("CONSUMERS"),
        numbers("SERVICES"),
        numbers("A MONTH"),
    ];
    output::table(columns, rows)
}

fn clients(report: &Report) -> String {
    let rows = report.clients.iter().map(|it| {
        let id = or_dash(Some(&it.client_id).filter(|id| !id.is_empty()));
        [id, it.user.clone(), it.cause.name().to_owned(), it.zone(), rate(&it.amount), it.amount.money()]
    });
    let columns =
        [words("CLIENT ID"), words("USER"), words("CAUSE"), words("ZONE"), numbers("RATE"), numbers("A MONTH")];
    output::table(columns, rows)
}

fn rate(amount: &Amount) -> String {
    Resource::WriteRate.figure(amount.bytes_per_second).to_string()
}
