//! The types that a user has declared with `--column PATH=TYPE`, and the change of a column to such a type.
//!
//! Iceberg can only widen a column. For any other change the column is retired: it keeps its id and its values under the
//! name `NAME_old`, and a new column takes over its name and its field.

use super::names::{self, Content};
use super::{Field, Primitive, Schema, Type};

const TYPES: &str = "json, string, boolean, int, long, float, double, decimal(P,S), date, time, timestamp, \
                     timestamptz, uuid or binary";

/// The declared types by the paths of their fields. A path joins names by dots, and passes through lists and maps.
#[derive(Clone, Debug, Default)]
pub struct Declared(Vec<(String, DeclaredType)>);

#[derive(Clone, Copy, Debug)]
pub(crate) enum DeclaredType {
    Primitive(Primitive),
    Json,
}

impl Declared {
    /// Reads declarations such as `order.total=decimal(12,2)`.
    pub fn parse(declarations: &[String]) -> Result<Self, String> {
        let mut declared = Self::default();
        for declaration in declarations {
            let Some((path, name)) = declaration.rsplit_once('=') else {
                return Err(format!("{declaration:?} has no type: write PATH=TYPE, such as total=double"));
            };
            if !Self::is_path(path) {
                return Err(format!("{path:?} is not the path of one field: join names by dots, as in items.price"));
            }
            let kind = match name.trim().to_ascii_lowercase().as_str() {
                "json" => DeclaredType::Json,
                lower => match Primitive::parse(lower) {
                    None | Some(Primitive::Fixed(_)) => return Err(format!("{name:?} is not a type: choose {TYPES}")),
                    Some(primitive) => DeclaredType::Primitive(primitive),
                },
            };
            let covers = |outer: &str, inner: &str| {
                inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
            };
            if let Some(other) = declared.paths().find(|other| covers(other, path) || covers(path, other)) {
                return Err(format!("{path} overlaps {other}: declare only one of them"));
            }
            declared.0.push((path.to_owned(), kind));
        }
        Ok(declared)
    }

    /// Whether a declaration can have this path.
    pub(crate) fn is_path(path: &str) -> bool {
        let is_foreign = |name: &str| matches!(name, "" | "$") || name.contains(['[', '*']) || name.trim() != name;
        !path.split('.').any(is_foreign)
    }

    /// The paths whose type holds no text.
    pub fn paths_without_text(&self) -> impl Iterator<Item = &str> {
        use Primitive::{Binary, String};
        let holds_text = |kind| matches!(kind, DeclaredType::Json | DeclaredType::Primitive(String | Binary));
        self.0.iter().filter(move |(_, kind)| !holds_text(*kind)).map(|(path, _)| path.as_str())
    }

    /// Whether no type is declared.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The paths, in the order of their declarations.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(path, _)| path.as_str())
    }

    pub(crate) fn get(&self, path: &str) -> Option<DeclaredType> {
        self.0.iter().find(|(known, _)| known == path).map(|(_, kind)| *kind)
    }

    /// Returns `table` with the declared type in each column that it has. New ids are above `last_column_id`.
    pub fn applied_to(&self, table: &Schema, last_column_id: i32) -> Schema {
        let mut changed = table.clone();
        self.apply(&mut changed.fields, None, &mut last_column_id.max(table.highest_id()));
        changed
    }

    fn apply(&self, fields: &mut Vec<Field>, outer: Option<&str>, last_id: &mut i32) {
        for index in (0..fields.len()).rev() {
            let field = &mut fields[index];
            let path = match outer {
                _ if field.is_retired() => continue,
                None if names::is_ours(field.source()) => continue,
                None => names::outer_field(field.source()).to_owned(),
                Some(outer) => format!("{outer}.{}", field.source()),
            };
            let (primitive, content) = match self.get(&path) {
                Some(DeclaredType::Primitive(primitive)) => (primitive, None),
                Some(DeclaredType::Json) => (Primitive::String, Some(Content::Json)),
                None => {
                    if let Some(inner) = struct_within(&mut field.kind) {
                        self.apply(inner, Some(&path), last_id);
                    }
                    continue;
                }
            };
            let is_same_content = field.content().filter(|content| *content == Content::Json) == content;
            if is_same_content && matches!(field.kind, Type::Primitive(has) if has.widest(primitive) == Some(primitive))
            {
                field.kind = Type::Primitive(primitive);
                continue;
            }
            *last_id = last_id.saturating_add(1);
            let mut new = Field::optional(*last_id, field.source(), Type::Primitive(primitive)).named_for_sql();
            new.name.clone_from(&field.name);
            new.set_content(content);
            let name = free_name(fields, &format!("{}_old", new.name));
            fields[index].retire(name);
            fields.insert(index, new);
        }
    }
}

impl Schema {
    /// This schema without its retired columns. New files need none, since old files keep their own columns.
    pub fn without_retired(mut self) -> Self {
        fn remove(fields: &mut Vec<Field>) {
            fields.retain(|field| !field.is_retired());
            fields.iter_mut().filter_map(|field| struct_within(&mut field.kind)).for_each(remove);
        }
        remove(&mut self.fields);
        self
    }
}

fn struct_within(kind: &mut Type) -> Option<&mut Vec<Field>> {
    match kind {
        Type::Primitive(_) => None,
        Type::Struct(fields) => Some(fields),
        Type::List(element) => struct_within(&mut element.kind),
        Type::Map(entry) => struct_within(&mut entry[1].kind),
    }
}

fn free_name(fields: &[Field], wanted: &str) -> String {
    let mut names = std::iter::once(wanted.to_owned()).chain((2..).map(|number| format!("{wanted}_{number}")));
    let is_free = |name: &String| fields.iter().all(|field| field.name.to_lowercase() != name.to_lowercase());
    names.find(is_free).expect("a struct has finitely many fields")
}
