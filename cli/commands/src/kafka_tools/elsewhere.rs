//! Kafka's scripts that this binary knows only by name, with what to use for each.

const CONNECT: &str = "no weir command runs Kafka Connect; Apache Kafka's own script works with this cluster";
const KAFKAS_OWN: &str = "no weir command does its work; Apache Kafka's own script works with this cluster";
const ZOOKEEPER: &str = "no weir command does its work, as Weir needs no ZooKeeper";

/// The scripts by name without `.sh`, each with a sentence.
pub(super) const SCRIPTS: [(&str, &str); 34] = [
    ("connect-distributed", CONNECT),
    ("connect-internal-topics", CONNECT),
    ("connect-mirror-maker", CONNECT),
    ("connect-plugin-path", CONNECT),
    ("connect-standalone", CONNECT),
    ("kafka-client-metrics", "no weir command does its work; kafka-configs --entity-type client-metrics does"),
    ("kafka-console-share-consumer", "`weir consume TOPIC --queue GROUP` does its work"),
    ("kafka-consumer-perf-test", "`weir bench consume` does its work"),
    ("kafka-delegation-tokens", KAFKAS_OWN),
    ("kafka-delete-records", "`weir topic trim` does its work"),
    ("kafka-dump-log", "`weir log dump` and `weir log verify` do its work"),
    ("kafka-e2e-latency", "`weir bench` does its work"),
    ("kafka-groups", "`weir group` does its work"),
    ("kafka-jmx", "no weir command does its work, as Weir has no JMX; http.listener serves the metrics at /metrics"),
    ("kafka-leader-election", "`weir partition elect` does its work"),
    ("kafka-log-dirs", "`weir cluster dirs` does its work"),
    ("kafka-metadata-shell", "`weir log dump` prints the metadata log; `weir cluster describe` asks a running cluster"),
    ("kafka-mirror-maker", "no weir command copies between clusters; Apache Kafka's MirrorMaker 2 works with this one"),
    ("kafka-preferred-replica-election", "`weir partition elect` does its work"),
    ("kafka-producer-perf-test", "`weir bench produce` does its work"),
    ("kafka-reassign-partitions", "`weir partition move` does its work"),
    ("kafka-replica-verification", "no weir command compares replicas; `weir health` names those that are behind"),
    ("kafka-server-stop", "SIGTERM stops a broker: `docker stop`, or kill with the id that -daemon has printed"),
    ("kafka-share-consumer-perf-test", KAFKAS_OWN),
    ("kafka-share-groups", "`weir group` and `weir queue` do its work"),
    ("kafka-streams-application-reset", "`weir group reset` and `weir topic delete` do its work"),
    ("kafka-streams-groups", "`weir group` does its work"),
    ("kafka-verifiable-consumer", KAFKAS_OWN),
    ("kafka-verifiable-producer", KAFKAS_OWN),
    ("kafka-verifiable-share-consumer", KAFKAS_OWN),
    ("trogdor", KAFKAS_OWN),
    ("zookeeper-server-start", ZOOKEEPER),
    ("zookeeper-server-stop", ZOOKEEPER),
    ("zookeeper-shell", ZOOKEEPER),
];
