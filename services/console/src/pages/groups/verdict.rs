//! Shows the verdict on a group, with links, and with the details that only its own page asks for. They never change the verdict.

use maud::{Html, html};
use weir_admin::groups::verdict::{GroupVerdict, Level, Place};
use weir_client::TransactionDescription;
use weir_private::groups::{Group, LONG_MS, PartitionLag};
use weir_private::rebalances::Timeline;

use super::cells::{self, short_id};
use super::home;
use super::overview::Row;
use crate::link::Link;
use crate::ui::{Tone, figures, parts, text};
use crate::visit::Visit;

/// A group is restless with so many rebalances in so long.
const RESTLESS: (usize, i64) = (6, 600_000);

pub(super) struct Details<'a> {
    pub(super) group: &'a Group,
    pub(super) rows: &'a [Row<'a>],
    pub(super) timeline: &'a Timeline,
    /// The transaction at whose first record the group stands.
    pub(super) holder: Option<&'a TransactionDescription>,
    pub(super) now_ms: i64,
}

impl Details<'_> {
    pub(super) fn render(&self, visit: &Visit) -> Html {
        let rebalances = html! { a href=(home(visit, self.group).join("rebalances")) { "See the rebalances" } };
        html! {
            @if let Some(verdict) = GroupVerdict::of(self.group) {
                @let tone = cells::tone(verdict.level);
                @if verdict.level == Level::Rebalancing {
                    (parts::notice(tone, &self.rebalancing(), &rebalances))
                } @else {
                    (parts::notice(tone, &verdict.reason, self.next_step(visit, verdict.place.as_ref())))
                }
            }
            @if let Some((tone, id, sentence)) = self.held_up() {
                (parts::notice(tone, &sentence, html! { a href=(visit.link("transactions").join(id)) { "See the transaction" } }))
            }
            @if let Some(sentence) = self.beyond_the_end() { (parts::notice(Tone::Warning, &sentence, "")) }
            @if let Some(sentence) = self.restless() { (parts::notice(Tone::Warning, &sentence, &rebalances)) }
        }
    }

    /// The member that reads the partition of a verdict, and the link to its next record.
    fn next_step(&self, visit: &Visit, place: Option<&Place>) -> Html {
        let Some(place) = place else { return html! {} };
        let row = self.rows.iter().find(|row| row.topic == place.topic && row.partition == place.partition);
        html! {
            p {
                @if let Some(reader) = row.and_then(|row| row.reader) {
                    "Read by " (text::name(&cells::member_name(reader))) " on " (text::name(&reader.host)) ". "
                }
                a href=(next_record(visit, place)) {
                    @if place.offset.is_some() { "See its next record" } @else { "See the records" }
                }
            }
        }
    }

    fn rebalancing(&self) -> String {
        let step = match self.group.state.as_str() {
            "PreparingRebalance" => "join again, which a consumer does at its next poll",
            "CompletingRebalance" => "send the assignment",
            _ => "follow the new assignment",
        };
        let running = self.timeline.rebalances.first().filter(|it| it.took_ms.is_none());
        let since = running.map(|it| format!(" for {}", figures::span(self.age_ms(it.began_ms)))).unwrap_or_default();
        let awaited = self.timeline.awaited.as_deref().map(|id| format!(" It waits for {} to {step}.", short_id(id)));
        format!("The group has been rebalancing{since}.{}", awaited.unwrap_or_default())
    }

    fn beyond_the_end(&self) -> Option<String> {
        self.rows.iter().find_map(|row| {
            let PartitionLag { offset, end, .. } = row.lag?;
            let is_beyond = self.group.topics.iter().any(|it| it.topic == row.topic && it.beyond_end == Some(row.partition));
            let end = end.filter(|_| is_beyond)?;
            Some(format!(
                "The group is at offset {offset} in {}-{}, which ends at {end}. A consumer that starts there follows auto.offset.reset.",
                row.topic, row.partition
            ))
        })
    }

    fn held_up(&self) -> Option<(Tone, &str, String)> {
        let holder = self.holder.filter(|_| self.group.members > 0)?;
        let id = holder.id.as_str();
        let open_ms = self.age_ms(holder.started_ms?);
        let sentence = format!(
            "The group waits for the transaction {id}, which has been open for {}, unless it reads \
             uncommitted records.",
            figures::span(open_ms)
        );
        Some((if open_ms < LONG_MS as i64 { Tone::Plain } else { Tone::Warning }, id, sentence))
    }

    fn restless(&self) -> Option<String> {
        let (most, within_ms) = RESTLESS;
        let count = self.timeline.rebalances.iter().filter(|it| self.age_ms(it.began_ms) < within_ms).count();
        // The coordinator keeps only the last ones.
        let bound = if count == self.timeline.rebalances.len() { "at least " } else { "" };
        let sentence =
            format!("The group loses time to rebalances: {bound}{count} in the last {}.", figures::span(within_ms));
        (count >= most).then_some(sentence)
    }

    fn age_ms(&self, time_ms: i64) -> i64 {
        self.now_ms.saturating_sub(time_ms)
    }
}

/// The committed offset may be that of a transaction marker, or of a record that compaction has removed. So the link asks for
/// the record that follows the offset before it.
fn next_record(visit: &Visit, Place { topic, partition, offset }: &Place) -> Link {
    match offset {
        Some(offset) if *offset > 0 => visit.record_link(topic, *partition, offset - 1).with("go", "newer"),
        Some(_) => visit.record_link(topic, *partition, 0).with("go", "first"),
        None => visit.link("topics").join(topic).join("records").with("partition", *partition),
    }
}

#[cfg(test)]
mod tests {
    use weir_private::rebalances::Rebalance;

    use super::*;

    #[test]
    fn a_rebalance_names_the_member_that_it_waits_for_and_many_are_a_cause_of_their_own() {
        let awaited = Some("app-8f14e45f-ceea-467f-a0e6-6c1b3f1d2a77".to_owned());
        let timeline = &Timeline { rebalances: vec![Rebalance::default(); 6], awaited, last_commit_ms: None };
        let group = &Group { state: "PreparingRebalance".to_owned(), ..Group::default() };
        let details = Details { group, rows: &[], timeline, holder: None, now_ms: 300_000 };
        assert!(details.rebalancing().contains("for 5m. It waits for app-8f14e45f to join again"));
        assert!(details.restless().unwrap().contains("6 in the last 10m"));
    }
}
