//! The rules of a group of the consumer protocol, by its committed records alone.
//!
//! | rule | broken when |
//! |---|---|
//! | one holder | the log gives a partition to a member while another has it, or has not reported that it gave it up |
//! | epochs go on | the log has an epoch of the group twice, or a smaller one, and the group was not deleted between |
//! | assignments are committed | a member is told an epoch or partitions that the committed log never had for it |

use std::collections::{BTreeMap, BTreeSet};

use weir_coordinator::group::{ConsumerRecord, MemberId, Partitions};
use weir_protocol::messages::ConsumerGroupHeartbeatResponse;

use super::rules::Rule;
use super::wire::indexes;

/// A broken rule, and how it was broken.
pub(super) type Breach = (Rule, String);

/// The committed state of the one consumer group.
#[derive(Default)]
pub(super) struct ConsumerRules {
    epoch: i32,
    held: BTreeMap<MemberId, Partitions>,
    /// Every assignment so far, by member and epoch.
    assignments: BTreeMap<(String, i32), BTreeSet<Vec<i32>>>,
}

impl ConsumerRules {
    /// Takes the next committed record.
    pub(super) fn take(&mut self, record: &ConsumerRecord) -> Result<(), Breach> {
        match record {
            ConsumerRecord::GroupEpoch(next) => {
                let before = std::mem::replace(&mut self.epoch, next.as_ref().map_or(0, |next| next.epoch));
                if next.is_some() && self.epoch <= before {
                    return Err((Rule::EpochsGoOn, format!("epoch {} follows {before}", self.epoch)));
                }
            }
            ConsumerRecord::Current(member, current) => {
                self.held.remove(member);
                let Some(current) = current else { return Ok(()) };
                let assigned = current.assigned.keys().map(|partition| partition.index).collect();
                self.assignments.entry((member.to_string(), current.epoch)).or_default().insert(assigned);
                let held: Partitions = current.held().collect();
                if let Some((other, _)) = self.held.iter().find(|(_, others)| !others.is_disjoint(&held)) {
                    return Err((Rule::OneHolder, format!("{member} gets a partition of {other}")));
                }
                self.held.insert(member.clone(), held);
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks an answer without an error.
    pub(super) fn check(&self, response: &ConsumerGroupHeartbeatResponse) -> Result<(), Breach> {
        let (member, epoch) = (response.member_id.as_deref().unwrap_or_default(), response.member_epoch);
        let told = response.assignment.as_ref().map(indexes);
        let kept = self.assignments.get(&(member.to_owned(), epoch));
        if epoch < 0 || kept.is_some_and(|kept| told.as_ref().is_none_or(|told| kept.contains(told))) {
            Ok(())
        } else {
            Err((Rule::AssignmentsAreCommitted, format!("{member} is told {told:?} in epoch {epoch}")))
        }
    }
}
