//! The requests about transactions, and their answers.

use weir_coordinator::transaction::TransactionVersion;
use weir_coordinator::{Marker, Producer};
use weir_protocol::error_code::ErrorCode;

use crate::message::{Address, Message};

/// The producer's id and epoch from then on, if the request gives it any.
pub(crate) type Answer = Result<Option<Producer>, ErrorCode>;

/// A request on its way, and on its way back with the answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub(crate) from: Address,
    /// A number that only the repetitions of this request share.
    pub(crate) number: u64,
    /// The place of the transactional id in [`IDS`](super::IDS).
    pub(crate) id: usize,
    pub(crate) request: Request,
}

/// A request. The numbers of instances, transactions and decisions are for the rules alone.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Request {
    Init {
        instance: u64,
        current: Option<Producer>,
    },
    /// Sent by a producer of version 1, and by a leader for a producer of version 2.
    Add {
        producer: Producer,
        partition: usize,
        version: TransactionVersion,
    },
    /// Sent by a leader for a producer of version 1.
    Verify {
        producer: Producer,
        partition: usize,
    },
    End {
        instance: u64,
        transaction: u64,
        producer: Producer,
        committed: bool,
        version: TransactionVersion,
    },
    Produce {
        partition: usize,
        write: Write,
        version: TransactionVersion,
    },
    /// `decision` is the number of the record that has decided the transaction.
    Marker {
        partition: usize,
        marker: Marker,
        decision: u64,
    },
}

/// A batch of one record.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Write {
    pub(crate) transaction: u64,
    pub(crate) producer: Producer,
    pub(crate) sequence: i32,
}

impl Call {
    /// The partition whose leader answers it.
    pub(crate) fn partition(&self) -> usize {
        match self.request {
            Request::Produce { partition, .. } | Request::Marker { partition, .. } => partition,
            _ => crate::topics::COORDINATOR_PARTITION,
        }
    }

    pub(super) fn answered(self, answer: Answer) -> (Address, Message) {
        (self.from, Message::TransactionAnswered { call: self, answer })
    }
}
