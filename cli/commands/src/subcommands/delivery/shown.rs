//! A delivery and its changes as text and as JSON.

use std::time::Duration;

use serde::Serialize;
use weir_admin::text::quantity::rough_duration;
use weir_delivery::api::{Changed, Description, Obstacle, RedriveStatus, Warning};
use weir_delivery::halt::Halt;
use weir_delivery::settings::Kind;
use weir_protocol::clock;

use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::output::{self, Format};

/// A delivery in JSON.
#[derive(Serialize)]
pub(super) struct Shown<'a> {
    #[serde(flatten)]
    description: &'a Description,
    /// Null for a target that only a later release knows.
    target: Option<Kind>,
}

impl<'a> From<&'a Description> for Shown<'a> {
    fn from(description: &'a Description) -> Self {
        Self { description, target: description.options.kind().ok() }
    }
}

/// Prints the outcome of a change. `done` stands before "delivery NAME", and `needless` after it.
pub(super) fn print_change(change: &Changed, done: &str, needless: &str, format: Format) -> Result<(), CommandError> {
    let Changed { name, is_changed, notes } = change;
    match format {
        Format::Json => output::print_json(&serde_json::json!({ "name": name, "changed": is_changed }))?,
        Format::Table if *is_changed => output::print(&format!("{done} delivery {name}"))?,
        Format::Table => output::print(&format!("delivery {name} {needless}"))?,
    }
    notes.iter().for_each(|note| output::remark(note));
    Ok(())
}

/// Returns the cause, and below it the remedy.
pub(super) fn obstacle(Obstacle { halt, partitions, since_ms }: &Obstacle) -> String {
    let state = if halt.is_final { "stopped" } else { "waiting" };
    let place = match partitions.as_slice() {
        [] => String::new(),
        [only] => format!(" in partition {only}"),
        several => format!(" in {} partitions", several.len()),
    };
    format!("{state}{place} for {}: {}\n  {}", age(*since_ms), halt.cause, halt.next)
}

/// Returns the finding, and below it the remedy.
pub(super) fn warning(Warning { what, effect, next }: Warning) -> String {
    format!("{what}. {effect}\n  {next}")
}

/// Prints the obstacles that are not `told` yet.
pub(super) fn tell_new_obstacles(delivery: &Description, told: &mut Vec<Halt>) {
    for new in &delivery.obstacles {
        if !told.contains(&new.halt) {
            told.push(new.halt.clone());
            output::remark(&obstacle(new));
        }
    }
}

/// Says which rows a retention removes, and asks.
pub(super) fn confirm_row_loss(loss: Option<String>, confirmation: Confirmation) -> Result<(), CommandError> {
    let Some(loss) = loss else { return Ok(()) };
    output::remark(&loss);
    confirmation.ask("remove these rows?")
}

pub(super) fn age(time_ms: i64) -> String {
    rough_duration(Duration::from_millis(clock::now_ms().saturating_sub(time_ms).try_into().unwrap_or(0)))
}

/// Returns the records that were delivered, and those that were not, by cause.
pub(super) fn totals(delivery: &Description) -> String {
    let counts = delivery.counts;
    let others = [
        (delivery.lag.unwrap_or(0), "remaining".to_owned()),
        (counts.filtered, "filtered out".to_owned()),
        (counts.dead_letters, format!("dead-lettered to topic {}", delivery.dead_letter_topic)),
        (counts.skipped, "deleted before their delivery".to_owned()),
    ];
    let others = others.iter().filter(|(count, _)| *count > 0).map(|(count, fate)| format!(", {count} {fate}"));
    format!("records: {} delivered{}", counts.records, others.collect::<String>())
}

/// Returns the state and the outcome of a redrive.
pub(super) fn redrive(redrive: &RedriveStatus) -> String {
    format!("redrive {} is {}: {redrive}", redrive.number, redrive.state.name())
}

/// Returns the target in words that follow "to".
pub(super) fn destination(Description { options, place, .. }: &Description) -> String {
    let Ok(kind) = options.kind() else { return "a target of a later release".to_owned() };
    let place = place.as_deref().or(options.get(kind.name()));
    let table = if options.is_mirror() { "a mirror" } else { "a table" };
    match (kind, place) {
        (Kind::Table, Some(place)) => format!("{table} in {place}"),
        (Kind::Table, None) => table.to_owned(),
        (Kind::Files, Some(place)) => format!("files in {place}"),
        (Kind::Topic, Some(topic)) => format!("topic {topic}"),
        (Kind::Lambda, Some(function)) => format!("function {function}"),
        (_, place) => place.unwrap_or(kind.name()).to_owned(),
    }
}
