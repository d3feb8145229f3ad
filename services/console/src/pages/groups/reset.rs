//! Lets a group without members continue from other offsets, and shows them beforehand.

use maud::{Html, html};
use weir_admin::groups::reset::{CommitError, Reset};
use weir_admin::groups::target::{Target, TargetError};
use weir_admin::log_position::{LogPosition, resolve};
use weir_client::Isolation;
use weir_private::groups::Group;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::{action_page, home, lookup};
use crate::link::Link;
use crate::pages::topics;
use crate::problem::Problem;
use crate::ui::{Column, Command, Field, Form, Listing, Plan, Reply, figures, text};
use crate::visit::Visit;

/// Most partitions, and most remarks, in a preview. It has one page.
const MAX_PREVIEWED: usize = 50;
const TARGETS: &str = "Write earliest, latest, an offset, -N for the last N records of each partition, a time such as \
                       2026-01-02T03:04 (UTC), or an age such as 15m.";

struct Change<'a> {
    partition: &'a TopicPartition,
    old: Option<i64>,
    new: i64,
    log_start: i64,
    log_end: i64,
}

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let group = &lookup::find(visit).await?.group;
    let fields = html! {
        div.row {
            (Field::new(visit, "to", "Continue at").example("earliest").hint(TARGETS).text())
            (Field::new(visit, "shift", "Or shift by").example("-100").hint("Offsets in each partition.").text())
        }
        div.row {
            (Field::new(visit, "topic", "Topic").example("all in which it has offsets").text())
            (Field::new(visit, "partitions", "Partitions").example("all, or such as 0,2").text())
        }
        @if !group.is_queue() { p.muted { (lookup::NON_MEMBERS) } }
    };
    let form = Form { page: action_page(visit, group, "Reset offsets"), fields, back: home(visit, group) };
    form.run(visit, plan(visit, group).await, |reset| commit(visit, group, reset)).await
}

async fn plan(visit: &Visit, group: &Group) -> Result<Plan<Reset>, Problem> {
    lookup::check_changeable(visit, group, "reset").await?;
    let command = Command::new("group reset").word(&group.name);
    let shift = visit.parsed("shift", |text| text.parse().or(Err("write a whole number, such as -100")))?;
    let (target, command) = match (visit.parsed_as("to", "Continue at", str::parse::<Target>)?, shift) {
        (Some(target), None) => (target, command.options("to", visit.field("to").map(str::trim))),
        (None, Some(by)) => (Target::Shift(by), command.option("shift", by)),
        _ => return Err(Problem::input("Say either where the group continues, or by how many offsets it shifts.")),
    };
    let (partitions, command) = scope(visit, command).await?;
    let reset = Reset::plan(&visit.admin(), &group.name, group.is_queue(), &target, partitions).await;
    let reset = reset.map_err(|error| match error {
        TargetError::Failed(failed) => failed.into(),
        TargetError::Position(error) => error.into(),
        TargetError::NothingToShift(_) => Problem::input(error),
    })?;
    if reset.offsets.is_empty() {
        return Err(Problem::input("The group has no offsets yet. Name the topic to begin with."));
    }
    let chosen = Vec::from_iter(reset.offsets.keys().cloned());
    let starts = resolve(visit.client(), &chosen, LogPosition::Earliest, Isolation::ReadUncommitted).await?;
    let ends = resolve(visit.client(), &chosen, LogPosition::Latest, Isolation::ReadUncommitted).await?;
    let changes = reset.offsets.iter().map(|(partition, &new)| Change {
        partition,
        old: reset.committed.get(partition).copied(),
        new,
        log_start: starts[partition],
        log_end: ends[partition],
    });
    let changes: Vec<_> = changes.collect();
    let (preview, loss) = (preview(visit, &changes, &reset.remarks), loss(group, &changes));
    Ok(Plan::new(reset, command.flag("execute")).preview(preview).destroys(loss))
}

/// The partitions that the form names, and the command with them.
async fn scope(visit: &Visit, command: Command) -> Result<(Option<Vec<TopicPartition>>, Command), Problem> {
    let parse = |text: &str| {
        text.split(',')
            .map(|index| index.trim().parse().or(Err("write numbers, such as 0,2")))
            .collect::<Result<Vec<i32>, _>>()
    };
    let (topic, wanted) = match (visit.field("topic").map(str::trim), visit.parsed("partitions", parse)?) {
        (None, None) => return Ok((None, command.flag("all-topics"))),
        (None, Some(_)) => return Err(Problem::input("Name the topic of these partitions.")),
        (Some(topic), wanted) => (topic, wanted.map(|it| it.into_iter().into_set())),
    };
    let found = topics::find_named(visit, topic).await?;
    let mut partitions = Vec::from_iter(found.partitions.keys().map(|index| TopicPartition::new(topic, *index)));
    let Some(wanted) = wanted else { return Ok((Some(partitions), command.option("topic", topic))) };
    let last = partitions.len().saturating_sub(1);
    partitions.retain(|it| wanted.contains(&it.partition.get()));
    if partitions.len() < wanted.len() {
        return Err(Problem::input(format_args!("The topic {topic} has only the partitions 0 to {last}.")));
    }
    let indexes = wanted.iter().map(i32::to_string).collect::<Vec<_>>().join(",");
    Ok((Some(partitions), command.option("topic", format!("{topic}:{indexes}"))))
}

async fn commit(visit: &Visit, group: &Group, reset: Reset) -> Result<Link, Problem> {
    match reset.commit(&visit.admin()).await {
        Ok(()) => Ok(home(visit, group)),
        Err(CommitError::InUse) => Err(lookup::in_use()),
        Err(CommitError::Failed(failed)) => Err(failed.into()),
        Err(CommitError::Partitions(failures)) => {
            let (all, first) = (reset.offsets.len(), &failures[0]);
            let done = all.saturating_sub(failures.len());
            Err(Problem::coded(first.source.code(), format_args!("{done} of {all} offsets are committed: {first}")))
        }
    }
}

impl Change<'_> {
    /// Counts only the offsets that the log has.
    fn step(&self) -> Option<i64> {
        self.old.map(|old| self.new.saturating_sub(old.max(self.log_start).min(self.log_end)))
    }

    fn effect(&self) -> String {
        match self.step() {
            None => "begins here".to_owned(),
            Some(0) if self.old < Some(self.new) => "skips only deleted records".to_owned(),
            Some(0) if self.old > Some(self.new) => "returns to the end".to_owned(),
            Some(0) => "stays".to_owned(),
            Some(step @ 1..) => format!("skips {}", figures::count(step)),
            Some(step) => format!("repeats {}", figures::count(step.unsigned_abs())),
        }
    }
}

fn loss(group: &Group, changes: &[Change<'_>]) -> String {
    let [skipped, repeated] = [1, -1].map(|sign| {
        let steps = changes.iter().filter_map(Change::step).filter(|step| step.signum() == sign);
        figures::counted(steps.map(i64::unsigned_abs).fold(0, u64::saturating_add), "offset")
    });
    let finished =
        if group.is_queue() { " It gets every record from there on, also those that it has finished." } else { "" };
    let uncounted = match changes.iter().filter(|it| it.old.is_none()).count() {
        0 => String::new(),
        count => format!(", not counting {} without a commit", figures::counted(count, "partition")),
    };
    format!("The group skips {skipped} and repeats {repeated}{uncounted}. The old offsets are lost.{finished}")
}

fn preview(visit: &Visit, changes: &[Change<'_>], remarks: &[String]) -> Html {
    let (shown, more) = changes.split_at(changes.len().min(MAX_PREVIEWED));
    let listing = Listing::new(visit, "offsets", shown)
        .column(Column::text("Topic", |it: &Change<'_>| text::name(&it.partition.topic)))
        .column(Column::number("Partition", |it: &Change<'_>| it.partition.partition.get()))
        .column(Column::number("Old", |it: &Change<'_>| figures::or_none(it.old)))
        .column(Column::number("New", |it: &Change<'_>| it.new))
        .column(Column::number("Effect", Change::effect));
    html! {
        (listing)
        @if !more.is_empty() {
            p.muted { "And " (figures::count(more.len())) " more. Without --execute, the command shows all." }
        }
        @for remark in remarks.iter().take(MAX_PREVIEWED) { p.muted { (text::sentence(remark)) } }
    }
}
