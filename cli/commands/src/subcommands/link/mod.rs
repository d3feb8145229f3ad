//! `weir link`: a copy of another cluster with the same offsets. The brokers do the work.
//!
//! | file | owns |
//! |---|---|
//! | `define` | `create` and `alter`, and the options of both |
//! | `promote` | `promote`, with its wait |
//! | `resync` | `resync`, and the records that it drops |
//! | `rewind` | `rewind`, which ends a failover drill |
//! | `shown` | links as text |

mod define;
mod promote;
mod resync;
mod rewind;
mod shown;

use clap::{Args, Subcommand};
use weir_admin::finding::counted;
use weir_admin::links;
use weir_private::links::LinkRequest;
use weir_protocol::error_code::ErrorCode;

use crate::admin::links::{change, failed};
use crate::connection::{ClusterOptions, candidates};
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::output::{self, Format};

/// Copy another cluster with the same offsets, and take over from it.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir link create old --from-context old",
    "weir link describe old",
    "weir link promote old",
])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Start to copy the topics, group offsets, ACLs, quotas and schemas of another cluster, and from Weir its users, queues and
    /// deliveries too.
    Create(define::Create),
    /// List the links with their state and lag.
    #[command(aliases = ["ls", "get"], after_help = examples!["weir link list"])]
    List,
    /// Show what is copied, what lags, and what cannot be copied.
    #[command(after_help = examples!["weir link describe old", "weir link describe old --partitions"])]
    Describe {
        #[command(flatten)]
        link: Named,
        /// Show each partition, not each topic.
        #[arg(long)]
        partitions: bool,
    },
    /// Wait until nothing lags, then let the topics accept writes here.
    Promote(promote::Arguments),
    /// Change the topics, the rate, the address or the login of a link.
    Alter(define::Alter),
    /// Pause copying, and keep the position.
    #[command(after_help = examples!["weir link pause old"])]
    Pause(Named),
    /// Resume a paused link.
    #[command(after_help = examples!["weir link resume old"])]
    Resume(Named),
    /// Resume stopped partitions: drop the records that the source lacks, and skip those that it has deleted.
    #[command(after_help = examples!["weir link resync old orders --dry-run", "weir link resync old orders"])]
    Resync(resync::Arguments),
    /// End a failover drill: drop what was written here since the promotion, and follow the source again.
    #[command(after_help = examples!["weir link rewind west --dry-run", "weir link rewind west --yes"])]
    Rewind(rewind::Arguments),
    /// Delete a link. Its promoted topics stay.
    #[command(alias = "rm", after_help = examples!["weir link delete old"])]
    Delete {
        #[command(flatten)]
        link: Named,
        /// Delete its topics that are not promoted too, in this cluster.
        #[arg(long)]
        with_topics: bool,
        /// Succeed if the link does not exist.
        #[arg(long)]
        if_exists: bool,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, Args)]
struct Named {
    /// The link's name.
    #[arg(add = candidates::links())]
    name: String,
}

pub(crate) async fn run(Arguments { cluster, action }: Arguments) -> Result<(), CommandError> {
    let format = cluster.output;
    match action {
        Action::Create(create) => define::create(&cluster, create).await,
        Action::Alter(alter) => define::alter(&cluster, alter).await,
        Action::Pause(Named { name }) => define::set_paused(&cluster, &name, true).await,
        Action::Resume(Named { name }) => define::set_paused(&cluster, &name, false).await,
        Action::Promote(promote) => promote::run(&cluster.connect().await?, promote, format).await,
        Action::List => {
            let client = cluster.connect().await?;
            let links = links::list(&client).await.map_err(failed("list links"))?;
            if format == Format::Json { output::print_json(&links) } else { output::print(&shown::list(&links)) }
        }
        Action::Describe { link: Named { name }, partitions } => {
            let doing = format!("describe link {name}");
            let link =
                links::one(&cluster.connect().await?, &LinkRequest::Describe { name }).await.map_err(failed(doing))?;
            if format == Format::Json {
                output::print_json(&link)
            } else {
                output::print(&shown::link(&link, partitions))
            }
        }
        Action::Resync(arguments) => resync::run(&cluster.connect().await?, arguments, format).await,
        Action::Rewind(arguments) => rewind::run(&cluster.connect().await?, arguments, format).await,
        Action::Delete { link: Named { name }, with_topics, if_exists, confirmation } => {
            let topics = if with_topics { ", and its topics here that are not promoted" } else { "" };
            let client = cluster.connect().await?;
            confirmation.ask(&format!("delete link {name}{topics}?"))?;
            let request = LinkRequest::Delete { name: name.clone(), with_topics };
            match change(&client, &request).await {
                Ok(topics) if topics.is_empty() => output::done(format, &format!("deleted link {name}")),
                Ok(topics) => {
                    output::done(format, &format!("deleted link {name}, and {}", counted(topics.len(), "topic")))
                }
                Err(error) if if_exists && error.code() == Some(ErrorCode::ResourceNotFound) => {
                    output::done(format, &format!("link {name} does not exist"))
                }
                Err(error) => Err(failed(format!("delete link {name}"))(error)),
            }
        }
    }
}
