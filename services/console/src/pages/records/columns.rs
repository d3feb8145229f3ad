//! Fields as columns of the table: those that the search compares, and those that the user has added.

use maud::{Markup, html};
use weir_admin::records::payload::Part;
use weir_admin::search::Found;
use weir_delivery::filter::query::{FieldPath, Outline, Typed};
use weir_json::Json;
use weir_protocol::records::Record;
use weir_schema::{Branched, Format, Walker};

use super::content::{Content, Kind};
use super::selection::carried_to;
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{figures, text};
use crate::visit::Visit;

const MAX_COLUMNS: usize = 8;
/// The bytes that a cell shows.
const CELL_BYTES: usize = 80;
/// The most values of a repeated header that a cell shows.
const MAX_HEADER_VALUES: usize = 4;

pub(super) struct Column {
    name: String,
    path: FieldPath,
    /// Whether each row has been found by its value here.
    is_matched: bool,
    /// The page without it, if the user has added it.
    removal: Option<Link>,
}

/// The columns of the address.
pub(super) fn of(visit: &Visit, query: &Outline) -> Result<Vec<Column>, Problem> {
    let added: Vec<_> =
        visit.field("columns").unwrap_or_default().split(',').map(str::trim).filter(|it| !it.is_empty()).collect();
    if added.len() > MAX_COLUMNS {
        return Err(Problem::input(format_args!("The field “columns” takes at most {MAX_COLUMNS} names.")));
    }
    let of_address = visit.field("field").and_then(|condition| Some(condition.split_once('=')?.0));
    let compared: Vec<_> = query.fields.iter().map(String::as_str).chain(of_address).take(MAX_COLUMNS).collect();
    let mut columns = Vec::<Column>::new();
    for name in compared.iter().chain(&added).copied() {
        let is_compared = compared.contains(&name);
        let path = match name.parse::<FieldPath>() {
            _ if columns.iter().any(|known| known.name == name) => continue,
            Ok(path) => path,
            Err(_) if is_compared => continue,
            Err(cause) => return Err(Problem::input(format_args!("The field “columns” cannot be read: {cause}."))),
        };
        let others = added.iter().copied().filter(|other| *other != name).collect::<Vec<_>>().join(",");
        let removal = (!is_compared).then(|| carried_to(visit, "records").with("columns", others));
        let is_matched = is_compared && !query.has_alternatives;
        columns.push(Column { name: name.to_owned(), path, is_matched, removal });
    }
    Ok(columns)
}

impl Column {
    pub(super) fn heading(&self) -> Markup {
        let name = text::plain(&self.name);
        html! {
            th.column {
                (name)
                @if let Some(link) = &self.removal { a href=(link) aria-label={ "Remove the column " (name) } {} }
            }
        }
    }

    /// `contents` are those of the record's key and value.
    pub(super) fn cell(&self, found: &Found, contents: [Option<&Content>; 2]) -> Markup {
        let record = &found.record;
        let shown = match &self.path {
            FieldPath::Time => (record.timestamp >= 0).then(|| figures::time(record.timestamp)),
            FieldPath::Header(wanted) => {
                let values =
                    record.headers.iter().filter(|(name, _)| name == wanted.as_str()).filter_map(|it| it.1.clone());
                let lines = values.take(MAX_HEADER_VALUES + 1).enumerate().map(|(index, value)| {
                    if index < MAX_HEADER_VALUES {
                        Content::plain(value, Default::default()).line(CELL_BYTES)
                    } else {
                        html! { "…" }
                    }
                });
                lines.reduce(|earlier, line| html! { (earlier) ", " (line) })
            }
            FieldPath::Field(part, names) => contents[*part as usize].and_then(|it| field(record, *part, it, names)),
        };
        let may_be_cut_off = match &self.path {
            FieldPath::Time => false,
            FieldPath::Header(_) => found.is_cut,
            FieldPath::Field(part, _) => {
                let size_bytes = if *part == Part::Key { found.key_bytes } else { found.value_bytes };
                part.of(record).is_some_and(|it| it.len() < size_bytes)
            }
        };
        html! {
            td.column data-name=(text::plain(&self.name)) {
                @match shown {
                    Some(shown) if self.is_matched => mark { (shown) },
                    Some(shown) => (shown),
                    None if may_be_cut_off => i.muted { "record too large" },
                    None => span.muted { (figures::NONE) },
                }
            }
        }
    }
}

/// The values of a field; `None` if the record has none.
fn field(record: &Record, part: Part, content: &Content, names: &[String]) -> Option<Markup> {
    let types = types(record, part, content);
    let documents = match &types {
        Some(Types { walker, branched: Some(branched), .. }) => [None, Typed::of_branched(branched, walker)],
        // Protobuf's JSON leaves defaults out, so the declared fields may have more values.
        Some(Types { walker, declared, .. }) => {
            [Typed::parse(declared, Some(walker)), Typed::parse(&content.bytes, Some(walker))]
        }
        None => [None, Typed::parse(&content.bytes, None)],
    };
    let values = documents.into_iter().flatten().map(|it| it.values(names)).max_by_key(Vec::len)?;
    if let [value] = values[..]
        && let Some(time_ms) = value.meaning().and_then(|it| it.timestamp_ms())
    {
        return Some(figures::time(time_ms));
    }
    let shown = |value: &Typed<'_>| value.meaning().map_or_else(|| unquoted(value.json()), |it| it.to_string());
    let texts: Vec<_> = values.iter().take(CELL_BYTES).map(shown).collect();
    (!texts.is_empty()).then(|| html! { code { (text::line(texts.join(", ").as_bytes(), CELL_BYTES)) } })
}

fn unquoted(json: Json<'_>) -> String {
    json.as_str().map_or_else(|| json.text().to_owned(), String::from)
}

/// The types of a part with a schema.
struct Types {
    walker: Walker,
    /// For Protobuf, its JSON with all declared fields.
    declared: Vec<u8>,
    branched: Option<Branched>,
}

fn types(record: &Record, part: Part, content: &Content) -> Option<Types> {
    let schema = content.schema().filter(|it| it.format() != Format::Json)?;
    let read = |message: &[u32], payload: &[u8]| {
        let mut declared = Vec::new();
        if schema.format() == Format::Protobuf {
            schema.decode_fields(message, payload, &mut declared).ok()?;
        }
        let walker = Walker::new(schema, message, Walker::reading(schema, message, payload)).ok()?;
        let branched = walker.branched(payload);
        Some(Types { walker, declared, branched })
    };
    if let Kind::Bare(_, message) = &content.kind {
        return read(message, part.of(record)?);
    }
    let frame = part.frame(record)?;
    frame.content(schema).into_iter().chain(frame.without_path()).find_map(|it| read(&it.message, &it.payload))
}
