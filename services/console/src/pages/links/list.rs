//! All links, as `weir link list` shows them.

use maud::ToHtml;
use weir_admin::links;
use weir_private::links::LinkDescription;

use super::{lag_in, promoted, state};
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, figures, parts, text};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    type Row = LinkDescription;
    let links = links::list(visit.client()).await?;
    let name = |it: &Row| parts::named(visit.link("links"), &it.name);
    let problems = |it: &Row| figures::count(it.problems.len());
    let topics = |it: &Row| figures::count(it.topics.len());
    let listing = Listing::new(visit, "links", &links)
        .column(Column::text("Link", name).sorted_by(|it| it.name.clone()))
        .column(Column::text("State", state).sorted_by(|it| it.state.name()))
        .column(Column::text("Source", |it: &Row| text::name(&it.source)).minor())
        .column(Column::number("Topics", topics).sorted_by(|it| it.topics.len()).minor())
        .column(Column::number("Promoted", |it: &Row| figures::count(promoted(it))).sorted_by(promoted).minor())
        .column(Column::number("Problems", problems).sorted_by(|it| it.problems.len()).minor())
        .column(Column::number("Lag", |it: &Row| lag_in(it, &it.topics)).sorted_by(|it| it.lag))
        .empty(parts::empty(
            "No links yet",
            "A link copies another cluster into this one, with the same records at the same offsets.",
            Command::new("link create").word("NAME").option("from", "HOST:PORT"),
        ));
    Ok(Page::new("Links").remark(figures::count(links.len())).refreshed().content(listing.to_html()))
}
