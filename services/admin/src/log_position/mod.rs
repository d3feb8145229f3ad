//! Points in a log as people write them: `earliest`, an offset, a time, an age. Every option that asks for such a point
//! takes a [`LogPosition`], so that all of them understand the same words.

mod last_records;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::str::FromStr;

use weir_client::{Client, Isolation, OffsetSpec};
use weir_protocol::clock;
use weir_protocol::ids::TopicPartition;

use crate::failure::Failed;
use crate::text::{quantity, timestamp};

/// A point in the log of every partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogPosition {
    /// The first record that is kept.
    Earliest,
    /// The end, where the next record goes.
    Latest,
    /// This offset.
    Offset(i64),
    /// This many records before the end.
    Last(i64),
    /// The first record of this time or later, in milliseconds since 1970. An age is read as the time that it means.
    At(i64),
}

/// Why a log has no such point.
#[derive(Debug, thiserror::Error)]
pub enum PositionError {
    /// The offset was never written, or its record was deleted.
    #[error("{partition} has no offset {offset}: it holds {log_start} up to {log_end}, where the next record goes")]
    OutOfRange {
        /// The partition.
        partition: TopicPartition,
        /// The offset that was given.
        offset: i64,
        /// The first offset that is kept.
        log_start: i64,
        /// The offset of the next record.
        log_end: i64,
    },
    /// The leaders have not told their offsets.
    #[error(transparent)]
    Failed(#[from] Failed),
}

impl FromStr for LogPosition {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse(text, clock::now_ms()).ok_or_else(|| {
            "say earliest, latest, an offset, -N for the last N records, a time such as 2026-01-02T03:04:05Z or @MILLISECONDS, \
             or how long ago, such as 15m"
                .to_owned()
        })
    }
}

fn parse(text: &str, now_ms: i64) -> Option<LogPosition> {
    let number = |text: &str| text.parse::<i64>().ok().filter(|&number| number >= 0);
    match text {
        "earliest" | "beginning" => return Some(LogPosition::Earliest),
        "latest" | "end" => return Some(LogPosition::Latest),
        _ => {}
    }
    match text.split_at_checked(1) {
        Some(("-", count)) => number(count).map(LogPosition::Last),
        Some(("@", time_ms)) => number(time_ms).map(LogPosition::At),
        _ => number(text).map(LogPosition::Offset).or_else(|| {
            let ago = quantity::duration(text).ok().and_then(|ago| i64::try_from(ago.as_millis()).ok());
            let time_ms = ago.map(|ago_ms| now_ms.saturating_sub(ago_ms)).or_else(|| timestamp::parse(text))?;
            // A negative number would have another meaning in ListOffsets.
            Some(LogPosition::At(time_ms.max(0)))
        }),
    }
}

/// Removes and returns the partitions without a leader, any of which would fail [`resolve`] for all.
pub async fn take_leaderless(client: &Client, partitions: &mut Vec<TopicPartition>) -> Vec<TopicPartition> {
    if partitions.is_empty() {
        return Vec::new();
    }
    let topics: BTreeSet<&str> = partitions.iter().map(|it| &*it.topic).collect();
    let topics = Vec::from_iter(topics);
    let metadata = client.refresh(Some(topics.as_slice()), false).await.unwrap_or_else(|_| client.metadata());
    partitions
        .extract_if(.., |it| metadata.partition(&it.topic, it.partition).is_some_and(|known| known.leader.is_none()))
        .collect()
}

/// The offset in each partition that `position` means. A time after the last record means the end.
pub async fn resolve(
    client: &Client,
    partitions: &[TopicPartition],
    position: LogPosition,
    isolation: Isolation,
) -> Result<BTreeMap<TopicPartition, i64>, PositionError> {
    let list = async |spec: OffsetSpec| -> Result<HashMap<TopicPartition, Option<i64>>, PositionError> {
        let wanted: Vec<_> = partitions.iter().map(|partition| (partition.clone(), spec)).collect();
        let listed = client.list_offsets(&wanted, isolation).await;
        let listed = listed.map_err(|error| Failed::new("find the position in the log", error))?;
        Ok(listed.into_iter().map(|(partition, listed)| (partition, listed.offset)).collect())
    };
    let (mut starts, mut ends, mut times) = (HashMap::new(), HashMap::new(), HashMap::new());
    if !matches!(position, LogPosition::Latest | LogPosition::At(_)) {
        starts = list(OffsetSpec::Earliest).await?;
    }
    if position != LogPosition::Earliest {
        ends = list(OffsetSpec::Latest).await?;
    }
    if let LogPosition::At(time_ms) = position {
        times = list(OffsetSpec::Timestamp(time_ms)).await?;
    }
    let of = |offsets: &HashMap<_, _>, partition| offsets.get(partition).copied().flatten();
    if let LogPosition::Last(count) = position {
        let log = |partition| of(&starts, partition).unwrap_or(0)..of(&ends, partition).unwrap_or(0);
        let logs: Vec<_> = partitions.iter().map(|partition| (partition.clone(), log(partition))).collect();
        let found = Box::pin(last_records::find(client, logs, count, isolation)).await;
        return Ok(found.map_err(|error| Failed::new("read the last records to count them", error))?);
    }
    let mut offsets = BTreeMap::new();
    for partition in partitions {
        let (log_start, log_end) = (of(&starts, partition).unwrap_or(0), of(&ends, partition).unwrap_or(0));
        let offset = position.in_log(log_start, log_end, of(&times, partition));
        let offset = offset.map_err(|offset| {
            let partition = partition.clone();
            PositionError::OutOfRange { partition, offset, log_start, log_end }
        })?;
        offsets.insert(partition.clone(), offset);
    }
    Ok(offsets)
}

impl LogPosition {
    /// The isolation for a change that all readers share. Aborted records, and those of open transactions, do not count among
    /// the last ones.
    pub(crate) fn isolation(self) -> Isolation {
        if matches!(self, Self::Last(1..)) { Isolation::ReadCommitted } else { Isolation::ReadUncommitted }
    }

    /// The offset of this point in one log. `at_time` is the first record of the time that was asked for, if there is one.
    /// [`Self::Last`] is exact only if every offset has a record.
    fn in_log(self, log_start: i64, log_end: i64, at_time: Option<i64>) -> Result<i64, i64> {
        match self {
            Self::Earliest => Ok(log_start),
            Self::Latest => Ok(log_end),
            Self::Offset(offset) if (log_start..=log_end).contains(&offset) => Ok(offset),
            Self::Offset(offset) => Err(offset),
            Self::Last(count) => Ok(log_end.saturating_sub(count).max(log_start)),
            Self::At(_) => Ok(at_time.unwrap_or(log_end)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_way_to_write_a_position_is_understood() {
        let now_ms = 10 * 86_400_000;
        let cases = [
            ("earliest", LogPosition::Earliest),
            ("latest", LogPosition::Latest),
            ("42", LogPosition::Offset(42)),
            ("-5", LogPosition::Last(5)),
            ("@1700000000000", LogPosition::At(1_700_000_000_000)),
            ("1970-01-01T00:00:01Z", LogPosition::At(1000)),
            ("1970-01-02", LogPosition::At(86_400_000)),
            ("1969-12-31", LogPosition::At(0)),
            ("15m", LogPosition::At(now_ms - 900_000)),
            ("1d12h", LogPosition::At(now_ms - 129_600_000)),
            ("11d", LogPosition::At(0)),
        ];
        for (text, position) in cases {
            assert_eq!(parse(text, now_ms), Some(position), "{text}");
        }
        for text in ["", "-", "@", "sometime", "--5", "5x", "m", "99999999999999999999", "é"] {
            assert!(text.parse::<LogPosition>().unwrap_err().contains("earliest"), "{text}");
        }
    }

    #[test]
    fn a_position_is_an_offset_of_the_log() {
        let offset = |position: LogPosition| position.in_log(10, 20, Some(15));
        assert_eq!(
            [LogPosition::Earliest, LogPosition::Latest, LogPosition::At(0)].map(offset),
            [Ok(10), Ok(20), Ok(15)]
        );
        assert_eq!([3, 99].map(|count| offset(LogPosition::Last(count))), [Ok(17), Ok(10)]);
        let offsets = [9, 10, 20, 21].map(|at| offset(LogPosition::Offset(at)));
        assert_eq!(offsets, [Err(9), Ok(10), Ok(20), Err(21)]);
        assert_eq!(LogPosition::At(1).in_log(10, 20, None), Ok(20), "no record is that recent");
    }
}
