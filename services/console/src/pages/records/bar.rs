//! The form above the records: one box for the query, and below it the range and the way of showing. It is sent by GET, so
//! each search has an address.

use maud::{Html, html};
use weir_admin::records::decoder::Decoder;

use super::content::View;
use super::selection::{Order, carried_to, topic_page};
use crate::link::Link;
use crate::ui::{Field, parts, text};
use crate::visit::Visit;

/// The most partitions in a list. With more, the user types a number.
const MAX_LISTED_PARTITIONS: usize = 256;
/// Conditions that only an address can bring, with their labels.
const ADDRESS_CONDITIONS: [(&str, &str); 4] =
    [("text", "Text"), ("key", "Key"), ("header", "Header"), ("field", "Field")];
const RECENT: [(&str, &str); 4] = [("15m", "15 minutes"), ("1h", "hour"), ("24h", "24 hours"), ("7d", "7 days")];
const EXAMPLES: [(&str, &str); 8] = [
    ("timeout", "a text anywhere, in any case"),
    (r#"status = "PAID" and total > 800"#, "also or, not and parentheses"),
    ("customer.id in (42, 43)", "one of several values"),
    ("items.sku like \"A-*\"", "any item of an array; items[0] is the first"),
    ("note contains refund", "a part of one field"),
    ("coupon exists", "or coupon = null"),
    ("created >= 2026-01-02", "a time, in UTC without a zone; @time is the record's timestamp"),
    ("key = 1042 and header.source = web", "the key and the headers"),
];

pub(super) fn bar(visit: &Visit, order: Order, partitions: usize) -> Html {
    let here = carried_to(visit, "records");
    let all = topic_page(visit, "records");
    let orders = [
        ("Newest", here.clone().with("order", "newest"), order == Order::Newest),
        ("Oldest", here.clone().with("order", "oldest"), order == Order::Oldest),
        ("Live", here.clone().with("order", "live").without("from").without("until"), order == Order::Live),
    ];
    html! {
        form.query-bar role="search" action=(all) {
            (Field::hidden(visit, "order"))
            div.query {
                input type="search" name="where" value=[visit.field("where")] aria-label="Query" spellcheck="false"
                    autocomplete="off" autocapitalize="none"
                    placeholder="A text, or status = \"PAID\" and total > 800";
                button.primary { "Search" }
            }
            div.scope {
                (parts::choices("Order", orders))
                (partition(visit, partitions))
                @if order != Order::Live { (range(visit, &here)) }
                (display(visit))
                details.dropdown.syntax {
                    summary { "Examples" }
                    dl { @for (query, meaning) in EXAMPLES { dt { code { (query) } } dd { (meaning) } } }
                }
                @for (name, label) in ADDRESS_CONDITIONS {
                    @if let Some(value) = visit.field(name) {
                        input type="hidden" name=(name) value=(value);
                        a.chip href=(here.clone().without(name)) title="Remove this condition" {
                            (label) code { (text::plain(value)) }
                        }
                    }
                }
                @if here.clone().without("order") != all { a.clear href=(all) { "Clear" } }
            }
        }
    }
}

fn partition(visit: &Visit, count: usize) -> Html {
    let field = Field::new(visit, "partition", "Partition");
    if count > MAX_LISTED_PARTITIONS {
        return field.example("all").text();
    }
    let each = (0..count).map(|index| (index.to_string(), index.to_string()));
    field.select([(String::new(), "All".to_owned())].into_iter().chain(each))
}

fn range(visit: &Visit, here: &Link) -> Html {
    let recent = |from: &str| RECENT.iter().find(|it| it.0 == from).map(|it| it.1);
    let summary = match (visit.field("from"), visit.field("until")) {
        (None, None) => "All".to_owned(),
        (Some(from), None) => recent(from).map_or_else(|| format!("From {from}"), |span| format!("Last {span}")),
        (None, Some(until)) => format!("Before {until}"),
        (Some(from), Some(until)) => format!("{from} to {until}"),
    };
    let open_ended = here.clone().without("from").without("until");
    html! {
        details.dropdown {
            summary { "Range" b { (text::plain(&summary)) } }
            div {
                div.buttons {
                    @for (from, span) in RECENT {
                        @let link = open_ended.clone().with("from", from).with("order", "newest");
                        a.button.small href=(link) { "Last " (span) }
                    }
                    a.button.small href=(open_ended) { "All" }
                }
                (Field::new(visit, "from", "From").example("an offset, a time, or 15m for that long ago").text())
                (Field::new(visit, "until", "Before").example("the end").hint("A time without a zone is UTC.").text())
                (Field::new(visit, "uncommitted", "Open and aborted transactions too").checkbox())
                button { "Apply" }
            }
        }
    }
}

fn display(visit: &Visit) -> Html {
    let [key, value] = View::of(visit).map_or([Decoder::Auto; 2], |view| view.0);
    let choice = |name, label, decoder: Decoder| {
        let options = Decoder::ALL.map(|(it, _, label)| (it.chosen().unwrap_or_default(), label));
        Field::new(visit, name, label).or(decoder.chosen().unwrap_or_default()).select(options)
    };
    let summary = match (key, value) {
        (Decoder::Auto, Decoder::Auto) => Decoder::Auto.label().to_owned(),
        _ => format!("{key} key, {value} value"),
    };
    let hint = "Or open a record, and click the name of a field.";
    html! {
        details.dropdown {
            summary { "Show" b { (summary) } }
            div {
                div.row { (choice("key_as", "Key as", key)) (choice("value_as", "Value as", value)) }
                (Field::new(visit, "columns", "Columns").example("customer.id, total, header.source").hint(hint).text())
                button { "Apply" }
            }
        }
    }
}
