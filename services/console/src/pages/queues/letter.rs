//! One dead letter of any writer: its page, and the forms that retry and discard it.

use std::time::Duration;

use hyper::StatusCode;
use maud::{Html, html};
use tokio::sync::OwnedSemaphorePermit;
use weir_admin::queues::dead_letters::Owner;
use weir_admin::queues::letter::{Letter, Origin};
use weir_admin::queues::redrive::single::{Correction, LetterState, Place, Retry, Single, SingleError};
use weir_delivery::api::RedriveState;
use weir_delivery::api::letter::{Keeper, KeeperError, Retried, Standing, standing};
use weir_protocol::records::Record;

use super::{AT_LEAST_ONCE, MAX_BATCH_BYTES, at_least_once_field, cells, repeats};
use crate::link::Link;
use crate::pages::records::ValueEditor;
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Page, Plan, Reply, Tone, figures, parts, text};
use crate::visit::Visit;

/// The longest wait for a delivery's outcome.
const PATIENCE: Duration = Duration::from_secs(15);
const MAX_TEXT_BYTES: usize = 2 << 10;

/// Reads the record that the path names. The permit covers it, and a record that a retry reads and writes.
async fn read(visit: &Visit) -> Result<(Single<'_>, OwnedSemaphorePermit), Problem> {
    let place = format!("{}:{}", visit.name("partition"), visit.name("offset")).parse::<Place>();
    let place = place.map_err(|_| Problem::not_found("The address of a letter ends with its partition and offset."))?;
    let memory = visit.memory.charge(3 * MAX_BATCH_BYTES)?;
    Ok((Single::read(&visit.admin(), visit.name("topic"), place, Some(MAX_BATCH_BYTES)).await?, memory))
}

fn origin_topic<'a>(letter: &'a Single<'_>) -> &'a str {
    Letter::of(&letter.record).and_then(|it| it.topic()).unwrap_or(letter.topic)
}

/// Whether "Send again" of this record is a retry: it is a letter, and the form names no other topic than its record's.
pub(crate) fn is_retry(visit: &Visit, record: &Record) -> bool {
    let topic = Letter::of(record).and_then(|it| it.origin()).map(|it| it.partition.topic);
    topic.is_some_and(|topic| visit.field("to").is_none_or(|to| to.trim() == &*topic))
}

/// The list that the letter is in.
fn list(visit: &Visit, letter: &Single<'_>, keeper: Keeper<'_>) -> Link {
    let of_topic = visit.link("topics").join(letter.topic).join("dead-letters");
    match keeper {
        Keeper::Bookmark(Owner::Queue(queue)) => visit.link("queues").join(queue).join("dead-letters"),
        Keeper::Bookmark(Owner::Topic(_)) => of_topic,
        Keeper::Delivery(name) => of_topic.with("delivery", name),
    }
}

fn page(visit: &Visit, title: &str, letter: &Single<'_>, keeper: Keeper<'_>) -> Page {
    let page = Page::new(title);
    let page = match keeper {
        Keeper::Bookmark(Owner::Queue(queue)) => {
            page.below("Queues", visit.link("queues")).below(queue, visit.link("queues").join(queue))
        }
        Keeper::Bookmark(Owner::Topic(_)) => {
            page.below("Topics", visit.link("topics")).below(letter.topic, visit.link("topics").join(letter.topic))
        }
        Keeper::Delivery(name) => {
            page.below("Deliveries", visit.link("deliveries")).below(name, visit.link("deliveries").join(name))
        }
    };
    page.below("Dead letters", list(visit, letter, keeper))
}

fn command(name: &'static str, letter: &Single<'_>, keeper: Keeper<'_>) -> Command {
    let command = Command::new(name).word(letter.place);
    match keeper {
        Keeper::Delivery(delivery) => command.option("delivery", delivery),
        // A queue may have got another dead-letter topic since.
        Keeper::Bookmark(_) => command.option("topic", letter.topic),
    }
}

fn facts(visit: &Visit, single: &Single<'_>) -> Html {
    let Some(letter) = Letter::of(&single.record) else { return html! {} };
    let key = single.record.key.as_deref().map(|key| text::line(key, MAX_TEXT_BYTES));
    html! {
        dl.facts {
            (parts::fact("Cause", text::line(letter.cause().unwrap_or(figures::NONE.as_bytes()), MAX_TEXT_BYTES)))
            (parts::fact("Timestamp", figures::ago(single.record.timestamp)))
            @if let Some(count) = letter.deliveries() { (parts::fact("Attempts", figures::count(count))) }
            (parts::fact("Original record", cells::origin(visit, Some(&letter))))
            @if let Some(key) = key { (parts::fact("Key", html! { code { (key) } })) }
        }
    }
}

fn no_copy() -> Html {
    html! { p.muted { "The letter shows no copy of its record. A retry sends the original, if that is still stored." } }
}

fn has_copy(letter: &Single<'_>) -> bool {
    Letter::of(&letter.record).is_some_and(|it| it.has_copy())
}

/// The record of an encrypted letter, if it is still stored and the user may read it.
async fn original(visit: &Visit, single: &Single<'_>) -> Option<Record> {
    let letter = Letter::of(&single.record).filter(Letter::is_encrypted)?;
    let Origin { partition, offset } = letter.origin()?;
    let place = Place { partition: partition.partition.get(), offset };
    let found = Single::read(&visit.admin(), &partition.topic, place, Some(MAX_BATCH_BYTES)).await.ok()?;
    letter.stands_for(&found.record).then_some(found.record)
}

/// A form would only be refused.
fn check_dead(state: Option<LetterState>) -> Result<(), Problem> {
    match state {
        None | Some(LetterState::Dead) => Ok(()),
        Some(state) => {
            Err(Problem::new(StatusCode::CONFLICT, format_args!("The letter was {} already.", state.name())))
        }
    }
}

pub(crate) async fn show(visit: &Visit) -> Result<Reply, Problem> {
    let (letter, _memory) = read(visit).await?;
    let record_page = visit.record_link(letter.topic, letter.place.partition, letter.place.offset);
    let Ok(Standing { keeper, state }) = standing(&visit.admin(), &letter).await else { return Ok(record_page.into()) };
    let value = ValueEditor::of(visit, origin_topic(&letter), &letter.record).await;
    let here = cells::link(visit, letter.topic, letter.place);
    let is_offered = state == Some(LetterState::Dead) && cells::can_settle(visit, keeper);
    let whole = html! { a.button.small href=(record_page) { "Headers and bytes" } };
    let content = html! {
        (facts(visit, &letter))
        (parts::section_with("Value", whole, if has_copy(&letter) { value.document() } else { no_copy() }))
        (parts::section("The same as a command", command("dead-letter show", &letter, keeper)))
    };
    let page = page(visit, &format!("Letter {}", letter.place), &letter, keeper)
        .remark(cells::state(state))
        .button(is_offered, "Correct or retry", here.clone().join("retry"))
        .button(is_offered, "Discard", here.join("discard"));
    Ok(page.content(content).into())
}

pub(crate) async fn retry(visit: &Visit) -> Result<Reply, Problem> {
    let (letter, _memory) = read(visit).await?;
    let letter = &letter;
    let Standing { keeper, state } = standing(&visit.admin(), letter).await?;
    let topic = origin_topic(letter);
    let original = original(visit, letter).await;
    let editor = ValueEditor::of(visit, topic, original.as_ref().unwrap_or(&letter.record)).await;
    let elsewhere = visit.record_link(letter.topic, letter.place.partition, letter.place.offset);
    let elsewhere = elsewhere.join("again").with("to", letter.topic);
    let is_of_queue = matches!(keeper, Keeper::Bookmark(Owner::Queue(_)));
    let is_encrypted = Letter::of(&letter.record).is_some_and(|it| it.is_encrypted());
    let is_checked = (letter.record.key.is_some() || is_encrypted) && !is_of_queue;
    let fields = html! {
        (facts(visit, letter))
        @match keeper {
            Keeper::Delivery(name) => p { "The record goes to the target of delivery " (text::name(name)) " alone." },
            Keeper::Bookmark(_) => label.field {
                span { "To the topic" }
                input name="to" value=(text::plain(topic)) readonly;
                small {
                    @if is_of_queue {
                        "The queue alone gets the original. A corrected record, or one whose original is gone, is appended, and "
                        "every reader gets it. "
                    } @else {
                        "Every group that reads it gets the record. "
                    }
                    a href=(elsewhere) { "Write a copy to another topic" }
                }
            },
        }
        @if has_copy(letter) || original.is_some() { (editor.fields(visit)) } @else { (no_copy()) }
        @if is_checked {
            (Field::new(visit, "superseded", "Send it even if its key has a later record")
                .hint("That can take the key back to an older state. A mirror and a keyed index never get such a record.")
                .checkbox())
        }
        @if matches!(keeper, Keeper::Bookmark(_)) { (at_least_once_field(visit)) }
    };
    let correction = editor.correction(visit).await;
    let warning = match keeper {
        Keeper::Bookmark(_) if !is_of_queue || matches!(correction, Ok((Some(_), _))) => repeats(visit, &[topic]).await,
        _ => None,
    };
    let plan = check_dead(state).and(correction).and_then(|it| plan_retry(visit, letter, keeper, it, warning));
    let back = list(visit, letter, keeper);
    let form = Form { page: page(visit, "Retry the letter", letter, keeper), fields, back: back.clone() };
    let send = |retry: Retry| async move {
        let retried = keeper.retry(&visit.admin(), letter, &retry, PATIENCE).await?;
        if let Retried::Revived(partition) | Retried::Appended(partition) = &retried {
            visit
                .caller
                .note_change(&format!("retried dead letter {} of topic {} to {partition}", letter.place, letter.topic));
        }
        Ok(page(visit, &format!("Letter {}", letter.place), letter, keeper).content(outcome(&retried, &back)))
    };
    form.run(visit, plan, send).await
}

fn plan_retry(
    visit: &Visit,
    letter: &Single<'_>,
    keeper: Keeper<'_>,
    (correction, loss): (Option<Correction>, Option<String>),
    warning: Option<String>,
) -> Result<Plan<Retry>, Problem> {
    // The form of "Send again" has edited more than a retry takes.
    if visit.values("key_as").next().is_some() {
        return Err(Problem::input(
            "This is a dead letter of that topic. Retry it with this form, which also marks it.",
        ));
    }
    let includes_superseded = visit.field("superseded").is_some();
    let mut command = command("dead-letter retry", letter, keeper);
    if let Some(Correction { value, .. }) = &correction {
        command = match str::from_utf8(value).ok().filter(|text| !text.contains('\0')) {
            Some(text) => command.option("value", text),
            None => command.option("value-file", "FILE"),
        };
    }
    if includes_superseded {
        command = command.flag("include-superseded");
    }
    let at_least_once = visit.field(AT_LEAST_ONCE).is_some();
    if at_least_once {
        command = command.flag(AT_LEAST_ONCE);
    }
    let change = if correction.is_some() { "With the corrected value." } else { "Unedited." };
    let preview = html! { p.muted { (change) " The letter will be marked, so no later redrive sends it again." } };
    let plan = Plan::new(Retry { correction, includes_superseded, at_least_once }, command).preview(preview);
    let warnings = Vec::from_iter(warning.into_iter().chain(loss));
    Ok(if warnings.is_empty() { plan } else { plan.destroys(warnings.join(" ")) })
}

fn outcome(retried: &Retried, list: &Link) -> Html {
    let back = html! { a href=(list) { "See the dead letters" } };
    let (redrive, notes, new_letter) = match retried {
        Retried::Revived(_) => return parts::notice(Tone::Good, "The queue has the record again.", back),
        Retried::Appended(partition) => {
            return parts::notice(Tone::Good, &format!("The record is in {partition} again."), back);
        }
        Retried::Ordered { redrive, notes, new_letter } => (redrive, notes, new_letter),
    };
    let (tone, sentence) = match redrive.as_ref().filter(|it| it.state == RedriveState::Finished) {
        None => (Tone::Warning, "The delivery is still trying. Its page shows the outcome.".to_owned()),
        Some(it) if it.counts.delivered > 0 => (Tone::Good, "The target has accepted the record.".to_owned()),
        Some(it) if it.counts.failed > 0 => {
            let sentence = match new_letter {
                Some(new) => format!("The record has failed again, and is now letter {}: {}", new.place, new.cause),
                None => "The record has failed again. Its new letter shows the cause.".to_owned(),
            };
            (Tone::Bad, sentence)
        }
        Some(it) => (Tone::Warning, format!("The retry has ended with {it}.")),
    };
    html! {
        (parts::notice(tone, &sentence, back))
        @for note in notes { (parts::notice(Tone::Warning, note, "")) }
    }
}

pub(crate) async fn discard(visit: &Visit) -> Result<Reply, Problem> {
    let (letter, _memory) = read(visit).await?;
    let letter = &letter;
    let Standing { keeper, state } = standing(&visit.admin(), letter).await?;
    let plan = Plan::new((), command("dead-letter discard", letter, keeper))
        .destroys("Never deliver this record. The letter stays readable until its topic's retention deletes it.");
    let back = list(visit, letter, keeper);
    let fields = facts(visit, letter);
    let form = Form { page: page(visit, "Discard the letter", letter, keeper), fields, back: back.clone() };
    let mark = |()| async move {
        keeper.discard(&visit.admin(), letter).await?;
        if matches!(keeper, Keeper::Bookmark(_)) {
            visit.caller.note_change(&format!("discarded dead letter {} of topic {}", letter.place, letter.topic));
        }
        Ok(back)
    };
    form.run(visit, check_dead(state).map(|()| plan), mark).await
}

impl From<SingleError> for Problem {
    fn from(error: SingleError) -> Self {
        let status = match error {
            SingleError::Letters(error) => return error.into(),
            SingleError::Absent | SingleError::NoLetter => StatusCode::NOT_FOUND,
            SingleError::Settled => StatusCode::CONFLICT,
            SingleError::Unmarked(_) => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_REQUEST,
        };
        Self::new(status, error)
    }
}

impl From<KeeperError> for Problem {
    fn from(error: KeeperError) -> Self {
        match error {
            KeeperError::Bookmark(error) => error.into(),
            KeeperError::Delivery(error) => error.into(),
            KeeperError::TooLarge => Self::input(error),
        }
    }
}
