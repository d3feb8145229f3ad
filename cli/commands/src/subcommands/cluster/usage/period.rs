//! Reads the usage of a period from `__weir_usage`, and prints it.

use std::ops::Range;
use std::time::Duration;

use weir_admin::log_position::{self, LogPosition};
use weir_client::{Client, Consumer, ConsumerConfig, Isolation, OffsetSpec};
use weir_private::usage::UsageKey;
use weir_protocol::ids::{PartitionIndex, TopicPartition};
use weir_protocol::own_topics::USAGE_TOPIC;

use super::bill::{Bill, Grouping, Line};
use super::{present, size};
use crate::error::CommandError;
use crate::output::{self, Format, numbers, words};
use crate::terminal;

/// Longest wait of one poll.
const POLL_WAIT: Duration = Duration::from_secs(1);

/// Reads from the period's start to the topic's end: a broker may write an interval long after it.
pub(super) async fn read(
    client: &Client,
    period: Range<i64>,
    grouping: Option<Grouping>,
) -> Result<Vec<Line>, CommandError> {
    let failed = |error| CommandError::client(format!("read {USAGE_TOPIC}"), error);
    let metadata = client.refresh(Some(&[USAGE_TOPIC]), false).await.map_err(failed)?;
    if !metadata.topics.contains_key(USAGE_TOPIC) {
        // Only serverless mode creates the topic, with the first usage. The brokers know whether that mode is on.
        return present::ask_all(client).await.map(|_| Vec::new());
    }
    let partition = TopicPartition::new(USAGE_TOPIC, PartitionIndex(0));
    let find = async |position| {
        log_position::resolve(client, std::slice::from_ref(&partition), position, Isolation::ReadUncommitted).await
    };
    let (start, end) = (find(LogPosition::At(period.start)).await?, find(LogPosition::Latest).await?);
    let mut consumer =
        Consumer::new(client, ConsumerConfig { reset: Some(OffsetSpec::Earliest), ..Default::default() });
    consumer.assign_offsets(start);
    let (mut bill, mut unreadable) = (Bill::new(period, grouping), 0);
    while consumer.positions().get(&partition) < end.get(&partition) {
        for record in consumer.poll(POLL_WAIT).await.map_err(failed)?.into_iter().flat_map(|polled| polled.records) {
            let key = record.key.as_deref().and_then(UsageKey::parse);
            match key.zip(record.value.as_deref().and_then(|value| serde_json::from_slice(value).ok())) {
                Some((key, usage)) => bill.add(key, usage),
                None => unreadable += 1,
            }
        }
    }
    if unreadable > 0 {
        output::remark(&format!("{unreadable} records of {USAGE_TOPIC} cannot be read, and are skipped"));
    }
    Ok(bill.into_lines())
}

pub(super) fn print(lines: &[Line], format: Format, is_csv: bool) -> Result<(), CommandError> {
    match format {
        _ if is_csv => output::print(&csv(lines)),
        Format::Json => output::print_json(&lines),
        Format::Table => output::print(&table(lines)),
    }
}

fn table(lines: &[Line]) -> String {
    let row = |line: &Line| {
        let hours = |hours: f64| output::or_dash(line.principal.is_none().then(|| format!("{hours:.3}")));
        [
            output::or_dash(line.principal.as_ref()),
            output::or_dash(line.topic.as_ref()),
            size(line.bytes_in),
            size(line.bytes_out),
            hours(line.stored_gb_hours),
            hours(line.partition_hours),
        ]
    };
    let columns = [
        words("PRINCIPAL"),
        words("TOPIC"),
        numbers("IN"),
        numbers("OUT"),
        numbers("GB-HOURS"),
        numbers("PARTITION-HOURS"),
    ];
    output::table(columns, lines.iter().map(row))
}

fn csv(lines: &[Line]) -> String {
    let row = |Line { principal, topic, bytes_in, bytes_out, stored_gb_hours, partition_hours }: &Line| {
        format!("{},{},{bytes_in},{bytes_out},{stored_gb_hours:.9},{partition_hours:.6}", cell(principal), cell(topic))
    };
    let heading = "principal,topic,bytes_in,bytes_out,stored_gb_hours,partition_hours".to_owned();
    [heading].into_iter().chain(lines.iter().map(row)).collect::<Vec<_>>().join("\n")
}

/// A name as a quoted cell on one line. One that a spreadsheet would take for a formula gets an apostrophe in front.
fn cell(name: &Option<String>) -> String {
    let Some(name) = name else { return String::new() };
    let guard = if name.trim_start().starts_with(['=', '+', '-', '@']) { "'" } else { "" };
    format!("\"{guard}{}\"", terminal::escaped(name, &[]).replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_becomes_a_formula_or_leaves_its_cell() {
        let cells = ["-1-1", " =A1", "User:a\",=1;\n=2"].map(|name| cell(&Some(name.to_owned())));
        assert_eq!(cells, [r#""'-1-1""#, r#""' =A1""#, r#""User:a"",=1;\n=2""#]);
    }
}
