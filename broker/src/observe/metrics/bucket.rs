//! The metrics of tiered storage. A node without a bucket has none.

use std::sync::atomic::Ordering;

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;
use weir_coordinator::clock::now_ms;

use super::detail::{Detail, keep_largest};
use super::{COUNTER, GAUGE, counter, gauge};
use crate::tiering::{Lag, Tiering};

/// The most topics that a scrape shows.
const MAX_SHOWN_TOPICS: usize = 1_000;

struct LagGauge {
    name: &'static str,
    help: &'static str,
    value: fn(&Lag) -> u64,
}

const LAG_GAUGES: [LagGauge; 3] = [
    LagGauge { name: "size_bytes", help: "Size of the records in the bucket", value: |lag| lag.uploaded_bytes },
    LagGauge {
        name: "pending_bytes",
        help: "Size of the records that wait for their upload",
        value: |lag| lag.pending_bytes,
    },
    LagGauge { name: "pending_records", help: "Records that wait for their upload", value: |lag| lag.pending_records },
];

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, tiering: &Tiering, detail: Detail) -> std::fmt::Result {
    let figures = &tiering.figures;
    let kinds =
        [("put", &figures.puts), ("get", &figures.gets), ("list", &figures.lists), ("delete", &figures.deletes)];
    let mut family = encoder.encode_descriptor("bucket_requests", "Requests to the bucket.", None, COUNTER)?;
    for (kind, requests) in kinds {
        ConstCounter::new(requests.count.load(Ordering::Relaxed)).encode(family.encode_family(&[("kind", kind)])?)?;
    }
    let mut family =
        encoder.encode_descriptor("bucket_errors", "Requests to the bucket that failed.", None, COUNTER)?;
    for (kind, requests) in kinds {
        ConstCounter::new(requests.errors.load(Ordering::Relaxed)).encode(family.encode_family(&[("kind", kind)])?)?;
    }
    counter(encoder, "bucket_written", "Bytes written to the bucket.", Some(&Unit::Bytes), &figures.puts.bytes)?;
    counter(encoder, "bucket_read", "Bytes read from the bucket.", Some(&Unit::Bytes), &figures.gets.bytes)?;
    let help = "Replicas that started after the records in the bucket.";
    counter(encoder, "bucket_replica_starts", help, None, &figures.starts)?;
    gauge(
        encoder,
        "bucket_cache_bytes",
        "Size of the cache for reads from the bucket.",
        tiering.cached_bytes() as usize,
    )?;

    let help = "Bytes of records that were copied into new objects, to free space or to merge small parts.";
    counter(encoder, "bucket_rewritten", help, Some(&Unit::Bytes), &figures.rewritten_bytes)?;
    if let Some(space) = tiering.swept_space() {
        let gauges = [
            ("stored_bytes", "Size of the data and manifests of tiered topics", space.stored_bytes),
            ("live_bytes", "Size of their records that have not expired", space.live_bytes),
            ("kept_bytes", "Size of the stored objects that only kept backups need", space.kept_bytes.unwrap_or(0)),
            ("backup_bytes", "Size of the backups' own objects", space.backup_bytes),
        ];
        for (name, help, bytes) in gauges {
            gauge(encoder, &format!("bucket_{name}"), &format!("{help}, as of the last sweep."), bytes as usize)?;
        }
    }

    let mut lags: Vec<_> = figures.lags.lock().iter().map(|(topic, lag)| (topic.clone(), *lag)).collect();
    for LagGauge { name, help, value } in LAG_GAUGES {
        let (help, sum) =
            (format!("{help}, in the partitions that this broker leads."), lags.iter().map(|it| value(&it.1)));
        gauge(encoder, &format!("bucket_{name}"), &help, sum.sum::<u64>() as usize)?;
    }
    if detail == Detail::Broker {
        return Ok(());
    }
    keep_largest(&mut lags, MAX_SHOWN_TOPICS, |(_, lag)| lag.pending_bytes);
    for LagGauge { name, help, value } in LAG_GAUGES {
        let (name, help) =
            (format!("topic_bucket_{name}"), format!("{help}, in the topic's partitions that this broker leads."));
        let mut family = encoder.encode_descriptor(&name, &help, None, GAUGE)?;
        for (topic, lag) in &lags {
            ConstGauge::new(value(lag).cast_signed()).encode(family.encode_family(&[("topic", &**topic)])?)?;
        }
    }
    Ok(())
}

/// The time and the age of the newest complete backup. Both are absent until there is one.
pub(super) fn backups(encoder: &mut DescriptorEncoder<'_>, cut_ms: Option<i64>) -> std::fmt::Result {
    let Some(cut_ms) = cut_ms else { return Ok(()) };
    let gauges = [
        ("backup_timestamp", "Time before which the newest complete backup has every write.", cut_ms),
        ("backup_age", "Age of the newest complete backup.", (now_ms() - cut_ms).max(0)),
    ];
    for (name, help, ms) in gauges {
        ConstGauge::new(ms as f64 / 1e3).encode(encoder.encode_descriptor(
            name,
            help,
            Some(&Unit::Seconds),
            GAUGE,
        )?)?;
    }
    Ok(())
}
