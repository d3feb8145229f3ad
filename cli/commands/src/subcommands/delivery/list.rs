//! `weir delivery list`.

use clap::Args;
use weir_client::Client;
use weir_delivery::api::{self, Description};
use weir_delivery::settings::Kind;

use super::shown::Shown;
use crate::admin::deliveries::failed;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::input::name_pattern::NamePattern;
use crate::output::{self, Format, numbers, or_dash, words};

/// List the deliveries with their state and lag.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir delivery list"])]
pub(super) struct Arguments {
    /// Only deliveries whose name matches this regular expression.
    pattern: Option<NamePattern>,
}

pub(super) async fn run(client: &Client, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let mut deliveries = api::list(client).await.map_err(|error| failed("list deliveries", error))?;
    deliveries.retain(|it| arguments.pattern.as_ref().is_none_or(|pattern| pattern.matches(&it.name)));
    if format == Format::Json {
        return output::print_json(&deliveries.iter().map(Shown::from).collect::<Vec<_>>());
    }
    let [name, topic, target, state] = ["NAME", "TOPIC", "TARGET", "STATE"].map(words);
    let [lag, delivered, dead] = ["LAG", "DELIVERED", "DEAD"].map(numbers);
    output::print(&output::table([name, topic, target, state, lag, delivered, dead], deliveries.iter().map(row)))?;
    if let Some(held_up) = deliveries.iter().find(|it| !it.obstacles.is_empty()) {
        output::remark(&format!("`weir delivery describe {}` shows what blocks it", held_up.name));
    }
    Ok(())
}

fn row(delivery: &Description) -> [String; 7] {
    [
        delivery.name.clone(),
        delivery.topic.clone(),
        if delivery.options.is_mirror() {
            "mirror".to_owned()
        } else {
            or_dash(delivery.options.kind().ok().map(Kind::name))
        },
        delivery.status.name().to_owned(),
        or_dash(delivery.lag),
        delivery.counts.records.to_string(),
        delivery.counts.dead_letters.to_string(),
    ]
}
