//! `weir schema get`. Standard output has the schema alone, so that it can be saved and registered again.

use clap::Args;
use serde_json::json;
use weir_admin::schemas::readable;
use weir_schema::frame::SchemaId;

use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, remark};
use crate::registry::{Registry, Stored, Version, subject_candidates};

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir schema get orders-value",
    "weir schema get orders-value 1 -o json",
    "weir schema get --id 1",
])]
pub(super) struct Arguments {
    /// The subject; with --id it only selects the id's context.
    #[arg(required_unless_present = "id", add = subject_candidates())]
    subject: Option<String>,
    /// The version.
    #[arg(value_name = "VERSION", default_value = "latest", conflicts_with = "id")]
    number: Version,
    /// The id or GUID that records carry.
    #[arg(long, value_parser = schema_id)]
    id: Option<SchemaId>,
}

fn schema_id(text: &str) -> Result<SchemaId, &'static str> {
    text.parse().map(SchemaId::Number).or_else(|_| text.parse().map(SchemaId::Guid)).or(Err("write a number or a GUID"))
}

pub(super) async fn run(registry: &Registry, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let subject = arguments.subject.as_deref();
    let Stored { subject, version, id, guid, deleted, definition } = match arguments.id {
        Some(id) => registry.by_id(id, subject).await.map_err(|error| error.at(format!("get schema {id}")))?,
        None => registry.chosen_version(subject.unwrap_or_default(), arguments.number).await?,
    };
    if format == Format::Json {
        return output::print_json(&json!({
            "subject": subject,
            "version": version,
            "id": id,
            "guid": guid,
            "deleted": deleted,
            "type": definition.type_name(),
            "schema": definition.schema,
            "references": definition.references,
            "metadata": definition.metadata,
            "rule_set": definition.rule_set,
        }));
    }
    let facts = [
        version.zip(subject).map(|(version, subject)| format!("version {version} of {subject}")),
        id.map(|id| format!("id {id}")),
        Some(definition.type_name().to_owned()),
        deleted.then(|| "deleted".to_owned()),
    ];
    let references = definition.references.iter().map(|it| format!("reference {it}"));
    remark(&facts.into_iter().flatten().chain(references).collect::<Vec<_>>().join(", "));
    output::print(&readable(&definition.schema))
}
