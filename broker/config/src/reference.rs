//! Generates `docs/reference/configuration.md` from the tables of keys.

use std::fmt::Write;

use weir_controller::autoscale::{FLEET, SHORT_OF_DISK, STARTING_ZONES};
use weir_controller::decide::{HELD_FEATURES, REMOVED_VOTERS};

use super::broker_keys::{BROKER_KEYS, UNLISTED_KEYS};
use super::client_metrics_keys::CLIENT_METRICS_KEYS;
use super::definition::{Definition, Effect, Update};
use super::group_keys::GROUP_KEYS;
use super::topic_keys::{TOPIC_KEYS, UNLISTED_TOPIC_KEYS};

/// Keys whose default differs from Kafka's: the key, Kafka's default, and the reason.
const DIFFERENCES: &[(&str, &str, &str)] = &[
    ("advertised.address.per.client", "(no such key)", "The container image turns it on."),
    ("auto.finalize.features.enable", "(no such key)", "An upgrade needs no manual last step."),
    ("broker.heartbeat.interval.ms", "2000", "A failed broker is detected sooner."),
    ("broker.session.timeout.ms", "9000", "A failed broker is detected sooner."),
    ("cluster.id", "(no such key)", "Weir has no format step that could set the id."),
    ("controller.quorum.election.timeout.ms", "1000", "A failed active controller is replaced sooner."),
    ("controller.quorum.fetch.timeout.ms", "2000", "A failed active controller is replaced sooner."),
    ("group.share.max.record.lock.duration.ms", "60000", "A queue can have long jobs."),
    ("group.share.max.size", "200", "A queue can have more workers."),
    ("http.listener", "(no such key)", "It serves metrics and health checks."),
    ("listeners", "PLAINTEXT://:9092", "Only this machine can connect until you set the key."),
    ("log.dir", "/tmp/kafka-logs", "A reboot can empty /tmp."),
    ("metrics.detail", "(no such key)", "It controls the number of metric series."),
    ("node.id", "(required)", "A single node runs without a configuration file."),
    ("num.network.threads", "3", "Network threads also handle the requests."),
    ("num.recovery.threads.per.data.dir", "2", "Recovery threads mostly wait for the disk."),
    ("process.roles", "(required)", "A single node runs without a configuration file."),
    ("queued.max.request.bytes", "-1 (no limit)", "In Weir, -1 means 1 GiB."),
    ("replica.lag.time.max.ms", "30000", "A lagging replica leaves the ISR sooner."),
    ("socket.listen.backlog.size", "50", "A value below 1024 counts as 1024, to accept a burst of connections."),
    ("socket.receive.buffer.bytes", "102400", "The operating system tunes the buffer."),
    ("socket.send.buffer.bytes", "102400", "The operating system tunes the buffer."),
    ("ssl.certificate.location", "(no such key)", "The certificate chain can be in a separate file."),
    ("ssl.crl.location", "(no such key)", "Revoked certificates can be rejected."),
    ("ssl.key.location", "(no such key)", "The private key can be in a separate file."),
];

#[test]
fn the_generated_page_of_settings_is_up_to_date() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/configuration.md");
    let page = page();
    if std::env::var_os("WEIR_WRITE_DOCS").is_some() {
        std::fs::write(path, &page).unwrap();
    }
    let is_current = std::fs::read_to_string(path).is_ok_and(|stored| stored == page);
    assert!(is_current, "configuration.md is out of date: WEIR_WRITE_DOCS=1 cargo test --workspace generated_page");
}

fn page() -> String {
    let mut page = String::from(HEAD);
    page.push_str("\n| key | Weir | Kafka | reason |\n|---|---|---|---|\n");
    for (key, kafkas, why) in DIFFERENCES {
        let ours = super::broker_keys::broker_key(key).and_then(|key| key.default).unwrap_or("");
        let _ = writeln!(page, "| `{key}` | {} | {kafkas} | {why} |", code(ours));
    }
    page.push_str(SEVERAL_NODES);
    page.push_str(TOPICS);
    for key in TOPIC_KEYS.iter().chain(UNLISTED_TOPIC_KEYS).filter(|key| acts(&key.definition)) {
        let synonyms: Vec<_> = key.synonyms.iter().map(|(name, _)| format!("`{name}`")).collect();
        let Definition { name, kind, doc, .. } = &key.definition;
        let _ =
            writeln!(page, "| `{name}` | {} | {kind} | {} | {doc} |", default(&key.definition), synonyms.join(", "));
    }
    page.push_str(BROKERS);
    let notes = [FLEET, HELD_FEATURES, REMOVED_VOTERS, SHORT_OF_DISK, STARTING_ZONES];
    let unlisted = UNLISTED_KEYS.iter().filter(|definition| !notes.contains(&definition.name));
    for definition in BROKER_KEYS.iter().copied().chain(unlisted).filter(|definition| acts(definition)) {
        let Definition { name, kind, update, doc, .. } = definition;
        let update = match update {
            _ if definition.is_read_only_at_start() => "restart",
            Update::ReadOnly => "restart",
            Update::PerBroker => "per broker",
            Update::ClusterWide => "cluster-wide",
        };
        let _ = writeln!(page, "| `{name}` | {} | {kind} | {update} | {doc} |", default(definition));
    }
    for (title, keys) in [("Group", GROUP_KEYS), ("Client metrics", CLIENT_METRICS_KEYS)] {
        let mut keys = keys.iter().filter(|definition| acts(definition)).peekable();
        if keys.peek().is_some() {
            let _ = write!(page, "\n## {title} keys\n\n| key | default | values | meaning |\n|---|---|---|---|\n");
        }
        for definition in keys {
            let Definition { name, kind, doc, .. } = definition;
            let _ = writeln!(page, "| `{name}` | {} | {kind} | {doc} |", default(definition));
        }
    }
    page.push_str(RECORDS);
    without_effect(&mut page);
    page
}

fn acts(definition: &Definition) -> bool {
    definition.effect == Effect::Acts
}

/// Lists the keys without effect by the reason, those with most keys first.
fn without_effect(page: &mut String) {
    let topics = TOPIC_KEYS.iter().map(|key| ("topic", &key.definition));
    let brokers = BROKER_KEYS.iter().map(|definition| ("broker", *definition));
    let groups = GROUP_KEYS.iter().map(|definition| ("group", definition));
    let subscriptions = CLIENT_METRICS_KEYS.iter().map(|definition| ("client metrics", definition));
    let mut reasons: Vec<(&str, Vec<String>)> = Vec::new();
    for (resource, definition) in topics.chain(brokers).chain(groups).chain(subscriptions) {
        let Effect::None(why) = definition.effect else { continue };
        let key = match resource {
            "broker" => format!("`{}`", definition.name),
            resource => format!("`{}` ({resource})", definition.name),
        };
        match reasons.iter_mut().find(|(reason, _)| *reason == why) {
            Some((_, keys)) => keys.push(key),
            None => reasons.push((why, vec![key])),
        }
    }
    reasons.sort_by_key(|(_, keys)| std::cmp::Reverse(keys.len()));
    page.push_str(WITHOUT_EFFECT);
    for (why, keys) in reasons {
        let _ = writeln!(page, "| {why} | {} |", keys.join(", "));
    }
}

fn default(definition: &Definition) -> String {
    code(definition.default.unwrap_or("null"))
}

const HEAD: &str = "\
<!-- Generated from the tables in broker/config/src by reference.rs. Run: WEIR_WRITE_DOCS=1 cargo test --workspace generated_page -->

# Configuration

Weir uses Kafka's setting names, units and meanings. This page lists the [topic keys](#topic-keys), [broker keys](#broker-keys),
[group keys](#group-keys) and [client metrics keys](#client-metrics-keys).

Weir accepts every key of Apache Kafka 4.4, so existing files and tools work. Some keys [have no effect](#keys-without-effect). At startup a node
logs each such key that you have set, with the reason. It also logs each unknown key, with the closest known name. An invalid value stops the
node from starting, and the error states the allowed range.

## Sources of settings

A node reads its settings from these sources at startup. A later source overrides an earlier one.

1. The file given with `--config server.properties`.
2. Only in Weir's [container image](../guides/containers.md): the variables and mounted files of the images `apache/kafka`,
   `confluentinc/cp-kafka` and `bitnami/kafka`. Elsewhere, `KAFKA_*` variables have no effect.
3. `WEIR_*` environment variables. `WEIR_LOG_DIRS` sets `log.dirs`. Write two underscores for an underscore in a key, and three for a hyphen.
4. `-o key=value` on the command line.

The file has the syntax of `java.util.Properties`. Its encoding is UTF-8. Comments may also be in a legacy encoding such as Latin-1.
Kafka reads the file as Latin-1, so write non-ASCII characters as `\\uXXXX` in a file that both must read.

## Where defaults differ from Kafka's
";

const SEVERAL_NODES: &str = "
Two defaults depend on the size of the cluster, so that acknowledged records survive the loss of any one node:

- If `default.replication.factor` is not set, a new topic gets one replica for each registered broker, up to three. So do internal topics, which
  get more later. Other topics wait for the controllers that are brokers too, and for `serverless.brokers.min`.
- If `min.insync.replicas` is not set, it is 2 in two cases: `default.replication.factor` is three or more, or that key is not set and
  `controller.quorum.voters` or `controller.quorum.bootstrap.servers` names several nodes. It is 1 for topics with fewer than three replicas.

A replica that left the ISR when fewer than `min.insync.replicas` remained can still be elected (eligible leader replicas, KIP-966). Kafka writes
a cluster-wide `min.insync.replicas` into the metadata for this feature, and Weir does not. The value in the configuration file therefore stays in
effect, and should be the same on every node. You cannot set it for a single broker at run time.
";

const TOPICS: &str = "
## Topic keys

Set these keys on a topic, with [`weir config set`](commands.md#weir-config-set) or Kafka's tools. The broker keys in the fourth column set the
default for all topics.

| key | default | values | broker keys | meaning |
|---|---|---|---|---|
";

const BROKERS: &str = "
## Broker keys

The column `update` says how a key can be changed:

- `restart`: a new value takes effect when the node starts.
- `per broker`: it can also be changed at run time, for one broker.
- `cluster-wide`: it can also be changed at run time, for one broker or for all.

| key | default | values | update | meaning |
|---|---|---|---|---|
";

const RECORDS: &str = "
## Validation of produced batches

Like Apache Kafka, the broker decompresses and reads every batch before it acknowledges the batch. It rejects a batch with INVALID_RECORD if some
consumer could not read it. (Kafka returns UNKNOWN_SERVER_ERROR for a batch that does not decompress.) These batches are rejected:

- The number of records differs from the batch header, or their offsets have gaps.
- The compressed data is truncated, or is not in the format that the header names, such as zlib instead of gzip.
- An LZ4 frame has linked blocks (the default of the `lz4` tool and of some libraries), or the batch has several frames.
- The batch decompresses to more than `max.message.bytes` allows.
- The batch has a zstd window above 8 MiB (levels 20 to 22), and decompresses to more than 8 MiB and more than 64 times its compressed size.

The response names up to 1,000 records that break a rule of the topic, such as a missing key or a timestamp out of bounds.

The broker computes the largest timestamp of a batch from its records, and ignores the value in the producer's header. A wrong header therefore
affects neither retention nor lookups by time. The broker remembers an idempotent producer for `producer.id.expiration.ms` after its last batch.
";

const WITHOUT_EFFECT: &str = "
## Keys without effect

Weir accepts these keys and shows their values, but they change nothing. They are broker keys, unless another resource is named in parentheses.

| reason | keys |
|---|---|
";

fn code(text: &str) -> String {
    if text.is_empty() { "(empty)".to_owned() } else { format!("`{text}`") }
}
