//! Sends dead letters back, many at once. One request works for a limited time, and the next goes on at the bookmark.

use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use hyper::StatusCode;
use maud::{Html, html};
use tokio::sync::Mutex;
use weir_admin::queues::dead_letters::Owner;
use weir_admin::queues::redrive::{Options, PORTION_BYTES, Redrive};
use weir_delivery::api::letter::writers_of;

use super::{AT_LEAST_ONCE, MAX_BATCH_BYTES, at_least_once_field, dead_letter_topic, find, repeats, unsent};
use crate::link::Link;
use crate::pages::{groups, topics};
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Page, Plan, Reply, Tone, figures, parts, text};
use crate::visit::Visit;

/// The time after which no further portion begins. Proxies end a silent request after a minute.
const PATIENCE: Duration = Duration::from_secs(20);
/// A portion, its encoded copy, and a batch of each of the two readers.
const MEMORY_BYTES: usize = 2 * PORTION_BYTES + 2 * MAX_BATCH_BYTES;
const MAX_REMARKS: usize = 20;

/// Held by the one run of this node, so that a double click starts no second one.
static TURN: Mutex<()> = Mutex::const_new(());

struct Order<'a> {
    topic: &'a str,
    owner: Owner<'a>,
    max: Option<usize>,
    at_least_once: bool,
}

pub(crate) async fn of_queue(visit: &Visit) -> Result<Reply, Problem> {
    let queue = find(visit).await?.group;
    let topic = dead_letter_topic(visit, &queue).await;
    let plan = match &topic {
        Ok(Some(topic)) => {
            let targets: Vec<&str> = queue.topics.iter().map(|it| it.topic.as_str()).collect();
            let command = Command::new("queue redrive").word(&queue.name);
            plan(visit, topic, Owner::Queue(&queue.name), &targets, command).await
        }
        Ok(None) => Err(Problem::input("This queue has no dead-letter topic.")),
        Err(problem) => Err(problem.clone()),
    };
    let page = || groups::action_page(visit, &queue, "Redrive");
    let back = groups::home(visit, &queue).join("dead-letters");
    let form =
        Form { page: page(), fields: html! { (max_field(visit)) (at_least_once_field(visit)) }, back: back.clone() };
    form.run(visit, plan, |order| send(visit, order, page(), back)).await
}

pub(crate) async fn in_topic(visit: &Visit) -> Result<Reply, Problem> {
    topics::find(visit).await?;
    let topic = visit.name("topic");
    let plan = match visit.field("to").map(str::trim) {
        Some(to) => {
            plan(visit, topic, Owner::Topic(to), &[to], Command::new("topic redrive").word(topic).option("to", to))
                .await
        }
        None => Err(Problem::input("Name the topic that the dead letters came from.")),
    };
    let to =
        Field::new(visit, "to", "To the topic").hint("Only dead letters whose headers name this topic are redriven.");
    let fields = html! { div.row { (to.required().text()) (max_field(visit)) } (at_least_once_field(visit)) };
    let back = visit.link("topics").join(topic).join("dead-letters");
    let page = || Page::new("Redrive").below("Topics", visit.link("topics")).below(topic, back.clone());
    let form = Form { page: page(), fields, back: back.clone() };
    form.run(visit, plan, |order| send(visit, order, page(), back.clone())).await
}

fn max_field(visit: &Visit) -> Html {
    Field::new(visit, "max", "At most").example("all").hint("The oldest dead letters of a partition go first.").text()
}

async fn plan<'a>(
    visit: &Visit,
    topic: &'a str,
    owner: Owner<'a>,
    targets: &[&str],
    command: Command,
) -> Result<Plan<Order<'a>>, Problem> {
    let max = visit.parsed_as("max", "At most", |text| text.parse().or(Err("write a whole number from 1")))?;
    let at_least_once = visit.field(AT_LEAST_ONCE).is_some();
    let order = Order { topic, owner, at_least_once, max: max.map(NonZeroUsize::get) };
    let count = usize::try_from(unsent(visit, topic, owner).await?.upper_bound().letters).unwrap_or(0);
    let letters = figures::counted(count.min(order.max.unwrap_or(count)), "dead letter");
    let (preview, warning) = match owner {
        Owner::Queue(_) => {
            let effect = html! {
                "This gives the queue the records of up to " (letters) " again, and no other reader. Only a letter whose original "
                "is gone is appended as a new record, which every reader of the topic gets."
            };
            (effect, None)
        }
        Owner::Topic(_) => {
            let effect = html! {
                "This writes the records of up to " (letters) " to their partitions again. Every group that reads there gets them."
            };
            (effect, repeats(visit, targets).await)
        }
    };
    let preview =
        html! { p { (preview) " No dead letter is deleted, and a later run skips those that are redriven." } };
    let command = command.options("max", max);
    let plan = Plan::new(order, if at_least_once { command.flag(AT_LEAST_ONCE) } else { command }).preview(preview);
    Ok(match warning {
        Some(warning) => plan.destroys(warning),
        None => plan,
    })
}

async fn send(visit: &Visit, order: Order<'_>, page: Page, back: Link) -> Result<Page, Problem> {
    let busy = "This node is already redriving dead letters. Try again in half a minute.";
    let _turn = TURN.try_lock().map_err(|_| Problem::new(StatusCode::CONFLICT, busy))?;
    let (admin, began, _memory) = (visit.admin(), Instant::now(), visit.memory.charge(MEMORY_BYTES)?);
    let mut options = Options {
        max_letters: order.max,
        max_batch_bytes: Some(MAX_BATCH_BYTES),
        at_least_once: order.at_least_once,
        ..Options::default()
    };
    if matches!(order.owner, Owner::Topic(_)) {
        options.deliveries = writers_of(visit.client(), order.topic).await?;
    }
    let mut redrive = Redrive::new(&admin, order.topic, order.owner, options).await?;
    let mut remarks = Vec::new();
    let run = async {
        while began.elapsed() < PATIENCE {
            let remark = |remark| remarks.extend((remarks.len() < MAX_REMARKS).then_some(remark));
            let Some(portion) = redrive.next_portion(remark).await? else { return Ok(true) };
            redrive.send(portion).await?;
        }
        Ok::<_, Problem>(false)
    };
    let outcome = run.await;
    redrive.finish().await;
    let is_done = outcome.map_err(|problem| {
        let count = figures::counted(redrive.report().sent, "dead letter");
        Problem::new(problem.status, format_args!("Stopped after {count}: {problem}"))
    })?;
    let report = redrive.report();
    let sent = format!("Redrove {}.", figures::counted(report.sent, "dead letter"));
    Ok(page.content(html! {
        (parts::notice(Tone::Good, &sent, html! { a href=(back) { "See the dead letters" } }))
        @if report.appended > 0 && matches!(order.owner, Owner::Queue(_)) {
            p { "Appended " (figures::counted(report.appended, "new record")) ", for the letters whose originals were gone." }
        }
        @if !is_done {
            (parts::notice(Tone::Warning, "The request has reached its time limit. Redrive again to continue with the rest.", ""))
        }
        @for remark in report.remarks() { p { (text::sentence(&remark)) } }
        @if report.unsendable > 0 {
            @let finding = format!("{} could not be redriven.", figures::counted(report.unsendable, "dead letter"));
            @let causes = html! { @for remark in &remarks { p { (text::sentence(remark)) } } };
            (parts::notice(Tone::Warning, &finding, causes))
        }
    }))
}
