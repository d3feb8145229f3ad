//! From a query to its views: the tables that it names with their uncommitted records, and then the topics.
//!
//! A table hides the topic of the same name, which stays available as `topics.NAME`. A topic that exceeds the memory fails its
//! views, except `newest.NAME`.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, TryStreamExt, stream};
use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_client::Client;
use weir_delivery::api::{self, ApiError, TableListing, TableVersion};
use weir_delivery::settings::NAMESPACE;
use weir_delivery::tables::served::DataFiles;

use crate::files::{Files, Reader, is_in_bucket};
use crate::gaps::Gaps;
use crate::topic::{self, Selection};
use crate::views::Views;
use crate::words::{LATEST, Words, is_named_in};
use crate::{hints, syntax};

/// The schema in which every topic has its name.
pub(crate) const TOPICS: &str = "topics";
/// The schema in which a topic may lack its older records.
pub(crate) const NEWEST: &str = "newest";
/// The most topics of one query.
const MAX_TOPICS: usize = 32;
/// The records from which the console describes a topic. Its editor does that for completion.
const SAMPLE_BYTES: u64 = 8 << 20;
/// The most files that are downloaded at once.
const MAX_DOWNLOADS: usize = 2;
/// A longer name is no mistyped topic, and would be slow to compare.
const MAX_TOPIC_NAME_BYTES: usize = 249;
/// It is the same for a hidden name and for a missing one, so it reveals neither.
const UNKNOWN_NAME: &str = "if a topic or table is not found, check its name and your ACLs: they may hide it";

/// The end of a table's view.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// Its last commit.
    LastCommit,
    /// The last committed record of its topic.
    Now,
}

/// The views that a run of DuckDB needs.
#[derive(Clone, Copy)]
pub struct Wanted<'a> {
    /// The SQL. If it is not known yet, every table gets its views.
    pub query: Option<&'a str>,
    /// The topics that get views besides those in the query.
    pub topics: &'a [String],
    /// The end of each table.
    pub extent: Extent,
    /// The time from which topics are read.
    pub since_ms: Option<i64>,
    /// The most bytes of records and files that are read into memory.
    pub max_bytes: u64,
}

/// Reads what `wanted` needs, with the rights of `client`. A table or topic that cannot be read fails only its own view.
pub async fn gather(client: &Client, wanted: Wanted<'_>, reader: Reader<'_>) -> Result<Views, ApiError> {
    let (is_confined, s3_endpoint) = match reader {
        Reader::User { s3_endpoint } => (false, s3_endpoint),
        Reader::Confined { .. } => (true, None),
    };
    let mut views = Views::new(Files::new(is_confined, wanted.max_bytes));
    let words = Words::of(wanted.query.unwrap_or_default());
    let mentions = words.tables();

    let mut names = BTreeSet::from_iter(api::table_names(client).await?);
    let has_tables = !names.is_empty();
    names.retain(|name| match wanted.query {
        // The node may have to download a table, so a word elsewhere in the query is not enough.
        Some(_) if is_confined => mentions.iter().any(|parts| means_table(parts, None, name)),
        Some(query) => is_named_in(query, name),
        None => true,
    });
    let mut tables = match wanted.extent {
        _ if names.is_empty() => Vec::new(),
        Extent::LastCommit => api::tables(client, wanted.query.map(|_| Vec::from_iter(names))).await?,
        Extent::Now => tables_up_to_now(client, &names, reader, &mut views.files).await?,
    };
    let topics = topics_of(client, &mentions, wanted.topics, &tables, &mut views).await?;
    if tables.is_empty() && topics.is_empty() && !is_confined {
        // A query such as `show tables` names nothing.
        if has_tables {
            tables = api::tables(client, None).await?;
        } else if wanted.query.is_none() || words.is_listing() {
            views
                .remarks
                .push("there is no table that you may read; `weir delivery create TOPIC --table` makes one".to_owned());
        }
    }
    if words.is_listing() && topics.is_empty() && !is_confined {
        views
            .remarks
            .push("topics are not listed here, but a query can name any that `weir topic list` shows".to_owned());
    }
    let known_words = wanted.query.map(|_| &words);
    views.add_tables(&tables, known_words, s3_endpoint);
    for table in &tables {
        let Ok(version) = &table.version else { continue };
        views.remarks.extend(hints::remarks(&table.name, &version.schema.fields, &words));
    }

    let needs_content = !words.needs_only_positions();
    let only_names = words.only_names();
    let mut left = topics.len() as u64;
    for (topic, mut view_names) in topics {
        let share_bytes = views.files.room_bytes / left;
        let is_sample = is_confined && words.is_description();
        let (max_bytes, limit) = if is_sample {
            (share_bytes.min(SAMPLE_BYTES), "the sample that DESCRIBE reads")
        } else {
            (share_bytes, views.files.limit_name())
        };
        let selection =
            Selection { since_ms: wanted.since_ms, max_bytes, limit, needs_content, only_names: only_names.as_ref() };
        left -= 1;
        if view_names.is_empty() {
            continue;
        }
        let query = match topic::view(client, &topic, selection, &mut views.files).await {
            Ok(view) => {
                if view.lacks_older_records && !is_sample {
                    let failure = views.failure(&too_large(&topic, limit, is_confined));
                    let whole = view_names.extract_if(.., |name| !is_in(name, NEWEST));
                    whole.for_each(|name| views.add_view(&name, &failure));
                    if view_names.is_empty() {
                        continue;
                    }
                }
                views.lacks_records |= view.lacks_records;
                let mut gaps = Gaps::of(&topic, &view.columns, known_words);
                // The brokers may have told of a limit already.
                gaps.warnings.retain(|warning| !view.remarks.iter().any(|it| it.ends_with(warning.as_str())));
                views.remarks.extend(view.remarks);
                views.remarks.append(&mut gaps.warnings);
                views.remarks.extend(hints::remarks(&topic, &view.columns, &words));
                gaps.guarded(view.query)
            }
            Err(cause) => views.fail(format!("cannot read topic {topic}: {cause}")),
        };
        view_names.iter().for_each(|name| views.add_view(name, &query));
    }
    if wanted.since_ms.is_some() && !tables.is_empty() {
        views.remarks.push("--since limits topics, but no table: filter a table by its column _timestamp".to_owned());
    }
    Ok(views.finished())
}

fn too_large(topic: &str, limit: &str, is_confined: bool) -> String {
    let other = if is_confined { "" } else { "pass --since, " };
    format!(
        "topic {topic} exceeds {limit}: read its newest records as {NEWEST}.{}, {other}or make a table",
        syntax::identifier(topic)
    )
}

fn is_in(name: &[String], schema: &str) -> bool {
    matches!(name, [.., last, _] if last.eq_ignore_ascii_case(schema))
}

fn is_of_topic(name: &[String]) -> bool {
    is_in(name, TOPICS) || is_in(name, NEWEST)
}

/// Whether a name in a query is one of the views of a table. Without a `namespace`, the table may be in any.
fn means_table(parts: &[String], namespace: Option<&str>, table: &str) -> bool {
    let (schema, name) = match parts {
        [name] => (NAMESPACE, name),
        [.., schema, name] if schema.eq_ignore_ascii_case("main") => (NAMESPACE, name),
        [.., schema, name] => (schema.as_str(), name),
        [] => return false,
    };
    let name = name.to_ascii_lowercase();
    namespace.map_or(!is_of_topic(parts), |namespace| namespace.eq_ignore_ascii_case(schema))
        && (name == table || name.strip_suffix(LATEST) == Some(table))
}

/// Lists the tables, and keeps the files that the reader cannot open by itself.
async fn tables_up_to_now(
    client: &Client,
    names: &BTreeSet<String>,
    reader: Reader<'_>,
    files: &mut Files,
) -> Result<Vec<TableListing>, ApiError> {
    let mut all = Vec::new();
    for name in names {
        let mut tables = api::table(client, name, files.is_confined).await?;
        // The user's DuckDB needs no memory of ours for the committed rows.
        if !files.is_confined && !has_room(&tables, files) {
            tables = up_to_last_commit(client, name).await?;
        }
        for mut table in tables {
            if let Err(cause) = keep_files(&mut table, reader, files).await {
                table.version = Err(cause);
            }
            all.push(table);
        }
    }
    Ok(all)
}

/// Lists the tables of this name without their uncommitted records, which are too large.
async fn up_to_last_commit(client: &Client, name: &str) -> Result<Vec<TableListing>, ApiError> {
    let mut tables = api::tables(client, Some(vec![name.to_owned()])).await?;
    for version in tables.iter_mut().filter_map(|table| table.version.as_mut().ok()) {
        version.uncommitted.shortfall = Some("they do not fit into the query's memory (--max-bytes)".to_owned());
    }
    Ok(tables)
}

/// Whether all uncommitted files of these tables can be kept.
fn has_room(tables: &[TableListing], files: &Files) -> bool {
    let versions = tables.iter().filter_map(|table| table.version.as_ref().ok());
    let contents = versions.flat_map(|version| version.uncommitted.files.values());
    let sizes: Vec<u64> = contents.map(|content| content.0.len() as u64).collect();
    files.has_room(sizes.len(), sizes.iter().sum())
}

async fn keep_files(table: &mut TableListing, reader: Reader<'_>, files: &mut Files) -> Result<(), String> {
    let Ok(version) = &mut table.version else { return Ok(()) };
    for (url, content) in &mut version.uncommitted.files {
        files.keep(url, &std::mem::take(&mut content.0))?;
    }
    let urls = stored_urls(version);
    let Reader::Confined { deliveries, caller } = reader else { return Ok(()) };
    if urls.is_empty() || !is_in_bucket(&version.metadata_url) {
        return Ok(());
    }
    let opened = deliveries.node().map(|node| DataFiles::open(&node, caller, &table.namespace, &table.name));
    let store = opened.transpose().map_err(|halt| halt.to_string())?.flatten().ok_or("it was dropped")?;
    let room_bytes = files.room_bytes;
    let gets: Vec<_> = urls.iter().map(|url| store.get(url, room_bytes)).collect();
    let mut contents = stream::iter(gets).buffered(MAX_DOWNLOADS);
    for url in &urls {
        let content = contents.try_next().await.map_err(|halt| halt.to_string())?;
        files
            .keep(url, &content.unwrap_or_default())
            .map_err(|cause| format!("{cause}; `weir sql` has no such limit"))?;
    }
    Ok(())
}

/// The URLs of the committed files.
fn stored_urls(version: &TableVersion) -> Vec<String> {
    let with_deletes = version.files_with_deletes.iter().flatten().flat_map(|it| it.deletes.iter().chain([&it.url]));
    let all = version.files.iter().flatten().chain(with_deletes);
    all.filter(|url| !version.uncommitted.files.contains_key(*url)).cloned().collect()
}

/// Returns the topics that are meant, each with the names of its views.
async fn topics_of(
    client: &Client,
    mentions: &[&[String]],
    asked: &[String],
    tables: &[TableListing],
    views: &mut Views,
) -> Result<BTreeMap<String, BTreeSet<Vec<String>>>, ApiError> {
    let is_table = |parts: &[String]| tables.iter().any(|it| means_table(parts, Some(&it.namespace), &it.name));
    let mut topics = BTreeMap::<String, BTreeSet<Vec<String>>>::new();
    for topic in asked {
        // A table keeps its name even if DuckDB cannot define its view.
        let names =
            [vec![topic.clone()], vec![TOPICS.to_owned(), topic.clone()], vec![NEWEST.to_owned(), topic.clone()]];
        topics.insert(topic.clone(), names.into_iter().filter(|parts| !is_table(parts)).collect());
    }
    let others: BTreeSet<&[String]> = mentions.iter().copied().filter(|parts| !is_table(parts)).collect();
    if others.is_empty() {
        return Ok(topics);
    }
    let metadata = client.refresh(None, false).await?;
    for &parts in &others {
        let (name, lacks_quotes) = match parts {
            [_, name] if is_of_topic(parts) => (name.clone(), false),
            parts => (parts.join("."), parts.len() > 1),
        };
        let alike: Vec<_> = metadata.topics.keys().filter(|topic| topic.eq_ignore_ascii_case(&name)).collect();
        let Some(first) = alike.first() else {
            let hint = views.failure_hint.get_or_insert_with(|| UNKNOWN_NAME.to_owned());
            if others.len() <= MAX_TOPICS && name.len() <= MAX_TOPIC_NAME_BYTES {
                hint.push_str(&did_you_mean(&nearest(&name, metadata.topics.keys().map(|topic| &**topic))));
            }
            continue;
        };
        // A schema for the first part would be ambiguous with an attached database of that name.
        if lacks_quotes {
            views.remarks.push(format!("topic {first} needs double quotes around its name"));
            continue;
        }
        let exact = alike.iter().find(|topic| ****topic == *name);
        // DuckDB ignores case, so it cannot tell two such topics apart.
        let has_rival = others.iter().any(|it| *it != parts && it.join(".").eq_ignore_ascii_case(&parts.join(".")));
        let problem = match exact.unwrap_or(first).to_string() {
            _ if alike.len() > 1 && (exact.is_none() || has_rival) => {
                format!(
                    "several topics are named {name} in different cases: spell each exactly, and write a second one as {TOPICS}.NAME"
                )
            }
            topic if topics.len() < MAX_TOPICS || topics.contains_key(&topic) => {
                topics.entry(topic).or_default().insert(parts.to_vec());
                continue;
            }
            _ => format!("a query reads {MAX_TOPICS} topics at most"),
        };
        let failure = views.failure(&problem);
        views.add_view(parts, &failure);
    }
    Ok(topics)
}
