//! `weir delivery create`. It waits for the first outcome, so that a query in the next line finds rows, and a wrong
//! address shows at once.

use std::time::Duration;

use clap::Args;
use tokio::time::{Instant, sleep, timeout};
use weir_admin::text::quantity;
use weir_client::Client;
use weir_delivery::api::{self, Create, Description, Status};
use weir_delivery::settings::{Settings, Start, Target};
use weir_sql::syntax::sql_name;

use super::flags::Flags;
use super::{pattern, shown};
use crate::admin::deliveries::failed;
use crate::connection::{ClusterOptions, candidates};
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format};

const POLL: Duration = Duration::from_millis(100);
/// Time for the other nodes after the first commit. The lag of a busy topic never reaches zero.
const GRACE: Duration = Duration::from_secs(2);

/// Start to deliver a topic.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir delivery create orders --table",
    "weir delivery create orders --http https://shop.example/hook",
    "weir delivery create archive --topic orders --files --compression zstd",
    "weir delivery create shop --topic-pattern 'shop.public.*' --table --upsert",
])]
pub(super) struct Arguments {
    /// Its name, and by default that of its topic.
    #[arg(add = candidates::topics())]
    name: String,
    /// The topic to deliver.
    #[arg(long, conflicts_with = "topic-pattern", add = candidates::topics())]
    topic: Option<String>,
    /// Longest wait for the first delivered records or the first error.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = quantity::duration)]
    wait: Duration,
    #[command(flatten)]
    confirmation: Confirmation,
    #[command(flatten)]
    flags: Flags,
}

pub(super) async fn run(cluster: &ClusterOptions, arguments: Arguments) -> Result<(), CommandError> {
    let Arguments { name, topic, wait, confirmation, flags } = arguments;
    let options = flags.read_files()?;
    Settings::parse(&name, topic.as_ref().unwrap_or(&name), &options).map_err(CommandError::Usage)?;
    let client = cluster.connect().await?;
    // The delivery may continue a table that has old rows.
    shown::confirm_row_loss(options.row_loss(&Default::default()), confirmation)?;
    let create = Create { name: name.clone(), topic: topic.clone(), options: options.clone() };
    confirm_masks(&client, &create, confirmation).await?;
    let created = api::create(&client, create).await;
    let created = created.map_err(|error| failed(format!("create delivery {name}"), error))?;
    shown::print_change(&created, "created", "exists already with these options", cluster.output)?;
    if options.is_pattern() {
        return pattern::after_create(&client, &name, wait, cluster.output).await;
    }
    let tell = |line: &str| if cluster.output == Format::Table { output::print(line) } else { Ok(()) };
    if created.name != name {
        tell(&format!("the name {name} is taken by a delivery to another kind of target"))?;
    }

    // Defaults follow the name that the delivery has got.
    let settings =
        Settings::parse(&created.name, topic.as_ref().unwrap_or(&name), &options).map_err(CommandError::Usage)?;
    let mut latest = None;
    // The delivery exists, however the wait ends.
    let _ = timeout(wait, watch(&client, &created.name, &settings, &mut latest)).await;
    if let Some(delivery) = &latest {
        let records = if settings.from == Start::End { "new records" } else { "the records" };
        tell(&format!("{records} of topic {} go to {}", delivery.topic, shown::destination(delivery)))?;
        tell(&shown::totals(delivery))?;
        delivery.obstacles.iter().for_each(|obstacle| output::remark(&shown::obstacle(obstacle)));
        delivery.matching.of_schemas().for_each(|warning| output::remark(&shown::warning(warning)));
    }
    if let Target::Table(table) = &settings.target {
        let (view, interval) = (sql_name(&table.namespace, &table.name), quantity::rough_duration(table.interval));
        tell(&format!(
            "`weir sql 'from {view} limit 10'` reads the table up to now; other engines see new records within {interval}"
        ))?;
    }
    if let Target::Topic(target) = &settings.target {
        tell(&format!("`weir consume {target}` reads each record once, as does any consumer of committed records"))?;
        if options.has("omit") || options.has("hash") {
            tell("a masked key or value is written as JSON without a schema id, also if it was Avro or Protobuf")?;
        }
    }
    tell(&format!("`weir delivery describe {}` shows its progress", created.name))
}

/// Asks before masks make dead letters of records. The creation repeats the check, and reports its errors.
async fn confirm_masks(client: &Client, create: &Create, confirmation: Confirmation) -> Result<(), CommandError> {
    if !confirmation.will_ask() {
        return Ok(());
    }
    let warnings = api::try_masks(client, create).await.unwrap_or_default();
    warnings.iter().for_each(|warning| output::remark(warning));
    if warnings.is_empty() { Ok(()) } else { confirmation.ask("create the delivery anyway?") }
}

/// Keeps `latest` up to date until the delivery has shown that it works, or that it does not.
async fn watch(client: &Client, name: &str, settings: &Settings, latest: &mut Option<Description>) {
    let mut first_advance = None;
    loop {
        // Another node may answer, which has not heard of the delivery yet.
        if let Ok(delivery) = api::describe(client, name).await {
            let delivery = latest.insert(delivery);
            let is_made = delivery.place.is_some() || !matches!(settings.target, Target::Table(_));
            let is_at_end = is_made && delivery.lag == Some(0);
            // Files are published and counted a moment after their positions are stored.
            let has_counted = delivery.counts != api::Counts::default();
            let is_idle = settings.from == Start::End || delivery.partitions.iter().all(|it| it.offset == 0);
            let is_decided = match delivery.status {
                Status::Running if is_at_end && (has_counted || is_idle) => true,
                Status::Running if is_at_end || has_counted => {
                    first_advance.get_or_insert_with(Instant::now).elapsed() >= GRACE
                }
                Status::Starting | Status::Running => false,
                Status::Waiting | Status::Paused | Status::Stopped => true,
            };
            if is_decided {
                return;
            }
        }
        sleep(POLL).await;
    }
}
