//! The first tab of a topic: its trouble, its figures, its writers and readers, and the way its records are kept.

use maud::{Html, html};
use weir_client::host::Resource;
use weir_private::history::Rates;
use weir_private::topics::State;
use weir_protocol::acl::Operation;

use super::survey::Survey;
use super::{backup, badges, link, page, readers, storage, tone_and_word};
use crate::pages::{clients, history, schemas};
use crate::problem::Problem;
use crate::ui::{Page, Tone, figures, parts};
use crate::visit::Visit;

/// Each bad state with its effect.
const TROUBLES: [(State, &str); 3] = [
    (State::Offline, "no leader, so neither reads nor writes"),
    (State::UnderMinIsr, "fewer replicas in sync than min.insync.replicas, so no writes with acks=all"),
    (State::UnderReplicated, "a replica is out of sync, while reads and writes continue"),
];

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let name = visit.name("topic");
    let (survey, settings, rates, charts, clients, groups, schemas) = tokio::join!(
        Survey::take(visit),
        storage::settings(visit),
        history::topic_rates(visit),
        history::topic_charts(visit, name),
        clients::of_topic(visit, name),
        readers::section(visit),
        schemas::list::of_topic(visit, name),
    );
    let survey = survey?;
    let settings = visit.optional("settings", settings).unwrap_or_default();
    let warning = super::settings::warning(visit, &settings).await;
    let marks = html! {
        (badges(&survey.topic))
        @if storage::is_relayed(&survey, &settings) { " " (parts::badge(Tone::Plain, "relayed")) }
    };
    let backup = backup::section(visit, &survey.topic).await;
    let page = page(visit, "").remark(marks);
    let page = if backup::is_requested(visit) { page } else { page.refreshed() };
    Ok(page.content(html! {
        (troubles(visit, &survey))
        (warning)
        @if let Some(link) = &survey.topic.link { (copied_by(visit, link)) }
        (stats(&survey, rates.get(name).copied().unwrap_or_default()))
        (charts)
        (clients)
        (groups)
        div.columns { (storage::sections(&survey, &settings)) (backup) }
        (schemas)
    }))
}

fn troubles(visit: &Visit, Survey { partitions, .. }: &Survey) -> Html {
    let next = html! { a href=(link(visit).join("partitions")) { "Show the partitions and their brokers" } };
    let all = figures::counted(partitions.len(), "partition");
    html! {
        @for (state, effect) in TROUBLES {
            @let count = partitions.iter().filter(|it| it.state() == Some(state)).count();
            @if count > 0 { (parts::notice(tone_and_word(state).0, &format!("{count} of {all}: {effect}."), &next)) }
        }
    }
}

fn copied_by(visit: &Visit, link: &str) -> Html {
    let next = html! {
        @if visit.caller.may(Operation::DescribeConfigs, Resource::Cluster) {
            a href=(visit.link("links").join(link)) { "Show the link" }
        }
    };
    let finding =
        format!("The link {link} copies this topic from another cluster. It is read-only until its promotion.");
    parts::notice(Tone::Plain, &finding, next)
}

fn stats(survey: &Survey, rates: Rates) -> Html {
    let Survey { topic, partitions } = survey;
    let records = |rate| figures::rough(rate) + " records/s";
    let counted =
        if topic.is_compacted { "compaction leaves fewer records" } else { "records and transaction markers" };
    let sums = survey.sums();
    let measured = if sums.may_lack_replica { "only the replicas that answer" } else { "all replicas" };
    let counts = partitions.iter().map(|it| it.replication_factor);
    let replicas = match counts.clone().min().zip(counts.max()) {
        Some((least, most)) if least < most => format!("{least} to {most} replicas each"),
        _ => figures::counted(topic.replicas, "replica") + " each",
    };
    html! {
        dl.stats {
            (parts::stat("In", figures::byte_rate(rates.bytes_in), records(rates.records_in)))
            (parts::stat("Out", figures::byte_rate(rates.bytes_out), records(rates.records_out)))
            (parts::stat("Offset count", sums.offset_count(), counted))
            (parts::stat("On disk", sums.disk_size(), measured))
            @if topic.is_tiered { (parts::stat("In bucket", sums.bucket_size(), "one copy")) }
            (parts::stat("Partitions", figures::count(partitions.len()), replicas))
        }
    }
}
