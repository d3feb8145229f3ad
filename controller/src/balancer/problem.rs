//! Work that the balancer cannot do, and its words: in full for `weir cluster balancer`, and in short for `weir health`.

use std::fmt;

use weir_protocol::ids::{BrokerId, TopicPartition};

use crate::autoscale::span;

/// The obstacle of a partition whose copy would never catch up, with its remedy.
pub(super) const TOO_BUSY: &str =
    "writes exceed the throttle; raise balancer.move.bytes.per.second, or Kafka's throttle if that is set";

/// Something that needs an operator. Of several partitions, `first` is named and `more` are counted.
#[derive(Debug)]
pub(super) enum Problem {
    NotRebuilt { broker: BrokerId, first: TopicPartition, more: usize, obstacle: &'static str },
    NotRelieved(BrokerId),
    TooBusy { first: TopicPartition, more: usize },
    Emptied(BrokerId),
    SlowMove { partition: TopicPartition, over_ms: i64 },
    LongPause { over_ms: i64 },
}

impl Problem {
    /// A sentence without a topic's name: the console shows it to users who may not describe every topic.
    pub(super) fn summary(&self) -> String {
        match self {
            Self::NotRebuilt { broker, .. } => format!("Replicas of the lost broker {broker} cannot be rebuilt."),
            Self::NotRelieved(broker) => format!("No replica can leave the filling disk of broker {broker}."),
            Self::TooBusy { .. } => "Partitions cannot move, because writes exceed the throttle.".to_owned(),
            Self::Emptied(broker) => format!("Broker {broker} was emptied by hand, and stays empty."),
            Self::SlowMove { over_ms, .. } => format!("A move has not ended within {}.", span(*over_ms)),
            Self::LongPause { over_ms } => format!("Balancing has been paused for over {}.", span(*over_ms)),
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotRebuilt { broker, first, more, obstacle } => {
                let partitions = some_of(first, *more);
                write!(f, "broker {broker} is lost, and its replica of {partitions} cannot be rebuilt: {obstacle}")
            }
            Self::NotRelieved(broker) => write!(
                f,
                "a disk of broker {broker} is above balancer.disk.max.percent, and has no replica that may move and fits on \
                 a broker in a suitable zone; free some space, add a disk or a broker, or shorten the retention"
            ),
            Self::TooBusy { first, more } => write!(f, "{} cannot move, because {TOO_BUSY}", some_of(first, *more)),
            Self::Emptied(broker) => {
                write!(
                    f,
                    "broker {broker} was emptied by hand, and stays empty; `weir cluster balance` gives it a share"
                )
            }
            Self::SlowMove { partition, over_ms } => write!(
                f,
                "{partition} has been moving for over {}; raise the throttle, or run `weir partition cancel`",
                span(*over_ms)
            ),
            Self::LongPause { over_ms } => {
                write!(f, "the pause has lasted over {}; remove the cause that the state names", span(*over_ms))
            }
        }
    }
}

fn some_of(first: &TopicPartition, more: usize) -> String {
    if more == 0 { first.to_string() } else { format!("{first} and {more} more") }
}
