//! `weir link rewind`: names what a failover drill has written, and then lets the link drop it and follow its source again.

use clap::Args;
use weir_admin::brokers::Unanswered;
use weir_admin::finding::counted;
use weir_admin::links;
use weir_client::Client;
use weir_private::links::{DrillLosses, LinkAnswer, LinkRequest};

use super::{Named, failed};
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::output::{self, Format};

#[derive(Debug, Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    link: Named,
    /// Only these topics, if the link was not promoted as a whole.
    #[arg(add = candidates::topics())]
    topics: Vec<String>,
    /// Only name what would be dropped.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) async fn run(client: &Client, arguments: Arguments, format: Format) -> Result<(), CommandError> {
    let Arguments { link: Named { name }, topics, dry_run, confirmation } = arguments;
    let doing = format!("rewind link {name}");
    let request = |accepted| LinkRequest::Rewind { name: name.clone(), topics: topics.clone(), accepted };
    let named = ask(client, &request(None)).await.map_err(failed(doing.clone()))?;
    if dry_run {
        return if format == Format::Json { output::print_json(&named) } else { output::print(&warning(&named)) };
    }
    output::remark(&warning(&named));
    confirmation.insist(&format!("drop that, and let link {name} follow its source again?"))?;
    let done = ask(client, &request(Some(named.clone()))).await.map_err(failed(doing))?;
    if format == Format::Json {
        return output::print_json(&done);
    }
    let mut lines =
        vec![format!("link {name} follows its source again: {} rewound", counted(done.topics.len(), "topic"))];
    let news = done.staying.iter().filter(|remark| !named.staying.contains(remark));
    lines.extend(news.map(|it| format!("{}: {}. Next: {}", it.subject, it.reason, it.next)));
    output::print(&lines.join("\n"))
}

async fn ask(client: &Client, request: &LinkRequest) -> Result<DrillLosses, Unanswered> {
    match links::ask(client, request).await? {
        LinkAnswer::Rewind(losses) => Ok(losses),
        _ => Err(links::other_answer()),
    }
}

fn warning(losses: &DrillLosses) -> String {
    let mut lines = vec![format!("a rewind makes {} read-only again", counted(losses.topics.len(), "topic"))];
    if !losses.records.is_empty() {
        lines.push("it drops these records, which only this cluster has:".to_owned());
        lines.extend(
            losses.records.iter().map(|(partition, (first, last))| format!("  {partition}: offsets {first} to {last}")),
        );
    }
    if !losses.groups.is_empty() {
        lines.push(format!("it resets these groups to the source's progress: {}", losses.groups.join(", ")));
    }
    if !losses.access.is_empty() {
        lines.push("it drops these changes since the promotion:".to_owned());
        lines.extend(losses.access.iter().map(|change| format!("  {change}")));
    }
    if !losses.staying.is_empty() {
        lines.push("it does not rewind these:".to_owned());
        lines.extend(losses.staying.iter().map(|it| format!("  {}: {}. Next: {}", it.subject, it.reason, it.next)));
    }
    if !losses.records.is_empty() {
        lines.push(
            "after a real failover, keep the records instead: `weir link create --reverse` at the source".to_owned(),
        );
    }
    lines.join("\n")
}
