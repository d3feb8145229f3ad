//! Fields as columns of the table and of CSV: those that the search compares, and those that the user has added.

use bytes::Bytes;
use maud::{Html, html};
use weir_admin::records::csv;
use weir_admin::records::decoder::guess;
use weir_admin::records::payload::Part;
use weir_admin::search::Found;
use weir_client::timestamp;
use weir_delivery::filter::query::{FieldPath, Outline, Typed};
use weir_json::Json;
use weir_protocol::records::Record;
use weir_schema::{Branched, Format, Walker};

use super::content::{Content, Kind};
use super::schemas::Schemas;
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

/// A remark if the search compares a field that a consumer may see with a default.
pub(super) fn default_remark(columns: &[Column], schemas: &Schemas) -> Option<String> {
    let compared = columns.iter().filter(|it| it.removal.is_none()).map(|it| text::plain(&it.name));
    schemas.default_remark(&Vec::from_iter(compared))
}

/// The content of a record in a column.
enum Cell {
    Absent,
    /// The key or the value is not decoded, so it may have the field.
    Undecoded,
    Time(i64),
    Text(String),
    /// The values of a header, or a whole key or value that is no JSON.
    Bytes(Vec<Bytes>),
}

impl Column {
    /// Its heading in CSV, which differs from the fixed ones. `None` if it is the whole key or value.
    pub(super) fn csv_name(&self) -> Option<String> {
        match &self.path {
            FieldPath::Field(_, names) if names.is_empty() => None,
            _ if csv::is_fixed_column(&self.name) => Some(format!("value.{}", self.name)),
            _ => Some(self.name.clone()),
        }
    }

    /// The whole text of its cell in CSV; `None` is null.
    pub(super) fn csv_cell(&self, record: &Record, contents: [Option<&Content>; 2]) -> Option<Vec<u8>> {
        let shown = |bytes: &Bytes| guess(bytes).map_or_else(|| bytes.to_vec(), |(_, text)| text.into_bytes());
        match self.read(record, contents) {
            Cell::Absent | Cell::Undecoded => None,
            Cell::Time(time_ms) => Some(timestamp::format(time_ms).into_bytes()),
            Cell::Text(text) => Some(text.into_bytes()),
            Cell::Bytes(values) => Some(Vec::from_iter(values.iter().map(shown)).join(&b", "[..])),
        }
    }

    pub(super) fn heading(&self) -> Html {
        let name = text::plain(&self.name);
        html! {
            th.column {
                (name)
                @if let Some(link) = &self.removal { a href=(link) aria-label={ "Remove the column " (name) } {} }
            }
        }
    }

    /// `contents` are those of the record's key and value.
    pub(super) fn cell(&self, found: &Found, contents: [Option<&Content>; 2]) -> Html {
        let record = &found.record;
        let cell = self.read(record, contents);
        let shown = match &cell {
            Cell::Absent | Cell::Undecoded => None,
            Cell::Time(time_ms) => Some(figures::time(*time_ms)),
            Cell::Text(whole) => Some(html! { code { (text::line(whole.as_bytes(), CELL_BYTES)) } }),
            Cell::Bytes(values) => {
                let lines = values.iter().take(MAX_HEADER_VALUES + 1).enumerate().map(|(index, value)| {
                    if index < MAX_HEADER_VALUES {
                        Content::plain(value.clone(), Default::default()).line(CELL_BYTES)
                    } else {
                        html! { "…" }
                    }
                });
                lines.reduce(|earlier, line| html! { (earlier) ", " (line) })
            }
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
                    None if matches!(cell, Cell::Undecoded) => i.muted { "not decoded" },
                    None => span.muted { (figures::NONE) },
                }
            }
        }
    }

    fn read(&self, record: &Record, contents: [Option<&Content>; 2]) -> Cell {
        match &self.path {
            FieldPath::Time if record.timestamp < 0 => Cell::Absent,
            FieldPath::Time => Cell::Time(record.timestamp),
            FieldPath::Header(wanted) => {
                let named = record.headers.iter().filter(|(name, _)| name == wanted.as_str());
                let values = Vec::from_iter(named.filter_map(|it| it.1.clone()));
                if values.is_empty() { Cell::Absent } else { Cell::Bytes(values) }
            }
            FieldPath::Field(part, names) => {
                let Some(content) = contents[*part as usize] else { return Cell::Absent };
                let inner = FieldPath::in_field_called_value(&self.name, names);
                let may_be_encoded =
                    content.remark.is_some() || matches!(content.kind, Kind::Binary) || part.frame(record).is_some();
                match [names].into_iter().chain(&inner).find_map(|names| field(record, *part, content, names)) {
                    Some(cell) => cell,
                    None if names.is_empty() => Cell::Bytes(vec![content.bytes.clone()]),
                    None if may_be_encoded && !content.is_json() => Cell::Undecoded,
                    None => Cell::Absent,
                }
            }
        }
    }
}

/// The values of a field; `None` if the record has none.
fn field(record: &Record, part: Part, content: &Content, names: &[String]) -> Option<Cell> {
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
        return Some(Cell::Time(time_ms));
    }
    let shown = |value: &Typed<'_>| value.meaning().map_or_else(|| unquoted(value.json()), |it| it.to_string());
    let texts: Vec<_> = values.iter().map(shown).collect();
    (!texts.is_empty()).then(|| Cell::Text(texts.join(", ")))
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
