//! Deletes the oldest records of a topic, after a preview of the offsets that go.

use maud::{Html, html};
use weir_admin::failure::reason;
use weir_admin::log_position::LogPosition;
use weir_admin::topics::trim::Trim;
use weir_admin::undo::Undo;
use weir_client::TopicMetadata;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicPartition};

use super::survey::Survey;
use super::{find, form_page, is_only_compacted, link, storage};
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Plan, Reply, figures, parts};
use crate::visit::Visit;

/// The most partitions in the preview.
const MAX_SHOWN: usize = 12;
const ONLY_COMPACTED: &str = "the topic is only compacted; add delete to its cleanup.policy";
const COPIED: &str = "a link copies the topic; trim it at the source";
const INTERNAL: &str = "the cluster needs all records of an internal topic";

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let topic = find(visit).await?;
    let points = "An offset, a time such as 2026-01-02T03:04:05Z, an age such as 7d, or -N to keep the last N records \
                  of each partition. latest keeps none. A time keeps everything from the first record that is as new.";
    let fields = html! {
        (Field::new(visit, "before", "Delete the records before").hint(points).required().text())
        (Field::new(visit, "partition", "Partition").example("all").text())
    };
    let form = Form { page: form_page(visit, "Trim the topic"), fields, back: link(visit) };
    form.run(visit, plan(visit, &topic).await, |planned| trim(visit, planned)).await
}

async fn plan(visit: &Visit, topic: &TopicMetadata) -> Result<Plan<Trim>, Problem> {
    let (name, written) = (visit.name("topic"), visit.field("before").unwrap_or_default().trim());
    let before = visit.parsed("before", str::parse::<LogPosition>)?;
    let before = before.ok_or_else(|| Problem::input("Name the first record to keep."))?;
    let only = visit.parsed("partition", |text| {
        let index = text.parse().ok().map(PartitionIndex).filter(|it| topic.partitions.contains_key(it));
        index.ok_or_else(|| format!("the partitions are 0 to {}", topic.partitions.len().saturating_sub(1)))
    })?;
    let chosen = topic.partitions.keys().filter(|index| only.is_none_or(|only| only == **index));
    let chosen: Vec<_> = chosen.map(|index| TopicPartition::new(name, *index)).collect();
    if let Some(offline) = chosen.iter().find(|it| topic.partitions[&it.partition].leader.is_none()) {
        return Err(Problem::coded(
            None,
            format_args!("The partition {offline} has no leader. Choose another, or wait."),
        ));
    }
    if Survey::take(visit).await?.topic.link.is_some() {
        return Err(Problem::input(format_args!("Nothing can be trimmed: {COPIED}.")));
    }
    // Without the right to the settings, the user learns this from the brokers' answer.
    let settings = storage::settings(visit).await.unwrap_or_default();
    if is_only_compacted(storage::value(&settings, "cleanup.policy")) {
        let cause = if topic.is_internal { INTERNAL } else { ONLY_COMPACTED };
        return Err(Problem::input(format_args!("Nothing can be trimmed: {cause}.")));
    }
    let trim = Trim::plan(visit.client(), chosen, before).await?;
    let (offsets, preview) = (figures::counted(trim.offsets(), "offset"), preview(&trim));
    let command = Command::new("topic trim").word(name).option("before", written).options("partition", only);
    let undo = Undo::of(visit.client(), &[name.to_owned()]).await;
    let loss = format!("Delete the records of {name} before {written}{}: {offsets} at present.", undo.finality());
    let loss = format!("{loss} {}", undo.remedy());
    Ok(Plan::new(trim, command).preview(preview).destroys(loss))
}

fn preview(Trim { starts, first_kept }: &Trim) -> Html {
    if first_kept.is_empty() {
        return html! { p.muted { "Nothing is deleted: each chosen partition starts at this point or after it." } };
    }
    html! {
        dl.facts {
            @for (it, kept) in first_kept.iter().take(MAX_SHOWN) {
                @let loss = format!("loses the offsets {} to {}", starts[it], kept - 1);
                (parts::fact(&format!("Partition {}", it.partition), loss))
            }
            @if first_kept.len() > MAX_SHOWN { (parts::fact("More partitions", first_kept.len() - MAX_SHOWN)) }
        }
    }
}

async fn trim(visit: &Visit, trim: Trim) -> Result<Link, Problem> {
    let outcomes = visit.admin().delete_records(&trim.first_kept).await?;
    let Some((partition, Err(error))) = outcomes.iter().find(|(_, outcome)| outcome.is_err()) else {
        return Ok(link(visit).join("partitions"));
    };
    let cause = match error.code() {
        Some(ErrorCode::PolicyViolation) => ONLY_COMPACTED.to_owned(),
        Some(ErrorCode::InvalidTopicException) => INTERNAL.to_owned(),
        Some(ErrorCode::InvalidRequest) => COPIED.to_owned(),
        _ => reason(error),
    };
    let done = outcomes.iter().filter(|(_, outcome)| outcome.is_ok()).count();
    let all = figures::counted(outcomes.len(), "partition");
    Err(Problem::coded(error.code(), format_args!("Trimmed {done} of {all}. {partition} has failed: {cause}.")))
}
