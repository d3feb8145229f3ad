//! The groups, queues and deliveries that read topics, with their lag, from their coordinators.

use std::cmp::Reverse;
use std::collections::HashMap;

use maud::{Html, html};
use weir_admin::groups::omitted;
use weir_client::host::DELIVERY_GROUP_PREFIX;

use crate::pages::deliveries;
use crate::pages::groups::{cells, lookup};
use crate::ui::{Column, Command, Listing, Tone, parts};
use crate::visit::Visit;

/// A group in one topic.
pub(super) struct Reader {
    name: String,
    is_queue: bool,
    members: usize,
    pub(super) lag: Option<u64>,
    age_ms: Option<u64>,
    /// Whether the lag leaves out a partition.
    pub(super) is_lower_bound: bool,
}

/// The readers of each topic, the one with the greatest lag first.
#[derive(Default)]
pub(super) struct Readers(HashMap<String, Vec<Reader>>);

impl Readers {
    /// `None` asks for all topics.
    pub(super) async fn ask(visit: &Visit, topics: Option<Vec<String>>) -> Self {
        let groups = visit.optional("groups", lookup::all(visit, topics).await);
        let mut by_topic = HashMap::<_, Vec<_>>::new();
        // A delivery to a topic has a second group, for the receipts of its transactions.
        let holds_receipts = |name: &str| name.starts_with(DELIVERY_GROUP_PREFIX) && name.contains('/');
        for group in groups.unwrap_or_default().into_iter().filter(|group| !holds_receipts(&group.name)) {
            let (is_queue, members) = (group.is_queue(), group.members);
            for read in group.topics {
                let (name, lag, age_ms) = (group.name.clone(), read.records, read.age_ms);
                let is_lower_bound = omitted::in_topic(&read);
                by_topic.entry(read.topic).or_default().push(Reader {
                    name,
                    is_queue,
                    members,
                    lag,
                    age_ms,
                    is_lower_bound,
                });
            }
        }
        by_topic.values_mut().for_each(|readers| readers.sort_by_cached_key(|it| (Reverse(it.lag), it.name.clone())));
        Self(by_topic)
    }

    pub(super) fn of(&self, topic: &str) -> &[Reader] {
        self.0.get(topic).map_or(&[], Vec::as_slice)
    }
}

impl Reader {
    pub(super) fn link(&self, visit: &Visit) -> Html {
        match self.name.strip_prefix(DELIVERY_GROUP_PREFIX) {
            Some(delivery) => parts::named(visit.link("deliveries"), delivery),
            None => parts::named(visit.link(if self.is_queue { "queues" } else { "groups" }), &self.name),
        }
    }

    fn badge(&self) -> Option<Html> {
        let of_delivery = self.name.starts_with(DELIVERY_GROUP_PREFIX).then_some("delivery");
        of_delivery.or(self.is_queue.then_some("queue")).map(|kind| parts::badge(Tone::Plain, kind))
    }
}

/// The groups of the path's topic.
pub(super) async fn section(visit: &Visit) -> Html {
    let topic = visit.name("topic");
    let readers = Readers::ask(visit, Some(vec![topic.to_owned()])).await;
    let name = |it: &Reader| html! { (it.link(visit)) @if let Some(badge) = it.badge() { " " (badge) } };
    let age = |it: &Reader| cells::bounded_span(it.age_ms, it.is_lower_bound);
    let listing = Listing::new(visit, "groups", readers.of(topic))
        .column(Column::text("Group", name).sorted_by(|it| it.name.clone()))
        .column(Column::number("Members", |it: &Reader| it.members))
        .column(
            Column::number("Lag", |it: &Reader| cells::bounded_count(it.lag, it.is_lower_bound)).sorted_by(|it| it.lag),
        )
        .column(Column::number("Time lag", age).sorted_by(|it| it.age_ms))
        .empty(parts::empty(
            "No readers to show",
            "A group that you may describe appears here once it subscribes or commits. A consumer that assigns its \
             own partitions and never commits does not.",
            Command::new("consume").word(topic).option("group", "my-group"),
        ));
    let form = visit.link("new-delivery").with("topic", topic);
    let deliver = html! { @if deliveries::can_change(visit) { a.button.small href=(form) { "Create a delivery" } } };
    parts::section_with("Groups", deliver, listing)
}
