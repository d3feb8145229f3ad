//! HandOver: asks a broker to take a step of a hand-over with its replicas.
//!
//! ```text
//! request   int8 step   int32 count, count x { 16 bytes topic id, int32 partition, int32 leader epoch, int8 fate }
//! answer    bool        whether all replicas finished the step within its limit
//! ```

use bytes::{BufMut, Bytes, BytesMut};
use weir_controller::hand_over::{Fate, Notice, Step};
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};

use super::wire::{get_bool, get_count, get_i8, get_i32, get_uuid, put_bool, put_count, put_uuid};
use super::{Rpc, RpcDecodeError};
use crate::disk::entry_batch::EntryError;
use crate::peers::transport::PeerRpcKind;

/// The number of a step, and of a fate, is its place here.
const STEPS: [Step; 4] = [Step::Finish, Step::Drain, Step::Release, Step::Resume];
const FATES: [Fate; 3] = [Fate::Stays, Fate::StandsIn, Fate::Leaves];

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
            out.put_i8(notice.fate as i8);
        }
        Ok(())
    }

    fn decode(input: &mut Bytes) -> Result<Self, RpcDecodeError> {
        let step = get_one_of(input, "step", &STEPS)?;
        let mut notices = Vec::new();
        for _ in 0..get_count(input)? {
            notices.push(Notice {
                topic_id: get_uuid(input)?,
                partition: PartitionIndex(get_i32(input)?),
                leader_epoch: LeaderEpoch(get_i32(input)?),
                fate: get_one_of(input, "fate", &FATES)?,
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

fn get_one_of<T: Copy>(input: &mut Bytes, name: &'static str, values: &[T]) -> Result<T, RpcDecodeError> {
    let number = get_i8(input)?;
    let value = usize::try_from(number).ok().and_then(|at| values.get(at));
    value.copied().ok_or(RpcDecodeError::UnknownValue(name, number.into()))
}
