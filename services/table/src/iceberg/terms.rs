//! The partitioning that a user asks for, such as `day(created_at),country`, and its spec once the columns exist.

use super::metadata::{Metadata, PartitionField, PartitionSpec};
use super::transform::Transform;
use crate::types::{Field, Period, Schema, Type, names};

const MAX_TERMS: usize = 4;
const FORMS: &str = "write hour, day, month, year, none, or columns with commas between them, each as NAME, hour(NAME), \
                     day(NAME), month(NAME), year(NAME), bucket(N,NAME) or truncate(N,NAME)";

/// One partition field, with its column by name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Term {
    /// The function of the column.
    pub transform: Transform,
    /// The names of the column and the structs around it, joined by dots.
    pub path: String,
}

/// The reason why terms give no spec.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum Unbound {
    /// The column with this path may still come.
    #[error("has no column {0}")]
    Missing(String),
    /// The column has a type that its transform does not take.
    #[error("cannot be partitioned by {path}, which is {has:.100} and not {needs}")]
    Unfit {
        /// The column.
        path: String,
        /// Its type.
        has: String,
        /// The types that would fit.
        needs: String,
    },
}

impl Term {
    /// A period of the records' timestamps.
    pub fn by_time(period: Period) -> Self {
        Self { transform: Transform::Time(period), path: names::TIMESTAMP.to_owned() }
    }

    /// Reads a list. `none` is the empty one, and a bare period is one of the records' timestamps.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        if text == "none" {
            return Ok(Vec::new());
        }
        let mut is_inside = false;
        let is_separator = |letter: char| {
            is_inside = letter == '(' || is_inside && letter != ')';
            letter == ',' && !is_inside
        };
        let mut terms = Vec::<Self>::new();
        for part in text.split(is_separator) {
            let term = Self::parse(part.trim()).ok_or(FORMS)?;
            if terms.len() == MAX_TERMS || terms.iter().any(|other| other.names().eq(term.names())) {
                return Err(format!("name up to {MAX_TERMS} columns, each once"));
            }
            terms.push(term);
        }
        Ok(terms)
    }

    fn parse(text: &str) -> Option<Self> {
        let (transform, path) = match (text.split_once('('), Transform::parse(text)) {
            (None, Some(Transform::Time(period))) => return Some(Self::by_time(period)),
            (None, _) if text == "none" => return None,
            (None, _) => (Transform::Identity, text),
            (Some((name, rest)), _) => {
                let arguments = rest.strip_suffix(')')?;
                match arguments.split_once(',') {
                    Some((size, path)) => (Transform::parse(&format!("{name}[{}]", size.trim()))?, path.trim()),
                    None => (Transform::parse(name)?, arguments.trim()),
                }
            }
        };
        let is_name = |name: &str| !name.is_empty() && !name.contains(['(', ')', ',', '[', '*', '$', ' ']);
        path.split('.').all(is_name).then(|| Self { transform, path: path.to_owned() })
    }

    /// The names of its path. As in masks, `value.` in front names the value itself.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.path.strip_prefix("value.").unwrap_or(&self.path).split('.')
    }

    /// Finds the column by its name or its source, and returns it with its full name.
    fn column<'a>(&self, schema: &'a Schema) -> Result<(&'a Field, String), Unbound> {
        let mut fields = &schema.fields[..];
        let mut path = Vec::<&Field>::new();
        for name in self.names() {
            let named = fields.iter().find(|it| it.name == name);
            let Some(field) = named.or_else(|| fields.iter().find(|it| it.source() == name)) else {
                return Err(Unbound::Missing(self.path.clone()));
            };
            path.push(field);
            let Type::Struct(inner) = &field.kind else { break };
            fields = inner;
        }
        let field = path[path.len() - 1];
        let sources = self.transform.sources();
        let is_inner = path.len() < self.names().count();
        if is_inner || !matches!(field.kind, Type::Primitive(primitive) if sources.contains(&primitive)) {
            let has = format!("{}{}", if is_inner { "inside a " } else { "" }, field.kind);
            let needs = Vec::from_iter(sources.iter().map(ToString::to_string)).join(" or ");
            return Err(Unbound::Unfit { path: self.path.clone(), has, needs });
        }
        Ok((field, Vec::from_iter(path.iter().map(|field| field.name.as_str())).join(".")))
    }
}

impl PartitionSpec {
    /// The spec 0 for these terms, with field ids from `first_id` on. An unfit column is reported before a missing one.
    pub fn of_terms(terms: &[Term], schema: &Schema, first_id: i32) -> Result<Self, Unbound> {
        let mut fields = Vec::<PartitionField>::new();
        let mut missing = None;
        for (field_id, term) in (first_id..=i32::MAX).zip(terms) {
            let (column, mut name) = match term.column(schema) {
                Ok(found) => found,
                Err(unfit @ Unbound::Unfit { .. }) => return Err(unfit),
                Err(unbound) => {
                    missing.get_or_insert(unbound);
                    continue;
                }
            };
            // Only an identity may have the name of a column.
            if term.transform != Transform::Identity {
                name = format!("_{}_{}", name.trim_start_matches('_').replace('.', "_"), term.transform.name());
                while schema.field(&name).is_some() || fields.iter().any(|other| other.name == name) {
                    name.push('_');
                }
            }
            fields.push(PartitionField { source_id: column.id, field_id, name, transform: term.transform.to_string() });
        }
        missing.map_or(Ok(Self { spec_id: 0, fields }), Err)
    }
}

impl Metadata {
    /// The spec for these terms that could be added next, once the table has `schema`.
    pub fn next_spec(&self, terms: &[Term], schema: &Schema) -> Result<PartitionSpec, Unbound> {
        let spec = PartitionSpec::of_terms(terms, schema, self.last_partition_id.saturating_add(1))?;
        Ok(PartitionSpec { spec_id: self.next_spec_id(), ..spec })
    }

    pub(super) fn next_spec_id(&self) -> i32 {
        self.partition_specs.iter().map(|known| known.spec_id.saturating_add(1)).max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Primitive;

    fn spec(text: &str) -> Result<String, String> {
        let leaf = |id, name, primitive| Field::optional(id, name, Type::Primitive(primitive));
        let fields = vec![
            leaf(1, "_timestamp", Primitive::Timestamptz),
            leaf(2, "day", Primitive::Date),
            leaf(3, "user-id", Primitive::Long).named_for_sql(),
            Field::optional(4, "to", Type::Struct(vec![leaf(5, "city", Primitive::String)])),
            Field::optional(6, "tags", Type::List(leaf(7, "element", Primitive::String).into())),
        ];
        let spec = PartitionSpec::of_terms(&Term::parse_all(text)?, &Schema { fields, ..Schema::default() }, 1000);
        let fields = spec.map_err(|cause| cause.to_string())?.fields;
        Ok(Vec::from_iter(fields.iter().map(|it| format!("{}={}({})", it.name, it.transform, it.source_id))).join(" "))
    }

    #[test]
    fn terms_find_their_columns() {
        assert_eq!(spec("none").unwrap(), "");
        assert_eq!(spec("day, value.day").unwrap(), "_timestamp_day=day(1) day=identity(2)");
        assert_eq!(spec("bucket(4, user-id),to.city").unwrap(), "_user_id_bucket=bucket[4](3) to.city=identity(5)");
    }

    #[test]
    fn a_refusal_names_its_cause() {
        for (text, words) in [
            ("week(day)", "write hour"),
            ("day(", "write hour"),
            ("bucket(0,day)", "write hour"),
            ("day,none", "write hour"),
            ("day,hour", "each once"),
            ("a,b,c,d,e", "up to 4"),
            ("to.town", "has no column to.town"),
            ("town,hour(day)", "which is date and not timestamptz or timestamp"),
            ("tags.element", "inside a list"),
            ("to", "which is struct"),
        ] {
            assert!(spec(text).unwrap_err().contains(words), "{text}");
        }
    }
}
