//! The requests of partitions' leaders for the state of share partitions.
//!
//! A state has one owner at a time, which is the core that opened it last. A reset leaves it without one. So the core that
//! opens a state gets every write that was ever confirmed, and no write is confirmed that it did not get.
//!
//! A write has only the changed pages, so it is taken only on top of the write that it builds on. On any other state, such
//! as one that an unclean election has set back, its end would cover records that no page has.

use weir_protocol::error_code::ErrorCode;

use super::{Effects, GroupCoordinatorShard};
use crate::group::record::{ShareHead, ShareStateRecord, TopicIdPartition};
use crate::group::state::share_states::record_of;
use crate::share::{State, StateRequest};

impl GroupCoordinatorShard {
    /// Handles a request. The answer to a write has no pages.
    pub fn share_state(
        &self,
        group_id: &str,
        partition: TopicIdPartition,
        request: &StateRequest,
        effects: &mut Effects,
    ) -> Result<State, ErrorCode> {
        let found = self.durable.share_states().get(group_id, partition);
        let (group, stored, head) =
            found.and_then(|(group, it)| Some((group, it, it.head?))).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let mut emit = |record| effects.records.push(record_of(group, partition, record));
        match request {
            StateRequest::Open { leader_epoch, .. } if *leader_epoch < head.leader_epoch => {
                Err(ErrorCode::FencedLeaderEpoch)
            }
            &StateRequest::Open { owner, leader_epoch } => {
                let sequence = if owner == head.owner { head.sequence } else { head.next_base() };
                if owner != head.owner {
                    emit(ShareStateRecord::Head(Some(ShareHead { leader_epoch, owner, sequence, ..head })));
                }
                Ok(State { base: sequence, progress: head.progress, pages: stored.pages().collect() })
            }
            &StateRequest::Write { owner, sequence, ref changes } => {
                let (is_repeated, progress) = (sequence == head.sequence, changes.progress);
                if owner != head.owner || !is_repeated && changes.base != head.sequence {
                    return Err(ErrorCode::FencedStateEpoch);
                }
                if !is_repeated {
                    stored.page_records(&changes.pages).into_iter().for_each(&mut emit);
                    // The head comes last. If the log keeps only the pages, the end covers no record that they lack.
                    emit(ShareStateRecord::Head(Some(ShareHead { sequence, progress, ..head })));
                }
                Ok(State { base: sequence, progress, pages: Vec::new() })
            }
        }
    }
}
