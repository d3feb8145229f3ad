//! `weir cluster balancer`: what the balancer of a fixed cluster does, and why.

use weir_admin::text::timestamp;
use weir_client::Client;
use weir_private::balancer::{DescribeBalancer, Status};

use super::autoscale::decisions;
use crate::connection::balancer::ask;
use crate::error::CommandError;
use crate::output::{self, Format};

/// The most pinned partitions that the text names.
const NAMED_PINS: usize = 10;

pub(super) async fn run(client: &Client, format: Format) -> Result<(), CommandError> {
    let status = ask(client, &DescribeBalancer {}, "describe the balancer").await?;
    match format {
        Format::Json => output::print_json(&status),
        Format::Table => output::print(&text(&status)),
    }
}

fn text(status: &Status) -> String {
    let mut lines = vec![format!("state    {}: {}", status.state.name(), status.reason)];
    if status.moving_partitions + status.waiting_partitions > 0 {
        lines.push(format!("moves    {} under way, {} waiting", status.moving_partitions, status.waiting_partitions));
    }
    if status.pinned_partitions > 0 {
        let named = status.pinned[..status.pinned.len().min(NAMED_PINS)].join(", ");
        let more = status.pinned_partitions.saturating_sub(NAMED_PINS);
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        lines.push(format!("pinned   {named}{more}, until `weir partition unpin`"));
    }
    lines.extend(status.problems.iter().map(|problem| format!("problem  {problem}")));
    if !status.decisions.is_empty() {
        lines.push(format!("\n{}", decisions(&status.decisions, timestamp::format)));
    }
    lines.join("\n")
}
