//! `weir topic offsets`: the offset of one point in the log of each partition (ListOffsets, KIP-79, KIP-734).

use clap::Args;
use serde::Serialize;
use weir_admin::log_position::LogPosition;
use weir_admin::text::timestamp;
use weir_client::{Admin, ClientError, Isolation, OffsetSpec};
use weir_protocol::ids::TopicPartition;

use crate::admin::topic_lookup;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, numbers, words};

/// Show the first or last offset of each partition, or that of a time.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir topic offsets orders --at 1h"])]
pub(super) struct Arguments {
    /// Their names.
    #[arg(required = true, add = candidates::topics())]
    names: Vec<String>,
    /// The point in the log: earliest, latest, max-timestamp (the record with the latest time), a time such as
    /// 2026-01-02T03:04:05Z (UTC unless it says otherwise) or @MILLISECONDS, or how long ago, such as 15m. In a tiered
    /// topic also earliest-local (the first record on disk) and latest-tiered (the last one in the bucket).
    #[arg(long, default_value = "latest", value_name = "WHEN", value_parser = offset_spec, allow_hyphen_values = true,
          add = candidates::words(&["earliest", "latest", "max-timestamp", "earliest-local", "latest-tiered"]))]
    at: OffsetSpec,
    /// Only this partition; may be given many times.
    #[arg(long = "partition", short, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    partitions: Vec<i32>,
}

#[derive(Debug, Serialize)]
struct Found {
    topic: String,
    partition: i32,
    /// Null if no record is that recent.
    offset: Option<i64>,
    /// The time of the record, if the question was about a time.
    timestamp: Option<i64>,
}

fn offset_spec(text: &str) -> Result<OffsetSpec, String> {
    match text.parse() {
        _ if text == "max-timestamp" => Ok(OffsetSpec::MaxTimestamp),
        _ if text == "earliest-local" => Ok(OffsetSpec::EarliestLocal),
        _ if text == "latest-tiered" => Ok(OffsetSpec::LatestTiered),
        Ok(LogPosition::Earliest) => Ok(OffsetSpec::Earliest),
        Ok(LogPosition::Latest) => Ok(OffsetSpec::Latest),
        Ok(LogPosition::At(time_ms)) => Ok(OffsetSpec::Timestamp(time_ms)),
        Ok(LogPosition::Offset(_) | LogPosition::Last(_)) | Err(_) => {
            Err("say earliest, latest, max-timestamp, a time \
             such as 2026-01-02T03:04:05Z or @MILLISECONDS, or how long ago, such as 15m"
                .to_owned())
        }
    }
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let client = admin.client();
    let mut partitions = Vec::new();
    for name in &arguments.names {
        partitions.extend(topic_lookup::partitions(admin, name, &arguments.partitions).await?);
    }
    let metadata = client.metadata();
    let is_led =
        |it: &TopicPartition| metadata.partition(&it.topic, it.partition).is_some_and(|it| it.leader.is_some());
    let (led, leaderless): (Vec<_>, Vec<_>) = partitions.into_iter().partition(is_led);
    let wanted: Vec<_> = led.iter().map(|partition| (partition.clone(), arguments.at)).collect();
    let listed = client.list_offsets(&wanted, Isolation::ReadUncommitted).await;
    let listed = listed.map_err(|error| CommandError::client("get the offsets", error))?;
    let found = led.iter().filter_map(|partition| {
        let listed = listed.get(partition)?;
        let (topic, partition) = (partition.topic.to_string(), partition.partition.get());
        Some(Found { topic, partition, offset: listed.offset, timestamp: listed.timestamp })
    });
    let found: Vec<_> = found.collect();
    match format {
        Format::Json => output::print_json(&found)?,
        Format::Table => output::print(&table(&found))?,
    }
    let failures = leaderless.into_iter().map(|partition| {
        CommandError::client(format!("get the offset of {partition}"), ClientError::NoLeader { partition })
    });
    CommandError::all(failures.collect())
}

/// The times of records are shown if there are any: the question was about a time.
fn table(found: &[Found]) -> String {
    let row = |it: &Found| [it.topic.clone(), it.partition.to_string(), output::or_dash(it.offset)];
    let [topic, partition, offset] = [words("TOPIC"), numbers("PARTITION"), numbers("OFFSET")];
    if found.iter().all(|it| it.timestamp.is_none()) {
        return output::table([topic, partition, offset], found.iter().map(row));
    }
    let rows = found.iter().map(|it| {
        let [topic, partition, offset] = row(it);
        [topic, partition, offset, output::or_dash(it.timestamp.map(timestamp::format))]
    });
    output::table([topic, partition, offset, words("TIME OF RECORD")], rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_point_is_a_time_and_no_offset() {
        assert_eq!(offset_spec("max-timestamp"), Ok(OffsetSpec::MaxTimestamp));
        assert_eq!(offset_spec("@5"), Ok(OffsetSpec::Timestamp(5)));
        for text in ["5", "-1", "soon"] {
            assert!(offset_spec(text).unwrap_err().contains("max-timestamp"), "{text}");
        }
    }
}
