//! Command-line options of the benchmark.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum};

use crate::load::shapes::Name;

/// Weir, Apache Kafka and bare loops under the same load, in one table.
#[derive(Debug, Clone, Parser)]
#[command(name = "bench")]
pub(crate) struct Options {
    /// The scenarios to run; without one, `idle`, `loads` and one load of `loads-replicated`, in ten minutes.
    #[arg(value_enum)]
    pub(crate) scenarios: Vec<Scenario>,
    /// Run only these loads in the scenarios `loads`, `loads-secured` and `loads-replicated`.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "LOAD")]
    pub(crate) only: Vec<Name>,
    /// Use small sizes, one repetition and no Apache Kafka: this checks that everything runs, not what it costs.
    #[arg(long)]
    pub(crate) quick: bool,
    /// Leave Apache Kafka out.
    #[arg(long)]
    pub(crate) skip_kafka: bool,
    /// Measure Apache Kafka only in these scenarios.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "SCENARIO", conflicts_with_all = ["skip_kafka", "quick"])]
    pub(crate) kafka_in: Vec<Scenario>,
    /// How often each figure is measured; the table shows the best sample, the JSON has all.
    #[arg(long)]
    pub(crate) repeat: Option<usize>,
    /// Megabytes of values in one throughput measurement; `link` copies five times as many.
    #[arg(long)]
    pub(crate) megabytes: Option<u64>,
    /// Seconds of one latency measurement, after one second that is not counted.
    #[arg(long)]
    pub(crate) seconds: Option<u64>,
    /// Partitions in `partitions`, `slow-partitions` and `many-parts`; `link` promotes a tenth of them.
    #[arg(long)]
    pub(crate) partitions: Option<u32>,
    /// Idle connections to open for the memory of one of them.
    #[arg(long)]
    pub(crate) connections: Option<u32>,
    /// Partitions in the restart after kill -9, each with one half-full active segment.
    #[arg(long)]
    pub(crate) restart_partitions: Option<u32>,
    /// `segment.bytes` of those partitions; each is filled to half of it (10,000 of 1 MiB take 5 GB of disk).
    #[arg(long, default_value_t = 1 << 20)]
    pub(crate) restart_segment_bytes: u32,
    /// Megabytes that Apache Kafka handles before it is measured: its first minute is not its steady state.
    #[arg(long, default_value_t = 2000)]
    pub(crate) kafka_warm_up_megabytes: u64,
    /// Keys in the log of `many-keys` (100,000,000 take 5 GB of disk, and as much again while they are cleaned), and in `mirror`.
    #[arg(long)]
    pub(crate) keys: Option<u64>,
    /// Commits in `committed-offsets` (a day of 1,000 a second has 86,400,000).
    #[arg(long)]
    pub(crate) commits: Option<i64>,
    /// Groups of three members in `heartbeats`.
    #[arg(long)]
    pub(crate) groups: Option<u32>,
    /// Records that wait for their time in `queue-waiting`, and dead letters in `queue-redrive`.
    #[arg(long)]
    pub(crate) waiting_records: Option<usize>,
    /// Schemas in `many-schemas`.
    #[arg(long)]
    pub(crate) schemas: Option<usize>,
    /// Intervals of a second in `table-day` (a day has 1,440 of the default interval).
    #[arg(long)]
    pub(crate) table_intervals: Option<u64>,
    /// How often a node is killed under load.
    #[arg(long)]
    pub(crate) kills: Option<usize>,
    /// Megabytes of values that a node misses before it comes back (each is written three times).
    #[arg(long)]
    pub(crate) catch_up_megabytes: Option<u64>,
    /// Megabytes of values in the topic whose deletion is undone (each is written three times).
    #[arg(long)]
    pub(crate) undo_megabytes: Option<u64>,
    /// Megabytes of values in the bucket when a partition gets a new replica.
    #[arg(long)]
    pub(crate) bucket_megabytes: Option<u64>,
    /// Seconds of full load, in which no node may be taken for dead.
    #[arg(long)]
    pub(crate) full_load_seconds: Option<u64>,
    /// Partitions in the controller scenario.
    #[arg(long)]
    pub(crate) controller_partitions: Option<u32>,
    /// Where the brokers keep their data during the run (default: a temporary directory of its own, removed at the end).
    #[arg(long)]
    pub(crate) work_dir: Option<PathBuf>,
    /// Directory for the tables, the charts and `bench.json`.
    #[arg(long, default_value = "target/bench")]
    pub(crate) output: PathBuf,
}

/// One part of the benchmark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scenario {
    /// Every scenario: some two hours.
    All,
    /// Eight loads of real clusters, at one node in plaintext.
    Loads,
    /// The same with TLS and a login.
    LoadsSecured,
    /// The same at three nodes with three replicas.
    LoadsReplicated,
    /// The next four together.
    Growth,
    /// 10 to 100,000 partitions: CPU, memory, stop and start.
    GrowthPartitions,
    /// 10 to 10,000 partitions with three replicas: CPU and memory.
    GrowthReplicas,
    /// 10 to 20,000 connections: CPU and memory.
    GrowthConnections,
    /// 1 to 100 readers: CPU and memory.
    GrowthReaders,
    /// Start with a new and with an existing data directory, stop, memory and CPU while idle.
    Idle,
    /// Produce with 64 KiB and 16 KiB batches, consume, and the memory that is held afterwards.
    Throughput,
    /// 1,000 records/s one at a time, produced and consumed.
    Paced,
    /// Produce and fetch over TLS against plaintext.
    Tls,
    /// Mutual TLS handshakes for each second of the broker's CPU.
    Handshakes,
    /// The key store is replaced under load: time until new connections get the new certificate, and connections dropped.
    Certificate,
    /// One topic of 1,000 partitions, and 1,000 topics: time until all have leaders, and until all have acknowledged a
    /// record.
    Topics,
    /// `weir apply` of 5,000 topics and 20,000 ACLs: the first time, and without changes.
    Apply,
    /// A fourth broker joins a cluster that balances itself: bytes copied, spread of the writes, and later moves.
    Balancer,
    /// `weir serve --temporary`: time until a group has read its first record.
    Temporary,
    /// 1,000 logins/s with SCRAM, and records beside them.
    Logins,
    /// 100,000 ACLs and quotas against neither.
    Acls,
    /// Memory of a partition.
    Partitions,
    /// Memory of an idle connection.
    Connections,
    /// Restart after kill -9 with many active segments.
    Restart,
    /// Every acknowledgement waits for an fsync, as on a lone node by default.
    Fsync,
    /// The log cleaner's speed.
    Compaction,
    /// The log cleaner's memory, with more keys than fit into it.
    ManyKeys,
    /// 1,000 records/s one at a time, beside a running log cleaner and without one.
    BesideCleaner,
    /// The same beside a replica that moves between brokers.
    BesideMove,
    /// The same beside backups.
    BesideBackup,
    /// The same beside a scrub.
    BesideScrub,
    /// `__consumer_offsets` after millions of commits.
    CommittedOffsets,
    /// Many stable groups of each protocol: memory, and CPU for their heartbeats.
    Heartbeats,
    /// A group of the consumer protocol with 100 members: one leaves, one joins.
    Rebalance,
    /// A restart, and a leader's move, with 1,000,000 committed offsets.
    ManyOffsets,
    /// Three nodes, of which a group's coordinator is killed.
    Coordinator,
    /// 1,000 transactions/s over four partitions.
    Transactions,
    /// Three nodes, replication 3: a copy pipeline, exactly once and at least once.
    Copy,
    /// Three nodes, of which a transaction's coordinator is killed.
    TransactionCoordinator,
    /// Three nodes, replication 3: four share consumers on one partition.
    Queue,
    /// 300 share consumers with 5 ms of work for each record, on four partitions.
    QueueWorkers,
    /// Three nodes: time until a share consumer's first record, and until its next one after the leader is killed.
    QueueFailover,
    /// A million records wait for their time in a queue: memory, and the delay of other records.
    QueueWaiting,
    /// A million dead letters are redriven: time and memory.
    QueueRedrive,
    /// Two workers on four partitions, one with a job of ten minutes: the time for the other jobs.
    QueueLongJob,
    /// A schema by its id, against a bare HTTP answer.
    SchemaById,
    /// 100,000 schemas: time to load them, their memory, and time to register another.
    ManySchemas,
    /// Produce with the schema's id checked and with the payload decoded, against neither.
    Validation,
    /// Produce over HTTP against Kafka's protocol.
    HttpProduce,
    /// The pages of the console with 10,000 topics, groups and connections, and its cost while none is open.
    Console,
    /// A search through uncompressed records, and 1,000 records/s beside it.
    Search,
    /// The next six together.
    Deliveries,
    /// Time until a record is in a table.
    TableDelay,
    /// Avro and JSON into Parquet, against a bare loop.
    TableCpu,
    /// A table of 100 partitions over many commits, and in a catch-up: files and memory.
    TableDay,
    /// A mirror of 10 million keys under random updates: CPU, memory, and a scan by DuckDB.
    Mirror,
    /// `weir sql` over 1 GB of JSON without a table, beside `weir consume` piped into DuckDB.
    Sql,
    /// 1,000 records/s one at a time, beside a table that catches up and without one.
    BesideTable,
    /// Time until a record reaches an HTTP endpoint.
    Calls,
    /// A link from Apache Kafka, beside MirrorMaker 2: the copy of 5 GB, the lag, and the promotion of 1,000 partitions.
    Link,
    /// Three nodes, replication 3: produce, 1,000 records/s one at a time, memory, idle CPU, 10,000 partitions.
    Cluster,
    /// Three nodes under load, one of them killed, frozen or restarted: the longest gap in acknowledged writes.
    Failover,
    /// Three nodes with 1,000 busy partitions: the longest pause of writes in an orderly stop and in a preferred election.
    HandOver,
    /// Three nodes, one of them away while much is written: how much its return slows producers down.
    CatchUp,
    /// Three nodes written to as fast as they can for ten minutes: elections and replicas that left an in-sync set.
    FullLoad,
    /// The undo of a large topic with three replicas; disk usage and CPU of a steady load, with undo and without.
    Undo,
    /// The controller alone with a million partitions: memory, start from its snapshot, new leaders after a broker's
    /// death.
    Controller,
    /// Produce to a tiered topic, and to one that is not tiered.
    Tiering,
    /// One consumer reads from the bucket; live traffic beside it, and while the store is away.
    OldRecords,
    /// A partition whose records are in the bucket gets another replica.
    NewReplica,
    /// Three nodes with 1,000 partitions come back from their bucket.
    Restore,
    /// A large tiered topic is deleted and restored.
    TopicRestore,
    /// Many tiered partitions with a record a second each: the number of PUTs.
    SlowPartitions,
    /// Memory for a million uploaded parts.
    ManyParts,
    /// Stored bytes for each live one, and the GETs of a replay of slow partitions.
    BucketSpace,
    /// The next five together: three zones, with `replication.path=bucket` and without.
    Zones,
    /// A steady load in three zones: bytes between them, latency, PUTs.
    ZonesSteady,
    /// An ordinary topic beside that load.
    ZonesBeside,
    /// That load on 300 partitions: PUTs.
    ZonesMany,
    /// That load while the store falls silent.
    ZonesOutage,
    /// One partition in three zones: throughput and CPU.
    ZonesThroughput,
    /// Produce and consume with encryption at rest.
    Encryption,
    /// Serverless mode: the load grows eightfold in one step.
    Step,
    /// The same with a bucket that holds 1 GB, and 10 GB.
    TieredStep,
    /// Serverless mode: brokers are removed under a steady load.
    ScaleIn,
    /// Serverless mode: a cluster without traffic, and its first record afterwards.
    Sleep,
    /// Serverless mode: loads of several shapes, replayed beside an oracle.
    Shapes,
}

impl Scenario {
    /// The name on the command line.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// Whether the list names it, its family or all scenarios.
    fn is_among(self, named: &[Scenario]) -> bool {
        use Scenario as S;
        let family = match self {
            S::TableDelay | S::TableCpu | S::TableDay | S::Mirror | S::Sql | S::BesideTable | S::Calls => S::Deliveries,
            S::GrowthPartitions | S::GrowthReplicas | S::GrowthConnections | S::GrowthReaders => S::Growth,
            S::ZonesSteady | S::ZonesBeside | S::ZonesMany | S::ZonesOutage | S::ZonesThroughput => S::Zones,
            _ => self,
        };
        named.iter().any(|it| [self, family, S::All].contains(it))
    }
}

impl Options {
    /// Whether a scenario is to be run.
    pub(crate) fn asks_for(&self, scenario: Scenario) -> bool {
        scenario.is_among(&self.scenarios)
            || self.is_short() && matches!(scenario, Scenario::Idle | Scenario::Loads | Scenario::LoadsReplicated)
    }

    /// Whether no scenario is named, so that only those of the README run.
    pub(crate) fn is_short(&self) -> bool {
        self.scenarios.is_empty()
    }

    /// Whether a load is to be run.
    pub(crate) fn asks_for_load(&self, name: Name) -> bool {
        self.only.is_empty() || self.only.contains(&name)
    }

    /// Whether Apache Kafka takes part in a scenario that can measure it.
    pub(crate) fn with_kafka(&self, scenario: Scenario) -> bool {
        !self.skip_kafka && !self.quick && (self.kafka_in.is_empty() || scenario.is_among(&self.kafka_in))
    }

    /// How often each figure is measured.
    pub(crate) fn repeat(&self) -> usize {
        self.repeat_or(3)
    }

    /// The same, for a scenario with another default.
    pub(crate) fn repeat_or(&self, default: usize) -> usize {
        self.repeat.unwrap_or(if self.quick { 1 } else { default }).max(1)
    }

    /// Bytes of values in one throughput measurement.
    pub(crate) fn throughput_bytes(&self) -> u64 {
        self.megabytes.unwrap_or(if self.quick { 200 } else { 1000 }) * 1_000_000
    }

    /// Seconds of one latency measurement.
    pub(crate) fn seconds(&self) -> u64 {
        self.seconds.unwrap_or(if self.quick { 3 } else { 15 })
    }

    /// Partitions in the scenarios that need many.
    pub(crate) fn partitions(&self) -> u32 {
        self.partitions.unwrap_or(if self.quick { 1000 } else { 10_000 })
    }

    /// Idle connections to open for the memory of one of them.
    pub(crate) fn connections(&self) -> u32 {
        self.connections.unwrap_or(if self.quick { 1000 } else { 10_000 })
    }

    /// Partitions in the restart after kill -9.
    pub(crate) fn restart_partitions(&self) -> u32 {
        self.restart_partitions.unwrap_or(if self.quick { 500 } else { 10_000 })
    }

    /// Keys in the log of `many-keys`, by default more than the cleaner's memory holds.
    pub(crate) fn keys(&self) -> u64 {
        self.keys.unwrap_or(if self.quick { 5_000_000 } else { 20_000_000 })
    }

    /// The size of the topic in `sql`.
    pub(crate) fn sql_bytes(&self) -> u64 {
        self.megabytes.unwrap_or(if self.quick { 50 } else { 1000 }) * 1_000_000
    }

    /// Keys in `mirror`.
    pub(crate) fn mirror_keys(&self) -> u64 {
        self.keys.unwrap_or(if self.quick { 200_000 } else { 10_000_000 })
    }

    /// Commits in `committed-offsets`.
    pub(crate) fn commits(&self) -> i64 {
        self.commits.unwrap_or(if self.quick { 200_000 } else { 5_000_000 })
    }

    /// Groups in `heartbeats`.
    pub(crate) fn groups(&self) -> u32 {
        self.groups.unwrap_or(if self.quick { 1000 } else { 10_000 })
    }

    /// Records that wait for their time in `queue-waiting`, and dead letters in `queue-redrive`.
    pub(crate) fn waiting_records(&self) -> usize {
        self.waiting_records.unwrap_or(if self.quick { 100_000 } else { 1_000_000 })
    }

    /// Schemas in `many-schemas`.
    pub(crate) fn schemas(&self) -> usize {
        self.schemas.unwrap_or(if self.quick { 10_000 } else { 100_000 })
    }

    /// Intervals in `table-day`.
    pub(crate) fn table_intervals(&self) -> u64 {
        self.table_intervals.unwrap_or(if self.quick { 12 } else { 48 })
    }

    /// How often a node is killed under load.
    pub(crate) fn kills(&self) -> usize {
        self.kills.unwrap_or(if self.quick { 3 } else { 50 })
    }

    /// Bytes of values that a node misses.
    pub(crate) fn catch_up_bytes(&self) -> u64 {
        self.catch_up_megabytes.unwrap_or(if self.quick { 200 } else { 10_000 }) * 1_000_000
    }

    /// Bytes of values in the topic whose deletion is undone.
    pub(crate) fn undo_bytes(&self) -> u64 {
        self.undo_megabytes.unwrap_or(if self.quick { 100 } else { 10_000 }) * 1_000_000
    }

    /// Bytes of values in the bucket when a partition gets a new replica.
    pub(crate) fn bucket_bytes(&self) -> u64 {
        self.bucket_megabytes.unwrap_or(if self.quick { 100 } else { 10_000 }) * 1_000_000
    }

    /// How long the full load lasts.
    pub(crate) fn full_load(&self) -> Duration {
        Duration::from_secs(self.full_load_seconds.unwrap_or(if self.quick { 5 } else { 600 }))
    }

    /// Partitions in the controller scenario.
    pub(crate) fn controller_partitions(&self) -> u32 {
        self.controller_partitions.unwrap_or(if self.quick { 20_000 } else { 1_000_000 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafka_runs_everywhere_unless_scenarios_are_named_for_it() {
        let options = |line: &str| Options::try_parse_from(line.split(' '));
        assert!(options("bench all").unwrap().with_kafka(Scenario::Cluster));
        let some = options("bench --kafka-in loads,failover all").unwrap();
        assert!(some.with_kafka(Scenario::Loads) && some.with_kafka(Scenario::Failover));
        assert!(some.asks_for(Scenario::Cluster) && !some.with_kafka(Scenario::Cluster));
        assert!(options("bench --kafka-in loads --skip-kafka").is_err());
    }
}
