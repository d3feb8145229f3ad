//! The options of commands that move replicas.

use clap::Args;
use weir_admin::moves::throttle::parse_rate;

/// How replicas are moved.
#[derive(Clone, Copy, Debug, Args)]
pub struct MoveOptions {
    /// Partitions that move at a time.
    #[arg(long, default_value_t = 10, value_name = "PARTITIONS", value_parser = clap::value_parser!(u16).range(1..=1000))]
    pub at_a_time: u16,
    /// The bytes per second that every broker may send, and may fetch, for the moves, such as 50MiB (KIP-73); no limit by
    /// default.
    #[arg(long, value_name = "BYTES", value_parser = parse_rate)]
    pub throttle: Option<u64>,
}
