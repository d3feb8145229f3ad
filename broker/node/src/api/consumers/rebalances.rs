//! Weir's own API about the last rebalances of a group ([`weir_private::rebalances`]).
//!
//! A topic that the client may not describe is left out. So are the members' own reasons then, which may name topics.

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_coordinator::group;
use weir_private::Outcome;
use weir_private::rebalances::{Cause, Rebalance, Rebalances, Shift, Timeline};

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(question) = call.question::<Rebalances>() else { return refuse_private(&call.connection) };
    Dispatch::Ready(call.answer::<Rebalances>(timeline(&call, &question.group)))
}

fn timeline(call: &PrivateCall, group: &str) -> Outcome<Rebalances> {
    call.authorise_on(Operation::Describe, Resource::Group(group))?;
    let mut history = call.broker.groups.history(group)?;
    let is_visible = |topic: &str| call.allows(Operation::Describe, Resource::Topic(topic));
    let mut sees_all = history.summary.topics.iter().all(|topic| is_visible(topic));
    for rebalance in &mut history.rebalances {
        let hidden = rebalance.shifts.listed.extract_if(.., |shift| !shift.is_task && !is_visible(&shift.source));
        sees_all &= hidden.count() == 0;
    }
    Ok(Timeline {
        rebalances: history.rebalances.into_iter().map(|rebalance| told(rebalance, sees_all)).collect(),
        awaited: history.awaited,
        last_commit_ms: history.last_commit_ms,
    })
}

fn told(rebalance: group::Rebalance, with_reasons: bool) -> Rebalance {
    let cause = |it: group::NotedCause| Cause {
        member: it.member.map(String::from),
        event: it.event.to_owned(),
        reason: it.reason.filter(|_| with_reasons).map(String::from),
    };
    let shift = |it: group::Shift| Shift {
        member: it.member.into(),
        is_gain: it.is_gain,
        source: it.source.into(),
        is_task: it.is_task,
        partitions: it.partitions.into(),
        count: it.count,
    };
    Rebalance {
        began_ms: rebalance.began.wall_ms,
        took_ms: rebalance.took_ms,
        causes: rebalance.causes.into_iter().map(cause).collect(),
        more_causes: rebalance.more_causes,
        shifts: rebalance.shifts.listed.into_iter().map(shift).collect(),
        more_shifts: rebalance.shifts.more,
    }
}
