//! The schedule of a round: a pure function of the seed and of the list of operations.

use std::fmt;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;

use crate::crossings::operations::Operation;

/// The time within which the operations of a round begin.
const SPAN: Duration = Duration::from_secs(12);

/// One start of an operation.
#[derive(Clone, Copy)]
pub(crate) struct Start {
    /// The time after the beginning of the round.
    pub(crate) at: Duration,
    pub(crate) operation: &'static Operation,
    /// The seed of the operation's own choices.
    pub(crate) seed: u64,
}

/// Draws a round, in which each operation starts as often as its row says.
pub(crate) fn draw(operations: &[&'static Operation], random: &mut StdRng) -> Vec<Start> {
    let all = operations.iter().flat_map(|operation| std::iter::repeat_n(*operation, operation.times));
    let start = |operation| Start { at: random.random_range(Duration::ZERO..SPAN), operation, seed: random.random() };
    let mut starts: Vec<Start> = all.map(start).collect();
    starts.sort_by_key(|start| start.at);
    starts
}

impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {:.2} s", self.operation.name, self.at.as_secs_f64())
    }
}
