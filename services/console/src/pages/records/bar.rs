//! The form above the records. It is sent by GET, so each search has an address.

use maud::{Markup, html};

use super::content::View;
use super::selection::{Order, carried_to, topic_page};
use crate::ui::{Field, parts};
use crate::visit::Visit;

pub(super) fn bar(visit: &Visit, order: Order) -> Markup {
    let field = |name, label, example| Field::new(visit, name, label).example(example).text();
    let (here, all) = (carried_to(visit, "records"), topic_page(visit, "records"));
    let orders = [
        ("Newest", here.clone().with("order", "newest"), order == Order::Newest),
        ("Oldest", here.clone().with("order", "oldest"), order == Order::Oldest),
        ("Live", here.clone().with("order", "live").without("from").without("until"), order == Order::Live),
    ];
    html! {
        form.search-bar role="search" action=(all) {
            (Field::hidden(visit, "order"))
            div {
                input type="search" name="text" value=[visit.field("text")] aria-label="Text" spellcheck="false"
                    placeholder="Text in key, value or headers";
                (field("key", "Key", "exact"))
                (field("header", "Header", "name=value"))
                (field("field", "Field", "user.id=42"))
                button.primary { "Search" }
                @if here.clone().without("order") != all { a.button href=(all) { "Clear" } }
            }
            div {
                (parts::choices("Order", orders))
                (field("partition", "Partition", "all"))
                @if order != Order::Live {
                    (field("from", "From", "offset, time or 15m"))
                    (field("until", "Before", "the end"))
                }
                (Field::new(visit, "as", "Show").select(View::CHOICES))
                (Field::new(visit, "uncommitted", "Uncommitted too").checkbox())
            }
        }
    }
}
