//! The records of a topic over time, as bars that lead to their records.
//!
//! The time index gives the offset at each edge of a bar. So a bar counts offsets, also those of markers and of records that
//! compaction has removed. With a filter, the bars are grey, and `record_rows.js` draws the listed matches over them.
//!
//! The index knows only the highest timestamp so far, so its bars are an estimate, and say so. If the listed records are out
//! of order, the records are read and counted instead, unless they are too many.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::{try_join_all, try_join3};
use maud::{Html, html};
use tokio::time::timeout;
use weir_admin::search::{Bound, Direction, Found, Query};
use weir_client::{Client, ClientError, Isolation, OffsetSpec, timestamp};
use weir_protocol::clock;
use weir_protocol::ids::TopicPartition;
use weir_services::pool::Purpose;

use super::reading::Reading;
use super::selection::carried_to;
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::figures;
use crate::visit::Visit;

const MIN_BARS: usize = 10;
const MAX_BARS: usize = 72;
/// The most bars times partitions. Each is a look-up in a time index.
const MAX_LOOKUPS: usize = 1280;
/// The most offsets whose records are read for a histogram.
const MAX_COUNTED: usize = 10_000;
/// The longest time for which the records wait for their histogram.
const PATIENCE: Duration = Duration::from_secs(1);
/// The factors between the widths of bars: 1, 2, 10, 20, 100, 200 ms; 1, 2, 10, 30 s; 1, 2, 10, 30 min; 1, 3, 6, 12, 24 h.
const WIDTH_FACTORS: [i64; 18] = [2, 5, 2, 5, 2, 5, 2, 5, 3, 2, 2, 5, 3, 2, 3, 2, 2, 2];

struct Bar {
    from_ms: i64,
    until_ms: i64,
    offsets: u64,
}

/// The bars by the time index, or the reason why there are none.
pub(super) struct Histogram(Result<Vec<Bar>, &'static str>);

impl Histogram {
    pub(super) async fn estimate(visit: &Visit, query: &Query, partitions: &[TopicPartition]) -> Self {
        let max_bars = MAX_BARS.min(MAX_LOOKUPS / partitions.len().max(1));
        if max_bars < MIN_BARS {
            return Self(Err("Choose a partition to see its records over time."));
        }
        let measured = async {
            // A slow look-up in the bucket must not hold up the connections of the search.
            let lease = visit.node.pool.lease(&*visit.caller, Purpose::Read).await?;
            let bars = measure(lease.client(), query, partitions, max_bars).await?;
            lease.give_back();
            Ok::<_, Problem>(bars)
        };
        Self(match timeout(PATIENCE, measured).await {
            Ok(bars) => Ok(visit.optional("histogram", bars).unwrap_or_default()),
            Err(_) => Err("The histogram is missing: a leader or the bucket did not answer in time."),
        })
    }

    /// `listed` are the records of the page.
    pub(super) async fn render(self, visit: &Visit, query: &Query, listed: &[Found]) -> Html {
        let estimate = match self.0 {
            Ok(bars) => bars,
            Err(reason) => return html! { p.muted { (reason) } },
        };
        let lateness_ms = lateness_ms(listed, query.direction);
        let counted = if lateness_ms > 0 { timeout(PATIENCE, count(visit, query)).await.ok().flatten() } else { None };
        let width_ms = estimate.iter().map(|bar| bar.until_ms - bar.from_ms).max();
        if counted.is_none() && width_ms.is_some_and(|width_ms| lateness_ms > width_ms) {
            return html! { p.muted { "There is no histogram: the timestamps are out of order, and not all records could be counted." } };
        }
        let records = carried_to(visit, "records");
        draw(counted.as_ref().unwrap_or(&estimate), &records, query, counted.is_none())
    }
}

/// The longest time by which a record is older than the one before it in its partition.
fn lateness_ms(listed: &[Found], direction: Direction) -> i64 {
    let mut previous = HashMap::new();
    let steps = listed.iter().filter(|it| it.record.timestamp >= 0).filter_map(|found| {
        let step_ms = found.record.timestamp - previous.insert(found.partition, found.record.timestamp)?;
        Some(if direction == Direction::NewestFirst { step_ms } else { -step_ms })
    });
    steps.max().unwrap_or(0)
}

/// The bars by the timestamp of each record. `None` unless all records can be read.
async fn count(visit: &Visit, query: &Query) -> Option<Vec<Bar>> {
    let is_time = |bound: &Bound| matches!(bound, Bound::Time(_));
    let all = Query {
        partitions: query.partitions.clone(),
        from: if is_time(&query.from) { query.from } else { Bound::Start },
        until: query.until.filter(is_time).or(Some(Bound::End)),
        uncommitted: query.uncommitted,
        cut_bytes: Some(0),
        ..Query::new(&query.topic)
    };
    let mut reading = Reading::start(visit.client(), &visit.memory, all, None).await.ok()?;
    if reading.search.coverage().remaining() > MAX_COUNTED as u64 {
        return None;
    }
    let mut times = Vec::new();
    while !reading.search.is_done() {
        let found = reading.search.next(MAX_COUNTED).await.ok()?;
        times.extend(found.iter().map(|it| it.record.timestamp).filter(|time_ms| *time_ms >= 0));
    }
    times.sort_unstable();
    let (from_ms, until_ms) = time_range(query);
    let before = |edge_ms: i64| times.partition_point(|time_ms| *time_ms < edge_ms) as u64;
    let bar = |pair: &[i64]| Bar {
        from_ms: pair[0].max(from_ms),
        until_ms: pair[1].min(until_ms),
        offsets: before(pair[1]) - before(pair[0]),
    };
    let bars = edges(*times.first()?, *times.last()?, MAX_BARS).windows(2).map(bar).collect();
    reading.search.coverage().is_complete().then_some(bars)
}

fn time_range(query: &Query) -> (i64, i64) {
    let from_ms = if let Bound::Time(time_ms) = query.from { time_ms } else { 0 };
    let until_ms = if let Some(Bound::Time(time_ms)) = query.until { time_ms } else { i64::MAX };
    (from_ms, until_ms)
}

async fn measure(
    client: &Client,
    query: &Query,
    partitions: &[TopicPartition],
    max_bars: usize,
) -> Result<Vec<Bar>, ClientError> {
    let list = |spec| {
        let wanted: Vec<_> = partitions.iter().map(|partition| (partition.clone(), spec)).collect();
        async move { client.list_offsets(&wanted, Isolation::ReadUncommitted).await }
    };
    let (from_ms, until_ms) = time_range(query);
    let (oldest, newest, ends) =
        try_join3(list(OffsetSpec::Timestamp(from_ms)), list(OffsetSpec::MaxTimestamp), list(OffsetSpec::Latest))
            .await?;
    let first_ms = oldest.values().filter_map(|it| it.timestamp).min().unwrap_or(i64::MAX);
    // A leader does not tell its newest timestamp while that record is being replicated.
    let last_ms = oldest.iter().filter_map(|(partition, first)| {
        Some(first.timestamp?.max(newest.get(partition)?.timestamp.unwrap_or_else(clock::now_ms)))
    });
    let last_ms = last_ms.max().unwrap_or(0).min(until_ms - 1);
    let edges: Vec<_> =
        edges(first_ms, last_ms, max_bars).iter().map(|&edge| edge.max(from_ms).min(until_ms)).collect();
    let listed = try_join_all(edges.iter().copied().map(OffsetSpec::Timestamp).map(list).collect::<Vec<_>>()).await?;
    let offset = |edge: usize, partition| listed[edge][partition].offset.or(ends[partition].offset).unwrap_or(0);
    let bar = |edge: usize| Bar {
        from_ms: edges[edge - 1],
        until_ms: edges[edge],
        offsets: partitions.iter().map(|it| (offset(edge, it) - offset(edge - 1, it)).max(0) as u64).sum(),
    };
    Ok((1..edges.len()).map(bar).collect())
}

/// Round times around the two timestamps, which are not negative. A single moment has no histogram.
fn edges(first_ms: i64, last_ms: i64, max_bars: usize) -> Vec<i64> {
    if first_ms >= last_ms {
        return Vec::new();
    }
    let (mut width_ms, mut factors) = (1, WIDTH_FACTORS.into_iter());
    while last_ms / width_ms - first_ms / width_ms >= max_bars as i64 {
        width_ms *= factors.next().unwrap_or(2);
    }
    (first_ms / width_ms..=(last_ms / width_ms).saturating_add(1)).map(|index| index.saturating_mul(width_ms)).collect()
}

fn draw(bars: &[Bar], records: &Link, query: &Query, is_estimate: bool) -> Html {
    let [first, second, .., last] = bars else { return html! {} };
    let highest = bars.iter().map(|bar| bar.offsets).fold(1, u64::max);
    let is_filtered = !query.filter.is_empty();
    let has_same_range = matches!(query.from, Bound::Start | Bound::Time(_))
        && matches!(query.until, None | Some(Bound::End | Bound::Time(_)));
    html! {
        figure.histogram.card.filtered[is_filtered] {
            // The fields of the search do the same for a keyboard, without a stop at each bar.
            svg viewBox={ "0 0 " (bars.len()) " 100" } preserveAspectRatio="none" aria-hidden="true" {
                @for (index, bar) in bars.iter().enumerate().filter(|(_, bar)| bar.offsets > 0) {
                    @let (from, until) = (parameter(bar.from_ms), parameter(bar.until_ms));
                    @let height = (bar.offsets.saturating_mul(100) / highest).max(3);
                    a href=(records.clone().with("from", &from).with("until", until)) tabindex="-1"
                        data-from=(bar.from_ms) data-until=(bar.until_ms) {
                        title { (figures::counted(bar.offsets, "offset")) " from " (from) " UTC" }
                        rect x=(index) width="1" height="100" {}
                        rect x={ (index) ".08" } y=(100 - height) width=".84" height=(height) {}
                    }
                }
            }
            figcaption {
                span { (figures::time(first.from_ms)) }
                span.minor {
                    @let width = figures::span(second.until_ms - second.from_ms);
                    @if is_filtered {
                        "Grey: offsets, without the filter. Blue: the matches that are listed below, on a scale of their own."
                    } @else {
                        "A bar is " (width) "; the highest has " (figures::counted(highest, "offset")) "."
                    }
                    @if is_estimate { " A late record counts at the newest time before it." }
                    @if !has_same_range { " The bars ignore a range of offsets." }
                    " Click a bar to zoom in."
                }
                span { (figures::time(last.until_ms)) }
            }
        }
    }
}

/// A time as the fields of the search take it. A year after 9999 has no other form than its number.
fn parameter(time_ms: i64) -> String {
    let text = timestamp::format(time_ms).trim_end_matches('Z').trim_end_matches(".000").replace('T', " ");
    if timestamp::parse(&text) == Some(time_ms) { text } else { format!("@{time_ms}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_round_edges_enclose_any_timestamps() {
        assert_eq!(edges(1500, 4000, MIN_BARS), [1000, 2000, 3000, 4000, 5000]);
        for (first_ms, last_ms) in [(0, 1), (1, 1_767_323_045_678), (0, i64::MAX - 1), (i64::MAX - 2, i64::MAX - 1)] {
            let edges = edges(first_ms, last_ms, MIN_BARS);
            assert!(edges.len() <= MIN_BARS + 1 && edges[0] <= first_ms && last_ms < edges[edges.len() - 1]);
        }
        assert_eq!([1000, 1 << 50].map(parameter), ["1970-01-01 00:00:01", "@1125899906842624"]);
    }
}
