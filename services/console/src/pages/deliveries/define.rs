//! Creates and alters a delivery.

use maud::{Html, html};
use weir_delivery::api::{self, Alter, ApiError, Create};
use weir_delivery::filter::Filter;
use weir_delivery::settings::{self, Kind, Options};

use super::option_fields::{OptionFields, with_options};
use super::{can_change, find, form, home, labels, outcome};
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Page, Plan, Reply, Tone, parts};
use crate::visit::Visit;

pub(crate) async fn create(visit: &Visit) -> Result<Reply, Problem> {
    let by_name = |name: &str| Kind::ALL.iter().copied().find(|it| it.name() == name).ok_or("choose one of the list");
    let kind = visit.parsed("target", by_name)?.unwrap_or(Kind::Table);
    let options = OptionFields { visit, kind, present: None };
    let here = visit.field("topic").into_iter().fold(visit.link("new-delivery"), |link, it| link.with("topic", it));
    let targets = Kind::ALL.iter().map(|&it| (labels::target(it), here.clone().with("target", it.name()), it == kind));
    let topic_hint = if settings::flag("topic-pattern").is_some_and(|flag| flag.kinds.contains(&kind)) {
        "The delivery reads it with your rights. For several topics, leave it empty."
    } else {
        "The delivery reads it with your rights."
    };
    let fields = html! {
        div.field {
            span { "Target" }
            div { (parts::choices("Target", targets)) }
            small { (labels::promise(kind)) }
        }
        (Field::hidden(visit, "target"))
        div.row {
            (Field::new(visit, "topic", "Topic").hint(topic_hint).text())
            (Field::new(visit, "name", "Name").example("that of the topic").text())
        }
        (options.show())
    };
    let create = |create| async {
        let changed = api::create(visit.client(), create).await.map_err(labelled)?;
        Ok(outcome(&changed, visit.link("deliveries").join(&changed.name)))
    };
    let back = visit.link("deliveries");
    let form = Form { page: Page::new("Create a delivery").below("Deliveries", back.clone()), fields, back };
    form.run(visit, creation(visit, &options).await, create).await
}

async fn creation(visit: &Visit, fields: &OptionFields<'_>) -> Result<Plan<Create>, Problem> {
    let options = fields.set();
    let (name, topic) = match ["name", "topic"].map(|field| visit.field(field).map(str::trim)) {
        [Some(name), None] if options.is_pattern() => (name, None),
        _ if options.is_pattern() => return Err(Problem::input("For a topic pattern, give a name and no topic.")),
        [Some(name), Some(topic)] => (name, Some(topic.to_owned())),
        [None, Some(topic)] => (topic, None),
        [_, None] => return Err(Problem::input("Name the topic.")),
    };
    if !options.has(fields.kind.name()) {
        return Err(Problem::input(format_args!("Fill in “{}”.", labels::option(fields.kind.name()))));
    }
    let command = with_options(Command::new("delivery create").word(name).options("topic", &topic), &options);
    check_filters(&options)?;
    let create = Create { name: name.to_owned(), topic, options };
    let trial = if can_change(visit) { api::try_masks(visit.client(), &create).await } else { Ok(Vec::new()) };
    let mut losses = Vec::from_iter(create.options.row_loss(&Default::default()));
    if trial.as_ref().is_ok_and(|warnings| !warnings.is_empty()) {
        losses.push("Deliver the records despite the warning about the masks.".to_owned());
    }
    // A browser sends secrets only with the button, so a trial that fails now may work then.
    let warnings = trial.unwrap_or_else(|error| vec![format!("The masks have not passed their check yet: {error}")]);
    let preview = html! {
        (selection(fields.kind, &create.options))
        @for warning in &warnings { (parts::notice(Tone::Warning, &labels::in_message(warning), "")) }
    };
    let plan = Plan::new(create, command).preview(preview);
    Ok(if losses.is_empty() { plan } else { plan.destroys(losses.join(" ")) })
}

/// An error in the words of the form.
fn labelled(error: ApiError) -> Problem {
    let problem = Problem::from(error);
    Problem { message: labels::in_message(&problem.message), ..problem }
}

fn check_filters(options: &Options) -> Result<(), Problem> {
    let Some(patterns) = options.0.get("filter") else { return Ok(()) };
    Filter::parse(patterns)
        .map(drop)
        .map_err(|cause| Problem::input(labels::in_message(&format!("--filter: {cause}."))))
}

/// Says which records a new delivery takes.
fn selection(kind: Kind, options: &Options) -> Html {
    let default = if matches!(kind, Kind::Http | Kind::Lambda) { "end" } else { "beginning" };
    let start = match options.get("from").unwrap_or(default) {
        "beginning" if kind == Kind::Table => "A new table starts at the oldest record.",
        "beginning" => "It starts at the oldest record.",
        "end" => "It starts at the end, so the present records are not delivered.",
        _ => "Records before “Start at” are not delivered.",
    };
    html! {
        p {
            (start)
            @if options.has("filter") {
                " A record must match at least one filter."
                @if matches!(kind, Kind::Table | Kind::Topic | Kind::Search) { " Tombstones may pass a rule on the value." }
                " This form does not try the filters on any record."
            }
            @if options.has("omit") || options.has("hash") {
                " Masks are tried only on the topic’s schemas and newest records. With a wrong path, the field may be delivered unmasked."
            }
            @if options.is_mirror() { " The table keeps only the newest row of each key." }
        }
    }
}

pub(crate) async fn alter(visit: &Visit) -> Result<Reply, Problem> {
    let delivery = find(visit).await?;
    let kind = delivery.options.kind().map_err(Problem::input)?;
    let options = OptionFields { visit, kind, present: Some(&delivery.options) };
    let fields = html! {
        p { "After a change, the delivery acts with your rights. New filters and masks do not change what is already delivered." }
        (options.show())
    };
    let alter = |alter| async { Ok(outcome(&api::alter(visit.client(), alter).await.map_err(labelled)?, home(visit))) };
    form(visit, "Alter the delivery", fields).run(visit, alteration(&delivery.name, &options), alter).await
}

fn alteration(name: &str, fields: &OptionFields<'_>) -> Result<Plan<Alter>, Problem> {
    let (set, unset) = (fields.set(), fields.unset());
    check_filters(&set)?;
    let command = with_options(Command::new("delivery alter").word(name), &set).options("unset", &unset);
    let moves = set.has("from").then_some("Move the delivery's position in the topic, which skips or repeats records.");
    let row_loss = fields.present.and_then(|before| set.row_loss(before));
    let losses: Vec<_> = moves.into_iter().chain(row_loss.as_deref()).collect();
    let plan = Plan::new(Alter { name: name.to_owned(), set, unset }, command);
    Ok(if losses.is_empty() { plan } else { plan.destroys(losses.join(" ")) })
}
