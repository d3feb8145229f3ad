//! `weir config get topics`: the settings that topics have of their own, side by side.

use clap::Args;
use serde::Serialize;
use weir_admin::setting::Setting;
use weir_client::Admin;

use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, words};

#[derive(Debug, Args)]
#[command(after_help = examples!["weir config get topics", "weir config get topics retention.ms"])]
pub(super) struct Arguments {
    /// Only these settings.
    #[arg(value_name = "NAME")]
    names: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Shown {
    topic: String,
    name: String,
    /// Null if it is secret.
    value: Option<String>,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let topics = admin.list_topics().await.map_err(|error| CommandError::client("list the topics", error))?;
    if let Some(topic) = arguments.names.iter().find(|name| topics.contains_key(&***name)) {
        let message = format!("{topic} is a topic and not a setting: say `weir config get topic {topic}`");
        return Err(CommandError::Usage(message));
    }
    let topics: Vec<&str> = topics.iter().filter(|(_, topic)| !topic.is_internal).map(|(name, _)| &**name).collect();
    let names: Vec<&str> = arguments.names.iter().map(String::as_str).collect();
    let values = admin.values_set_on_topics(&topics, &names).await;
    let values = values.map_err(|error| CommandError::client("get the settings of the topics", error))?;
    let settings = values.iter().flat_map(|(topic, configs)| configs.iter().map(move |it| (topic, Setting::from(it))));
    let settings: Vec<_> = settings.collect();
    match format {
        Format::Json => {
            let shown = settings.into_iter().map(|(topic, Setting { name, value, .. })| {
                let topic = topic.clone();
                Shown { topic, name, value }
            });
            output::print_json(&shown.collect::<Vec<_>>())
        }
        Format::Table => {
            let rows = settings.iter().map(|(topic, it)| [(*topic).clone(), it.name.clone(), it.shown()]);
            output::print(&output::table([words("TOPIC"), words("CONFIG"), words("VALUE")], rows))
        }
    }
}
