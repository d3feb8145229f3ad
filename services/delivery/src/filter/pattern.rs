//! The objects of a pattern: all fields must match, and one of the patterns in `$or`.

use weir_json::{Json, Kind};

use super::comparison::{Comparison, Scalar};

/// The deepest nesting of a pattern, and of the arrays in a record that are searched.
const MAX_DEPTH: usize = 32;

#[derive(Clone, Debug, Default)]
pub(super) struct Pattern {
    fields: Vec<(String, Rule)>,
    /// Empty without `$or`.
    alternatives: Vec<Pattern>,
}

/// The demand on one field.
#[derive(Clone, Debug)]
pub(super) enum Rule {
    Fields(Pattern),
    OneOf(Vec<Comparison>),
}

impl Pattern {
    pub(super) fn parse(json: Json<'_>, depth: usize) -> Result<Self, String> {
        if depth > MAX_DEPTH {
            return Err(format!("the pattern is nested more than {MAX_DEPTH} deep"));
        }
        if json.members().next().is_none() {
            return Err(format!(r#"{} names no field: write an object like {{"country": ["DE"]}}"#, json.text()));
        }
        let mut pattern = Self::default();
        for (name, value) in json.members() {
            let name = name.as_str().ok_or("a name is not valid Unicode")?;
            let rule = match (&*name, value.kind(), value.items().next()) {
                ("$or", _, Some(_)) => {
                    pattern.alternatives =
                        value.items().map(|it| Self::parse(it, depth + 1)).collect::<Result<_, _>>()?;
                    continue;
                }
                ("$or", ..) => return Err(r#""$or" takes a list of patterns: write [{...}, {...}]"#.to_owned()),
                (_, Kind::Object, _) => Rule::Fields(Self::parse(value, depth + 1)?),
                (_, _, Some(_)) => Rule::OneOf(value.items().map(Comparison::parse).collect::<Result<_, _>>()?),
                (_, Kind::Array, None) => return Err(format!("the list of {name:?} is empty: name a value")),
                _ => return Err(format!("{name:?} takes a list of alternatives: write [{}]", value.text())),
            };
            // As in Lambda, the last rule for a name counts.
            pattern.fields.retain(|(known, _)| *known != name);
            pattern.fields.push((name.into_owned(), rule));
        }
        Ok(pattern)
    }

    /// The names at its top level.
    pub(super) fn names(&self) -> Vec<&str> {
        self.fields.iter().map(|(name, _)| &**name).chain(self.alternatives.iter().flat_map(Self::names)).collect()
    }

    /// Whether it matches, if `judge` tells that for each field.
    pub(super) fn holds(&self, judge: &dyn Fn(&str, &Rule) -> bool) -> bool {
        self.fields.iter().all(|(name, rule)| judge(name, rule))
            && (self.alternatives.is_empty() || self.alternatives.iter().any(|pattern| pattern.holds(judge)))
    }
}

impl Rule {
    /// Judges a field that may be absent, inside `depth` arrays. An array matches if one of its items does.
    pub(super) fn matches(&self, json: Option<Json<'_>>, depth: usize) -> bool {
        let mut items = json.into_iter().flat_map(Json::items).peekable();
        if items.peek().is_some() {
            return depth < MAX_DEPTH && items.any(|item| self.matches(Some(item), depth + 1));
        }
        match self {
            Self::Fields(pattern) => pattern.holds(&|name, rule| rule.matches_field(json, name, depth)),
            Self::OneOf(_) => self.accepts(json.and_then(Scalar::of).as_ref()),
        }
    }

    /// Judges a field of `outer`. Lambda takes a name with dots for a path too, which passes through arrays.
    fn matches_field(&self, outer: Option<Json<'_>>, name: &str, depth: usize) -> bool {
        let mut items = outer.into_iter().flat_map(Json::items).peekable();
        if items.peek().is_some() {
            return depth < MAX_DEPTH && items.any(|item| self.matches_field(Some(item), name, depth + 1));
        }
        let get = |name| outer?.get(name);
        match (get(name), name.split_once('.')) {
            (None, Some((first, rest))) => depth < MAX_DEPTH && self.matches_field(get(first), rest, depth + 1),
            (field, _) => self.matches(field, depth),
        }
    }

    pub(super) fn accepts(&self, scalar: Option<&Scalar<'_>>) -> bool {
        matches!(self, Self::OneOf(comparisons) if comparisons.iter().any(|it| it.accepts(scalar)))
    }
}
