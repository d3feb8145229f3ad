//! Generates `docs/reference/metrics.md` from the table of metrics.

use std::fmt::Write;

use super::metric::Metric;
use super::table;

pub(super) struct Section {
    pub(super) title: &'static str,
    /// Lines of Markdown above the table.
    pub(super) note: &'static [&'static str],
    pub(super) rows: Vec<String>,
}

impl<const N: usize> Metric<N> {
    pub(super) fn row(&self) -> String {
        let Self { name, kind, labels, help } = self;
        assert!(!help.contains(['"', '\\', '|']), "the help of {name} needs escapes");
        assert_eq!(name.ends_with("_total"), kind.as_str() == "counter", "{name}");
        let labels = labels.map(|label| format!("`{label}`")).join(", ");
        format!("| `{name}` | {} | {labels} | {help} |\n", kind.as_str())
    }
}

#[test]
fn the_generated_page_of_metrics_is_up_to_date() {
    let mut page = String::from(HEAD);
    for Section { title, note, rows } in table::sections() {
        let _ = writeln!(page, "\n## {title}\n");
        if !note.is_empty() {
            let _ = writeln!(page, "{}\n", note.concat().trim());
        }
        page.push_str("| metric | type | labels | meaning |\n|---|---|---|---|\n");
        page.extend(rows);
    }
    page.push_str(TAIL);
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/metrics.md");
    if std::env::var_os("WEIR_WRITE_DOCS").is_some() {
        std::fs::write(path, &page).unwrap();
    }
    let is_current = std::fs::read_to_string(path).is_ok_and(|stored| stored == page);
    assert!(is_current, "metrics.md is out of date: WEIR_WRITE_DOCS=1 cargo test --workspace generated_page");
}

const HEAD: &str = "\
<!-- Generated from broker/node/src/observe/metrics/{table,reference}.rs. Run: WEIR_WRITE_DOCS=1 cargo test --workspace generated_page -->

# Metrics

Every node serves its metrics in the Prometheus text format at `/metrics` on `http.listener` (default `127.0.0.1:9644`).
[Monitoring](../guides/monitoring.md) shows how to scrape them and what to alert on.

Counters start at 0 when the process starts, unless their row says otherwise. A node that is only a controller exports the first three
sections, and the scaling metrics in serverless mode.

## Level of detail

The setting `metrics.detail` controls the number of series. You can change it while the brokers run.

| value | metrics | series |
|---|---|---|
| `broker` | only those of the node | a few hundred for each node |
| `topic` | also the traffic and compaction of each topic | 4 for each topic on each broker with a replica, 10 if the topic is compacted |
| `group` (default) | also the lag of each group | 2 for each topic of each group, 6 for a share group |

A broker reports at most 5,000 topics (those with the most bytes) and 20,000 pairs of group and topic (those with the largest lag).
`weir_label_sets_left_out` counts the rest.
";

const TAIL: &str = r#"
## Consumer lag

The coordinator of a group reports its lag, so each group comes from one broker at a time.

- `weir_group_lag_records` is the end offset of each partition minus the group's committed offset, summed over the topic. A partition does not
  count if the group has committed no offset in it, or if only transaction markers are left.
  With an offset beyond the end, a lag of 0 is omitted.
- `weir_group_lag_seconds` is the age of the oldest unread record, by its timestamp. A producer that sends old timestamps, such as a mirror,
  raises this value. A batch's first record counts instead if the batch exceeds 16 MiB, or exceeds 64 KiB and has no record that is a second newer.
  A deleted record can count for another minute. An emptied partition has no age.
- If the group's next record is only in the bucket, `weir_group_lag_seconds` is too low, because a scrape never reads the bucket. It then counts
  from the first record on the leader's disk, and is absent if there is none. `weir_group_lag_records` and `weir group describe` stay exact.

Each scrape computes both values. If the partition leaders take more than 50 ms to respond, the scrape returns the previous values. While a leader
is unreachable, its last response is used. A group is omitted while the disk with its committed offsets does not respond.

The [console](../guides/console.md) also computes the lag every `console.history.interval.ms`, whatever `metrics.detail` is. It waits one more
interval for every 5,000 pairs of group and partition at a coordinator, and six intervals at most.

## Queues

A [share group](../guides/queues.md) has the two lag metrics and the `weir_queue_*` metrics. Their values are about a second old.

- `weir_group_lag_records` counts the unfinished records, at the group's isolation level. The held, delayed and dying records are parts of that
  number. The rest can be delivered now.
- `weir_group_lag_seconds` is the age of the oldest unfinished record. In a partition with delayed records, it is the age of the first record that
  the group has not reached yet. `weir queue describe` always shows the oldest record.
- The broker sorts records into these parts while consumers fetch. Without consumers the parts keep their last values, and new records count as
  deliverable.

## Metrics of clients

Java, librdkafka and franz-go clients can push their own metrics to a broker (KIP-714). They do so once a subscription matches them.
[Monitoring](../guides/monitoring.md#client-metrics) shows how to create a subscription, which has these keys:

| key | meaning |
|---|---|
| `metrics` | Prefixes of metric names, or `*` for all. A Java consumer has series for each of its partitions, so prefer prefixes. |
| `interval.ms` | Time between two pushes, 5 minutes at most. |
| `match` | Patterns such as `client_id=billing-.*`. Each must match a whole value. The other properties are `client_instance_id`, `client_software_name`, `client_software_version`, `client_source_address` and `client_source_port`. |

A running client learns of a new subscription within 5 minutes. Its last push appears in `/metrics` of the broker that it has chosen:

```text
weir_client_producer_connection_creation_total{client_id="checkout",client_instance_id="q3Zl0cLxQ0eV4p1m8yH2dg"} 1.0
```

- `weir_client_` replaces the prefix `org.apache.kafka.`. In metric and label names, any character but a letter or digit becomes `_`.
- Sums are cumulative since the client's start, whereas Kafka requests deltas. Histograms are dropped.
- The series disappear when the client's connection closes, or after three intervals without a push (one minute at least).
- Pushing needs no ACL, so the values are the client's own claims. `metrics.detail` does not affect them.

| limit on each broker | value | beyond it |
|---|---|---|
| size of a push, compressed and decompressed | `telemetry.max.bytes` (1 MiB) | the push is rejected |
| clients | 4,096 | the earliest clients stay |
| series of all clients | 50,000 | the earliest clients stay |
| series of one client | 2,000 | further series are dropped |
| metric name | 160 bytes | the series is dropped |
| the client's own labels on a series | 8 labels, 512 bytes in total | the series is dropped |

`weir_telemetry_dropped_series_total` counts the series that exceed these limits.
"#;
