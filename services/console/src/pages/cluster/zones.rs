//! The picture of the cluster: a box for each zone, with a tile for each of its brokers.

use std::collections::BTreeMap;

use maud::{Html, html};
use weir_admin::health::{Contact, Survey};

use super::roster::{self, Broker};
use crate::pages::history::Past;
use crate::ui::{Tone, figures, parts, text};
use crate::visit::Visit;

/// The most tiles. Brokers that are down get theirs first.
const MAX_TILES: usize = 36;

pub(super) struct Picture<'a> {
    pub(super) visit: &'a Visit,
    pub(super) survey: &'a Survey,
    pub(super) past: &'a Past,
    /// Whether the user may open the pages of brokers.
    pub(super) has_links: bool,
}

impl Picture<'_> {
    pub(super) fn section(&self, brokers: &[Broker]) -> Html {
        let mut shown = Vec::from_iter(brokers);
        shown.sort_by_key(|broker| !broker.is_down);
        let mut zones = BTreeMap::<_, BTreeMap<_, _>>::new();
        for broker in shown.into_iter().take(MAX_TILES) {
            zones.entry(broker.zone.as_deref()).or_default().insert(broker.id, broker);
        }
        let remark = html! { @if brokers.len() > MAX_TILES { (MAX_TILES) " of " (brokers.len()) } };
        let picture = html! {
            div #zones {
                @for (zone, brokers) in zones {
                    div.zone {
                        h3 { (text::name(zone.unwrap_or("No zone"))) }
                        @for broker in brokers.values() { (self.tile(broker)) }
                    }
                }
            }
        };
        parts::section_with("Zones and brokers", remark, picture)
    }

    fn tile(&self, broker: &Broker) -> Html {
        let dirs = Vec::from_iter(self.survey.log_dirs().filter(|(id, _)| *id == broker.id).map(|(_, dir)| dir));
        let state = match self.survey.contacts.get(&broker.id) {
            Some(Contact::Unreachable(_)) if !broker.is_down => parts::badge(Tone::Bad, "unreachable"),
            _ if dirs.iter().any(|dir| !dir.is_online) => parts::badge(Tone::Bad, "disk offline"),
            _ => broker.state(),
        };
        let name = html! { strong { "Broker " (broker.id.get()) } };
        let link = self.visit.link("brokers").join(broker.id);
        let partitions = figures::counted(broker.replicas, "partition");
        let rates = self.past.present_on(broker.id).map(|it| it.rates);
        html! {
            div.card.tile.down[broker.is_down] {
                div {
                    @if self.has_links { a href=(link) { (name) } } @else { (name) }
                    span { @if broker.is_controller() { (parts::badge(Tone::Plain, "controller")) " " } (state) }
                }
                small {
                    span { "Leads" }
                    span {
                        (figures::count(broker.leaders))
                        @if self.has_links { " of its " (partitions) } @else { " of your " (partitions) " on it" }
                    }
                }
                @if let Some(rates) = rates {
                    small {
                        span { "In, out" }
                        span { (figures::byte_rate(rates.bytes_in)) ", " (figures::byte_rate(rates.bytes_out)) }
                    }
                }
                @if let Some(bar) = roster::fullest(dirs) { small { span { "Disk" } span { (bar) } } }
            }
        }
    }
}
