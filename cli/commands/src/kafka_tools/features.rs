//! `kafka-features` (Kafka: `FeatureCommand`): shows and finalizes the levels of a cluster's features (KIP-584).

use std::collections::BTreeMap;

use clap::{Args, Parser, Subcommand};
use weir_client::{Admin, FeatureChange};
use weir_controller::image::{
    ELIGIBLE_LEADER_REPLICAS_FEATURE, GROUP_VERSION_FEATURE, METADATA_VERSION_FEATURE, SHARE_VERSION_FEATURE,
    STREAMS_VERSION_FEATURE, TRANSACTION_VERSION_FEATURE,
};
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::connection::Connection;
use super::{ToolError, Words, in_words_of_kafka, metadata_version, parse};
use crate::error::CommandError;
use crate::output;
use crate::process;

/// The features that a release stands for, as far as Weir has them: the name, the level, and the first level of
/// `metadata.version` that has it. The levels of a feature ascend.
const OF_RELEASES: [(&str, i16, i16); 6] = [
    (GROUP_VERSION_FEATURE, 1, 22),
    (TRANSACTION_VERSION_FEATURE, 2, 24),
    (ELIGIBLE_LEADER_REPLICAS_FEATURE, 1, 26),
    (SHARE_VERSION_FEATURE, 1, 28),
    (STREAMS_VERSION_FEATURE, 1, 29),
    (SHARE_VERSION_FEATURE, 2, 31),
];

/// Show and change the levels of the cluster's features.
#[derive(Debug, Parser)]
#[command(name = "kafka-features", infer_long_args = true)]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show the levels that a broker supports, and those in force.
    Describe {
        /// The broker to ask.
        #[arg(long, value_name = "ID")]
        node_id: Option<i32>,
    },
    /// Raise the levels of features.
    Upgrade(Levels),
    /// Lower the levels of features.
    Downgrade {
        #[command(flatten)]
        levels: Levels,
        /// Even if metadata are lost.
        #[arg(long = "unsafe")]
        is_unsafe: bool,
    },
    /// Turn features off.
    Disable {
        /// A feature; may be given many times.
        #[arg(long, value_name = "NAME", required = true)]
        feature: Vec<String>,
        /// Even if metadata are lost.
        #[arg(long = "unsafe")]
        is_unsafe: bool,
        /// Only tell whether it can be done.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
struct Levels {
    /// A feature and its level; may be given many times.
    #[arg(long, value_name = "NAME=LEVEL", value_parser = name_and_level, required_unless_present_any = ["metadata", "release_version"])]
    feature: Vec<(String, i16)>,
    /// The level of metadata.version, as a release of Kafka.
    #[arg(long, value_name = "RELEASE", value_parser = metadata_version::level)]
    metadata: Option<i16>,
    /// The levels that this release of Kafka starts with.
    #[arg(long, value_name = "RELEASE", value_parser = metadata_version::level, conflicts_with_all = ["feature", "metadata"])]
    release_version: Option<i16>,
    /// Only tell whether it can be done.
    #[arg(long)]
    dry_run: bool,
}

/// Reads a value of `--feature`.
pub(super) fn name_and_level(text: &str) -> Result<(String, i16), &'static str> {
    let read =
        text.split_once('=').and_then(|(name, level)| Some((name.trim().to_owned(), level.trim().parse().ok()?)));
    read.ok_or("write a name and a number, such as group.version=1")
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir cluster");
    process::run(run(&arguments))
}

async fn run(arguments: &Arguments) -> Result<(), CommandError> {
    let admin = Admin::new(arguments.connection.connect_patiently().await?);
    let down = |is_unsafe| if is_unsafe { FeatureChange::UnsafeDowngrade } else { FeatureChange::SafeDowngrade };
    let (verb, levels, change, dry_run) = match &arguments.action {
        Action::Describe { node_id } => return describe(&admin, node_id.map(BrokerId)).await,
        Action::Upgrade(levels) => ("upgrade", levels.named(true)?, FeatureChange::Upgrade, levels.dry_run),
        Action::Downgrade { levels, is_unsafe } => {
            ("downgrade", levels.named(false)?, down(*is_unsafe), levels.dry_run)
        }
        Action::Disable { feature, is_unsafe, dry_run } => {
            ("disable", feature.iter().map(|name| (name.as_str(), 0)).into_map(), down(*is_unsafe), *dry_run)
        }
    };
    let updated = admin.update_features(levels.clone(), change, dry_run).await;
    let refusal = updated.err().map(|error| CommandError::client(format!("{verb} the features"), error));
    for (name, level) in levels {
        let to = if verb == "disable" { String::new() } else { format!(" to {level}") };
        let (was, could) = if dry_run { ("can be", "Can") } else { ("was", "Could") };
        output::print(&match &refusal {
            None => format!("{name} {was} {verb}d{to}."),
            Some(refusal) => format!("{could} not {verb} {name}{to}. {}", in_words_of_kafka(refusal)),
        })?;
    }
    refusal.map_or(Ok(()), Err)
}

impl Levels {
    /// The levels by feature. An upgrade leaves out the features that its release does not have.
    fn named(&self, is_upgrade: bool) -> Result<BTreeMap<&str, i16>, ToolError> {
        let mut levels = BTreeMap::new();
        levels.extend(self.release_version.or(self.metadata).map(|level| (METADATA_VERSION_FEATURE, level)));
        if let Some(release) = self.release_version {
            levels.extend(OF_RELEASES.iter().filter(|_| !is_upgrade).map(|(name, ..)| (*name, 0)));
            let of_release = OF_RELEASES.iter().filter(|(.., since)| release >= *since);
            levels.extend(of_release.map(|(name, level, _)| (*name, *level)));
        }
        for (name, level) in &self.feature {
            if levels.insert(name, *level).is_some() {
                return Err(ToolError(format!("Feature {name} was specified more than once.")));
            }
        }
        Ok(levels)
    }
}

async fn describe(admin: &Admin, broker: Option<BrokerId>) -> Result<(), CommandError> {
    let client = admin.client();
    let broker = broker.or(client.metadata().brokers.keys().next().copied()).unwrap_or(BrokerId::NONE);
    let asked = async { client.connection(broker).await?.negotiate().await };
    let mut answer = asked.await.map_err(|error| CommandError::client("describe the features", error))?;
    answer.supported_features.sort_by(|left, right| left.name.cmp(&right.name));
    let epoch = output::or_dash(Some(answer.finalized_features_epoch).filter(|epoch| *epoch >= 0));
    for feature in &answer.supported_features {
        let name = feature.name.as_str();
        let finalized = answer.finalized_features.iter().find(|it| it.name == feature.name);
        let [min, max, finalized] =
            [feature.min_version, feature.max_version, finalized.map_or(0, |it| it.max_version_level)].map(|level| {
                if name == METADATA_VERSION_FEATURE { metadata_version::name(level) } else { level.to_string() }
            });
        output::print(&format!(
            "Feature: {name:<40}  SupportedMinVersion: {min:<15}  SupportedMaxVersion: {max:<15}  \
             FinalizedVersionLevel: {finalized:<15}  Epoch: {epoch}"
        ))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_stands_for_the_highest_level_that_it_has_of_each_feature() {
        let of = |release, is_upgrade| {
            let release_version = metadata_version::level(release).ok();
            let levels = Levels { feature: Vec::new(), metadata: None, release_version, dry_run: false };
            let named = levels.named(is_upgrade).unwrap();
            [SHARE_VERSION_FEATURE, STREAMS_VERSION_FEATURE].map(|name| named.get(name).copied())
        };
        assert_eq!([of("4.1", true), of("4.1", false)], [[None, None], [Some(0), Some(0)]]);
        assert_eq!([of("4.2", false), of("4.4", true)], [[Some(1), Some(1)], [Some(2), Some(1)]]);
    }
}
