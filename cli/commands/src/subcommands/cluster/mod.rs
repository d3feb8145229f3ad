//! `weir cluster`: the cluster as a whole: its brokers (DescribeCluster, KIP-700) and its metadata quorum (KIP-595, KIP-853).

mod autoscale;
mod balance;
mod balancer;
mod cost;
mod describe;
mod dirs;
mod drain;
mod quorum;
mod resume_deletions;
mod unregister;
mod usage;
mod voter;

use clap::{Args, Subcommand};
use weir_client::Admin;

use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;

/// Show the cluster, its brokers and its quorum, and change its members.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir cluster describe", "weir cluster balance --dry-run", "weir cluster drain 4"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show the cluster's id, its controller and its brokers.
    #[command(aliases = ["list", "ls", "get"], after_help = examples!["weir cluster describe"])]
    Describe,
    /// Show each broker's log directories, their disks, and which replicas they contain.
    Dirs(dirs::Arguments),
    /// Show the voters and observers of the metadata quorum, and the lag of each.
    #[command(after_help = examples!["weir cluster quorum"])]
    Quorum,
    /// Add a running controller as a voter of the metadata quorum.
    AddVoter(voter::AddArguments),
    /// Remove a controller from the voters of the metadata quorum.
    RemoveVoter(voter::RemoveArguments),
    /// Show how many brokers a serverless cluster wants, why, and what would change that.
    Autoscale(autoscale::Arguments),
    /// Spread replicas, leaders, disk and throughput evenly over brokers, without crowding zones.
    Balance(balance::Arguments),
    /// Show whether the cluster balances itself, what it moves, and why.
    #[command(after_help = examples!["weir cluster balancer"])]
    Balancer,
    /// Move everything off a broker and stop placing new replicas on it.
    Drain(drain::DrainArguments),
    /// Let a drained broker accept replicas again.
    Undrain(drain::UndrainArguments),
    /// Unregister a broker that will not come back; its replicas stay where they are until they are moved.
    Unregister(unregister::Arguments),
    /// End the hold on deletions that follows a restore, a disk snapshot or recover-quorum.
    ResumeDeletions(resume_deletions::Arguments),
    /// Show the monthly cost of traffic between zones and of bucket requests, and what would lower it.
    Cost(cost::Arguments),
    /// Show the limits of serverless mode and their use, or the usage over a period.
    Usage(usage::Arguments),
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let format = arguments.cluster.output;
    // A simulation needs no cluster.
    let admin = async || Ok::<_, CommandError>(Admin::new(arguments.cluster.connect().await?));
    match arguments.action {
        Action::Autoscale(autoscale) => autoscale::run(&arguments.cluster, &autoscale).await,
        Action::Describe => describe::run(&admin().await?, format).await,
        Action::Dirs(dirs) => dirs::run(&admin().await?, &dirs, format).await,
        Action::Quorum => quorum::run(&admin().await?, format).await,
        Action::AddVoter(add) => voter::add(&admin().await?, add, format).await,
        Action::RemoveVoter(remove) => voter::remove(&admin().await?, &remove, format).await,
        Action::Balance(balance) => balance::run(&admin().await?, &balance, format).await,
        Action::Balancer => balancer::run(&arguments.cluster.connect().await?, format).await,
        Action::Drain(drain) => drain::drain(&admin().await?, &drain, format).await,
        Action::Undrain(undrain) => drain::undrain(&admin().await?, &undrain, format).await,
        Action::Unregister(unregister) => unregister::run(&admin().await?, &unregister, format).await,
        Action::ResumeDeletions(resume) => {
            resume_deletions::run(&arguments.cluster.connect().await?, &resume, format).await
        }
        Action::Cost(cost) => cost::run(&arguments.cluster.connect().await?, &cost, format).await,
        Action::Usage(usage) => usage::run(&arguments.cluster, &usage).await,
    }
}
