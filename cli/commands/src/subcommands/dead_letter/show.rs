//! `weir dead-letter list` and `show`.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use weir_admin::queues::letter::Letter;
use weir_admin::queues::redrive::single::{LetterState, Place};
use weir_admin::records::line;
use weir_admin::search::{Direction, Query, Search, SearchError};
use weir_admin::text::quantity::rough_duration;
use weir_admin::text::shell::quoted;
use weir_client::Admin;
use weir_delivery::api::letter::{standing, standings};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::source::{ChosenLetter, LetterSource, Refusal};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, numbers, record_text, shortened, words};

/// The size to which the parts of a listed letter are cut.
const CUT_BYTES: u32 = 16 << 10;
const PATIENCE: Duration = Duration::from_secs(30);

/// List the newest dead letters with their causes and states.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir dead-letter list --queue jobs"])]
pub(super) struct ListArguments {
    #[command(flatten)]
    source: LetterSource,
    /// List at most this many.
    #[arg(long, short = 'n', value_name = "N", default_value = "50", value_parser = clap::value_parser!(u16).range(1..=5000))]
    max: u16,
}

/// Show one dead letter with its record.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir dead-letter show 0 --queue jobs"])]
pub(super) struct ShowArguments {
    #[command(flatten)]
    letter: ChosenLetter,
}

#[derive(Debug, Serialize)]
struct Listed {
    /// Its name in the other commands.
    letter: String,
    /// Null if this user cannot see it.
    state: Option<LetterState>,
    failed_ms: i64,
    cause: Option<String>,
    attempts: Option<u32>,
    /// The place of its record.
    topic: Option<String>,
    partition: Option<i32>,
    offset: Option<i64>,
    #[serde(skip)]
    value: String,
}

#[derive(Debug, Serialize)]
struct Shown {
    #[serde(flatten)]
    facts: Listed,
    /// The letter as `weir consume -o json` prints it.
    record: serde_json::Value,
}

impl Listed {
    fn new(partition: i32, record: &Record, state: Option<LetterState>) -> Self {
        let letter = Letter::of(record);
        let origin = letter.as_ref().and_then(Letter::origin);
        Self {
            letter: Place { partition, offset: record.offset }.to_string(),
            state,
            failed_ms: record.timestamp,
            cause: letter.as_ref().and_then(Letter::cause).map(|it| String::from_utf8_lossy(it).into_owned()),
            attempts: letter.as_ref().and_then(Letter::deliveries),
            topic: origin.as_ref().map(|it| it.partition.topic.to_string()),
            partition: origin.as_ref().map(|it| it.partition.partition.get()),
            offset: origin.map(|it| it.offset),
            value: if letter.is_some_and(|it| it.is_encrypted()) {
                "(encrypted, because the delivery has a mask)".to_owned()
            } else {
                record_text(record.value.as_deref())
            },
        }
    }

    /// The cells LETTER, STATE, AGE, RECORD, CAUSE and VALUE.
    fn cells(&self) -> [String; 6] {
        let age = Duration::from_millis(now_ms().saturating_sub(self.failed_ms).max(0).unsigned_abs());
        let origin = self.topic.as_ref().zip(self.partition).zip(self.offset);
        let origin = origin.map(|((topic, partition), offset)| format!("{topic}-{partition} at {offset}"));
        let cells = [
            self.letter.clone(),
            output::or_dash(self.state.map(LetterState::name)),
            rough_duration(age),
            output::or_dash(origin),
            output::or_dash(self.cause.as_ref()),
            self.value.clone(),
        ];
        cells.map(|cell| cell.replace(char::is_control, " "))
    }
}

pub(super) async fn list(admin: &Admin, arguments: &ListArguments, format: Format) -> Result<(), CommandError> {
    let topic = arguments.source.topic(admin).await?;
    let mut query = Query { direction: Direction::NewestFirst, cut_bytes: Some(CUT_BYTES), ..Query::new(&topic) };
    if let Some(header) = arguments.source.header() {
        query.filter.headers.push(header.parse().map_err(CommandError::Usage)?);
    }
    let failed = |error: SearchError| Refusal { doing: format!("read topic {topic}"), cause: error.to_string() };
    let found = match Search::start(admin.client(), query, None).await {
        // A delivery creates the topic with its first letter.
        Err(SearchError::Client(error)) if error.is_unknown_topic() => Vec::new(),
        started => {
            let mut search = started.map_err(failed)?;
            let found = search.page(arguments.max.into(), PATIENCE).await.map_err(failed)?;
            search.coverage().gaps().iter().for_each(|gap| output::remark(gap));
            if !search.is_done() {
                output::remark(&format!("topic {topic} has older records, which are not listed"));
            }
            found
        }
    };
    let records: Vec<_> = found.iter().map(|it| (it.partition, &it.record)).collect();
    let mut listed = Vec::new();
    for (found, standing) in found.iter().zip(standings(admin, &topic, &records).await) {
        // The headers of a letter may be among those that were cut.
        if standing.is_some() || found.is_cut {
            listed.push(Listed::new(found.partition, &found.record, standing.and_then(|it| it.state)));
        }
    }
    if format == Format::Json {
        return output::print_json(&listed);
    }
    let columns = [numbers("LETTER"), words("STATE"), numbers("AGE"), words("RECORD"), words("CAUSE"), words("VALUE")];
    output::print(&output::table(columns, listed.iter().map(|it| it.cells().map(shortened))))
}

pub(super) async fn one(admin: &Admin, arguments: &ShowArguments, format: Format) -> Result<(), CommandError> {
    let chosen = &arguments.letter;
    let topic = chosen.source.topic(admin).await?;
    let letter = chosen.read(admin, &topic).await?;
    let state = standing(admin, &letter).await.map_err(|error| chosen.failed("show", error))?.state;
    let Place { partition, offset } = letter.place;
    let facts = Listed::new(partition, &letter.record, state);
    if format == Format::Json {
        let mut json = Vec::new();
        let written =
            line::write(&mut json, &TopicPartition::new(&*topic, partition), &letter.record, Default::default());
        written.map_err(CommandError::Output)?;
        return output::print_json(&Shown { facts, record: serde_json::from_slice(&json).unwrap_or_default() });
    }
    let [name, state, age, origin, cause, _] = facts.cells();
    let attempts = output::or_dash(facts.attempts);
    let key = record_text(letter.record.key.as_deref());
    let value = &facts.value;
    output::print(&format!(
        "letter    {name} in topic {topic}\nstate     {state}\nfailed    {age} ago\ncause     {cause}\n\
         attempts  {attempts}\nrecord    {origin}\nkey       {key}\nvalue     {value}"
    ))?;
    let topic = quoted(&topic);
    output::remark(&format!(
        "`weir consume {topic} --partition {partition} --from {offset} --max 1 -o json` decodes it, with its headers"
    ));
    Ok(())
}
