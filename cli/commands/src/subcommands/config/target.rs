//! The owner of the settings: `topic NAME`, `broker ID`, `brokers` or `group NAME`.

use clap::{Args, Subcommand};
use weir_client::ConfigResource;
use weir_protocol::ids::BrokerId;

use crate::connection::candidates;

/// The owner of the settings, and the rest of the command line.
#[derive(Debug, Subcommand)]
pub(super) enum Target<A: Args> {
    /// Settings of a topic.
    Topic {
        /// The topic.
        #[arg(value_name = "TOPIC", add = candidates::topics())]
        topic: String,
        #[command(flatten)]
        rest: A,
    },
    /// Settings of one broker.
    Broker {
        /// The broker's `node.id`.
        #[arg(value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
        broker: i32,
        #[command(flatten)]
        rest: A,
    },
    /// Settings of all brokers; those of one broker take precedence there.
    Brokers {
        #[command(flatten)]
        rest: A,
    },
    /// Settings of a group, which need not exist yet.
    Group {
        /// The group.
        #[arg(value_name = "GROUP", add = candidates::groups())]
        group: String,
        #[command(flatten)]
        rest: A,
    },
}

impl<A: Args> Target<A> {
    pub(super) fn split(self) -> (ConfigResource, A) {
        match self {
            Self::Topic { topic, rest } => (ConfigResource::Topic(topic), rest),
            Self::Broker { broker, rest } => (ConfigResource::Broker(BrokerId(broker)), rest),
            Self::Brokers { rest } => (ConfigResource::ClusterDefault, rest),
            Self::Group { group, rest } => (ConfigResource::Group(group), rest),
        }
    }
}
