//! An entry of `schemas`. The registry judges the schema's text.

use std::path::Path;

use weir_schema::Format;

use super::declaration::Declaration;
use super::mistake::Mistake;
use super::node::Node;
use crate::declarative::item::{Item, Subject, Wanted};
use crate::registry::{Definition, LEVELS, format_of, read_text};

pub(super) fn add(declaration: &mut Declaration, entry: &Node) -> Result<(), Mistake> {
    let subject = entry.require("subject")?;
    let schema = match (entry.get("file"), entry.get("schema")) {
        (Some(file), None) => read_text(&file.path()?)
            .map_err(|error| file.place.mistake(&error.to_string(), "a path begins at the folder of this file"))?,
        (None, Some(text)) => text.text()?.to_owned(),
        _ => return Err(entry.place.mistake("an entry needs either file or schema", "write `file: PATH`")),
    };
    let format = match entry.get("type") {
        Some(name) => name.choice(&[("avro", Format::Avro), ("protobuf", Format::Protobuf), ("json", Format::Json)])?,
        None => format_of(Path::new(entry.text_at("file")?.unwrap_or_default()), &schema)
            .map_err(|_| entry.place.mistake("the schema's type is unclear", "add `type`: avro, protobuf or json"))?,
    };
    let reference =
        |node: &Node| node.text()?.parse().map_err(|remedy| node.place.mistake("invalid reference", remedy));
    let definition = Definition {
        schema,
        schema_type: (format != Format::Avro).then(|| format.name().to_owned()),
        references: entry.list_at("references")?.iter().map(reference).collect::<Result<_, _>>()?,
        ..Definition::default()
    };
    let level = entry.get("compatibility").map(|it| it.choice(&LEVELS.map(|level| (level, level)))).transpose()?;
    let wanted = Subject { definition: Some(Box::new(definition)), level: level.map(str::to_uppercase) };
    declaration.add(Item::Schema(subject.name()?.to_owned()), Wanted::Schema(wanted), subject)
}
