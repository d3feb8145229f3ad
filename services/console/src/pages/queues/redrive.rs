//! Sends dead letters back, many at once. One request works for a limited time, and the next goes on at the bookmark.

use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use hyper::StatusCode;
use maud::{Html, html};
use tokio::sync::Mutex;
use weir_admin::queues::dead_letters::Owner;
use weir_admin::queues::doubt::Decision;
use weir_admin::queues::redrive::{Limits, PORTION_BYTES, Redrive};
use weir_delivery::api::letter::leave_out_marked;

use super::{MAX_BATCH_BYTES, dead_letter_topic, find, repeats, unsent};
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
    max: usize,
    decision: Option<Decision>,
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
    let form = Form { page: page(), fields: html! { (max_field(visit)) (doubt_field(visit)) }, back: back.clone() };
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
    let fields = html! { div.row { (to.required().text()) (max_field(visit)) } (doubt_field(visit)) };
    let back = visit.link("topics").join(topic).join("dead-letters");
    let page = || Page::new("Redrive").below("Topics", visit.link("topics")).below(topic, back.clone());
    let form = Form { page: page(), fields, back: back.clone() };
    form.run(visit, plan, |order| send(visit, order, page(), back.clone())).await
}

fn max_field(visit: &Visit) -> Html {
    Field::new(visit, "max", "At most").example("all").hint("The oldest dead letters of a partition go first.").text()
}

fn doubt_field(visit: &Visit) -> Html {
    Field::new(visit, "in-doubt", "Letters in doubt")
        .hint("An interrupted redrive can leave letters that may or may not have been sent.")
        .select([("", "Stop and name them"), ("send", "Send them again"), ("discard", "Discard them")])
}

async fn plan<'a>(
    visit: &Visit,
    topic: &'a str,
    owner: Owner<'a>,
    targets: &[&str],
    command: Command,
) -> Result<Plan<Order<'a>>, Problem> {
    let max = visit.parsed_as("max", "At most", |text| text.parse().or(Err("write a whole number from 1")))?;
    let decision = visit.parsed_as("in-doubt", "Letters in doubt", str::parse::<Decision>)?;
    let order = Order { topic, owner, decision, max: max.map_or(usize::MAX, NonZeroUsize::get) };
    let count = usize::try_from(unsent(visit, topic, owner).await?.upper_bound().letters).unwrap_or(0).min(order.max);
    let warning = repeats(visit, targets).await;
    let preview = html! {
        p {
            "This writes the records of up to " (figures::counted(count, "dead letter")) " to their partitions again. "
            "Every group that reads there gets them. No dead letter is deleted, and a later run skips those that are redriven."
        }
        @if warning.is_some() && matches!(owner, Owner::Topic(_)) {
            p {
                "If a delivery has written these letters, use the redrive on "
                a href=(visit.link("deliveries")) { "that delivery's page" }
                ". It sends them to its target alone."
            }
        }
    };
    let risk = decision.map(|decision| match decision {
        Decision::Send => "The records of letters in doubt may arrive twice.".to_owned(),
        Decision::Discard => "The records of letters in doubt may never arrive.".to_owned(),
    });
    let command = command.options("max", max).options("in-doubt", visit.field("in-doubt").map(str::trim));
    let plan = Plan::new(order, command).preview(preview);
    let warnings = Vec::from_iter(warning.into_iter().chain(risk));
    Ok(if warnings.is_empty() { plan } else { plan.destroys(warnings.join(" ")) })
}

async fn send(visit: &Visit, order: Order<'_>, page: Page, back: Link) -> Result<Page, Problem> {
    let busy = "This node is already redriving dead letters. Try again in half a minute.";
    let _turn = TURN.try_lock().map_err(|_| Problem::new(StatusCode::CONFLICT, busy))?;
    let (admin, began, _memory) = (visit.admin(), Instant::now(), visit.memory.charge(MEMORY_BYTES)?);
    let limits = Limits { max_letters: order.max, max_batch_bytes: Some(MAX_BATCH_BYTES), dry_run: false };
    let (mut redrive, mut remarks) = (Redrive::new(&admin, order.topic, order.owner, limits).await?, Vec::new());
    if matches!(order.owner, Owner::Topic(_)) {
        leave_out_marked(visit.client(), order.topic, &mut redrive).await?;
    }
    redrive.decide(order.decision);
    while !redrive.is_done() && began.elapsed() < PATIENCE {
        let sent = redrive.send_portion(|remark| remarks.extend((remarks.len() < MAX_REMARKS).then_some(remark))).await;
        if let Err(problem) = sent.map_err(Problem::from) {
            let count = figures::counted(redrive.report().sent, "dead letter");
            let warning = redrive.warning().map(|it| format!(" (warning: {it})")).unwrap_or_default();
            return Err(Problem::new(problem.status, format_args!("Stopped after {count}: {problem}{warning}")));
        }
    }
    // Skipped letters may have filled the remarks before the warning came.
    let warning = redrive.warning().filter(|it| !remarks.contains(it));
    remarks.extend(warning);
    let report = redrive.report();
    let sent = format!("Redrove {}.", figures::counted(report.sent, "dead letter"));
    Ok(page.content(html! {
        (parts::notice(Tone::Good, &sent, html! { a href=(back) { "See the dead letters" } }))
        @if !redrive.is_done() {
            (parts::notice(Tone::Warning, "The request has reached its time limit. Redrive again to continue with the rest.", ""))
        }
        @for remark in report.remarks() { p { (text::sentence(&remark)) } }
        @if report.unsendable > 0 {
            @let finding = format!("{} could not be redriven.", figures::counted(report.unsendable, "dead letter"));
            @let causes = html! { @for remark in &remarks { p { (text::sentence(remark)) } } };
            (parts::notice(Tone::Warning, &finding, causes))
        } @else {
            @for remark in &remarks { (parts::notice(Tone::Warning, &text::sentence(remark), "")) }
        }
    }))
}
