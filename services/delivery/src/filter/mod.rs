//! The event patterns of AWS Lambda, with its habits. Pure.
//!
//! | file | owns |
//! |---|---|
//! | `comparison` | one alternative for a scalar: a literal, or an operator |
//! | `pattern` | objects of fields, and `$or` |
//!
//! A rule is ignored if the record has another form than the rule expects. So a filter hides no bad record.

mod comparison;
mod pattern;
#[cfg(test)]
mod tests;

use weir_json::{Json, Kind};
use weir_table::entry::Part;

use self::comparison::Scalar;
use self::pattern::{Pattern, Rule};

/// Lambda's limits.
const MAX_PATTERNS: usize = 10;
const MAX_PATTERN_CHARS: usize = 4096;

/// Patterns of which a record must match one. Without any, every record passes.
#[derive(Clone, Debug, Default)]
pub struct Filter(Vec<Pattern>);

/// A key or a value, as a filter sees it.
#[derive(Clone, Copy)]
pub(crate) enum Content<'a> {
    Null,
    /// Every rule on it is ignored.
    Opaque,
    Text(&'a str),
    Json(Json<'a>),
}

impl<'a> Content<'a> {
    /// The content of bytes without a schema. Only objects and arrays count as JSON.
    pub(crate) fn of(bytes: &'a [u8]) -> Self {
        match Json::parse(bytes).filter(|json| matches!(json.kind(), Kind::Object | Kind::Array)) {
            Some(json) => Self::Json(json),
            None => str::from_utf8(bytes).map_or(Self::Opaque, Self::Text),
        }
    }

    fn passes(self, rule: &Rule) -> bool {
        match (self, rule) {
            (Self::Null, _) => rule.matches(None, 0) || rule.accepts(Some(&Scalar::Word("null".into()))),
            (Self::Opaque, _) | (Self::Text(_), Rule::Fields(_)) => true,
            (Self::Text(text), Rule::OneOf(_)) => rule.accepts(Some(&Scalar::Text(text.into()))),
            (Self::Json(json), _) => {
                let has_fields = matches!(json.kind(), Kind::Object | Kind::Array);
                has_fields != matches!(rule, Rule::Fields(_)) || rule.matches(Some(json), 0)
            }
        }
    }
}

impl Filter {
    /// Reads patterns. The error tells how to mend the first that is wrong.
    pub fn parse(patterns: &[String]) -> Result<Self, String> {
        if patterns.len() > MAX_PATTERNS || patterns.iter().any(|text| text.chars().count() > MAX_PATTERN_CHARS) {
            return Err(format!(
                "a delivery takes up to {MAX_PATTERNS} patterns of up to {MAX_PATTERN_CHARS} characters"
            ));
        }
        patterns.iter().map(|text| parse_one(text)).collect::<Result<_, _>>().map(Self)
    }

    /// Whether it has no pattern.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a pattern looks at this part.
    pub(crate) fn reads(&self, part: Part) -> bool {
        self.0.iter().flat_map(Pattern::names).any(|name| name == part.to_string())
    }

    pub(crate) fn passes(&self, key: Content<'_>, value: Content<'_>) -> bool {
        let judge = |name: &str, rule: &Rule| if name == "key" { key.passes(rule) } else { value.passes(rule) };
        self.is_empty() || self.0.iter().any(|pattern| pattern.holds(&judge))
    }
}

fn parse_one(text: &str) -> Result<Pattern, String> {
    let json = Json::parse(text.as_bytes()).filter(|json| json.kind() == Kind::Object);
    let json = json.ok_or(r#"the pattern is not an object of JSON: write it like '{"value": {"country": ["DE"]}}'"#)?;
    let pattern = Pattern::parse(json, 0)?;
    match pattern.names().into_iter().find(|name| !matches!(*name, "key" | "value")) {
        Some(name) => Err(format!(r#"a pattern begins with "value" or "key": write {{"value": {{{name:?}: ...}}}}"#)),
        None => Ok(pattern),
    }
}
