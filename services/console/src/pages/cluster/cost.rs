//! The monthly cost of traffic between zones and of requests to the bucket, and the changes that would lower it.

use maud::{Html, html};
use weir_admin::brokers;
use weir_admin::cost::{Advice, Amount, ClientCost, Report, TopicCost, money};
use weir_private::cost::{Cause, DescribeCost};

use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Command, Listing, Page, Tone, parts, text};
use crate::visit::Visit;

/// The most topics, and the most clients.
const MAX_ROWS: usize = 10;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let all = brokers::ask_all(visit.client(), &DescribeCost {}).await?;
    let report = Report::new(&all, MAX_ROWS);
    visit.note_missing("cost", all)?;
    Ok(Page::new("Cost").refreshed().content(html! {
        @if let Some(report) = &report { (content(visit, report)) }
        (Command::new("cluster cost"))
    }))
}

fn content(visit: &Visit, report: &Report) -> Html {
    let Some(total) = report.total() else {
        let explanation = "This page prices the traffic between zones and the requests to an object store. \
                           A broker counts that traffic once broker.rack names its zone.";
        return parts::empty("Nothing is measured", explanation, "");
    };
    let unit = text::plain(&format!("{} a month", report.prices.currency));
    let rates = format!("{unit}, at the rates of the last {}", report.window());
    html! {
        (parts::section_with("Traffic between zones and bucket requests", rates, causes(report, &total)))
        @for warning in &report.warnings { (parts::notice(Tone::Warning, warning, "")) }
        @if !report.advice.is_empty() { (parts::section_with("What would help", &unit, advice(visit, report))) }
        @if !report.topics.is_empty() { (parts::section_with("Topics that cost most", &unit, topics(visit, report))) }
        @if !report.clients.is_empty() { (parts::section_with("Clients that cost most", &unit, clients(visit, report))) }
        small { @for sentence in report.assumptions() { (text::sentence(&sentence)) " " br; } }
    }
}

fn causes(report: &Report, total: &str) -> Html {
    let label = if report.missing_brokers.is_empty() { "Total" } else { "Brokers that answered" };
    let basis = match report.traffic.filter(Amount::is_estimate) {
        Some(traffic) => format!("{} of it estimated", money(traffic.estimated_per_month, false)),
        None => "measured".to_owned(),
    };
    let requests_per_second: f64 = report.bucket.iter().map(|it| it.per_second).sum();
    let of_bucket = money(report.bucket.iter().map(|it| it.per_month).sum(), false);
    html! {
        dl.stats {
            (parts::stat(label, total, basis))
            @for (cause, amount) in &report.causes {
                (parts::stat(title(*cause), amount.money(), format!("{}, {}", rate(amount), amount.basis())))
            }
            @if !report.bucket.is_empty() {
                (parts::stat("Bucket", &of_bucket, format!("{} requests/s", figures::rough(requests_per_second))))
            }
        }
    }
}

fn advice<'a>(visit: &'a Visit, report: &'a Report) -> Listing<'a, Advice> {
    Listing::new(visit, "advice", &report.advice[..])
        .column(Column::text("Traffic", |it: &Advice| html! { (it.finding) " " small { (it.remedy) } }))
        .column(Column::number("Cost now", move |it: &Advice| share(report, &it.amount)))
}

fn topics<'a>(visit: &'a Visit, report: &'a Report) -> Listing<'a, TopicCost> {
    // The topic may be deleted by now, and then has no page.
    let link = move |it: &TopicCost| {
        html! { a href=(visit.link("topics").with("q", &*it.topic)) { (text::name(&it.topic)) } }
    };
    let mut listing = Listing::new(visit, "topics", &report.topics[..]).column(Column::text("Topic", link));
    for cause in Cause::ALL {
        let cell = move |it: &TopicCost| or_none(it.causes.get(&cause).map(Amount::money));
        listing = listing.column(Column::number(title(cause), cell).minor());
    }
    listing.column(Column::number("Cost", move |it: &TopicCost| share(report, &it.amount)))
}

fn clients<'a>(visit: &'a Visit, report: &'a Report) -> Listing<'a, ClientCost> {
    let id = |it: &ClientCost| or_none(Some(it.client_id.as_str()).filter(|id| !id.is_empty()).map(text::name));
    Listing::new(visit, "clients", &report.clients[..])
        .column(Column::text("Client", id))
        .column(Column::text("User", |it: &ClientCost| text::name(&it.user)).minor())
        .column(Column::text("Cause", |it: &ClientCost| title(it.cause)).minor())
        .column(Column::text("Zone", |it: &ClientCost| text::name(&it.zone())).minor())
        .column(Column::number("Between zones", |it: &ClientCost| rate(&it.amount)).minor())
        .column(Column::number("Cost", move |it: &ClientCost| share(report, &it.amount)))
}

/// A cost, with a bar for its share of all traffic.
fn share(report: &Report, amount: &Amount) -> Html {
    let all = report.traffic.unwrap_or_default().bytes_per_second.max(f64::MIN_POSITIVE);
    html! { (amount.money()) " " (parts::meter(Tone::Plain, amount.bytes_per_second / all)) }
}

fn rate(amount: &Amount) -> String {
    figures::byte_rate(amount.bytes_per_second)
}

fn title(cause: Cause) -> &'static str {
    match cause {
        Cause::Replication => "Replication",
        Cause::Producers => "Producers",
        Cause::Consumers => "Consumers",
        Cause::Services => "Services",
    }
}
