//! The objects of a pattern: all fields must match, and one of the patterns in `$or`.

use weir_json::{Json, Kind, write_string};

use super::comparison::{Comparison, Scalar};
use super::order::{Bound, time_in_array};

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
    /// A demand on the item with this index, or on the member that has it as its name. Only queries have it.
    Item(usize, Box<Rule>),
    /// Any value but null and an empty array. Only queries have it.
    Present,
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

    /// The rules at its top level, with their names.
    pub(super) fn rules(&self) -> Vec<(&str, &Rule)> {
        let own = self.fields.iter().map(|(name, rule)| (&**name, rule));
        own.chain(self.alternatives.iter().flat_map(Self::rules)).collect()
    }

    /// Whether it matches, if `judge` tells that for each field.
    pub(super) fn holds(&self, judge: &dyn Fn(&str, &Rule) -> bool) -> bool {
        self.fields.iter().all(|(name, rule)| judge(name, rule))
            && (self.alternatives.is_empty() || self.alternatives.iter().any(|pattern| pattern.holds(judge)))
    }
}

impl Rule {
    /// This demand on the field at `path`. A number in the path may be an index.
    pub(super) fn at(&self, path: &[String]) -> Self {
        let member = |path: &[String], rule| Pattern { fields: vec![(path.join("."), rule)], alternatives: Vec::new() };
        let index = path.iter().enumerate().find_map(|(place, name)| Some((place, name.parse::<usize>().ok()?)));
        let Some((place, index)) = index else {
            return if path.is_empty() { self.clone() } else { Self::Fields(member(path, self.clone())) };
        };
        let item = Self::Item(index, self.at(&path[place + 1..]).into());
        if place == 0 {
            return item;
        }
        let alternatives = vec![member(&path[..place], item), member(path, self.clone())];
        Self::Fields(Pattern { fields: Vec::new(), alternatives })
    }

    /// Judges a field that may be absent, inside `depth` arrays. An array matches if one of its items does.
    pub(super) fn matches(&self, json: Option<Json<'_>>, depth: usize) -> bool {
        let mut items = json.into_iter().flat_map(Json::items).peekable();
        if items.peek().is_some() {
            if let Self::Item(index, rule) = self {
                return rule.matches(items.nth(*index), depth);
            }
            if let Self::OneOf(all) = self
                && all.iter().any(|it| matches!(it, Comparison::Ordered(_, Bound::Time { .. })))
                && let Some(time) = json.and_then(time_in_array)
            {
                return self.accepts(Some(&Scalar::Text(time.into())));
            }
            return depth < MAX_DEPTH && items.any(|item| self.matches(Some(item), depth + 1));
        }
        match self {
            Self::Fields(pattern) => pattern.holds(&|name, rule| rule.matches_field(json, name, depth)),
            // Only queries have this comparison. It looks at all values inside an object.
            Self::OneOf(all)
                if matches!(all[..], [Comparison::Resembles(_)])
                    && json.is_some_and(|it| it.kind() == Kind::Object) =>
            {
                let mut members = json.into_iter().flat_map(Json::members);
                depth < MAX_DEPTH && members.any(|(_, value)| self.matches(Some(value), depth + 1))
            }
            Self::OneOf(all)
                if matches!(all[..], [Comparison::Incomparable(_)])
                    && json.is_some_and(|it| it.kind() == Kind::Object) =>
            {
                true
            }
            Self::OneOf(_) => self.accepts(json.and_then(Scalar::of).as_ref()),
            Self::Item(index, rule) => rule.matches_field(json, &index.to_string(), depth),
            Self::Present => json.is_some_and(|json| !matches!(json.kind(), Kind::Null | Kind::Array)),
        }
    }

    /// Judges a field of `outer`. Lambda takes a name with dots for a path too, which passes through arrays.
    pub(super) fn matches_field(&self, outer: Option<Json<'_>>, name: &str, depth: usize) -> bool {
        let mut items = outer.into_iter().flat_map(Json::items).peekable();
        if items.peek().is_some() {
            return depth < MAX_DEPTH && items.any(|item| self.matches_field(Some(item), name, depth + 1));
        }
        let field = outer.and_then(|outer| outer.get(name));
        let (first, rest) = match (field, name.split_once('.'), self) {
            (None, Some((first, rest)), _) => (first, Some(rest)),
            (_, _, Self::Fields(_)) => (name, None),
            (_, _, Self::OneOf(_) | Self::Item(..) | Self::Present) => return self.matches(field, depth),
        };
        let inner = if rest.is_some() { outer.and_then(|outer| outer.get(first)) } else { field };
        let joined = outer.and_then(|outer| with_dotted_members(outer, first, inner));
        let inner = joined.as_deref().and_then(Json::parse).or(inner);
        match rest {
            Some(rest) => depth < MAX_DEPTH && self.matches_field(inner, rest, depth + 1),
            None => self.matches(inner, depth),
        }
    }

    pub(super) fn accepts(&self, scalar: Option<&Scalar<'_>>) -> bool {
        matches!(self, Self::OneOf(comparisons) if comparisons.iter().any(|it| it.accepts(scalar)))
    }
}

/// The object `inner`, with each member `NAME.rest` of `outer` as its member `rest`. `None` if there is no such member.
fn with_dotted_members(outer: Json<'_>, name: &str, inner: Option<Json<'_>>) -> Option<Vec<u8>> {
    let mut joined = Vec::new();
    let add = |name: &str, value: Json<'_>, joined: &mut Vec<u8>| {
        joined.push(if joined.is_empty() { b'{' } else { b',' });
        write_string(name, joined);
        joined.push(b':');
        value.write(joined);
    };
    for (member, value) in outer.members() {
        if let Some(rest) = member.as_str().as_deref().and_then(|it| it.strip_prefix(name)?.strip_prefix('.')) {
            add(rest, value, &mut joined);
        }
    }
    if joined.is_empty() || inner.is_some_and(|inner| inner.kind() == Kind::Array) {
        return None;
    }
    for (member, value) in inner.into_iter().flat_map(Json::members) {
        add(&member.as_str().unwrap_or_default(), value, &mut joined);
    }
    joined.push(b'}');
    Some(joined)
}
