//! The reference page of all keys, generated from the tables so that it is always up to date.

use std::fmt::Write;

use super::broker_keys::BROKER_KEYS;
use super::client_metrics_keys::CLIENT_METRICS_KEYS;
use super::definition::{Definition, Effect, Update};
use super::group_keys::GROUP_KEYS;
use super::topic_keys::{TOPIC_KEYS, UNLISTED_TOPIC_KEYS};

/// Keys whose default differs from Kafka's: the key, Kafka's default, and the reason.
const DIFFERENCES: &[(&str, &str, &str)] = &[
    ("advertised.address.per.client", "(none)", "Weir's own: on in the container image"),
    ("auto.finalize.features.enable", "(none)", "Weir's own: an upgrade needs no last step"),
    ("broker.heartbeat.interval.ms", "2000", "a lost host is noticed sooner"),
    ("broker.session.timeout.ms", "9000", "a lost host is noticed sooner"),
    ("cluster.id", "(none)", "Weir's own: there is no format step that could set it"),
    ("controller.quorum.election.timeout.ms", "1000", "a lost active controller is replaced sooner"),
    ("controller.quorum.fetch.timeout.ms", "2000", "a lost active controller is replaced sooner"),
    ("http.listener", "(none)", "Weir's own: metrics and health"),
    ("listeners", "PLAINTEXT://:9092", "only this machine can connect, unless listeners is set"),
    ("log.dir", "/tmp/kafka-logs", "a restart of the machine can empty /tmp"),
    ("metrics.detail", "(none)", "Weir's own: how many metrics there are"),
    ("node.id", "(required)", "a single node runs without a file"),
    ("num.network.threads", "3", "network threads also handle requests"),
    ("num.recovery.threads.per.data.dir", "2", "they mostly wait for the disk"),
    ("process.roles", "(required)", "a single node runs without a file"),
    ("queued.max.request.bytes", "-1 (no limit)", "-1 means 1 GiB"),
    ("replica.lag.time.max.ms", "30000", "a replica that lags leaves the in-sync replicas sooner"),
    ("socket.listen.backlog.size", "50", "a value below 1024 counts as 1024, so that a burst of clients is accepted"),
    ("ssl.certificate.location", "(none)", "Weir's own: the certificate chain in a file of its own"),
    ("ssl.crl.location", "(none)", "Weir's own: revoked certificates are refused"),
    ("ssl.key.location", "(none)", "Weir's own: the private key in a file of its own"),
    ("socket.receive.buffer.bytes", "102400", "the operating system tunes the buffer"),
    ("socket.send.buffer.bytes", "102400", "the operating system tunes the buffer"),
];

/// The page, in Markdown.
pub fn page() -> String {
    let mut page = String::from(HEAD);
    page.push_str("\n| key | here | Kafka | why |\n|---|---|---|---|\n");
    for (key, kafkas, why) in DIFFERENCES {
        let ours = super::broker_keys::broker_key(key).and_then(|key| key.default).unwrap_or("");
        let _ = writeln!(page, "| `{key}` | {} | {kafkas} | {why} |", code(ours));
    }
    page.push_str(SEVERAL_NODES);
    page.push_str(RECORDS);
    page.push_str("\n## Topic keys\n\nSet on a topic, or for all topics by the broker key beside.\n\n");
    page.push_str("| key | default | values | broker keys | meaning |\n|---|---|---|---|---|\n");
    for key in TOPIC_KEYS.iter().chain(UNLISTED_TOPIC_KEYS).filter(|key| acts(&key.definition)) {
        let synonyms: Vec<_> = key.synonyms.iter().map(|(name, _)| format!("`{name}`")).collect();
        let Definition { name, kind, doc, .. } = &key.definition;
        let _ =
            writeln!(page, "| `{name}` | {} | {kind} | {} | {doc} |", default(&key.definition), synonyms.join(", "));
    }
    page.push_str("\n## Broker keys\n\n| key | default | values | changes | meaning |\n|---|---|---|---|---|\n");
    for definition in BROKER_KEYS.iter().filter(|definition| acts(definition)) {
        let Definition { name, kind, update, doc, .. } = definition;
        let update = match update {
            _ if definition.is_read_only_at_start() => "at start",
            Update::ReadOnly => "at start",
            Update::PerBroker => "at once, for one broker",
            Update::ClusterWide => "at once",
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

const HEAD: &str = "# Configuration

Settings come from `--config server.properties`, then `WEIR_*` variables (`WEIR_LOG_DIRS` sets `log.dirs`; two underscores stand for
one, three for a hyphen), then `-o key=value`. Names, units and meanings are Kafka's. This page is made from the tables in
`broker/src/config`.

In Weir's container image, the variables and mounted files of `apache/kafka`, `confluentinc/cp-kafka` and `bitnami/kafka` work too. They rank
between the file and `WEIR_*`. Elsewhere a `KAFKA_*` variable has no effect.

The file follows the rules of `java.util.Properties`, in UTF-8 or, with a byte-order mark, in UTF-16; comments may be in any encoding. Java
takes each byte for a Latin-1 letter: write other letters than ASCII as `\\uXXXX` in a file for both.

Every key of Apache Kafka 4.4 is accepted and shown, so that its files and tools work. The [last table](#keys-without-effect) lists those
that change nothing, and why. A start logs each such key in its settings with the reason, and each unknown key with the nearest known one. A
wrong value stops the start, with the allowed range.

## Where defaults differ from Kafka's
";

const SEVERAL_NODES: &str = "
Two defaults depend on the cluster, so that acknowledged records survive the loss of any one node:

- Without `default.replication.factor`, a new topic gets as many replicas as brokers are registered, up to three. Internal topics do the
  same.
- Without `min.insync.replicas`, the value is 2 if `default.replication.factor` is three or more, or if it is not set and
  `controller.quorum.voters` or `controller.quorum.bootstrap.servers` names several nodes. It is 1 for topics of fewer than three replicas.

A replica that left the ISR when fewer than `min.insync.replicas` remained can still be elected (eligible leader replicas, KIP-966). Unlike
Kafka, Weir writes no cluster-wide value of that key into the metadata for this. So the value in the file keeps its effect, and should be the
same on every node; one broker cannot get its own at run time.
";

const RECORDS: &str = "
## What a produced batch may hold

Like Apache Kafka, the broker reads every batch to its end before it acknowledges it, and decompresses it for that. A batch that some
consumer could not read is refused with INVALID_RECORD (Kafka: UNKNOWN_SERVER_ERROR if it does not decompress):

- the number of records differs from the batch header, or their offsets have gaps;
- compressed data that is cut short, or in another format than the header names, such as zlib for gzip;
- LZ4 frames with linked blocks (the default of the `lz4` tool and of some libraries), or several frames in a row;
- more than `max.message.bytes` allows when decompressed, and with a zstd window of over 8 MiB (levels 20 to 22) more than 8 MiB that is
  over 64 times the compressed size.

The answer names each record that breaks a rule of the topic (a missing key, a timestamp out of bounds), up to 1000 of them. The broker
computes the largest timestamp of a batch from its records and ignores the producer's. So a wrong header changes neither retention nor
look-ups by time. An idempotent producer is remembered for `producer.id.expiration.ms` after its last batch.

Reading 1 MB of records takes about 0.05 ms of one core (2 GHz) without compression, 1 ms with snappy or LZ4, 2 ms with zstd and 4 ms with
gzip. Checking and writing 1 MB takes 0.5 ms.
";

const WITHOUT_EFFECT: &str = "
## Keys without effect

These keys are accepted and shown, and change nothing. Keys of brokers, unless another resource is named.

| reason | keys |
|---|---|
";

fn code(text: &str) -> String {
    if text.is_empty() { "(empty)".to_owned() } else { format!("`{text}`") }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/configuration.md");

    /// `WEIR_WRITE_DOCS=1 cargo test -p weir-broker reference` updates the page.
    #[test]
    fn the_page_in_docs_is_what_the_tables_say() {
        if std::env::var_os("WEIR_WRITE_DOCS").is_some() {
            std::fs::write(PATH, page()).unwrap();
        }
        assert!(std::fs::read_to_string(PATH).unwrap() == page(), "docs/reference/configuration.md is out of date");
    }
}
