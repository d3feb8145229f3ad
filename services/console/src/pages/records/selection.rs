//! The records that an address asks for, and the addresses of other selections.

use weir_admin::log_position::LogPosition;
use weir_admin::records::decoder::Decoder;
use weir_admin::search::{Bound, Direction, Filter, Query};
use weir_delivery::filter::query::{self, Outline};

use super::content::View;
use crate::link::Link;
use crate::problem::Problem;
use crate::visit::Visit;

/// The parameters that make a selection, in the order of the bar.
const PARAMETERS: [&str; 14] = [
    "where",
    "text",
    "key",
    "header",
    "field",
    "order",
    "partition",
    "from",
    "until",
    "uncommitted",
    "as",
    "key_as",
    "value_as",
    "columns",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    Newest,
    Oldest,
    Live,
}

impl Order {
    pub(super) fn of(visit: &Visit) -> Result<Self, Problem> {
        let asked = visit.parsed("order", |word| match word {
            "newest" => Ok(Self::Newest),
            "oldest" => Ok(Self::Oldest),
            "live" => Ok(Self::Live),
            _ => Err("say newest, oldest or live"),
        })?;
        // A user who names a start wants to see the records there.
        Ok(asked.unwrap_or(if visit.field("from").is_some() { Self::Oldest } else { Self::Newest }))
    }
}

/// The search of the address, for whole records.
pub(super) fn query(visit: &Visit, order: Order) -> Result<Query, Problem> {
    let bound = |name, label| visit.parsed_as(name, label, |text| text.parse::<LogPosition>().map(Bound::from));
    let (from, until) = match order {
        Order::Live => (Bound::End, None),
        _ => (bound("from", "from")?.unwrap_or(Bound::Start), bound("until", "before")?.or(Some(Bound::End))),
    };
    outline(visit)?;
    // Text and hex only change how a part is shown.
    let both = visit.parsed("as", str::parse::<Decoder>)?.filter(|it| !matches!(it, Decoder::Text | Decoder::Hex));
    let decoder = |name| visit.parsed(name, str::parse::<Decoder>).map(|it| it.or(both).and_then(Decoder::chosen));
    let filter = Filter {
        query: query_text(visit).map(str::to_owned),
        decoders: [decoder("key_as")?, decoder("value_as")?],
        key: visit.field("key").map(str::to_owned),
        text: visit.field("text").map(str::to_owned),
        headers: visit.parsed("header", str::parse)?.into_iter().collect(),
        fields: visit.parsed("field", str::parse)?.into_iter().collect(),
        ..Filter::default()
    };
    Ok(Query {
        partitions: partition(visit)?.into_iter().collect(),
        filter,
        direction: if order == Order::Newest { Direction::NewestFirst } else { Direction::OldestFirst },
        from,
        until,
        uncommitted: visit.field("uncommitted").is_some(),
        ..Query::new(visit.name("topic"))
    })
}

/// The things that the query of the address looks for. Fails if it is not understood.
pub(super) fn outline(visit: &Visit) -> Result<Outline, Problem> {
    let outline = query_text(visit).map_or_else(|| Ok(Outline::default()), query::outline);
    outline.map_err(|cause| Problem::input(format_args!("The query is not understood: {cause}.")))
}

fn query_text(visit: &Visit) -> Option<&str> {
    visit.field("where").map(str::trim).filter(|text| !text.is_empty())
}

pub(super) fn partition(visit: &Visit) -> Result<Option<i32>, Problem> {
    visit.parsed("partition", |text| text.parse().or(Err("write the number of a partition, or nothing")))
}

/// The address of a page of the visit's topic, such as `records`.
pub(super) fn topic_page(visit: &Visit, page: &str) -> Link {
    visit.link("topics").join(visit.name("topic")).join(page)
}

/// The same with the visit's selection, from its start.
pub(super) fn carried_to(visit: &Visit, page: &str) -> Link {
    carried(visit, &PARAMETERS, topic_page(visit, page))
}

/// `link` with the visit's decoders.
pub(super) fn with_view(visit: &Visit, link: Link) -> Link {
    carried(visit, &View::PARAMETERS, link)
}

fn carried(visit: &Visit, names: &[&str], link: Link) -> Link {
    let given = names.iter().filter_map(|name| Some((name, visit.field(name)?)));
    given.fold(link, |link, (name, value)| link.and(name, value))
}
