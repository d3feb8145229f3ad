//! Transactions in the simulated world. The coordinator's partition holds the records of `__transaction_state`, and its
//! leader runs the broker's own [`TransactionCoordinator`](weir_coordinator::transaction::TransactionCoordinator), shell and
//! shard. The leader of each other partition has a real log, which checks producers and admits their transactions.
//!
//! Simulated are the threads around the coordinator (`coordinator`), the delivery of markers (`finisher`), a leader's part
//! of Produce and WriteTxnMarkers (`leader`), and the clients (`producer`). `rules` checks the committed logs, and the
//! answers against them.
//!
//! Requests are lost, late, repeated and overtaken, with the exceptions in [`World::is_spared`](crate::world::World::is_spared).

mod coordinator;
mod finisher;
mod in_world;
mod leader;
pub(crate) mod ledger;
pub(crate) mod node;
pub(crate) mod producer;
mod real_log;
pub(crate) mod rules;
pub(crate) mod wire;

/// The transactional ids. Producers of the first speak version 1, those of the second version 2, and those of the third
/// either.
const IDS: [&str; 3] = ["one", "two", "either"];
/// The timeout of every transaction.
const TIMEOUT_MS: i32 = 1_500;
