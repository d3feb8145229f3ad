//! Every figure that the benchmark takes, with its unit: the table's rows, in their order.

use std::sync::LazyLock;

use crate::load::shapes::{Name, SHAPES, Setup, Shape};

/// Which of two samples of a figure is the better one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Better {
    Less,
    More,
}

/// One row.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Figure {
    pub(crate) key: &'static str,
    pub(crate) title: &'static str,
    pub(crate) unit: &'static str,
    pub(crate) better: Better,
    /// The key of the row that this one is compared with, such as the same load without a feature.
    pub(crate) baseline: Option<&'static str>,
}

impl Figure {
    const fn against(self, baseline: &'static str) -> Figure {
        Figure { baseline: Some(baseline), ..self }
    }
}

const fn less_is_better(key: &'static str, title: &'static str, unit: &'static str) -> Figure {
    Figure { key, title, unit, better: Better::Less, baseline: None }
}

const fn more_is_better(key: &'static str, title: &'static str, unit: &'static str) -> Figure {
    Figure { key, title, unit, better: Better::More, baseline: None }
}

const CPU_PER_GB: &str = "CPU-s/GB";
const MB_PER_SECOND: &str = "MB/s";
const PER_CPU_SECOND: &str = "1/CPU-s";
const OF_A_CORE: &str = "% of a core";

/// The rows.
pub(crate) static FIGURES: LazyLock<Vec<Figure>> = LazyLock::new(|| {
    let loads = Setup::ALL.into_iter().flat_map(|setup| SHAPES.iter().flat_map(move |shape| of_load(setup, shape)));
    loads.chain(OTHERS.iter().copied()).collect()
});

/// The rows of a load. Their baseline is the same load at one node in plaintext.
fn of_load(setup: Setup, shape: &Shape) -> Vec<Figure> {
    let row = |better, figure, title: &str, unit| Figure {
        key: setup.key(shape.name, figure).leak(),
        title: if title.starts_with(' ') { title.to_owned() } else { [setup.prefix(), title].concat() }.leak(),
        unit,
        better,
        baseline: (setup != Setup::Plain).then(|| &*Setup::Plain.key(shape.name, figure).leak()),
    };
    let mut rows = match shape.traffic.per_second {
        Some(_) => vec![row(Better::Less, "cpu", shape.title, OF_A_CORE)],
        None => vec![
            row(Better::Less, "cpu", shape.title, CPU_PER_GB),
            row(Better::More, "rate", "  the same", MB_PER_SECOND),
        ],
    };
    if shape.name == Name::OneByOne {
        rows.push(row(Better::Less, "p99", "  acknowledgement p99", "ms"));
    }
    if let Some(title) = shape.consumed {
        rows.extend([
            row(Better::Less, "consume.cpu", title, CPU_PER_GB),
            row(Better::Less, "consume.client", "  CPU of the consumer", CPU_PER_GB),
            row(Better::More, "consume.rate", "  its rate", MB_PER_SECOND),
            row(Better::More, "consume.default", "  its rate with the default fetch.queue.backoff.ms", MB_PER_SECOND),
        ]);
    }
    rows
}

static OTHERS: &[Figure] = &[
    less_is_better("loads.memory", "memory after those loads, without the idle partitions", "MB"),
    less_is_better("start.new", "start to first metadata answer, new data directory", "ms"),
    less_is_better("start.existing", "the same, existing data directory", "ms"),
    less_is_better("stop", "stop (SIGTERM)", "ms"),
    less_is_better("idle.memory", "idle memory", "MB"),
    // CPU time is counted in ticks of 10 ms: one tick in ten seconds is 0.1 %, and 0.0 % is none.
    less_is_better("idle.cpu", "idle CPU", OF_A_CORE),
    less_is_better("produce.64k.cpu", "produce acks=all, 64 KiB batches", CPU_PER_GB),
    more_is_better("produce.64k.rate", "  the same", MB_PER_SECOND),
    less_is_better("produce.16k.cpu", "produce acks=all, 16 KiB batches", CPU_PER_GB),
    more_is_better("produce.16k.rate", "  the same", MB_PER_SECOND),
    less_is_better("consume.cpu", "consume", CPU_PER_GB),
    more_is_better("consume.rate", "  the same", MB_PER_SECOND),
    less_is_better("memory.after", "memory after the produce and consume runs", "MB"),
    less_is_better("tls.plain.cpu", "produce 64 KiB batches made up by our client, plaintext", CPU_PER_GB),
    less_is_better("tls.cpu", "the same over TLS 1.3", CPU_PER_GB).against("tls.plain.cpu"),
    less_is_better("tls.plain.fetch.cpu", "fetch with our client, plaintext", CPU_PER_GB),
    less_is_better("tls.fetch.cpu", "the same over TLS 1.3", CPU_PER_GB).against("tls.plain.fetch.cpu"),
    less_is_better("handshakes.p256.cpu", "mutual TLS handshake, P-256: CPU of each", "µs"),
    more_is_better("handshakes.p256.rate", "  the same", PER_CPU_SECOND),
    less_is_better("handshakes.rsa.cpu", "mutual TLS handshake, RSA-2048: CPU of each", "µs"),
    more_is_better("handshakes.rsa.rate", "  the same", PER_CPU_SECOND),
    less_is_better("handshakes.resumed.cpu", "mutual TLS handshake, resumed: CPU of each", "µs"),
    more_is_better("handshakes.resumed.rate", "  the same", PER_CPU_SECOND),
    less_is_better("certificate.seconds", "certificate changed under load: until it is served", "s"),
    less_is_better("certificate.dropped", "  connections dropped", ""),
    less_is_better("paced.cpu", "1,000 records/s one at a time, produced and consumed: CPU", OF_A_CORE),
    less_is_better("paced.ack.p50", "  acknowledgement p50", "ms"),
    less_is_better("paced.ack.p99", "  acknowledgement p99", "ms"),
    less_is_better("paced.ack.p999", "  acknowledgement p99.9", "ms"),
    less_is_better("paced.e2e.p50", "  end to end p50", "ms"),
    less_is_better("paced.e2e.p99", "  end to end p99", "ms"),
    less_is_better("paced.e2e.p999", "  end to end p99.9", "ms"),
    less_is_better("topics.wide.leaders", "one topic of 1,000 partitions until all have leaders", "ms"),
    less_is_better("topics.many.leaders", "1,000 topics until all have leaders", "ms"),
    less_is_better("topics.wide.acked", "one topic of 1,000 partitions until all acknowledged a record", "ms"),
    less_is_better("topics.many.acked", "1,000 topics until all acknowledged a record", "ms"),
    less_is_better("apply.first", "weir apply of 5,000 topics and 20,000 ACLs", "s"),
    less_is_better("apply.unchanged", "  again, without changes", "s"),
    less_is_better("balancer.copied", "a fourth broker joins: bytes copied against a quarter of all", ""),
    less_is_better("balancer.spread", "  bytes written afterwards, busiest broker against idlest", ""),
    less_is_better("balancer.later", "  moves in the next 60 plans", ""),
    less_is_better("temporary.ready", "a temporary broker until it prints its addresses", "ms"),
    less_is_better("temporary.written", "  until a record is acknowledged", "ms"),
    less_is_better("temporary.read", "  until a group has read it", "ms"),
    less_is_better("partition.memory", "memory of a partition", "KiB"),
    less_is_better("connection.memory", "memory of an idle connection", "KiB"),
    less_is_better("restart.metadata", "restart after kill -9, active half-full segments: first metadata", "ms"),
    less_is_better("restart.serving", "  all partitions serving", "ms"),
    less_is_better("fsync.lone.p50", "a lone node's acknowledgement, against a bare fdatasync: p50", "ms"),
    more_is_better("fsync.lone.rate", "a lone node, one pipelined producer, against the disk's rate", MB_PER_SECOND),
    more_is_better("fsync.lone.4.rate", "  four such producers", MB_PER_SECOND),
    more_is_better("fsync.4.rate", "flush before each acknowledgement, 16 KiB batches, 4 partitions", MB_PER_SECOND),
    more_is_better("fsync.100.rate", "the same, 100 partitions", MB_PER_SECOND),
    less_is_better("fsync.ack.p50", "the same, 200 records/s: acknowledgement p50", "ms"),
    less_is_better("fsync.ack.p99", "  acknowledgement p99", "ms"),
    less_is_better("clean.cpu", "compaction of 1 KiB records, the cleaner's threads alone", CPU_PER_GB),
    more_is_better("clean.rate", "  the same", MB_PER_SECOND),
    less_is_better("clean.zstd.cpu", "compaction of 1 KiB records, zstd", CPU_PER_GB),
    more_is_better("clean.zstd.rate", "  the same", MB_PER_SECOND),
    less_is_better("keys.memory", "compaction with many keys: memory that it takes", "MiB"),
    less_is_better("keys.read", "  how often the log is read", "times"),
    less_is_better("keys.seconds", "  the whole pass", "s"),
    less_is_better("logins.cpu", "1,000 logins/s with SCRAM-SHA-512: CPU of each, with its connection", "ms"),
    less_is_better("logins.none.p99", "1,000 records/s without logins: acknowledgement p99", "ms"),
    less_is_better("logins.beside.p99", "  beside those logins", "ms").against("logins.none.p99"),
    less_is_better("logins.elsewhere.p99", "  beside the same logins at another broker of this machine", "ms"),
    less_is_better("acls.memory", "100,000 ACLs: memory", "MB"),
    less_is_better("acls.decision", "  one decision", "µs"),
    less_is_better("acls.off.produce", "produce 16 KiB batches without ACLs and quotas", CPU_PER_GB),
    less_is_better("acls.on.produce", "  with them", CPU_PER_GB).against("acls.off.produce"),
    less_is_better("acls.off.consume", "consume without ACLs and quotas", CPU_PER_GB),
    less_is_better("acls.on.consume", "  with them", CPU_PER_GB).against("acls.off.consume"),
    less_is_better("beside.none.p99", "1,000 records/s without a cleaner: acknowledgement p99", "ms"),
    less_is_better("beside.cleaner.p99", "  beside a running cleaner", "ms").against("beside.none.p99"),
    less_is_better("move.none.p99", "1,000 records/s without a move: acknowledgement p99", "ms"),
    less_is_better("move.beside.p99", "  beside a replica that moves", "ms").against("move.none.p99"),
    less_is_better("backup.none.p99", "1,000 records/s without a backup: acknowledgement p99", "ms"),
    less_is_better("backup.beside.p99", "  beside a backup", "ms").against("backup.none.p99"),
    less_is_better("scrub.none.p99", "1,000 records/s without a scrub: acknowledgement p99", "ms"),
    less_is_better("scrub.beside.p99", "  beside a scrub at full speed", "ms").against("scrub.none.p99"),
    less_is_better("offsets.size", "__consumer_offsets of 1,000 groups that commit for long", "MB"),
    less_is_better("offsets.load", "  restart until all groups are loaded", "ms"),
    less_is_better("groups.classic.memory", "classic groups of 3 members: memory of a group", "KiB"),
    less_is_better("groups.classic.cpu", "  their heartbeats, every 3 s", OF_A_CORE),
    less_is_better("groups.consumer.memory", "consumer groups of 3 members: memory of a group", "KiB"),
    less_is_better("groups.consumer.cpu", "  their heartbeats, every 5 s", OF_A_CORE),
    less_is_better("rebalance.leave", "consumer group of 100 members: until all are assigned after one leaves", "s"),
    less_is_better("rebalance.join", "  after one joins", "s"),
    less_is_better("rebalance.needless", "  partitions that the other members have lost by both", ""),
    less_is_better("transactions.cpu", "1,000 transactions/s over 4 partitions: CPU of each", "µs"),
    less_is_better("transactions.commit.p50", "  commit p50", "ms"),
    less_is_better("transactions.commit.p99", "  commit p99", "ms"),
    less_is_better("transactions.whole.p50", "  first batch to commit p50", "ms"),
    less_is_better("transactions.whole.p99", "  first batch to commit p99", "ms"),
    more_is_better("copy.plain.rate", "three nodes: records through a copy pipeline, at least once", "1,000/s"),
    more_is_better("copy.exact.rate", "  exactly once", "1,000/s").against("copy.plain.rate"),
    less_is_better("copy.exact.cpu", "  CPU of the three nodes", CPU_PER_GB),
    less_is_better("copy.exact.client", "  CPU of the client", CPU_PER_GB),
    less_is_better("transactions.kill", "kill -9 of a transaction's coordinator: until it and the next commit", "s"),
    less_is_better("offsets.million", "1,000,000 committed offsets: restart until all are served", "ms"),
    less_is_better("offsets.million.move", "  in one partition: its leader's stop until another serves all", "ms"),
    less_is_better("coordinator.kill", "kill -9 of a group's coordinator: until heartbeats are answered", "s"),
    more_is_better("queue.rate", "three nodes: 4 share consumers on one partition, records confirmed", "1,000/s"),
    less_is_better("queue.cpu", "  CPU of the three nodes for each record", "µs"),
    less_is_better("queue.client", "  CPU of the consumers for each record", "µs"),
    more_is_better("workers.rate", "300 share consumers with 5 ms of work: records confirmed", "1,000/s"),
    more_is_better("workers.ideal", "  share of the ideal 60,000/s", "%"),
    more_is_better("workers.allowed", "  share of the rate that the consumers' CPU allows", "%"),
    less_is_better("workers.cpu", "  CPU of the broker for each record", "µs"),
    less_is_better("queue.first", "a new share group: from subscribing to the first record", "s"),
    less_is_better("queue.first.new", "  the first group of a new cluster", "s"),
    less_is_better("queue.kill", "kill -9 of a queue's leader: until the next delivery", "s"),
    less_is_better("queue.kill.coordinator", "  where it is the group's coordinator too", "s"),
    less_is_better("long.alone", "200 jobs of 10 ms in 4 partitions: time for one worker", "s"),
    less_is_better("long.ratio", "  with a second worker that has a job of ten minutes", "×"),
    less_is_better("waiting.memory", "a million records that wait for their time: memory", "MB"),
    less_is_better("waiting.passed", "  until a new group gets the record behind them", "s"),
    less_is_better("waiting.none.p50", "1,000 records/s through a queue: end to end p50", "ms"),
    less_is_better("waiting.beside.p50", "  behind the records that wait", "ms").against("waiting.none.p50"),
    less_is_better("waiting.none.p99", "1,000 records/s through a queue: end to end p99", "ms"),
    less_is_better("waiting.beside.p99", "  behind the records that wait", "ms").against("waiting.none.p99"),
    more_is_better("search.text", "a search for a text in 1 KiB records, for each core of the broker", MB_PER_SECOND),
    more_is_better("search.backwards", "  newest first", MB_PER_SECOND),
    more_is_better("search.field", "  for a field", MB_PER_SECOND),
    more_is_better("search.rate", "  all three, by the clock", MB_PER_SECOND),
    less_is_better("search.none.p99", "1,000 records/s without a search: acknowledgement p99", "ms"),
    less_is_better("search.beside.p99", "  beside a search", "ms").against("search.none.p99"),
    less_is_better("table.delay.1s", "from the acknowledgement to the row, interval 1 s: longest", "s"),
    less_is_better("table.delay.5s", "  interval 5 s", "s"),
    less_is_better("table.avro.cpu", "Avro into a table, without merges", CPU_PER_GB),
    more_is_better("table.avro.rate", "  the same, for each core", MB_PER_SECOND),
    less_is_better("table.avro.size", "  size of a value", "bytes"),
    less_is_better("table.avro.stored", "  size of its row in Parquet", "bytes"),
    less_is_better("table.json.cpu", "plain JSON into a table, without merges", CPU_PER_GB),
    more_is_better("table.json.rate", "  the same, for each core", MB_PER_SECOND),
    less_is_better("table.json.size", "  size of a value", "bytes"),
    less_is_better("table.json.stored", "  size of its row in Parquet", "bytes"),
    more_is_better("table.day.commits", "a table of 100 partitions: commits of new rows", ""),
    less_is_better("table.day.files", "  live files at the end", ""),
    less_is_better("table.day.files.max", "  at most", ""),
    more_is_better("table.day.rate", "  Avro for each core, with produce and merges", MB_PER_SECOND),
    less_is_better("table.day.memory", "  peak memory of the node", "MiB"),
    less_is_better("table.behind.memory", "the same records in a catch-up: peak memory of the node", "MiB"),
    more_is_better("table.behind.rate", "  Avro for each core, with merges", MB_PER_SECOND),
    less_is_better("table.append.load", "keyed Avro into a table that appends: CPU for a record of a new key", "µs"),
    less_is_better("table.mirror.load", "  into a mirror", "µs").against("table.append.load"),
    less_is_better("table.append.update", "then for a record of a random key, with merges", "µs"),
    less_is_better("table.mirror.update", "  into the mirror", "µs").against("table.append.update"),
    less_is_better("table.append.memory", "peak memory of the node with the table that appends", "MiB"),
    less_is_better("table.mirror.memory", "  with the mirror", "MiB"),
    less_is_better("table.mirror.scan.fresh", "DuckDB scans one new Parquet file with the mirror's rows", "s"),
    less_is_better("table.mirror.scan.busy", "  the mirror under updates", "s").against("table.mirror.scan.fresh"),
    less_is_better("table.mirror.scan.quiet", "  the quiet mirror", "s").against("table.mirror.scan.fresh"),
    less_is_better("sql.count.piped", "count of a topic: `weir consume` piped into DuckDB", "s"),
    less_is_better("sql.count", "  `weir sql`", "s").against("sql.count.piped"),
    less_is_better("sql.group.piped", "groups by a field: `weir consume` piped into DuckDB", "s"),
    less_is_better("sql.group", "  `weir sql`", "s").against("sql.group.piped"),
    less_is_better("table.none.p99", "1,000 records/s without a table: acknowledgement p99", "ms"),
    less_is_better("table.beside.p99", "  beside a table that catches up", "ms").against("table.none.p99"),
    less_is_better("calls.p50", "1,000 records/s: from the acknowledgement to the HTTP call, p50", "ms"),
    less_is_better("calls.p99", "  p99", "ms"),
    less_is_better("web.bare.cpu", "a bare HTTP answer: CPU of each", "µs"),
    less_is_better("web.schema.cpu", "  a schema by its id", "µs").against("web.bare.cpu"),
    less_is_better("schemas.text", "100,000 schemas: their text", "MB"),
    less_is_better("schemas.memory", "  memory", "MB").against("schemas.text"),
    less_is_better("schemas.load", "  restart until the last is served", "s"),
    less_is_better("schemas.register.p50", "  one more registration p50", "ms"),
    less_is_better("schemas.register.p99", "  one more registration p99", "ms"),
    less_is_better("validation.avro.off", "produce Avro without validation", CPU_PER_GB),
    less_is_better("validation.avro.id", "  id checked", CPU_PER_GB).against("validation.avro.off"),
    less_is_better("validation.avro.payload", "  payload decoded", CPU_PER_GB).against("validation.avro.off"),
    more_is_better("validation.avro.rate", "  decoded by a core, from the extra CPU", MB_PER_SECOND),
    less_is_better("validation.avro.size", "  mean size of a record", "bytes"),
    less_is_better("validation.protobuf.off", "produce Protobuf without validation", CPU_PER_GB),
    less_is_better("validation.protobuf.id", "  id checked", CPU_PER_GB).against("validation.protobuf.off"),
    less_is_better("validation.protobuf.payload", "  payload decoded", CPU_PER_GB).against("validation.protobuf.off"),
    more_is_better("validation.protobuf.rate", "  decoded by a core, from the extra CPU", MB_PER_SECOND),
    less_is_better("validation.protobuf.size", "  mean size of a record", "bytes"),
    less_is_better("validation.json.off", "produce JSON without validation", CPU_PER_GB),
    less_is_better("validation.json.id", "  id checked", CPU_PER_GB).against("validation.json.off"),
    less_is_better("validation.json.payload", "  payload decoded", CPU_PER_GB).against("validation.json.off"),
    more_is_better("validation.json.rate", "  decoded by a core, from the extra CPU", MB_PER_SECOND),
    less_is_better("validation.json.size", "  mean size of a record", "bytes"),
    less_is_better("http.kafka.cpu", "produce 100 records of 1 KiB a request, Kafka's protocol", CPU_PER_GB),
    less_is_better("http.json.cpu", "  over HTTP, as JSON objects", CPU_PER_GB).against("http.kafka.cpu"),
    less_is_better("http.binary.cpu", "  over HTTP, as base64", CPU_PER_GB).against("http.kafka.cpu"),
    more_is_better("console.search.avro", "search by a field of Avro records, for each core", MB_PER_SECOND),
    more_is_better("console.search.protobuf", "  of Protobuf records", MB_PER_SECOND),
    less_is_better("console.page.time", "10,000 topics, groups and connections: slowest page", "ms"),
    less_is_better("console.page.weight", "  heaviest page, with styles and scripts", "kB"),
    less_is_better("console.off.cpu", "  CPU at rest without the history", "% of a core"),
    less_is_better("console.on.cpu", "  with it", "% of a core").against("console.off.cpu"),
    less_is_better("console.off.memory", "  memory at rest without the history", "MB"),
    less_is_better("console.on.memory", "  with it", "MB").against("console.off.memory"),
    more_is_better("link.rate", "copy of a full topic, by a link and by MirrorMaker 2", MB_PER_SECOND),
    less_is_better("link.cpu", "  CPU of the target node, with that of MirrorMaker", CPU_PER_GB),
    less_is_better("link.source.cpu", "  CPU of the source", CPU_PER_GB),
    less_is_better("link.seconds", "  from the command to the last record", "s"),
    less_is_better("link.lag.p50", "1,000 records/s from the producer to a consumer of the copy, p50", "ms"),
    less_is_better("link.lag.p99", "  p99", "ms"),
    less_is_better("link.ack.p99", "  the source's acknowledgement p99", "ms"),
    less_is_better("link.promote", "promotion of 1,000 partitions: the command", "s"),
    less_is_better("link.promote.acked", "  until all have acknowledged a record", "s"),
    // The loop's figure is the minimum for three nodes: 3 x (receive, checksum, write) and 2 x sendfile.
    less_is_better("cluster.64k.cpu", "three nodes: produce acks=all, 64 KiB batches", CPU_PER_GB),
    more_is_better("cluster.64k.rate", "  the same", MB_PER_SECOND),
    less_is_better("cluster.16k.cpu", "three nodes: produce acks=all, 16 KiB batches", CPU_PER_GB),
    more_is_better("cluster.16k.rate", "  the same", MB_PER_SECOND),
    less_is_better("cluster.paced.cpu", "three nodes: 1,000 records/s one at a time: CPU of all", OF_A_CORE),
    less_is_better("cluster.paced.ack.p50", "  acknowledgement p50", "ms"),
    less_is_better("cluster.paced.ack.p99", "  acknowledgement p99", "ms"),
    less_is_better("cluster.memory", "three nodes: memory after those runs, all", "MB"),
    less_is_better("cluster.idle.cpu", "three nodes: idle CPU, all", OF_A_CORE),
    less_is_better("cluster.topics", "three nodes: 10,000 partitions until all have leaders", "s"),
    less_is_better("cluster.failover", "  a broker that leads a third of them killed: until all have leaders", "s"),
    less_is_better("failover.kill", "kill -9 of a node: longest gap in acknowledged writes", "s"),
    less_is_better("failover.kill.median", "  the median of all kills", "s"),
    less_is_better("failover.controller", "  where it is the active controller too", "s"),
    less_is_better("failover.freeze", "SIGSTOP of a node, request timeout 1 s: the same", "s"),
    less_is_better("failover.restart", "planned restart of a node: the same", "s"),
    less_is_better("failover.violations", "  records lost, duplicated or out of order", ""),
    more_is_better("catchup.before", "three nodes, one of them away: records acknowledged", "1,000/s"),
    more_is_better("catchup.during", "  the same while it catches up", "1,000/s"),
    less_is_better("catchup.loss", "  share of it that is lost", ""),
    less_is_better("catchup.seconds", "  until every replica is in sync", "s"),
    less_is_better("full.seconds", "three nodes written to as fast as they can: for", "s"),
    more_is_better("full.rate", "  the same", MB_PER_SECOND),
    less_is_better("full.elections", "  elections, of leaders and of the active controller", ""),
    less_is_better("full.shrinks", "  replicas taken out of an in-sync set", ""),
    less_is_better("controller.memory", "controller with 1,000,000 partitions: memory", "MB"),
    less_is_better("controller.start", "  start from its snapshot", "s"),
    less_is_better("controller.fence", "  a dead broker's partitions have other leaders", "s"),
    less_is_better("tiering.off.cpu", "produce 64 KiB batches without tiering", CPU_PER_GB),
    less_is_better("tiering.on.cpu", "  with tiering, until all is uploaded", CPU_PER_GB).against("tiering.off.cpu"),
    less_is_better("tiering.off.p99", "1,000 records/s without tiering: acknowledgement p99", "ms"),
    less_is_better("tiering.on.p99", "  with tiering", "ms").against("tiering.off.p99"),
    more_is_better("old.rate", "one consumer of old records, 50 ms added to each request", MB_PER_SECOND),
    less_is_better("old.cache", "  the read cache, as it is set", "MB"),
    less_is_better("old.memory", "  memory that the reads take", "MB").against("old.cache"),
    less_is_better("old.none.p99", "1,000 tiered records/s without that consumer: acknowledgement p99", "ms"),
    less_is_better("old.beside.p99", "  beside it", "ms").against("old.none.p99"),
    less_is_better("old.away.p99", "  while the store is away", "ms").against("old.none.p99"),
    less_is_better("replica.seconds", "a new replica of a partition in the bucket: until it is in sync", "s"),
    less_is_better("restore.seconds", "a restore of three nodes: until 1,000 partitions serve", "s"),
    less_is_better("restore.topic.seconds", "the restore of a deleted topic: until every partition serves", "s"),
    less_is_better("uploads.puts", "slow partitions: PUTs of a broker in an upload interval", ""),
    less_is_better("uploads.memory", "memory for a million uploaded parts", "MB"),
    less_is_better("space.ratio", "a busy topic beside one that is kept: stored bytes for each live one", ""),
    less_is_better("space.gets", "GETs for a replay of 50 slow partitions", ""),
    less_is_better("zones.direct.crossing", "three zones, 16 KiB batches: bytes between zones, of those produced", "%"),
    less_is_better("zones.bucket.crossing", "  through the bucket", "%").against("zones.direct.crossing"),
    less_is_better("zones.direct.p50", "three zones: acknowledgement p50", "ms"),
    less_is_better("zones.bucket.p50", "  through the bucket", "ms").against("zones.direct.p50"),
    less_is_better("zones.direct.p99", "three zones: acknowledgement p99", "ms"),
    less_is_better("zones.bucket.p99", "  through the bucket", "ms").against("zones.direct.p99"),
    less_is_better("zones.bucket.outage", "  longest wait when the store falls silent", "ms"),
    less_is_better("zones.bucket.puts", "  PUTs of a broker", "1/s"),
    less_is_better("zones.bucket.puts.many", "  the same with 300 partitions", "1/s"),
    less_is_better("zones.bucket.shrinks", "  ISR shrinks under steady load", ""),
    less_is_better("zones.bucket.shrinks.many", "  the same with 300 partitions", ""),
    more_is_better("zones.direct.one.rate", "three zones, one partition: one idempotent producer", MB_PER_SECOND),
    more_is_better("zones.bucket.one.rate", "  through the bucket", MB_PER_SECOND).against("zones.direct.one.rate"),
    less_is_better("zones.bucket.one.fallback", "  bytes that went directly even so, of those produced", "%"),
    less_is_better("zones.direct.one.cpu", "  CPU of all nodes, directly", CPU_PER_GB),
    less_is_better("zones.bucket.one.cpu", "  through the bucket", CPU_PER_GB).against("zones.direct.one.cpu"),
    more_is_better("zones.direct.each.rate", "three zones, one partition: one such in each zone", MB_PER_SECOND),
    more_is_better("zones.bucket.each.rate", "  through the bucket", MB_PER_SECOND).against("zones.direct.each.rate"),
    less_is_better("zones.bucket.each.fallback", "  bytes that went directly even so, of those produced", "%"),
    less_is_better("zones.direct.each.cpu", "  CPU of all nodes, directly", CPU_PER_GB),
    less_is_better("zones.bucket.each.cpu", "  through the bucket", CPU_PER_GB).against("zones.direct.each.cpu"),
    more_is_better("zones.direct.deep.rate", "three zones, one partition: one with 32 MB in flight", MB_PER_SECOND),
    more_is_better("zones.bucket.deep.rate", "  through the bucket", MB_PER_SECOND).against("zones.direct.deep.rate"),
    less_is_better("zones.bucket.deep.fallback", "  bytes that went directly even so, of those produced", "%"),
    less_is_better("zones.direct.deep.cpu", "  CPU of all nodes, directly", CPU_PER_GB),
    less_is_better("zones.bucket.deep.cpu", "  through the bucket", CPU_PER_GB).against("zones.direct.deep.cpu"),
    less_is_better("zones.direct.other.cpu", "three zones: 1,000 records/s to an ordinary topic", OF_A_CORE),
    less_is_better("zones.bucket.other.cpu", "  with an idle relay", OF_A_CORE).against("zones.direct.other.cpu"),
    less_is_better("zones.direct.other.p99", "three zones: its p99 beside a direct load", "ms"),
    less_is_better("zones.bucket.other.p99", "  beside a relayed load", "ms").against("zones.direct.other.p99"),
    less_is_better("encryption.off.cpu", "produce 64 KiB batches without encryption", CPU_PER_GB),
    less_is_better("encryption.on.cpu", "  with encryption at rest", CPU_PER_GB).against("encryption.off.cpu"),
    less_is_better("encryption.fetch.cpu", "consume with encryption at rest", CPU_PER_GB),
    less_is_better("step.shared", "serverless, 8 times the load: new brokers lead their share", "s"),
    less_is_better("step.refused", "  records refused", ""),
    less_is_better("step.p99.during", "  acknowledgement p99 in the first 20 s", "ms"),
    less_is_better("step.p99.before", "  before the step", "ms"),
    less_is_better("step.p99.after", "  from 20 s after it", "ms").against("step.p99.before"),
    less_is_better("step.tiered.shared", "the same step with 1 GB in a bucket: new brokers lead their share", "s"),
    less_is_better("step.tiered.shared.large", "  with 10 GB", "s").against("step.tiered.shared"),
    less_is_better("step.tiered.copied", "  on their disks by then, in seconds of a replica's load", "s"),
    less_is_better("step.tiered.refused", "  records refused", ""),
    less_is_better("shrink.gap", "serverless, brokers removed: longest gap in acknowledged writes", "s"),
    less_is_better("shrink.gap.replicated", "  with three replicas", "s"),
    less_is_better("sleep.memory", "serverless, asleep: memory", "MB"),
    less_is_better("sleep.cpu", "  CPU", OF_A_CORE),
    less_is_better("sleep.wake", "  until a new client has written a record", "s"),
    less_is_better("shapes.hours", "serverless, eight shapes of load: broker-hours against the oracle, median", ""),
    less_is_better("shapes.hours.worst", "  worst", ""),
    less_is_better("shapes.throttled", "  load that was throttled, median", "%"),
    less_is_better("shapes.throttled.worst", "  worst", "%"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_differ_and_a_baseline_is_an_earlier_row_with_the_same_unit() {
        for (index, figure) in FIGURES.iter().enumerate() {
            let earlier = |key| FIGURES[..index].iter().find(|earlier| earlier.key == key);
            assert!(earlier(figure.key).is_none(), "{} twice", figure.key);
            if let Some(baseline) = figure.baseline {
                assert_eq!(earlier(baseline).map(|it| it.unit), Some(figure.unit), "the baseline of {}", figure.key);
            }
        }
    }
}
