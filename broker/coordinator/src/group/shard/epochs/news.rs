//! Tells the timeline about an operation on a group with epochs, once the operation has succeeded.

use std::collections::BTreeSet;

use weir_protocol::messages::StrBytes;

use super::Draft;
use crate::group::epochs::{EpochGroup, Kind};
use crate::group::ids::MemberId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{CurrentAssignment, MemberState};
use crate::group::timeline::{NotedCause, Shifts, Timeline};

/// The part of an operation that belongs into the timeline.
#[derive(Default)]
pub(crate) struct News {
    pub(crate) causes: Vec<RebalanceCause>,
    /// The words of a classic member (KIP-800).
    pub(crate) reason: Option<StrBytes>,
    shifts: Shifts,
    /// The last member that took a step, which the draft's group may lack, and the epoch in which it has its whole target.
    step: Option<(MemberId, Option<i32>)>,
}

impl News {
    pub(super) fn on_step<U>(&mut self, member_id: &MemberId, current: &CurrentAssignment<U>) {
        self.step = Some((member_id.clone(), (current.state == MemberState::Stable).then_some(current.epoch)));
    }
}

impl<K: Kind> Draft<K> {
    /// Notes the difference between a member's target and its next one.
    pub(super) fn note_target(&mut self, member_id: &str, new: Option<&BTreeSet<K::Unit>>) {
        let (member, none) = (self.member(member_id), BTreeSet::new());
        let (old, new) = (member.target.as_ref().unwrap_or(&none), new.unwrap_or(&none));
        let name = self.group.name_of(member_id).unwrap_or_else(|| member_id.to_owned());
        for (is_gain, units) in [(false, old.difference(new)), (true, new.difference(old))] {
            self.news.shifts.note(&name, is_gain, units.filter_map(|unit| K::named(unit, &self.image)));
        }
    }

    /// The group `before` the operation still has the members that have gone.
    pub(super) fn report_to(&mut self, timeline: &mut Timeline, before: Option<&EpochGroup<K>>) {
        let News { causes, reason, shifts, step } = std::mem::take(&mut self.news);
        for (member, event) in causes.iter().map(RebalanceCause::parts) {
            let name = member.and_then(|id| self.group.name_of(id).or_else(|| before?.name_of(id)));
            timeline.on_cause(self.now, &self.id, NotedCause::new(name.as_deref(), event, reason.as_deref()));
        }
        timeline.on_shifts(&self.id, shifts);
        let group = &self.group;
        let is_settled = !group.needs_target()
            && group.members().all(|(id, member)| match &step {
                Some((stepped, epoch)) if stepped == id => *epoch == Some(group.target_epoch().epoch),
                _ => group.is_reconciled(member),
            });
        if is_settled {
            timeline.on_settled(self.now, &self.id);
        }
    }
}
