//! The metrics of tiered storage. A node without a bucket has none.

use prometheus_client::encoding::DescriptorEncoder;
use weir_broker::durability::tiering::{Lag, Tiering};
use weir_protocol::clock::now_ms;

use super::detail::{Detail, keep_largest};
use super::table;

/// The most topics that a scrape shows.
const MAX_SHOWN_TOPICS: usize = 1_000;

pub(super) fn encode(encoder: &mut DescriptorEncoder<'_>, tiering: &Tiering, detail: Detail) -> std::fmt::Result {
    let figures = &tiering.figures;
    let kinds =
        [("put", &figures.puts), ("get", &figures.gets), ("list", &figures.lists), ("delete", &figures.deletes)];
    table::BUCKET_REQUESTS.write_all(encoder, kinds.map(|(kind, requests)| ([kind], &requests.count)))?;
    table::BUCKET_ERRORS.write_all(encoder, kinds.map(|(kind, requests)| ([kind], &requests.errors)))?;
    table::BUCKET_WRITTEN.write(encoder, &figures.puts.bytes)?;
    table::BUCKET_READ.write(encoder, &figures.gets.bytes)?;
    table::BUCKET_REPLICA_STARTS.write(encoder, &figures.starts)?;
    table::BUCKET_CACHE.write(encoder, tiering.cached_bytes())?;
    table::BUCKET_REWRITTEN.write(encoder, &figures.rewritten_bytes)?;
    if let Some(space) = tiering.swept_space() {
        table::BUCKET_STORED.write(encoder, space.stored_bytes)?;
        table::BUCKET_LIVE.write(encoder, space.live_bytes)?;
        table::BUCKET_KEPT.write(encoder, space.kept_bytes.unwrap_or(0))?;
        table::BUCKET_BACKUP.write(encoder, space.backup_bytes)?;
    }

    let mut lags: Vec<_> = figures.lags.lock().iter().map(|(topic, lag)| (topic.clone(), *lag)).collect();
    let sum = |pick: fn(&Lag) -> u64| lags.iter().map(|(_, lag)| pick(lag)).sum::<u64>();
    table::BUCKET_SIZE.write(encoder, sum(|lag| lag.uploaded_bytes))?;
    table::BUCKET_PENDING_BYTES.write(encoder, sum(|lag| lag.pending_bytes))?;
    table::BUCKET_PENDING_RECORDS.write(encoder, sum(|lag| lag.pending_records))?;
    if detail == Detail::Broker {
        return Ok(());
    }
    keep_largest(&mut lags, MAX_SHOWN_TOPICS, |(_, lag)| lag.pending_bytes);
    let by_topic = |pick: fn(&Lag) -> u64| lags.iter().map(move |(topic, lag)| ([topic], pick(lag)));
    table::TOPIC_BUCKET_SIZE.write_all(encoder, by_topic(|lag| lag.uploaded_bytes))?;
    table::TOPIC_BUCKET_PENDING_BYTES.write_all(encoder, by_topic(|lag| lag.pending_bytes))?;
    table::TOPIC_BUCKET_PENDING_RECORDS.write_all(encoder, by_topic(|lag| lag.pending_records))
}

/// The time and the age of the newest complete backup. Both are absent until there is one.
pub(super) fn backups(encoder: &mut DescriptorEncoder<'_>, cut_ms: Option<i64>) -> std::fmt::Result {
    let Some(cut_ms) = cut_ms else { return Ok(()) };
    table::BACKUP_TIMESTAMP.write(encoder, cut_ms as f64 / 1e3)?;
    table::BACKUP_AGE.write(encoder, (now_ms() - cut_ms).max(0) as f64 / 1e3)
}
