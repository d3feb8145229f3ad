//! Registers a schema. While the user types, the registry says whether it would take it.

use hyper::StatusCode;
use maud::{Html, html};
use weir_admin::schemas::{readable, reference};
use weir_schema::Format;
use weir_schema::limits::MAX_IMPORTS;
use weir_services::registry::{Level, Mode, Reference, SchemaRequest, name_of};

use super::difference::reasons;
use super::{compatibility, format_label, link, promptly, subjects};
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Page, Plan, Reply, Tone, parts};
use crate::visit::Visit;

/// The largest schema that the form offers as the start of the next version.
const MAX_DRAFT_BYTES: usize = 32 << 10;
const EXAMPLE: &str = r#"{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}"#;

struct Registration {
    schema: SchemaRequest,
    is_compatible: bool,
}

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let subject = visit.field("subject").unwrap_or_default().trim();
    let (mut format, mut schema) = (Field::new(visit, "type", "Type"), Field::new(visit, "schema", "Schema"));
    let mut references = Field::new(visit, "references", "References");
    if !visit.is_posted()
        && !subject.is_empty()
        && let Ok(latest) = promptly(subjects(visit).find(subject, None)).await
    {
        let content = &latest.chosen.content;
        format = format.or(content.format.name());
        references = references.or(String::from_iter(content.extras().references.iter().map(|it| format!("{it}\n"))));
        if content.text.len() <= MAX_DRAFT_BYTES {
            schema = schema.or(readable(&content.text));
        }
    }
    let fields = html! {
        div.row {
            (Field::new(visit, "subject", "Subject").hint("TOPIC-value or TOPIC-key.").required().text())
            (format.or(Format::Avro.name()).select(Format::ALL.map(|it| (it.name(), format_label(it)))))
        }
        (schema.example(EXAMPLE).required().area(14))
        (references.hint("The schemas that it uses, one a line: NAME=SUBJECT or NAME=SUBJECT:VERSION.").area(2))
    };
    let back = visit.link("schemas");
    let form = Form { page: Page::new("Register a schema").below("Schemas", back.clone()), fields, back };
    let register = |Registration { schema, is_compatible }| async move {
        if !is_compatible {
            return Err(Problem::input("Nothing was registered. Fix the schema, or change the subject's level."));
        }
        let entry = subjects(visit).register(subject, schema).await?;
        Ok(link(visit, &entry.subject).with("version", entry.version))
    };
    form.run(visit, plan(visit, subject).await, register).await
}

async fn plan(visit: &Visit, subject: &str) -> Result<Plan<Registration>, Problem> {
    let text = visit.field("schema").filter(|_| !subject.is_empty());
    let text = text.ok_or_else(|| Problem::input("Name a subject, and write or change its schema."))?;
    let format = visit.parsed("type", |it| Format::from_name(it).ok_or("write avro, protobuf or json"))?;
    let format = format.unwrap_or(Format::Avro).name();
    let schema = SchemaRequest {
        schema_type: Some(format.to_owned()),
        references: visit.parsed("references", references)?.unwrap_or_default(),
        schema: text.replace("\r\n", "\n"),
        ..SchemaRequest::default()
    };
    let objections = promptly(subjects(visit).objections(subject, schema.clone())).await?;
    let preview = if objections.is_empty() {
        acceptance(visit, subject).await?
    } else {
        parts::notice(Tone::Bad, "The schema is not compatible with the subject.", reasons(&objections))
    };
    let command = Command::new("schema register").word(subject).word("-").option("type", format.to_lowercase());
    let command = command.options("reference", &schema.references).input(&schema.schema);
    Ok(Plan::new(Registration { schema, is_compatible: objections.is_empty() }, command).preview(preview))
}

/// Says what was checked of a schema to which the registry has no objections.
async fn acceptance(visit: &Visit, subject: &str) -> Result<Html, Problem> {
    let (latest, rules) = match promptly(subjects(visit).find(subject, None)).await {
        Ok(found) => ((!found.chosen.is_deleted).then_some(found.chosen.version), found.rules),
        Err(problem) if problem.status == StatusCode::NOT_FOUND => {
            (None, promptly(subjects(visit).rules(subject)).await?)
        }
        Err(problem) => return Err(problem),
    };
    if rules.mode != Mode::ReadWrite {
        let mode = name_of(rules.mode).to_lowercase();
        let finding = format!("The schema is valid, but this form cannot add a version in the mode {mode}.");
        return Ok(parts::notice(Tone::Warning, &finding, ""));
    }
    let Some(latest) = latest else {
        return Ok(parts::notice(
            Tone::Good,
            "The schema is valid. The subject has no live version to compare it with.",
            "",
        ));
    };
    if rules.level == Level::None {
        let finding = "The schema is valid. The level is none, so its compatibility is not checked.";
        return Ok(parts::notice(Tone::Warning, finding, ""));
    }
    let finding = format!("The schema is valid, and compatible at the level {}.", compatibility::label(rules.level));
    let scope = html! {
        p {
            "A new schema is compared with "
            @if rules.has_group {
                @if rules.level.is_transitive() { "all live versions" } @else { "the latest live version" }
                " of its own compatibilityGroup only, which may have none. "
            } @else if rules.level.is_transitive() {
                "all live versions. "
            } @else {
                "version " (latest) " only. "
            }
            "A schema that the subject already has is not compared, and keeps its version."
        }
    };
    Ok(parts::notice(Tone::Good, &finding, scope))
}

fn references(lines: &str) -> Result<Vec<Reference>, &'static str> {
    let parse = |line| {
        let (name, subject, version) = reference::parse(line)?;
        Ok(Reference { name: name.to_owned(), subject: subject.to_owned(), version })
    };
    // One more than the registry takes, so that it refuses them.
    lines.lines().map(str::trim).filter(|it| !it.is_empty()).take(MAX_IMPORTS + 1).map(parse).collect()
}
