//! HandOver: asks a broker to take a step of a hand-over with its replicas.
//!
//! ```text
//! request   int8 step   int32 count, count x { 16 bytes topic id, int32 partition, int32 leader epoch }
//! answer    bool        whether all replicas finished the step within its limit
//! ```

use bytes::{BufMut, Bytes, BytesMut};
use weir_controller::hand_over::{Notice, Step};
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};

use super::wire::{get_bool, get_count, get_i8, get_i32, get_uuid, put_bool, put_count, put_uuid};
use super::{Rpc, RpcDecodeError};
use crate::disk::entry_batch::EntryError;
use crate::peers::transport::PeerRpcKind;

/// The number of a step is its place here.
const STEPS: [Step; 5] = [Step::Finish, Step::Drain, Step::Resume, Step::Settle, Step::End];

#[derive(Debug, PartialEq)]
pub(crate) struct HandOver {
    pub(crate) step: Step,
    pub(crate) notices: Vec<Notice>,
}

impl Rpc for HandOver {
    const KIND: PeerRpcKind = PeerRpcKind::HandOver;
    type Answer = bool;

    fn encode(&self, out: &mut BytesMut) -> Result<(), EntryError> {
        out.put_i8(self.step as i8);
        put_count(out, self.notices.len());
        for notice in &self.notices {
            put_uuid(out, &notice.topic_id);
            out.put_i32(notice.partition.get());
            out.put_i32(notice.leader_epoch.get());
        }
        Ok(())
    }

    fn decode(input: &mut Bytes) -> Result<Self, RpcDecodeError> {
        let number = get_i8(input)?;
        let step = usize::try_from(number).ok().and_then(|at| STEPS.get(at));
        let step = *step.ok_or(RpcDecodeError::UnknownValue("step", number.into()))?;
        let mut notices = Vec::new();
        for _ in 0..get_count(input)? {
            notices.push(Notice {
                topic_id: get_uuid(input)?,
                partition: PartitionIndex(get_i32(input)?),
                leader_epoch: LeaderEpoch(get_i32(input)?),
            });
        }
        Ok(Self { step, notices })
    }

    fn encode_answer(is_done: &bool, out: &mut BytesMut) {
        put_bool(out, *is_done);
    }

    fn decode_answer(input: &mut Bytes) -> Result<bool, RpcDecodeError> {
        get_bool(input)
    }
}
