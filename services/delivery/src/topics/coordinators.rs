//! A delivery's requests to the transaction and group coordinators. Each may be repeated.

use std::collections::BTreeMap;
use std::fmt::Display;

use weir_admin::failure::reason;
use weir_client::{Client, ClientError, GroupTopic, NotedOffsets, TRANSACTION_TIMEOUT_MS, Transaction};
use weir_protocol::error_code::ErrorCode;

use super::client_with;
use crate::halt::Halt;
use crate::job::{Definition, Job};

/// The group whose offsets carry the receipts. It has no members.
pub(crate) fn receipt_group(definition: &Definition) -> String {
    format!("{}/{}", definition.group(), definition.id)
}

pub(super) struct Coordinators<'a> {
    definition: &'a Definition,
    client: Client,
    group: String,
}

impl<'a> Coordinators<'a> {
    pub(super) fn new(job: &'a Job) -> Self {
        let client = client_with(job.node.host.own_client());
        Self { definition: &job.definition, client, group: receipt_group(&job.definition) }
    }

    /// Takes the id from any earlier producer. At the return, that producer's last transaction has all its markers.
    pub(super) async fn init(&self, id: &str) -> Result<Transaction, Halt> {
        Transaction::init(&self.client, id).await.map_err(halt)
    }

    /// Adds offsets of the source topic to the transaction. The first carries `receipt`.
    pub(super) async fn add_receipt(
        &self,
        transaction: &Transaction,
        offsets: &BTreeMap<i32, i64>,
        receipt: &str,
    ) -> Result<(), Halt> {
        let mut noted = NotedOffsets::new();
        for (&partition, &offset) in offsets {
            noted.insert(partition, (offset, if noted.is_empty() { receipt } else { "" }.to_owned()));
        }
        transaction.add_offsets(&self.client, self.receipts(), &noted).await.map_err(halt)
    }

    /// Returns the next transaction. After an error the outcome is unknown.
    pub(super) async fn commit(&self, transaction: &Transaction) -> Result<Transaction, Halt> {
        transaction.commit(&self.client).await.map_err(halt)
    }

    /// Returns the metadata of a partition's offset, once no transaction is about to change it. `None` without an offset.
    pub(super) async fn receipt(&self, partition: i32) -> Result<Option<String>, Halt> {
        let mut offsets = self.receipts().offsets(&self.client, vec![partition], true).await.map_err(halt)?;
        Ok(offsets.remove(&partition).map(|(_, receipt)| receipt))
    }

    fn receipts(&self) -> GroupTopic<'_> {
        GroupTopic { group: &self.group, topic: &self.definition.topic, topic_id: self.definition.topic_id }
    }
}

fn halt(error: ClientError) -> Halt {
    failed(reason(&error), error.code())
}

/// The halt after a failed request of a transaction.
pub(super) fn failed(cause: impl Display, code: Option<ErrorCode>) -> Halt {
    let next = match code {
        Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch | ErrorCode::InvalidTxnState) => {
            "wait a moment: it was aborted by another node, an operator or its timeout".to_owned()
        }
        Some(ErrorCode::InvalidTransactionTimeout) => {
            format!("raise transaction.max.timeout.ms to {TRANSACTION_TIMEOUT_MS}")
        }
        _ => "see `weir health`".to_owned(),
    };
    Halt::wait(format_args!("a transaction has failed ({cause})"), next)
}
