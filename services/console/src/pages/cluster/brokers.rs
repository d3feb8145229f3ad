//! The list of brokers, and the members of the metadata quorum.

use maud::{Html, html};
use weir_admin::quorum::{Member, Quorum};
use weir_private::history::{HistoryQuestion, Sample, Subject};

use super::roster::{self, Broker};
use crate::pages::history::Past;
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Listing, Page, Tone, parts, text};
use crate::visit::Visit;

pub(crate) async fn list(visit: &Visit) -> Result<Page, Problem> {
    let question = HistoryQuestion { subject: Some(Subject::Broker), ..HistoryQuestion::default() };
    let (found, past) = tokio::join!(roster::ask(visit), Past::ask(visit, &question));
    let (brokers, quorum) = found?;
    let content = html! {
        (table(visit, &brokers, &past))
        small { "Leaders and replicas are those of the topics that you may describe, including internal topics." }
        @if let Some(quorum) = &quorum { (voters(visit, quorum)) }
    };
    Ok(Page::new("Brokers").remark(brokers.len()).refreshed().content(content))
}

fn table<'a>(visit: &'a Visit, brokers: &'a [Broker], past: &'a Past) -> Listing<'a, Broker> {
    let sampled = |title, figure: fn(Sample) -> f64, show: fn(f64) -> String| {
        let of = move |broker: &Broker| past.present_on(broker.id).map(figure);
        Column::number(title, move |it| or_none(of(it).map(show))).sorted_by(move |it| of(it).map(|it| it as u64))
    };
    let link = |it: &Broker| html! { a href=(visit.link("brokers").join(it.id)) { "Broker\u{a0}" (it.id.get()) } };
    Listing::new(visit, "brokers", brokers)
        .column(Column::text("Broker", link).sorted_by(|it| it.id))
        .column(Column::text("State", Broker::state))
        .column(
            Column::text("Zone", |it: &Broker| or_none(it.zone.as_deref().map(text::name)))
                .sorted_by(|it| it.zone.clone()),
        )
        .column(Column::text("Address", |it: &Broker| text::name(&it.address)).minor())
        .column(Column::number("Leaders", |it: &Broker| figures::count(it.leaders)).sorted_by(|it| it.leaders).minor())
        .column(
            Column::number("Replicas", |it: &Broker| figures::count(it.replicas)).sorted_by(|it| it.replicas).minor(),
        )
        .column(sampled("In", |it| it.rates.bytes_in, figures::byte_rate))
        .column(sampled("Out", |it| it.rates.bytes_out, figures::byte_rate).minor())
        .column(sampled("Connections", |it| it.connections, figures::rough).minor())
        .column(sampled("On disks", |it| it.stored_bytes, |bytes| figures::bytes(bytes as u64)).minor())
}

fn voters(visit: &Visit, quorum: &Quorum) -> Html {
    let state = |voter: &Member| match quorum.leader {
        // Only a leader hears the others.
        None => parts::badge(Tone::Bad, "no active controller"),
        Some(leader) if leader == voter.node => parts::badge(Tone::Good, "active controller"),
        Some(_) if voter.is_away() => parts::badge(Tone::Bad, "unreachable"),
        Some(_) => parts::badge(Tone::Plain, "follows"),
    };
    let listing = Listing::new(visit, "voters", &quorum.members[..quorum.voters])
        .column(Column::text("Voter", |it: &Member| format!("Node {}", it.node)))
        .column(Column::text("State", state))
        .column(Column::number("Lag", |it: &Member| or_none(it.lag.map(figures::count))))
        .column(Column::number("Silent for", |it: &Member| or_none(it.silent_ms.map(figures::span))).minor());
    let majority = format!("A change needs {} of {}", quorum.voters / 2 + 1, figures::counted(quorum.voters, "voter"));
    parts::section_with("Metadata quorum", majority, listing)
}
