//! The parts that the list of dead letters and the page of one share.

use maud::{Html, ToHtml, html};
use weir_admin::queues::dead_letters::MAX_TOPIC_BYTES;
use weir_admin::queues::letter::{Letter, Origin};
use weir_admin::queues::redrive::single::{LetterState, Place};
use weir_client::host::Resource;
use weir_delivery::api::letter::Keeper;
use weir_protocol::acl::Operation;

use crate::link::Link;
use crate::ui::{Tone, figures, parts, text};
use crate::visit::Visit;

/// The address of a letter's page.
pub(super) fn link(visit: &Visit, topic: &str, place: Place) -> Link {
    visit.link("topics").join(topic).join("dead-letters").join(place.partition).join(place.offset)
}

/// Whether the user is offered the forms that retry and discard.
pub(super) fn can_settle(visit: &Visit, keeper: Keeper<'_>) -> bool {
    match keeper {
        Keeper::Delivery(_) => visit.can_change(Operation::Alter, Resource::Cluster),
        Keeper::Bookmark(owner) => visit.can_change(Operation::Read, Resource::Group(&owner.bookmark_group())),
    }
}

pub(super) fn state(state: Option<LetterState>) -> Html {
    match state {
        None => html! {},
        Some(LetterState::Dead) => parts::badge(Tone::Warning, "Dead"),
        Some(LetterState::Retried) => parts::badge(Tone::Plain, "Retried"),
        Some(LetterState::Discarded) => parts::badge(Tone::Plain, "Discarded"),
        Some(LetterState::Settled) => html! {
            span title="Retried, skipped, purged or discarded" { (parts::badge(Tone::Plain, "Settled")) }
        },
    }
}

/// A link to the record that a letter stands for.
pub(super) fn origin(visit: &Visit, letter: Option<&Letter<'_>>) -> Html {
    let origin = letter.and_then(Letter::origin).filter(|it| it.partition.topic.len() <= MAX_TOPIC_BYTES);
    let Some(Origin { partition, offset }) = origin else { return figures::NONE.to_html() };
    let link = visit.record_link(&partition.topic, partition.partition.get(), offset);
    html! { a href=(link) { (text::name(&format!("{partition} at {offset}"))) } }
}
