//! `weir link create`, `alter`, `pause` and `resume`.

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use weir_admin::links;
use weir_private::links::LinkRequest;
use weir_protocol::link::{Extra, LinkSettings, LinkSettingsChange};
use weir_protocol::ordered::Ordered;
use weir_protocol::sasl::Secret;

use super::{Named, change, failed, shown};
use crate::admin::links::{NONE, encoded, parse_throttle, split_patterns};
use crate::connection::{ClusterOptions, SourceOptions};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format};

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir link create old --from-context old --dry-run",
    "weir link create old --from old:9092 --topics 'orders,pay.*'",
])]
pub(super) struct Create {
    /// A name for the link.
    name: String,
    #[command(flatten)]
    source: SourceOptions,
    #[command(flatten)]
    choices: Choices,
    /// List what would be copied and what would not, and create nothing.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
#[command(after_help = examples!["weir link alter old --throttle 50MiB"])]
pub(super) struct Alter {
    #[command(flatten)]
    link: Named,
    #[command(flatten)]
    source: SourceOptions,
    #[command(flatten)]
    choices: Choices,
}

/// Each list replaces the link's own. An empty word empties it.
#[derive(Debug, Default, PartialEq, Eq, Args)]
struct Choices {
    /// Copy only the topics whose whole names match these regular expressions.
    #[arg(long, alias = "topic", value_name = "PATTERNS")]
    topics: Option<Vec<String>>,
    /// Exclude the topics that match these regular expressions.
    #[arg(long, alias = "exclude", value_name = "PATTERNS")]
    exclude_topics: Option<Vec<String>>,
    /// Exclude the offsets of the groups that match these regular expressions.
    #[arg(long, value_name = "PATTERNS")]
    exclude_groups: Option<Vec<String>>,
    /// Do not copy these kinds of things.
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = extra())]
    without: Option<Vec<Option<Extra>>>,
    /// The bytes per second that all brokers together fetch, such as 50MiB, or none.
    #[arg(long, value_name = "BYTES", value_parser = parse_throttle)]
    throttle: Option<u64>,
    /// Reverse the link: let the topics here follow their promoted copies at the source. They reject writes from then
    /// on.
    #[arg(long)]
    reverse: bool,
}

fn extra() -> impl TypedValueParser<Value = Option<Extra>> {
    let words = PossibleValuesParser::new(Extra::ALL.map(Extra::name).into_iter().chain([NONE]));
    words.map(|word| Extra::ALL.into_iter().find(|extra| extra.name() == word))
}

impl From<Choices> for LinkSettingsChange {
    fn from(choices: Choices) -> Self {
        let patterns = |given: Vec<String>| given.iter().flat_map(|list| split_patterns(list)).collect();
        Self {
            topics: choices.topics.map(patterns),
            exclude_topics: choices.exclude_topics.map(patterns),
            exclude_groups: choices.exclude_groups.map(patterns),
            without: choices.without.map(|kinds| kinds.into_iter().flatten().into_set()),
            throttle: choices.throttle,
            reverse: choices.reverse.then_some(true),
            paused: None,
        }
    }
}

pub(super) async fn create(cluster: &ClusterOptions, arguments: Create) -> Result<(), CommandError> {
    let Create { name, source, choices, dry_run } = arguments;
    let no_source =
        || CommandError::Usage("name the cluster to copy: --from-context NAME, or --from HOST:PORT".to_owned());
    let (access, doing) = (encoded(&source.access()?.ok_or_else(no_source)?)?, format!("create link {name}"));
    let settings = LinkSettingsChange::from(choices).applied_to(&LinkSettings::default());
    let request = LinkRequest::Create { name, access, settings, dry_run };
    let link = links::one(&cluster.connect().await?, &request).await.map_err(failed(doing))?;
    match cluster.output {
        Format::Json => output::print_json(&link),
        Format::Table if dry_run => output::print(&shown::preview(&link)),
        Format::Table => output::print(&shown::created(&link)),
    }
}

pub(super) async fn alter(cluster: &ClusterOptions, arguments: Alter) -> Result<(), CommandError> {
    let Alter { link: Named { name }, source, choices } = arguments;
    let access = source.access()?.as_ref().map(encoded).transpose()?;
    if access.is_none() && choices == Choices::default() {
        return Err(CommandError::Usage("name a change, such as --throttle, --topics or --from".to_owned()));
    }
    send(cluster, &name, ["alter", "altered"], access, choices.into()).await
}

pub(super) async fn set_paused(cluster: &ClusterOptions, name: &str, paused: bool) -> Result<(), CommandError> {
    let verb = if paused { ["pause", "paused"] } else { ["resume", "resumed"] };
    send(cluster, name, verb, None, LinkSettingsChange { paused: Some(paused), ..Default::default() }).await
}

async fn send(
    cluster: &ClusterOptions,
    name: &str,
    [verb, done]: [&str; 2],
    access: Option<Secret>,
    settings: LinkSettingsChange,
) -> Result<(), CommandError> {
    let request = LinkRequest::Alter { name: name.to_owned(), access, settings };
    change(&cluster.connect().await?, &request).await.map_err(failed(format!("{verb} link {name}")))?;
    output::done(cluster.output, &format!("{done} link {name}"))
}
