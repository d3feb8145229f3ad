//! Weir's own API about the last hours of this broker ([`weir_private::history`]). It is answered from memory.

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_private::Outcome;
use weir_private::history::{History, HistoryQuestion, Subject};

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(question) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Ready(call.answer::<HistoryQuestion>(answer(&call, &question)))
}

fn answer(call: &PrivateCall, question: &HistoryQuestion) -> Outcome<HistoryQuestion> {
    match &question.subject {
        Some(Subject::Broker) => call.authorise(Operation::Describe)?,
        Some(Subject::Topic(name)) => call.authorise_on(Operation::Describe, Resource::Topic(name))?,
        Some(Subject::Group(id)) => call.authorise_on(Operation::Describe, Resource::Group(id))?,
        Some(Subject::Topics) | None => {}
    }
    let sees_topic = |name: &str| call.allows(Operation::Describe, Resource::Topic(name));
    let ledger = call.broker.console.history.read();
    let sees_group =
        |id: &str| call.allows(Operation::Describe, Resource::Group(id)) && ledger.may_show(id, sees_topic);
    let samples = |period_ms| match (&question.subject, &question.delivery) {
        (Some(subject), _) => ledger.samples(subject, period_ms, sees_topic),
        (None, Some(delivery)) => ledger.delivery_samples(delivery, period_ms, sees_topic),
        (None, None) => Vec::new(),
    };
    let period_ms = question.intervals.saturating_mul(ledger.interval_ms());
    let divided = question.subject.as_ref().filter(|_| question.with_partitions);
    Ok(History {
        interval_ms: ledger.interval_ms(),
        present: samples(0).pop(),
        samples: samples(period_ms),
        topics: largest(ledger.busy_topics(), question.max_topics, |it| it.bytes_in + it.bytes_out, sees_topic),
        groups: largest(ledger.lagging_groups(), question.max_groups, |it| it.seconds, sees_group),
        is_withheld: matches!(&question.subject, Some(Subject::Group(id)) if !ledger.may_show(id, sees_topic)),
        partitions: divided.map_or_else(Vec::new, |it| ledger.partitions(it, period_ms, sees_topic)),
    })
}

/// The `most` largest subjects that the client may see.
fn largest<'a, T>(
    all: impl Iterator<Item = (&'a str, T)>,
    most: usize,
    size: fn(&T) -> f64,
    may_see: impl Fn(&str) -> bool,
) -> Vec<(String, T)> {
    if most == 0 {
        return Vec::new();
    }
    let mut all = Vec::from_iter(all);
    let order =
        |one: &(&str, T), other: &(&str, T)| size(&other.1).total_cmp(&size(&one.1)).then_with(|| one.0.cmp(other.0));
    // The others need no order, unless one of the largest is hidden.
    if all.len() > most && all.select_nth_unstable_by(most, order).0.iter().all(|(name, _)| may_see(name)) {
        all.truncate(most);
    }
    all.sort_unstable_by(order);
    all.into_iter().filter(|(name, _)| may_see(name)).take(most).map(|(name, it)| (name.to_owned(), it)).collect()
}
