//! Where a group is to continue, and the offset in each partition that this means.

use std::str::FromStr;

use weir_client::{Client, CommittedOffsets};
use weir_protocol::ids::TopicPartition;

use crate::failure::Failed;
use crate::log_position::{self, LogPosition, PositionError};

/// Where a group is to continue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// At this point of every log.
    Position(LogPosition),
    /// Where it is; at the end of partitions without a committed offset.
    Current,
    /// This many records after the committed offset, or before it if negative.
    Shift(i64),
    /// At the offset that each partition has in a file.
    Offsets(CommittedOffsets),
}

/// Why the new offsets are not known.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// The partition has no committed offset that could be shifted.
    #[error("the group has no committed offset in {0} to shift")]
    NothingToShift(TopicPartition),
    /// The place in the log was not found.
    #[error(transparent)]
    Position(#[from] PositionError),
    /// A request has failed.
    #[error(transparent)]
    Failed(#[from] Failed),
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "current" => Ok(Self::Current),
            _ => text.parse().map(Self::Position),
        }
    }
}

impl Target {
    /// The new offset of each partition. An offset that a partition does not have is moved to the nearest one that it
    /// has, with a remark, as in Kafka.
    pub(super) async fn resolve(
        &self,
        client: &Client,
        partitions: &[TopicPartition],
        committed: &CommittedOffsets,
        remarks: &mut Vec<String>,
    ) -> Result<CommittedOffsets, TargetError> {
        let find = |position: LogPosition| log_position::resolve(client, partitions, position, position.isolation());
        let mut wanted = CommittedOffsets::new();
        match self {
            Self::Position(LogPosition::Offset(offset)) => {
                wanted.extend(partitions.iter().map(|partition| (partition.clone(), *offset)));
            }
            Self::Position(position) => return Ok(find(*position).await?),
            Self::Current => wanted.clone_from(committed),
            Self::Shift(by) => {
                for partition in partitions {
                    let from =
                        committed.get(partition).ok_or_else(|| TargetError::NothingToShift(partition.clone()))?;
                    wanted.insert(partition.clone(), from.saturating_add(*by));
                }
            }
            Self::Offsets(offsets) => wanted.clone_from(offsets),
        }
        let (starts, mut offsets) = (find(LogPosition::Earliest).await?, find(LogPosition::Latest).await?);
        for (partition, offset) in &mut offsets {
            let (start, end) = (starts.get(partition).copied().unwrap_or(0), *offset);
            let wanted = wanted.get(partition).copied().unwrap_or(end);
            *offset = wanted.max(start).min(end);
            if *offset != wanted {
                remarks.push(format!("{partition} starts at {start} and ends at {end}: {offset} instead of {wanted}"));
            }
        }
        Ok(offsets)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_way_to_say_a_target_is_understood() {
        assert_eq!("current".parse(), Ok(Target::Current));
        assert_eq!("42".parse(), Ok(Target::Position(LogPosition::Offset(42))));
        assert!("soon".parse::<Target>().unwrap_err().contains("earliest"));
    }
}
