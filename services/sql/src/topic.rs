//! The newest committed records of a topic, within a budget of bytes.
//!
//! The size of an offset is unknown until it is read. So reading goes back from the end in rounds, each sized by the
//! records before it. Each round takes the same fraction of every partition, and a round that exceeds the budget is dropped.
//! If a round changes the type or the name of a column, reading begins again with the new columns.

use std::collections::{BTreeMap, BTreeSet};

use weir_admin::failure::reason;
use weir_admin::search::Times;
use weir_admin::setting;
use weir_admin::topics::lookup;
use weir_client::{Admin, Client, ClientError, Isolation, OffsetSpec, timestamp};
use weir_delivery::api::{self, ApiError, Content, Excerpt, ExcerptRequest, ExcerptSummary, OffsetRanges};
use weir_protocol::acl::Operation;
use weir_protocol::share::dead_letter;
use weir_table::types::names::{HEADERS, OURS, REST};
use weir_table::types::{Field, Schema};

use crate::files::Files;
use crate::gaps::limits_warning;
use crate::syntax::{error, identifier, joined, text};
use crate::words::POSITION_COLUMNS;
use crate::{empties, namesakes, scan};

/// The offsets of the first round, and the most by which a round exceeds all before it.
const FIRST_OFFSETS: u64 = 1000;
const MAX_GROWTH: u64 = 32;
const MAX_DROPPED_ROUNDS: usize = 4;
/// The most times that reading begins again. After that the columns stay, and `gaps` guards them.
const MAX_RESTARTS: usize = 8;
/// The most partitions whose offsets a remark names.
const MAX_NAMED_PARTITIONS: usize = 8;
/// The remark on a compacted topic.
const VERSIONS: &str = "it is compacted, but a key may still have several rows, which sums and joins all count; \
    `qualify row_number() over (partition by _kafka_partition, _key order by _offset desc) = 1 and not _tombstone` \
    keeps the current one, in a subquery before any filter or aggregate";
/// The columns that a topic of dead letters has besides the others, with their headers and types.
const LETTER_COLUMNS: [(&str, &str, &str); 4] = [
    ("_error", dead_letter::MESSAGE, "VARCHAR"),
    ("_source_topic", dead_letter::TOPIC, "VARCHAR"),
    ("_source_partition", dead_letter::PARTITION, "INTEGER"),
    ("_source_offset", dead_letter::OFFSET, "BIGINT"),
];

/// The part of a topic that is wanted.
#[derive(Clone, Copy)]
pub(crate) struct Selection<'a> {
    pub(crate) since_ms: Option<i64>,
    pub(crate) max_bytes: u64,
    /// The name of that limit, for the user.
    pub(crate) limit: &'static str,
    pub(crate) needs_content: bool,
    pub(crate) only_names: Option<&'a BTreeSet<String>>,
}

/// A topic as a view.
pub(crate) struct TopicView {
    pub(crate) query: String,
    pub(crate) columns: Vec<Field>,
    /// The first names the range.
    pub(crate) remarks: Vec<String>,
    /// Whether records of the selection are missing, or lack their fields.
    pub(crate) lacks_records: bool,
    /// Whether the selection exceeds its limit.
    pub(crate) lacks_older_records: bool,
}

/// The records of one round or of several.
#[derive(Default)]
struct Read {
    schema: Schema,
    /// Oldest first.
    files: Vec<Content>,
    summary: ExcerptSummary,
    /// The size of the records, or that of their files if it is larger.
    cost_bytes: u64,
    /// Whether `schema` has changed so that it no longer fits the files.
    is_outdated: bool,
}

/// The error completes "cannot read topic NAME:".
pub(crate) async fn view(
    client: &Client,
    topic: &str,
    selection: Selection<'_>,
    files: &mut Files,
) -> Result<TopicView, String> {
    let withheld = api::withheld_offsets(client, topic).await.map_err(|error| with_remedy(&error))?;
    let (all, request) = open(client, topic, selection).await.map_err(|error| with_remedy(&error))?;
    let (read, unread) =
        read_back(client, request, &all, selection.max_bytes).await.map_err(|error| error.to_string())?;
    let complete_ms = complete_after(client, topic, &unread, &read.summary).await;
    let mut remarks = vec![range_remark(&all, &unread, &read.summary, complete_ms, selection)];
    remarks[0].extend(withheld.iter().map(|withheld| format!(", but not to its end: {withheld}")));
    remarks.extend(findings(&read));
    let lacks_records = !unread.is_empty() || withheld.is_some() || findings(&read).next().is_some();
    remarks.extend(namesakes::remarks(&read.schema.fields));
    if read.summary.rows > 1 && is_compacted(client, topic).await {
        remarks.push(VERSIONS.to_owned());
    }

    let mut urls = Vec::new();
    for content in read.files {
        let url = format!("memory:{}", files.in_memory.len());
        files.keep(&url, &content.0)?;
        urls.push(url);
    }
    let mut columns = read.schema.fields;
    if urls.is_empty() && selection.since_ms.is_some() && selection.needs_content {
        columns = earlier_columns(client, topic, selection).await.unwrap_or(columns);
    }
    columns.retain(|column| selection.needs_content || POSITION_COLUMNS.contains(&column.name.as_str()));
    let mut query = scan::listed(&urls, &columns, files)?;
    let omitted = Vec::from_iter(columns.extract_if(.., |it| !ExcerptRequest::wants(selection.only_names, it)));
    query = with_failing_columns(empties::restored(query, &columns), &omitted);
    if read.summary.has_letters {
        query = with_letter_columns(&query, &columns);
    }
    let remarks = remarks.iter().map(|remark| format!("topic {topic}: {remark}")).collect();
    Ok(TopicView { query, columns, remarks, lacks_records, lacks_older_records: !unread.is_empty() })
}

/// The cause in words, and the next step if a partition is offline.
fn with_remedy(error: &ClientError) -> String {
    let last: &ClientError = match error {
        ClientError::RetriesExhausted { last, .. } => last,
        _ => error,
    };
    let ClientError::NoLeader { partition } = last else { return reason(error) };
    format!(
        "{partition} has no leader, and a query reads every partition: `weir health` shows how it gets one, \
         and `weir consume {} --partition N` reads another",
        partition.topic
    )
}

/// False if the user may not read the topic's settings.
async fn is_compacted(client: &Client, topic: &str) -> bool {
    let admin = Admin::new(client.clone());
    lookup::allows(&admin, topic, Operation::DescribeConfigs).await
        && setting::is_compacted(&admin, topic).await.unwrap_or(false)
}

/// The columns of the newest records, so that a query over a period without records still finds its names.
async fn earlier_columns(client: &Client, topic: &str, selection: Selection<'_>) -> Option<Vec<Field>> {
    let (all, request) = open(client, topic, Selection { since_ms: None, ..selection }).await.ok()?;
    let (read, _) = read_back(client, request, &newest(&all, FIRST_OFFSETS), selection.max_bytes).await.ok()?;
    Some(read.schema.fields.into_iter().filter(|field| field.name != REST).collect())
}

/// Returns the offsets of the selection, and a request without ranges.
async fn open(
    client: &Client,
    topic: &str,
    selection: Selection<'_>,
) -> Result<(OffsetRanges, ExcerptRequest), ClientError> {
    let metadata = client.metadata_of(topic).await?;
    let found = metadata.topics.get(topic);
    let first = selection.since_ms.map_or(OffsetSpec::Earliest, OffsetSpec::Timestamp);
    let starts = offsets(client, topic, first).await?;
    let ends = offsets(client, topic, OffsetSpec::Latest).await?;
    let ranges = ends.into_iter().filter_map(|(partition, end)| Some((partition, *starts.get(&partition)?..end)));
    let request = ExcerptRequest {
        topic: topic.to_owned(),
        topic_id: found.and_then(|it| it.id),
        ranges: OffsetRanges::new(),
        times: Times { from_ms: selection.since_ms, until_ms: None },
        schema: Schema::default(),
        needs_content: selection.needs_content,
        only_names: selection.only_names.cloned(),
    };
    Ok((ranges.filter(|(_, range)| !range.is_empty()).collect(), request))
}

async fn offsets(client: &Client, topic: &str, spec: OffsetSpec) -> Result<BTreeMap<i32, i64>, ClientError> {
    api::topic_offsets(client, topic, spec, Isolation::ReadCommitted).await
}

/// Returns the records, and the ranges before them.
async fn read_back(
    client: &Client,
    request: ExcerptRequest,
    selected: &OffsetRanges,
    max_bytes: u64,
) -> Result<(Read, OffsetRanges), ApiError> {
    let total = count(selected);
    let mut unread = selected.clone();
    // This step checks the right, and gives an empty topic its columns.
    let mut all = Read { schema: api::excerpt(client, request.clone()).await?.schema, ..Read::default() };
    let mut offsets = FIRST_OFFSETS;
    let mut dropped = 0;
    let mut restarts = 0;
    while !unread.is_empty() && offsets > 0 && dropped < MAX_DROPPED_ROUNDS {
        let ranges = newest(&unread, offsets);
        let round = ExcerptRequest { ranges: ranges.clone(), schema: all.schema.clone(), ..request.clone() };
        let Some(mut read) = read_round(client, round, max_bytes - all.cost_bytes, restarts < MAX_RESTARTS).await?
        else {
            dropped += 1;
            offsets = count(&ranges) / 8;
            continue;
        };
        if read.is_outdated {
            read.schema.fields.retain(|field| field.name != REST);
            all = Read { schema: read.schema, ..Read::default() };
            unread.clone_from(selected);
            offsets = FIRST_OFFSETS;
            dropped = 0;
            restarts += 1;
            continue;
        }
        read.files.append(&mut all.files);
        read.summary.add(&all.summary);
        all = Read { cost_bytes: all.cost_bytes + read.cost_bytes, ..read };
        unread.retain(|partition, range| {
            range.end = ranges[partition].start;
            range.start < range.end
        });
        offsets = next_offsets(total - count(&unread), count(&unread), all.cost_bytes, max_bytes);
    }
    Ok((all, unread))
}

/// `None` if the records cost more than `max_bytes`.
async fn read_round(
    client: &Client,
    mut request: ExcerptRequest,
    max_bytes: u64,
    may_change: bool,
) -> Result<Option<Read>, ApiError> {
    let mut read = Read::default();
    while !request.ranges.is_empty() {
        let Excerpt { mut schema, wider, files, unread, summary } = api::excerpt(client, request.clone()).await?;
        read.cost_bytes += summary.size_bytes.max(files.iter().map(|file| file.0.len() as u64).sum());
        if read.cost_bytes > max_bytes {
            return Ok(None);
        }
        read.files.extend(files);
        read.summary.add(&summary);
        if may_change {
            read.is_outdated |= wider.is_some();
            schema = wider.unwrap_or(schema);
            read.is_outdated |= namesakes::rename(&mut schema.fields);
        }
        request.schema = schema;
        request.ranges = unread;
    }
    Ok(Some(Read { schema: request.schema, ..read }))
}

/// The size of the next round, after `done` offsets have cost `cost_bytes`. 0 if the budget is nearly spent.
fn next_offsets(done: u64, left: u64, cost_bytes: u64, max_bytes: u64) -> u64 {
    let room_bytes = max_bytes - cost_bytes;
    let fitting = (room_bytes as f64 * done as f64 / cost_bytes.max(1) as f64) as u64;
    let wanted = match fitting {
        _ if fitting >= left => left,
        _ if room_bytes < max_bytes / 4 => 0,
        _ => fitting - fitting / 8,
    };
    wanted.min(done.saturating_mul(MAX_GROWTH))
}

fn count(ranges: &OffsetRanges) -> u64 {
    ranges.values().map(|range| range.end.abs_diff(range.start)).fold(0, u64::saturating_add)
}

/// The same fraction of the end of each range: about `offsets` in all, and at least one of each.
fn newest(ranges: &OffsetRanges, offsets: u64) -> OffsetRanges {
    let total = u128::from(count(ranges));
    let ends = ranges.iter().map(|(&partition, range)| {
        let length = u128::from(range.end.abs_diff(range.start));
        let taken = (length * u128::from(offsets)).div_ceil(total).min(length);
        (partition, range.end - taken as i64..range.end)
    });
    ends.collect()
}

/// The time at which the rows begin, unless an `unread` record may be newer: timestamps can be out of order.
async fn complete_after(client: &Client, topic: &str, unread: &OffsetRanges, summary: &ExcerptSummary) -> Option<i64> {
    let starts = unread.keys().filter_map(|partition| summary.oldest_ms.get(partition));
    let time_ms = starts.copied().max().filter(|time_ms| *time_ms >= 0)?;
    let newer = offsets(client, topic, OffsetSpec::Timestamp(time_ms.saturating_add(1))).await.ok()?;
    unread
        .iter()
        .all(|(partition, range)| newer.get(partition).is_none_or(|first| *first >= range.end))
        .then_some(time_ms)
}

fn range_remark(
    all: &OffsetRanges,
    unread: &OffsetRanges,
    summary: &ExcerptSummary,
    complete_ms: Option<i64>,
    selection: Selection<'_>,
) -> String {
    let records = if summary.rows == 1 { "1 record".to_owned() } else { format!("{} records", summary.rows) };
    if unread.is_empty() {
        return match selection.since_ms {
            Some(since_ms) => format!("read from {} on ({records})", timestamp::format(since_ms)),
            None => format!("read from its beginning ({records})"),
        };
    }
    let named = all.iter().take(MAX_NAMED_PARTITIONS).map(|(partition, range)| {
        let start = unread.get(partition).map_or(range.start, |unread| unread.end);
        format!("partition {partition} from offset {start}")
    });
    let limit = selection.limit;
    let others = if all.len() > MAX_NAMED_PARTITIONS { " and so on" } else { "" };
    let time = complete_ms.map(timestamp::format);
    let time = time.map(|time| format!(", so some before {time} are missing")).unwrap_or_default();
    format!(
        "read only the newest {records}{time}: {}{others}; {} older offsets exceed {limit}",
        joined(named),
        count(unread)
    )
}

fn findings(read: &Read) -> impl Iterator<Item = String> {
    let ExcerptSummary { undecoded, byte_values, too_large, is_schema_denied, .. } = read.summary;
    // Plain text is worth a remark only beside records with fields.
    let has_fields = read.schema.fields.iter().any(|field| !OURS.contains(&field.source()));
    let undecoded = if has_fields { undecoded.max(byte_values) } else { undecoded };
    [
        (undecoded > 0).then(|| format!("{undecoded} of them cannot be decoded, and have their bytes in _value")),
        (too_large > 0)
            .then(|| format!("{too_large} more are missing, because they are too large for the broker's memory")),
        read.summary.has_met_limit.then(limits_warning),
        is_schema_denied.then(|| "some records stay bytes, because you may not read their schemas".to_owned()),
    ]
    .into_iter()
    .flatten()
}

/// The columns that the files lack keep their names, for DuckDB's suggestions, but must never pass for null.
fn with_failing_columns(query: String, omitted: &[Field]) -> String {
    if omitted.is_empty() {
        return query;
    }
    let failure = error("a column was not read: name each column that the query uses");
    let columns = omitted.iter().map(|it| format!("{failure} AS {}", identifier(&it.name)));
    format!("SELECT * REPLACE ({}) FROM ({query})", joined(columns))
}

/// A field of the same name keeps its column.
fn with_letter_columns(query: &str, columns: &[Field]) -> String {
    let free = LETTER_COLUMNS.iter().filter(|(name, ..)| !columns.iter().any(|it| it.name.eq_ignore_ascii_case(name)));
    let added = free.map(|(name, header, kind)| {
        let values =
            format!(r#"["a header"['value'] FOR "a header" IN {HEADERS} IF "a header"['key'] = {}]"#, text(header));
        format!("TRY_CAST({values}[-1] AS {kind}) AS {}, ", identifier(name))
    });
    format!("SELECT {}* FROM ({query})", String::from_iter(added))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_takes_the_same_fraction_of_each_partition() {
        let ranges = [(0, 100..1100), (1, 0..3000), (2, 7..8)].into();
        assert_eq!(newest(&ranges, 400), [(0, 1000..1100), (1, 2700..3000), (2, 7..8)].into());
        assert_eq!(newest(&ranges, u64::MAX), ranges);
    }

    #[test]
    fn rounds_grow_until_the_topic_is_read_or_the_budget_is_nearly_spent() {
        assert_eq!(next_offsets(10, 1_000_000, 10, 1_000_000_000), 320);
        assert_eq!(next_offsets(90, 10, 900, 1000), 10);
        assert_eq!(next_offsets(20, 500, 200, 1000), 70);
        assert_eq!(next_offsets(90, 500, 900, 1000), 0);
    }
}
