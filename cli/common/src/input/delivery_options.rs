//! The options of every command that writes records: how batches are compressed, and when a record counts as written.

use clap::builder::PossibleValuesParser;
use clap::{Args, ValueEnum};
use weir_client::Acks;
use weir_protocol::compression::Codec;

/// How records are written.
#[derive(Clone, Debug, Args)]
pub struct DeliveryOptions {
    /// How batches are compressed.
    #[arg(long, short = 'z', default_value = "none",
          value_parser = PossibleValuesParser::new(Codec::ALL.map(Codec::name)))]
    compression: String,
    /// Which replicas must have a record before it counts as written: none, the leader, or all in sync.
    #[arg(long, value_enum, default_value = "all")]
    acks: AcksText,
}

/// `acks` as Kafka writes it.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum AcksText {
    /// None: the broker does not answer.
    #[value(name = "0")]
    None,
    /// The leader.
    #[value(name = "1")]
    Leader,
    /// Every replica in sync.
    #[value(name = "all", alias = "-1")]
    All,
}

impl DeliveryOptions {
    pub fn codec(&self) -> Codec {
        Codec::ALL.into_iter().find(|codec| codec.name() == self.compression).unwrap_or(Codec::None)
    }

    pub fn acks(&self) -> Acks {
        match self.acks {
            AcksText::None => Acks::None,
            AcksText::Leader => Acks::Leader,
            AcksText::All => Acks::All,
        }
    }
}
