//! The states of a classic group (Kafka's `ClassicGroupState`).
//!
//! ```text
//!            first member joins             all joined, or time is up
//!   Empty ───────────────────► PreparingRebalance ──────────────────► CompletingRebalance
//!     ▲                          │    ▲    ▲  ▲                              │   │
//!     └── everyone is gone ──────┘    │    └──┼── join, leave, silence ──────┘   │ leader's SyncGroup
//!                                     │       └──────────── Stable ◄─────────────┘
//!                                     └── join, leave, silence ─┘
//! ```
//!
//! Kafka's fifth state, Dead, is a group that does not exist here; it appears only in answers.

/// The state of a classic group.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ClassicState {
    /// No members.
    Empty,
    /// Members are asked to (re)join.
    PreparingRebalance,
    /// Members have joined and wait for the leader's assignment.
    CompletingRebalance,
    /// Every member can have its assignment.
    Stable,
}

impl ClassicState {
    /// The state that DescribeGroups and ListGroups show for a group that does not exist.
    pub const DEAD: &'static str = "Dead";

    /// Kafka's name.
    pub fn name(self) -> &'static str {
        match self {
            ClassicState::Empty => "Empty",
            ClassicState::PreparingRebalance => "PreparingRebalance",
            ClassicState::CompletingRebalance => "CompletingRebalance",
            ClassicState::Stable => "Stable",
        }
    }

    /// Whether the diagram above has an arrow from this state to `next`.
    pub(crate) fn leads_to(self, next: ClassicState) -> bool {
        use ClassicState::{CompletingRebalance, Empty, PreparingRebalance, Stable};
        matches!(
            (self, next),
            (Empty | CompletingRebalance | Stable, PreparingRebalance)
                | (PreparingRebalance, CompletingRebalance | Empty)
                | (CompletingRebalance, Stable)
        )
    }
}
