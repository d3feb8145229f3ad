//! The part of Produce that transactions add: the coordinator must know of a partition before records lie in it.

use weir_coordinator::Producer;
use weir_coordinator::transaction::TransactionVersion;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::StrBytes;
use weir_protocol::records::batch::BatchHeader;

use super::produce::{Part, Topic};
use crate::api::call::Call;
use crate::coordinators::transactions::{Enlistment, refuse_if_marker_is_missed};
use crate::net::Frame;
use crate::partition::PartitionError;

/// First version whose clients know TRANSACTION_ABORTABLE.
const FIRST_WITH_ABORTABLE: i16 = 11;
/// First version whose clients send no AddPartitionsToTxn.
pub(in crate::api) const FIRST_OF_VERSION_2: i16 = 12;

/// Gives each transactional batch its admission, or refuses its partition. Returns the question for the coordinator, if
/// there is one.
pub(super) fn admit(call: &Call, id: &StrBytes, topics: &mut [Topic], frame: &Frame) -> Option<Enlistment> {
    let version = TransactionVersion::of_request(call.version(), FIRST_OF_VERSION_2);
    let mut enlistment: Option<Enlistment> = None;
    for part in topics.iter_mut().flat_map(|topic| &mut topic.parts) {
        let (Ok(partition), Some(producer)) = (&part.partition, transactional_producer(part, frame.as_slice())) else {
            continue;
        };
        let enlistment = enlistment.get_or_insert_with(|| Enlistment::new(id.clone(), producer, version));
        let admission = if enlistment.producer() == producer {
            refuse_if_marker_is_missed(&call.image(), partition, producer.id)
                .map_err(|error| partition.refuse(error))
                .and_then(|()| enlistment.admit(partition))
        } else {
            Err(PartitionError::new(
                ErrorCode::InvalidProducerIdMapping,
                "Transactional records contained more than one producer ID",
            ))
        };
        match admission {
            Ok(admission) => part.admission = Some(admission),
            Err(error) => part.partition = Err(error),
        }
    }
    enlistment.filter(Enlistment::is_needed)
}

pub(in crate::api) fn transactional_producer(part: &Part, frame: &[u8]) -> Option<Producer> {
    header(part, frame).filter(BatchHeader::is_transactional).map(|it| Producer::new(it.producer_id, it.producer_epoch))
}

fn header(part: &Part, frame: &[u8]) -> Option<BatchHeader> {
    BatchHeader::parse(frame.get(part.records.clone()?)?).ok()
}

/// Asks the coordinator, and refuses the partitions that it does not confirm.
pub(super) async fn confirm(call: &Call, enlistment: Enlistment, topics: &mut [Topic], frame: &Frame) {
    let Err((refused, code)) = enlistment.confirm(&call.node.transactions).await else { return };
    for part in topics.iter_mut().flat_map(|topic| &mut topic.parts) {
        if let Ok(partition) = &part.partition
            && refused.contains(&partition.topic().name, partition.index())
        {
            let error = refusal(call.version(), code);
            if let Some(header) = header(part, frame.as_slice()).filter(|_| error.code.is_retriable()) {
                partition.note_unconfirmed(&header);
            }
            part.partition = Err(error);
        }
    }
}

/// The error as Kafka words it for a client of this version.
fn refusal(version: i16, code: ErrorCode) -> PartitionError {
    match code {
        ErrorCode::TransactionAbortable if version < FIRST_WITH_ABORTABLE => {
            PartitionError::new(ErrorCode::InvalidTxnState, "Partition was not added to the transaction")
        }
        ErrorCode::ConcurrentTransactions if version >= FIRST_OF_VERSION_2 => code.into(),
        // Every client retries after this code.
        ErrorCode::ConcurrentTransactions | ErrorCode::CoordinatorNotAvailable => PartitionError::new(
            ErrorCode::NotEnoughReplicas,
            format!("Unable to verify the partition has been added to the transaction. Underlying error: {code}"),
        ),
        other => other.into(),
    }
}
