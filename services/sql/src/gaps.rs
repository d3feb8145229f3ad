//! The columns that would give a wrong answer: they lack values of their field, or hold another field than the query spells.
//!
//! A guard fails the query at the first such row, with a remedy. DuckDB evaluates it only if the query uses the column. A
//! query that may be right gets a warning instead.

use std::collections::BTreeMap;

use weir_table::rows::{MAX_COLUMNS, MAX_DEPTH, MAX_INNER_FIELDS};
use weir_table::types::names::{REST, is_ours, outer_field};
use weir_table::types::{Field, Primitive, Type};

use crate::syntax::{error, identifier, joined, one_line_text, pointer_step};
use crate::words::Words;

/// The most warnings about one view.
const MAX_WARNINGS: usize = 5;
/// The pattern of compact JSON that has no string, number or boolean.
pub(crate) const UNTYPED: &str = r#"([][{},]|null|"(\\.|[^"\\])*":)*"#;

/// The gaps of one view.
pub(crate) struct Gaps<'a> {
    view: &'a str,
    words: Option<&'a Words>,
    has_rest: bool,
    found: Vec<Gap<'a>>,
    /// The gaps whose guard could fail a right query too.
    pub(crate) warnings: Vec<String>,
}

struct Gap<'a> {
    /// The outermost column.
    column: &'a str,
    /// The SQL that is true for each affected row. For a nested field it may be true for others too.
    condition: String,
    problem: String,
}

impl<'a> Gaps<'a> {
    /// Finds those that concern a query, or all if its `words` are unknown. A query that reads the other values has no gap.
    pub(crate) fn of(view: &'a str, columns: &'a [Field], words: Option<&'a Words>) -> Self {
        let mut gaps = Self { view, words, has_rest: has_rest(columns), found: Vec::new(), warnings: Vec::new() };
        if gaps.has_rest && (count(columns) >= MAX_COLUMNS || depth(columns) >= MAX_DEPTH) {
            gaps.warnings.push(format!("{view}: {}", limits_warning()));
        }
        gaps.collect(columns, &[]);
        if words.is_none() && gaps.has_rest && gaps.warnings.is_empty() {
            gaps.warnings.push(format!("{view} has values in {REST}, which its other columns may lack"));
        }
        gaps.warnings.truncate(MAX_WARNINGS);
        gaps
    }

    /// Warns if the query takes a whole object of a table, whose schema has no trace of a field that was too deep for any column.
    pub(crate) fn warn_of_whole_objects(&mut self, columns: &[Field]) {
        let takes_object = |words: &Words| {
            let mut of_record = columns.iter().filter(|it| !is_ours(it.source()));
            !words.names(REST) && of_record.any(|it| takes_struct(words, it, false))
        };
        if self.has_rest && self.warnings.is_empty() && self.words.is_some_and(takes_object) {
            self.warnings.push(format!("{}: any {}", self.view, limits_warning()));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// Adds the guards to the query of a view.
    pub(crate) fn guarded(&self, query: String) -> String {
        if self.is_empty() {
            return query;
        }
        let mut cases = BTreeMap::<String, String>::new();
        for Gap { column, condition, problem } in &self.found {
            let failure = error(problem);
            *cases.entry(identifier(column)).or_default() += &format!("WHEN {condition} THEN {failure} ");
        }
        let guards = cases.iter().map(|(column, cases)| format!("CASE {cases}ELSE {column} END AS {column}"));
        format!("SELECT * REPLACE ({}) FROM ({query})", joined(guards))
    }

    fn collect(&mut self, fields: &'a [Field], outer: &[&'a Field]) {
        for field in fields {
            let path = [outer, &[field]].concat();
            let found = [self.other_field(outer, field, fields), self.missing_values(&path, fields)];
            self.found.extend(found.into_iter().flatten());
            self.warnings.extend(self.missing_fields(&path));
            self.collect(field.kind.children(), &path);
        }
    }

    /// The warning for an object that gets no further columns, usually because its keys are data.
    fn missing_fields(&self, path: &[&Field]) -> Option<String> {
        let count = path.last()?.kind.children().len();
        let is_used = |words: &Words| words.takes_all_columns() || words.may_use(&path[0].name);
        (self.has_rest && count >= MAX_INNER_FIELDS && self.words.is_none_or(is_used)).then(|| {
            let names = String::from_iter(path.iter().map(|it| format!(".{}", it.name)));
            format!(
                "{}{names} has columns for only {count} keys; any others are in {REST}->{}",
                self.view,
                pointer(path)
            )
        })
    }

    /// The query spells the name of `field`, which DuckDB takes for the column of a sibling.
    fn other_field(&mut self, outer: &[&'a Field], field: &Field, siblings: &'a [Field]) -> Option<Gap<'a>> {
        let source = Some(field.source()).filter(|it| *it != REST && !it.eq_ignore_ascii_case(&field.name))?;
        let taken = siblings.iter().find(|it| it.name.eq_ignore_ascii_case(source))?;
        let problem = format!(
            "in {}, the name {source} means the field {}; the field {source} is the column {}",
            self.view,
            taken.source(),
            identifier(&field.name)
        );
        let Some(words) = self.words else {
            self.warnings.push(problem);
            return None;
        };
        let column = outer.first().copied().unwrap_or(taken).name.as_str();
        (words.spells(source) && !words.names(&field.name)).then(|| Gap {
            column,
            condition: "true".to_owned(),
            problem,
        })
    }

    fn missing_values(&mut self, path: &[&'a Field], siblings: &[Field]) -> Option<Gap<'a>> {
        let field = *path.last()?;
        let is_outermost = path.len() == 1;
        let earlier: Vec<_> = siblings.iter().filter(|other| other.is_predecessor_of(field)).collect();
        // A record that is kept whole in `_rest` leaves no note in the comments of its columns, nor does an early `[]`.
        let is_of_record = !is_ours(path[0].source()) && !path.iter().any(|it| it.is_retired());
        let may_be_in_rest = self.has_rest && (field.has_misfits() || is_of_record);
        if earlier.is_empty() && !may_be_in_rest {
            return None;
        }
        let mut others = earlier.iter().map(|it| it.name.as_str()).chain(may_be_in_rest.then_some(REST));
        let places = joined(others.clone().map(str::to_owned));
        let remedy = match self.all_values(field, &earlier).filter(|_| is_outermost) {
            Some(all) => format!("use {all} instead"),
            None => format!("read {places} too"),
        };
        let names = String::from_iter(path.iter().map(|it| format!(".{}", it.name)));
        let problem = format!("{}{names} lacks values that did not fit, which are in {places}; {remedy}", self.view);

        let may_be_wrong = match self.words {
            Some(words) if words.may_use(&field.name) => {
                let conditions = unread_values(words, path, &earlier, may_be_in_rest);
                if !conditions.is_empty() {
                    return Some(Gap { column: &path[0].name, condition: conditions.join(" OR "), problem });
                }
                others.any(|other| words.uses_without(&field.name, other))
            }
            Some(words) => words.takes_all_columns() || path.iter().any(|outer| words.takes_whole(&outer.name)),
            None => true,
        };
        if may_be_wrong && (field.has_misfits() || !earlier.is_empty()) {
            self.warnings.push(problem);
        } else if may_be_wrong && is_unrestored(path) {
            self.warnings.push(format!("{}{names} may have NULL for a [] or {{}} that is in {REST}", self.view));
        }
        None
    }

    /// The expression for all values of an outermost field whose column is primitive. For a numeric column, those that are numbers.
    fn all_values(&self, field: &Field, earlier: &[&Field]) -> Option<String> {
        use Primitive::{Decimal, Double, Float, Int, Long};
        let Type::Primitive(primitive) = field.kind else { return None };
        let kind = if matches!(primitive, Int | Long | Float | Double | Decimal { .. }) { "DOUBLE" } else { "VARCHAR" };
        let columns = [field].into_iter().chain(earlier.iter().copied()).map(|it| identifier(&it.name));
        let rest = self.has_rest.then(|| format!("{REST}->>{}", pointer(&[field])));
        Some(format!("coalesce({})", joined(columns.chain(rest).map(|value| format!("TRY_CAST({value} AS {kind})")))))
    }
}

pub(crate) fn has_rest(columns: &[Field]) -> bool {
    columns.iter().any(|it| it.name == REST && is_ours(it.source()))
}

/// The SQL that finds a value of the field at `path` in each place that the query does not read: the `earlier` columns, and `_rest`.
fn unread_values(words: &Words, path: &[&Field], earlier: &[&Field], may_be_in_rest: bool) -> Vec<String> {
    let Some(&field) = path.last() else { return Vec::new() };
    let is_outermost = path.len() == 1;
    let unread = earlier.iter().filter(|it| !words.names(&it.name));
    let columns = unread.map(|other| identifier(if is_outermost { &other.name } else { &path[0].name }));
    let mut conditions = Vec::from_iter(columns.map(|column| format!("{column} IS NOT NULL")));
    let name = outer_field(field.source());
    if may_be_in_rest && !words.reads_rest_of(name) && !words.reads_rest_of(&pointer_step(name)) {
        let mut parts = Vec::new();
        let may_lack_items = field.kind.is_repeated() && field.has_misfits();
        // `_rest` also has the originals of some values that are in their columns.
        if is_outermost && !may_lack_items {
            let columns = earlier.iter().copied().chain([field]);
            parts.extend(columns.map(|it| format!("{} IS NULL", identifier(&it.name))));
        }
        // PHP writes an empty object as `[]`, whose fields are rightly NULL.
        let allows_empty = matches!(field.kind, Type::Struct(_) | Type::Map(_)) && words.takes_only_fields(&field.name);
        if is_outermost || field.has_misfits() {
            let pointer = pointer(path);
            parts.push(format!("json_type({REST}, {pointer}) <> 'NULL'"));
            if allows_empty {
                // An empty value inside a map has no guard of its own.
                let pattern = if field.kind.is_repeated() { r"\[\]" } else { UNTYPED };
                parts.push(format!("NOT regexp_full_match(json_extract({REST}, {pointer}), '{pattern}')"));
            }
        } else if allows_empty {
            return conditions;
        } else {
            parts.push(early_empty(field, path));
        }
        conditions.push(parts.join(" AND "));
    }
    conditions
}

/// Whether `path` leads to a list or a struct in a struct inside a map, where a view fills in no early `[]` or `{}`.
fn is_unrestored(path: &[&Field]) -> bool {
    let [outer @ .., parent, field] = path else { return false };
    matches!((&parent.kind, &field.kind), (Type::Struct(_), Type::List(_) | Type::Struct(_)))
        && outer.iter().any(|it| matches!(it.kind, Type::Map(_)))
}

/// The SQL that finds an early `[]` or `{}` that the column of the inner `field` at `path` lacks.
fn early_empty(field: &Field, path: &[&Field]) -> String {
    let outer = &path[..path.len() - 1];
    let starts: &[&str] = match field.kind {
        _ if is_unrestored(path) => &["[", "{}"],
        Type::List(_) => &["{}"],
        Type::Struct(_) | Type::Map(_) => &["["],
        Type::Primitive(_) => &["[", "{"],
    };
    let key = serde_json::Value::from(field.source());
    let around = format!("json_extract({REST}, {})::VARCHAR", pointer(outer));
    let tests = starts.iter().map(|start| format!("contains({around}, {})", one_line_text(&format!("{key}:{start}"))));
    format!("({})", Vec::from_iter(tests).join(" OR "))
}

/// The SQL of the JSON pointer to a field in `_rest`, or to the first list or map around it. It has one line.
fn pointer(path: &[&Field]) -> String {
    let mut pointer = String::new();
    for (depth, field) in path.iter().enumerate() {
        pointer += &pointer_step(if depth == 0 { outer_field(field.source()) } else { field.source() });
        if field.kind.is_repeated() {
            break;
        }
    }
    one_line_text(&pointer)
}

/// Whether a query may use all fields of a struct at or inside `field`.
fn takes_struct(words: &Words, field: &Field, is_parent_taken: bool) -> bool {
    let is_taken = is_parent_taken || words.takes_whole(&field.name);
    is_taken && matches!(field.kind, Type::Struct(_))
        || field.kind.children().iter().any(|it| takes_struct(words, it, is_taken))
}

/// The number of columns, with the nested ones.
fn count(fields: &[Field]) -> usize {
    fields.iter().map(|it| 1 + count(it.kind.children())).sum()
}

fn depth(fields: &[Field]) -> usize {
    fields.iter().map(|it| 1 + depth(it.kind.children())).max().unwrap_or(0)
}

/// The warning for a view that has reached a limit of its columns.
pub(crate) fn limits_warning() -> String {
    format!("fields beyond {MAX_COLUMNS} columns or {MAX_DEPTH} levels, or with very long names, are only in {REST}")
}
