//! The loads that brokers are compared under, and the ways in which brokers are set up for them.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::values::Values;

/// The name of a load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Name {
    /// Records of 100 bytes over 100 partitions.
    Small,
    /// JSON with LZ4.
    Lz4,
    /// 8 idempotent producers without linger.
    Idempotent,
    /// Batches of 64 KiB.
    Large,
    /// 1,000 records/s one by one, produced and consumed.
    OneByOne,
    /// One writer and ten readers.
    FanOut,
    /// 500 producers of small keyed records.
    FanIn,
    /// 10,000 partitions of which 100 are busy.
    MostlyIdle,
}

/// The producers, records and readers of a load.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Traffic {
    pub(crate) partitions: u32,
    pub(crate) producers: usize,
    pub(crate) values: Values,
    /// Whether records have keys, by which the client chooses their partitions. Otherwise they take turns.
    pub(crate) keyed: bool,
    pub(crate) linger_ms: u32,
    pub(crate) batch_bytes: u32,
    pub(crate) idempotent: bool,
    /// Records that are measured. A tenth more goes before them.
    pub(crate) records: u64,
    /// Records a second of all producers together; `None` is as fast as they can.
    pub(crate) per_second: Option<u64>,
    /// Consumers that each read every record while it is written.
    pub(crate) readers: usize,
}

impl Traffic {
    /// One producer at full speed, with the defaults of librdkafka.
    pub(crate) const DEFAULT: Traffic = Traffic {
        partitions: 4,
        producers: 1,
        values: Values::Random(1024),
        keyed: false,
        linger_ms: 5,
        batch_bytes: 1_000_000,
        idempotent: false,
        records: 1_000_000,
        per_second: None,
        readers: 0,
    };

    /// The same at a fixed rate for so many seconds.
    pub(crate) const fn paced(self, per_second: u64, seconds: u64) -> Traffic {
        Traffic { per_second: Some(per_second), records: per_second * seconds, ..self }
    }

    /// Records that are written before the measurement.
    pub(crate) fn warm_up_records(&self) -> u64 {
        (self.records / 10).max(self.producers as u64)
    }

    /// Bytes of all values that are written.
    pub(crate) fn all_bytes(&self) -> u64 {
        (self.warm_up_records() + self.records) * self.values.size() as u64
    }
}

/// A load.
#[derive(Debug)]
pub(crate) struct Shape {
    pub(crate) name: Name,
    pub(crate) title: &'static str,
    pub(crate) traffic: Traffic,
    /// Partitions of other topics, which have one record each.
    pub(crate) idle_partitions: u32,
    /// If the records are consumed afterwards, the title of that.
    pub(crate) consumed: Option<&'static str>,
}

const fn shape(name: Name, title: &'static str, traffic: Traffic) -> Shape {
    Shape { name, title, traffic, idle_partitions: 0, consumed: None }
}

const SMALL: Traffic = Traffic { values: Values::Random(100), ..Traffic::DEFAULT };
/// Duration of a load with a fixed rate.
const SECONDS: u64 = 4;

/// The loads, in their order. The idle partitions of the last one stay.
pub(crate) static SHAPES: [Shape; 8] = [
    Shape {
        consumed: Some("consuming records of 100 bytes"),
        ..shape(
            Name::Small,
            "records of 100 bytes, 100 partitions",
            Traffic { partitions: 100, records: 2_000_000, ..SMALL },
        )
    },
    Shape {
        consumed: Some("consuming JSON with LZ4"),
        ..shape(
            Name::Lz4,
            "JSON with LZ4, 12 partitions",
            Traffic { partitions: 12, values: Values::Json, ..Traffic::DEFAULT },
        )
    },
    shape(
        Name::Idempotent,
        "8 idempotent producers without linger",
        Traffic { partitions: 24, producers: 8, linger_ms: 0, idempotent: true, records: 300_000, ..Traffic::DEFAULT },
    ),
    Shape {
        consumed: Some("consuming batches of 64 KiB"),
        ..shape(
            Name::Large,
            "batches of 64 KiB",
            Traffic { linger_ms: 20, batch_bytes: 64 << 10, records: 800_000, ..Traffic::DEFAULT },
        )
    },
    shape(
        Name::OneByOne,
        "1,000 records/s one by one, with a reader",
        Traffic { linger_ms: 0, readers: 1, ..Traffic::DEFAULT }.paced(1000, SECONDS),
    ),
    shape(
        Name::FanOut,
        "one writer and ten readers",
        Traffic { partitions: 12, readers: 10, ..Traffic::DEFAULT }.paced(5000, SECONDS),
    ),
    shape(
        Name::FanIn,
        "500 producers of small keyed records",
        Traffic { partitions: 24, producers: 500, keyed: true, idempotent: true, ..SMALL }.paced(2500, SECONDS),
    ),
    Shape {
        idle_partitions: 9_900,
        ..shape(
            Name::MostlyIdle,
            "10,000 partitions, 100 of them busy",
            Traffic { partitions: 100, readers: 1, ..Traffic::DEFAULT }.paced(2000, SECONDS),
        )
    },
];

/// How the brokers run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setup {
    /// One node, in plaintext.
    Plain,
    /// One node, with TLS and a login.
    Secured,
    /// Three nodes and three replicas, in plaintext.
    Replicated,
}

impl Setup {
    pub(crate) const ALL: [Setup; 3] = [Setup::Plain, Setup::Secured, Setup::Replicated];

    /// The words before a load's title.
    pub(crate) fn prefix(self) -> &'static str {
        match self {
            Setup::Plain => "",
            Setup::Secured => "TLS and login: ",
            Setup::Replicated => "three replicas: ",
        }
    }

    /// The key of a figure of a load, such as `plain.small.cpu`.
    pub(crate) fn key(self, name: Name, figure: &str) -> String {
        format!("{self:?}.{name:?}.{figure}").to_lowercase()
    }
}
