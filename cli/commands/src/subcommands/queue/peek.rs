//! `weir queue peek`.

use std::time::Duration;

use clap::Args;
use serde_json::value::RawValue;
use weir_admin::queues::peek;
use weir_admin::records::line;
use weir_admin::text::quantity::rough_duration;
use weir_client::Admin;
use weir_protocol::clock::now_ms;

use crate::admin::queue_lookup;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, numbers, record_text, shortened, words};

/// Show a queue's oldest unfinished records without taking them.
///
/// They are waiting, held or delayed. No record loses an attempt.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir queue peek jobs"])]
pub(super) struct Arguments {
    /// The queue.
    #[arg(add = candidates::queues())]
    name: String,
    /// Show at most this many.
    #[arg(long, short = 'n', value_name = "N", default_value = "10", value_parser = clap::value_parser!(u16).range(1..=5000))]
    max: u16,
}

pub(super) async fn run(
    admin: &Admin,
    Arguments { name, max }: &Arguments,
    format: Format,
) -> Result<(), CommandError> {
    queue_lookup::refuse_reading_bookmark(admin, name).await?;
    queue_lookup::existing(admin, name).await?;
    let found = peek::unfinished(admin, name, (*max).into()).await?;
    if format == Format::Json {
        let mut records = Vec::new();
        for (partition, record) in &found {
            let mut json = Vec::new();
            line::write(&mut json, partition, record, Default::default()).map_err(CommandError::Output)?;
            records.push(serde_json::from_slice::<Box<RawValue>>(&json).unwrap_or_default());
        }
        return output::print_json(&records);
    }
    let rows = found.iter().map(|(partition, record)| {
        let age = Duration::from_millis(now_ms().saturating_sub(record.timestamp).max(0).unsigned_abs());
        let [key, value] = [&record.key, &record.value].map(|part| shortened(record_text(part.as_deref())));
        [format!("{partition} at {}", record.offset), rough_duration(age), key, value]
    });
    output::print(&output::table([words("RECORD"), numbers("AGE"), words("KEY"), words("VALUE")], rows))
}
