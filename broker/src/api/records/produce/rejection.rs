//! Notes the batches that Produce has not appended among the last refusals. An error after the append is no refusal.

use weir_protocol::error_code::ErrorCode;

use super::Part;
use crate::api::call::Call;
use crate::partition::PartitionError;
use crate::security::refusals::{Fault, Wording};

/// Notes the error of a part. The request has given either the `name` or the `id` of its topic.
#[cold]
pub(super) fn note(call: &Call, name: &str, id: uuid::Uuid, part: &Part, error: &PartitionError) {
    if call.connection.state.session.is_node() {
        return;
    }
    let reason = match error.code {
        // A correct client gets these: after an election, between two transactions, or for a conditional append.
        ErrorCode::NotLeaderOrFollower | ErrorCode::ConcurrentTransactions | ErrorCode::OffsetOutOfRange => return,
        // An earlier attempt was appended.
        ErrorCode::DuplicateSequenceNumber | ErrorCode::NotEnoughReplicasAfterAppend => return,
        // These are already noted, with their ACL or their subject.
        ErrorCode::TopicAuthorizationFailed => return,
        ErrorCode::TransactionalIdAuthorizationFailed if part.partition.is_err() => return,
        ErrorCode::InvalidRecord if part.is_judged => return,
        ErrorCode::TransactionalIdAuthorizationFailed => "The batch is transactional, but has no transactional id",
        code => {
            let of_record = error.refused_records.first().map(|record| record.reason.as_str());
            of_record.or(error.message.as_deref()).unwrap_or(code.message())
        }
    };
    let topic = if id.is_nil() {
        name.to_owned()
    } else {
        call.image().topic(id).map_or_else(|| id.to_string(), |topic| topic.name.to_string())
    };
    call.access().note_refusal(Fault::Produce { topic: &topic, code: error.code, reason: Wording(reason) });
}
