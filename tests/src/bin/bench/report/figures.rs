//! Every figure that the benchmark takes, with its unit and its bar: the table's rows, in their order.

use super::Bar;

/// Which of two samples of a figure is the better one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Better {
    Less,
    More,
}

/// One row.
#[derive(Debug)]
pub(crate) struct Figure {
    pub(crate) key: &'static str,
    pub(crate) title: &'static str,
    pub(crate) unit: &'static str,
    pub(crate) better: Better,
    pub(crate) bar: Option<Bar>,
}

impl Figure {
    /// A value as a share of what the bar allows: one or less reaches the bar.
    pub(crate) fn share(&self, value: f64, allowed: f64) -> f64 {
        match self.better {
            // With a bar of zero, a figure of zero reaches it, and any other misses it with an infinite share.
            _ if value == allowed => 1.0,
            Better::Less => value / allowed,
            Better::More => allowed / value,
        }
    }
}

const fn with_bar(key: &'static str, title: &'static str, unit: &'static str, bar: Bar) -> Figure {
    Figure { key, title, unit, better: Better::Less, bar: Some(bar) }
}

const fn without_bar(key: &'static str, title: &'static str, unit: &'static str) -> Figure {
    Figure { key, title, unit, better: Better::Less, bar: None }
}

const fn more_is_better(key: &'static str, title: &'static str, unit: &'static str) -> Figure {
    Figure { key, title, unit, better: Better::More, bar: None }
}

const fn at_least(key: &'static str, title: &'static str, unit: &'static str, bar: Bar) -> Figure {
    Figure { key, title, unit, better: Better::More, bar: Some(bar) }
}

const CPU_PER_GB: &str = "CPU-s/GB";
const MB_PER_SECOND: &str = "MB/s";
const PER_CPU_SECOND: &str = "1/CPU-s";
const OF_A_CORE: &str = "% of a core";

/// The rows.
pub(crate) static FIGURES: &[Figure] = &[
    with_bar("start.new", "start to first metadata answer, new data directory", "ms", Bar::AtMost(50.0)),
    with_bar("start.existing", "the same, existing data directory", "ms", Bar::AtMost(50.0)),
    with_bar("stop", "stop (SIGTERM)", "ms", Bar::AtMost(300.0)),
    with_bar("idle.memory", "idle memory", "MB", Bar::AtMost(15.0)),
    // CPU time is counted in ticks of 10 ms: one tick in ten seconds is 0.1 %, and 0.0 % is none.
    with_bar("idle.cpu", "idle CPU", OF_A_CORE, Bar::AtMost(0.1)),
    with_bar("produce.64k.cpu", "produce acks=all, 64 KiB batches", CPU_PER_GB, Bar::TimesLoop(1.6)),
    more_is_better("produce.64k.rate", "  the same", MB_PER_SECOND),
    with_bar("produce.16k.cpu", "produce acks=all, 16 KiB batches", CPU_PER_GB, Bar::TimesLoop(2.0)),
    more_is_better("produce.16k.rate", "  the same", MB_PER_SECOND),
    with_bar("consume.cpu", "consume", CPU_PER_GB, Bar::TimesLoop(1.2)),
    more_is_better("consume.rate", "  the same", MB_PER_SECOND),
    with_bar("memory.after", "memory after the produce and consume runs", "MB", Bar::AtMost(40.0)),
    without_bar("tls.plain.cpu", "produce 64 KiB batches made up by our client, plaintext", CPU_PER_GB),
    with_bar("tls.cpu", "the same over TLS 1.3", CPU_PER_GB, Bar::TimesFigure("tls.plain.cpu", 1.3)),
    with_bar("tls.cpu.kafka", "  the same", CPU_PER_GB, Bar::TimesKafka(0.33)),
    without_bar("tls.plain.fetch.cpu", "fetch with our client, plaintext", CPU_PER_GB),
    with_bar("tls.fetch.cpu", "the same over TLS 1.3", CPU_PER_GB, Bar::TimesFigure("tls.plain.fetch.cpu", 3.0)),
    with_bar("tls.fetch.cpu.kafka", "  the same", CPU_PER_GB, Bar::TimesKafka(0.33)),
    // The bars are 2,000, 700 and 4,000 handshakes a second a core.
    with_bar("handshakes.p256.cpu", "mutual TLS handshake, P-256: CPU of each", "µs", Bar::AtMost(500.0)),
    more_is_better("handshakes.p256.rate", "  the same", PER_CPU_SECOND),
    with_bar("handshakes.rsa.cpu", "mutual TLS handshake, RSA-2048: CPU of each", "µs", Bar::AtMost(1428.0)),
    more_is_better("handshakes.rsa.rate", "  the same", PER_CPU_SECOND),
    with_bar("handshakes.resumed.cpu", "mutual TLS handshake, resumed: CPU of each", "µs", Bar::AtMost(250.0)),
    more_is_better("handshakes.resumed.rate", "  the same", PER_CPU_SECOND),
    with_bar("certificate.seconds", "certificate changed under load: until it is served", "s", Bar::AtMost(2.0)),
    with_bar("certificate.dropped", "  connections dropped", "", Bar::AtMost(0.0)),
    with_bar("paced.cpu", "1,000 records/s one at a time, produced and consumed: CPU", OF_A_CORE, Bar::AtMost(8.0)),
    with_bar("paced.ack.p50", "  acknowledgement p50", "ms", Bar::TimesKafka(0.8)),
    with_bar("paced.ack.p99", "  acknowledgement p99", "ms", Bar::TimesKafka(0.5)),
    without_bar("paced.ack.p999", "  acknowledgement p99.9", "ms"),
    without_bar("paced.e2e.p50", "  end to end p50", "ms"),
    with_bar("paced.e2e.p99", "  end to end p99", "ms", Bar::TimesKafka(0.5)),
    without_bar("paced.e2e.p999", "  end to end p99.9", "ms"),
    with_bar("topics.wide.leaders", "one topic of 1,000 partitions until all have leaders", "ms", Bar::AtMost(60.0)),
    with_bar("topics.many.leaders", "1,000 topics until all have leaders", "ms", Bar::AtMost(200.0)),
    with_bar(
        "topics.wide.acked",
        "one topic of 1,000 partitions until all acknowledged a record",
        "ms",
        Bar::AtMost(800.0),
    ),
    with_bar("topics.many.acked", "1,000 topics until all acknowledged a record", "ms", Bar::AtMost(1100.0)),
    with_bar("partition.memory", "memory of a partition", "KiB", Bar::AtMost(6.0)),
    with_bar("connection.memory", "memory of an idle connection", "KiB", Bar::AtMost(10.0)),
    with_bar(
        "restart.metadata",
        "restart after kill -9, active half-full segments: first metadata",
        "ms",
        Bar::AtMost(200.0),
    ),
    with_bar("restart.serving", "  all partitions serving", "ms", Bar::AtMost(3000.0)),
    more_is_better("fsync.4.rate", "flush.messages=1, 16 KiB batches, 4 partitions", MB_PER_SECOND),
    more_is_better("fsync.100.rate", "the same, 100 partitions", MB_PER_SECOND),
    without_bar("fsync.ack.p50", "flush.messages=1, 200 records/s: acknowledgement p50", "ms"),
    without_bar("fsync.ack.p99", "  acknowledgement p99", "ms"),
    // 5 CPU-s/GB are 200 MB/s a core.
    with_bar(
        "clean.cpu",
        "compaction of 1 KiB records, the cleaner's threads alone",
        CPU_PER_GB,
        Bar::AtMostAndTimesKafka(5.0, 0.33),
    ),
    more_is_better("clean.rate", "  the same", MB_PER_SECOND),
    with_bar("clean.zstd.cpu", "compaction of 1 KiB records, zstd", CPU_PER_GB, Bar::TimesKafka(0.33)),
    more_is_better("clean.zstd.rate", "  the same", MB_PER_SECOND),
    with_bar("keys.memory", "compaction with many keys: memory that it takes", "MiB", Bar::AtMost(128.0)),
    with_bar("keys.read", "  how often the log is read", "times", Bar::AtMost(3.0)),
    without_bar("keys.seconds", "  the whole pass", "s"),
    with_bar(
        "logins.cpu",
        "1,000 logins/s with SCRAM-SHA-512: CPU of each, with its connection",
        "ms",
        Bar::AtMost(0.25),
    ),
    without_bar("logins.none.p99", "1,000 records/s without logins: acknowledgement p99", "ms"),
    with_bar("logins.beside.p99", "  beside those logins", "ms", Bar::TimesFigure("logins.none.p99", 1.2)),
    without_bar("logins.elsewhere.p99", "  beside the same logins at another broker of this machine", "ms"),
    with_bar("acls.memory", "100,000 ACLs: memory", "MB", Bar::AtMost(60.0)),
    with_bar("acls.decision", "  one decision", "µs", Bar::AtMost(1.0)),
    without_bar("acls.off.produce", "produce 16 KiB batches without ACLs and quotas", CPU_PER_GB),
    with_bar("acls.on.produce", "  with them", CPU_PER_GB, Bar::TimesFigure("acls.off.produce", 1.03)),
    without_bar("acls.off.consume", "consume without ACLs and quotas", CPU_PER_GB),
    with_bar("acls.on.consume", "  with them", CPU_PER_GB, Bar::TimesFigure("acls.off.consume", 1.03)),
    without_bar("beside.none.p99", "1,000 records/s without a cleaner: acknowledgement p99", "ms"),
    with_bar("beside.cleaner.p99", "  beside a running cleaner", "ms", Bar::TimesFigure("beside.none.p99", 1.3)),
    with_bar("offsets.size", "__consumer_offsets of 1,000 groups that commit for long", "MB", Bar::AtMost(20.0)),
    with_bar("offsets.load", "  restart until all groups are loaded", "ms", Bar::AtMost(300.0)),
    with_bar("groups.classic.memory", "classic groups of 3 members: memory of a group", "KiB", Bar::AtMost(8.0)),
    with_bar("groups.classic.cpu", "  their heartbeats, every 3 s", OF_A_CORE, Bar::TimesLoop(2.0)),
    with_bar("groups.consumer.memory", "consumer groups of 3 members: memory of a group", "KiB", Bar::AtMost(8.0)),
    with_bar("groups.consumer.cpu", "  their heartbeats, every 5 s", OF_A_CORE, Bar::TimesLoop(2.0)),
    // One and two intervals of heartbeats, and 1.1 s.
    with_bar(
        "rebalance.leave",
        "consumer group of 100 members: until all are assigned after one leaves",
        "s",
        Bar::AtMost(6.1),
    ),
    with_bar("rebalance.join", "  after one joins", "s", Bar::AtMost(11.1)),
    with_bar("rebalance.needless", "  partitions that the other members have lost by both", "", Bar::AtMost(0.0)),
    with_bar("transactions.cpu", "1,000 transactions/s over 4 partitions: CPU of each", "µs", Bar::TimesKafka(0.33)),
    with_bar("transactions.commit.p50", "  commit p50", "ms", Bar::TimesKafka(0.5)),
    with_bar("transactions.commit.p99", "  commit p99", "ms", Bar::TimesKafka(0.5)),
    without_bar("transactions.whole.p50", "  first batch to commit p50", "ms"),
    without_bar("transactions.whole.p99", "  first batch to commit p99", "ms"),
    more_is_better("copy.plain.rate", "three nodes: records through a copy pipeline, at least once", "1,000/s"),
    at_least("copy.exact.rate", "  exactly once", "1,000/s", Bar::TimesFigure("copy.plain.rate", 0.7)),
    at_least("copy.exact.rate.kafka", "  the same, against Apache Kafka", "1,000/s", Bar::TimesKafka(2.0)),
    without_bar("copy.exact.cpu", "  CPU of the three nodes", CPU_PER_GB),
    without_bar("copy.exact.client", "  CPU of the client", CPU_PER_GB),
    with_bar(
        "transactions.kill",
        "kill -9 of a transaction's coordinator: until it and the next commit",
        "s",
        Bar::AtMost(1.0),
    ),
    with_bar("offsets.million", "1,000,000 committed offsets: restart until all are served", "ms", Bar::AtMost(1000.0)),
    with_bar(
        "offsets.million.move",
        "  in one partition: its leader's stop until another serves all",
        "ms",
        Bar::AtMost(1000.0),
    ),
    with_bar(
        "coordinator.kill",
        "kill -9 of a group's coordinator: until heartbeats are answered",
        "s",
        Bar::AtMost(1.0),
    ),
    // The loop's figure is the minimum for three nodes: 3 x (receive, checksum, write) and 2 x sendfile.
    with_bar("cluster.64k.cpu", "three nodes: produce acks=all, 64 KiB batches", CPU_PER_GB, Bar::TimesLoop(1.8)),
    more_is_better("cluster.64k.rate", "  the same", MB_PER_SECOND),
    with_bar("cluster.16k.cpu", "three nodes: produce acks=all, 16 KiB batches", CPU_PER_GB, Bar::TimesLoop(2.5)),
    more_is_better("cluster.16k.rate", "  the same", MB_PER_SECOND),
    with_bar(
        "cluster.paced.cpu",
        "three nodes: 1,000 records/s one at a time: CPU of all",
        OF_A_CORE,
        Bar::AtMost(35.0),
    ),
    with_bar("cluster.paced.ack.p50", "  acknowledgement p50", "ms", Bar::AtMost(0.6)),
    with_bar("cluster.paced.ack.p99", "  acknowledgement p99", "ms", Bar::AtMost(3.0)),
    with_bar("cluster.memory", "three nodes: memory after those runs, all", "MB", Bar::AtMost(80.0)),
    with_bar("cluster.idle.cpu", "three nodes: idle CPU, all", OF_A_CORE, Bar::AtMost(1.0)),
    with_bar("cluster.topics", "three nodes: 10,000 partitions until all have leaders", "s", Bar::AtMost(3.0)),
    with_bar(
        "cluster.failover",
        "  a broker that leads a third of them killed: until all have leaders",
        "s",
        Bar::AtMost(3.0),
    ),
    with_bar("failover.kill", "kill -9 of a node: longest gap in acknowledged writes", "s", Bar::AtMost(0.8)),
    without_bar("failover.kill.median", "  the median of all kills", "s"),
    with_bar("failover.controller", "  where it is the active controller too", "s", Bar::AtMost(1.5)),
    with_bar("failover.freeze", "SIGSTOP of a node, request timeout 1 s: the same", "s", Bar::AtMost(3.0)),
    with_bar("failover.restart", "planned restart of a node: the same", "s", Bar::AtMost(0.15)),
    with_bar("failover.violations", "  records lost, duplicated or out of order", "", Bar::AtMost(0.0)),
    more_is_better("catchup.before", "three nodes, one of them away: records acknowledged", "1,000/s"),
    more_is_better("catchup.during", "  the same while it catches up", "1,000/s"),
    with_bar("catchup.loss", "  share of it that is lost", "", Bar::AtMost(0.1)),
    without_bar("catchup.seconds", "  until every replica is in sync", "s"),
    without_bar("full.seconds", "three nodes written to as fast as they can: for", "s"),
    more_is_better("full.rate", "  the same", MB_PER_SECOND),
    with_bar("full.elections", "  elections, of leaders and of the active controller", "", Bar::AtMost(0.0)),
    without_bar("full.shrinks", "  replicas taken out of an in-sync set", ""),
    with_bar("controller.memory", "controller with 1,000,000 partitions: memory", "MB", Bar::AtMost(2000.0)),
    with_bar("controller.start", "  start from its snapshot", "s", Bar::AtMost(10.0)),
    with_bar("controller.fence", "  a dead broker's partitions have other leaders", "s", Bar::AtMost(2.0)),
    with_bar("step.shared", "serverless, 8 times the load: new brokers lead their share", "s", Bar::AtMost(10.0)),
    with_bar("step.refused", "  records refused", "", Bar::AtMost(0.0)),
    without_bar("step.p99.during", "  acknowledgement p99 in the first 20 s", "ms"),
    without_bar("step.p99.before", "  before the step", "ms"),
    with_bar("step.p99.after", "  from 20 s after it", "ms", Bar::TimesFigure("step.p99.before", 2.0)),
    with_bar("shrink.gap", "serverless, brokers removed: longest gap in acknowledged writes", "s", Bar::AtMost(0.1)),
    with_bar("shrink.gap.replicated", "  with three replicas", "s", Bar::AtMost(0.1)),
    with_bar("sleep.memory", "serverless, asleep: memory", "MB", Bar::AtMost(40.0)),
    with_bar("sleep.cpu", "  CPU", OF_A_CORE, Bar::AtMost(0.5)),
    with_bar("sleep.wake", "  until a new client has written a record", "s", Bar::AtMost(1.0)),
    with_bar("day.hours", "serverless, a day: broker-hours, as a multiple of the oracle's", "", Bar::AtMost(1.3)),
    with_bar("day.moves", "  replicas moved for each broker-hour", "", Bar::AtMost(2.0)),
    without_bar("day.changes", "  changes of the number of brokers", ""),
    without_bar("day.throttled", "  load above the capacity", "s"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_differ_and_bars_name_the_figure_above() {
        for (index, figure) in FIGURES.iter().enumerate() {
            assert!(FIGURES[..index].iter().all(|earlier| earlier.key != figure.key), "{} twice", figure.key);
            if let Some(Bar::TimesFigure(other, _)) = figure.bar {
                assert_eq!(FIGURES[index - 1].key, other, "the row above {}", figure.key);
            }
        }
    }
}
