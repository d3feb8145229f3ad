//! A search: the leaders filter the records, and only matches travel.
//!
//! However it ends, standard error tells what was covered, and how to continue if anything is left.

use std::io::{self, IsTerminal};
use std::pin::pin;
use std::time::{Duration, Instant};

use clap::Args;
use tokio::time::timeout;
use weir_admin::log_position::LogPosition;
use weir_admin::search::{
    Bound, Direction, FieldCondition, Filter, Found, HeaderCondition, Position, Query, Search, SearchError,
};
use weir_client::{Client, PolledRecords};
use weir_delivery::filter::query::{QueryError, outline};
use weir_protocol::api::ApiKey;
use weir_protocol::ids::TopicPartition;

use super::writer::Writer;
use super::{Arguments, TopicChoice};
use crate::error::{CommandError, Failure, refusal};
use crate::output::remark;
use crate::process::interrupted::{end_by, signalled};
use crate::terminal;
use crate::terminal::progress::LateBar;

/// The most records that are printed at a time.
const RECORDS_AT_A_TIME: u64 = 10_000;
/// Interval between two lines of progress, on a terminal that shows the records too, and between two of failures.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// Longest wait for an output that has paused, after Ctrl-C.
const LAST_PRINT_TIMEOUT: Duration = Duration::from_secs(5);
const HEADING: &str = "Search on the brokers";

/// Any of these options makes the command a search.
#[derive(Debug, Default, PartialEq, Args)]
#[group(conflicts_with_all = ["group", "queue"])]
pub(super) struct SearchOptions {
    /// Only records that match this query, such as 'status = "PAID" and total > 800'. It has =, !=, <, <=, >, >=, in,
    /// contains, like, exists, and, or, not and parentheses, on fields of the value, on key and on header.NAME. A query
    /// without an operator is a text to look for, in any case.
    #[arg(long = "where", value_name = "QUERY", allow_hyphen_values = true, help_heading = HEADING,
          value_parser = checked_query)]
    query: Option<String>,
    /// Only records with exactly this key.
    #[arg(long, allow_hyphen_values = true, help_heading = HEADING)]
    key: Option<String>,
    /// Only records with this text in the key, the value or a header. The match is case-sensitive.
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, help_heading = HEADING)]
    contains: Option<String>,
    /// Only records with this header; may be given many times.
    #[arg(long = "header", value_name = "NAME[=VALUE]", allow_hyphen_values = true, help_heading = HEADING)]
    headers: Vec<HeaderCondition>,
    /// Only records whose value, as JSON or by its schema, has this field, such as customer.id=42; may be given many times.
    #[arg(long = "field", value_name = "PATH=VALUE", allow_hyphen_values = true, help_heading = HEADING)]
    fields: Vec<FieldCondition>,
    /// Only records before this point, which is written as for --from.
    #[arg(long, value_name = "WHERE", allow_hyphen_values = true, help_heading = HEADING)]
    until: Option<LogPosition>,
    /// Go backwards, from --until to --from.
    #[arg(long, help_heading = HEADING)]
    newest_first: bool,
    /// Wait for new records at the end, as a search with --from latest does.
    #[arg(long, conflicts_with_all = ["until", "newest_first", "exit_at_end"], help_heading = HEADING)]
    follow: bool,
    /// Search the records of open and aborted transactions too.
    #[arg(long, conflicts_with = "read_committed", help_heading = HEADING)]
    uncommitted: bool,
    /// Continue where the same search has stopped. It has printed the position.
    #[arg(long = "continue", value_name = "POSITION", help_heading = HEADING)]
    position: Option<Position>,
}

impl SearchOptions {
    /// The names of the fields that the search compares.
    pub(super) fn compared_fields(&self) -> Vec<String> {
        let of_query = self.query.as_deref().and_then(|text| outline(text).ok()).unwrap_or_default().fields;
        of_query.into_iter().chain(self.fields.iter().map(|it| it.path.clone())).collect()
    }
}

fn checked_query(text: &str) -> Result<String, QueryError> {
    outline(text).map(|_| text.to_owned())
}

#[derive(Debug, thiserror::Error)]
#[error("cannot search topic {topic}: {cause}")]
struct NotSearched {
    topic: String,
    cause: SearchError,
}

impl Failure for NotSearched {
    fn hint(&self) -> Option<String> {
        let topic = &self.topic;
        match &self.cause {
            // The right is that of a fetch from any partition.
            SearchError::Refused(refused) => refusal::hint(refused.code, ApiKey::Fetch, &format!("{topic}-0")),
            SearchError::Unsupported => {
                Some(format!("filter on this side: weir consume {topic} --from earliest --exit-at-end | grep TEXT"))
            }
            SearchError::Invalid(_) | SearchError::Client(_) => None,
        }
    }
}

fn failed(topic: &str, error: SearchError) -> CommandError {
    match error {
        SearchError::Invalid(cause) => CommandError::Usage(cause),
        SearchError::Client(error) => CommandError::client(format!("search topic {topic}"), error),
        cause => NotSearched { topic: topic.to_owned(), cause }.into(),
    }
}

/// The search that the command line asks for, if it asks for one.
pub(super) fn query(arguments: &Arguments) -> Result<Option<Query>, CommandError> {
    let options = &arguments.search;
    if *options == SearchOptions::default() {
        return Ok(None);
    }
    let [TopicChoice::Named(topic)] = &*arguments.topics else {
        return Err(CommandError::Usage("a search takes the name of one topic: run one for each".to_owned()));
    };
    let from = arguments.from.map_or(Bound::Start, Bound::from);
    let has_end = arguments.exit_at_end || options.newest_first || options.until.is_some();
    let follows = options.follow || from == Bound::End && !has_end;
    Ok(Some(Query {
        partitions: arguments.partitions.clone(),
        filter: Filter {
            key: options.key.clone(),
            text: options.contains.clone(),
            headers: options.headers.clone(),
            fields: options.fields.clone(),
            bare_subjects: [arguments.subjects.key_subject.clone(), arguments.subjects.value_subject.clone()],
            query: options.query.clone(),
            decoders: arguments.chosen_decoders().map(|decoder| decoder.chosen()),
        },
        direction: if options.newest_first { Direction::NewestFirst } else { Direction::OldestFirst },
        from,
        until: (!follows).then(|| options.until.map_or(Bound::End, Bound::from)),
        uncommitted: options.uncommitted || arguments.read_uncommitted,
        ..Query::new(topic)
    }))
}

/// Prints the matches. Fails if a part of the range could not be searched.
pub(super) async fn run(
    client: &Client,
    arguments: &Arguments,
    query: Query,
    mut writer: Writer,
) -> Result<(), CommandError> {
    arguments.selection().check(client).await?;
    if let Some(outline) = query.filter.query.as_deref().and_then(|text| outline(text).ok()) {
        for sentence in outline.doubt.map(str::to_owned).into_iter().chain(outline.word_remark()) {
            remark(&sentence);
        }
    }
    let topic = query.topic.clone();
    let started = Search::start(client, query, arguments.search.position.as_ref()).await;
    let mut search = started.map_err(|error| failed(&topic, error))?;
    let (mut left, mut progress, mut signal) = (arguments.max.unwrap_or(u64::MAX), Progress::new(), pin!(signalled()));
    let end = loop {
        if left == 0 || search.is_done() {
            break Ok(None);
        }
        let found = tokio::select! {
            biased;
            signal = &mut signal => break Ok(Some(signal)),
            found = search.next(left.min(RECORDS_AT_A_TIME) as usize) => match found {
                Ok(found) => found,
                Err(error) => break Err(failed(&topic, error)),
            },
        };
        if !found.is_empty() {
            left -= found.len() as u64;
            writer.print(found.into_iter().map(|found| polled(&topic, found)).collect());
            tokio::select! {
                printed = writer.printed() => drop(printed?),
                // The position is true only once these records are printed.
                signal = &mut signal => match timeout(LAST_PRINT_TIMEOUT, writer.printed()).await {
                    Ok(Ok(_)) => break Ok(Some(signal)),
                    _ => end_by(signal),
                },
            }
        }
        progress.show(&search);
    };
    drop(progress);
    let coverage = search.coverage();
    remark(&coverage.to_string());
    if coverage.hidden() > 0 {
        remark(
            "To see the hidden records, search anew with --uncommitted, or after the transaction: weir transaction list",
        );
    }
    if !search.is_done() || !coverage.is_complete() {
        remark(&format!("To continue, repeat the command with --continue {}", search.position()));
    }
    match end? {
        Some(signal) => end_by(signal),
        None if coverage.partitions.iter().any(|it| it.failure.is_some() || it.unreadable > 0) => {
            Err(CommandError::Told)
        }
        None => Ok(()),
    }
}

/// A match as the writer takes it. The writer reads neither end of the log.
fn polled(topic: &str, found: Found) -> PolledRecords {
    let offsets = found.record.offset..found.record.offset + 1;
    PolledRecords {
        partition: TopicPartition::new(topic, found.partition),
        records: vec![found.record],
        next_offset: offsets.end,
        high_watermark: offsets.end,
        log_start_offset: offsets.start,
        log_append_times: found.is_log_append_time.then_some(offsets).into_iter().collect(),
    }
}

struct Progress {
    /// A bar must not share a terminal with the records.
    bar: Option<LateBar>,
    reported_at: Instant,
    /// The partitions that waited for a transaction at that time, each with its offset.
    hidden_from: Vec<(i32, i64)>,
}

impl Progress {
    fn new() -> Self {
        Self {
            bar: terminal::output_is_file().then(|| LateBar::new("searching")),
            reported_at: Instant::now(),
            hidden_from: Vec::new(),
        }
    }

    fn show(&mut self, search: &Search) {
        if let Some(bar) = &mut self.bar {
            bar.set_left(search.coverage().remaining());
        }
        if self.reported_at.elapsed() < REPORT_EVERY {
            return;
        }
        self.reported_at = Instant::now();
        let coverage = search.coverage();
        // A search that follows the end would wait for a transaction without a word.
        let hidden_from: Vec<_> = coverage
            .partitions
            .iter()
            .filter(|it| it.hidden > 0 && it.remaining.is_empty())
            .map(|it| (it.partition, it.remaining.end))
            .collect();
        let is_held_up = hidden_from.iter().any(|it| self.hidden_from.contains(it));
        self.hidden_from = hidden_from;
        let is_watched = self.bar.is_none() && io::stderr().is_terminal() && coverage.remaining() > 0;
        if is_watched || coverage.partitions.iter().any(|it| it.failure.is_some()) || is_held_up {
            remark(&format!("searching, {} %: {coverage}", coverage.percent()));
        }
    }
}
