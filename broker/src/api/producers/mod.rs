//! The APIs of producer ids and transactions.

pub(super) mod describe_producers;
pub(super) mod describe_transactions;
pub(super) mod init_producer_id;
pub(super) mod transactions;
pub(super) mod txn_offset_commit;
pub(super) mod write_txn_markers;
