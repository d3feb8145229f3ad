//! The keywords that judge a value without a subschema: `enum`, bounds, sizes and `multipleOf`.

use serde_json::{Map, Value};

use super::multiple::is_multiple;
use super::order::compare;
use super::weight::{text_weight, weight};

/// Whether a value satisfies the argument of a keyword. A keyword accepts every value of a type that it does not judge.
type Test = fn(value: &Value, argument: &Value) -> bool;

/// The keywords, in the order in which they are tested.
const KEYWORDS: [(&str, Test); 12] = [
    ("enum", |value, all| all.as_array().is_some_and(|all| all.binary_search_by(|it| compare(it, value)).is_ok())),
    ("minimum", |value, limit| !value.is_number() || compare(value, limit).is_ge()),
    ("maximum", |value, limit| !value.is_number() || compare(value, limit).is_le()),
    ("exclusiveMinimum", |value, limit| !value.is_number() || compare(value, limit).is_gt()),
    ("exclusiveMaximum", |value, limit| !value.is_number() || compare(value, limit).is_lt()),
    ("multipleOf", is_multiple),
    ("minLength", |value, limit| value.as_str().is_none_or(|text| text.chars().count() as u64 >= size(limit))),
    ("maxLength", |value, limit| value.as_str().is_none_or(|text| text.chars().count() as u64 <= size(limit))),
    ("minItems", |value, limit| value.as_array().is_none_or(|items| items.len() as u64 >= size(limit))),
    ("maxItems", |value, limit| value.as_array().is_none_or(|items| items.len() as u64 <= size(limit))),
    ("minProperties", |value, limit| value.as_object().is_none_or(|members| members.len() as u64 >= size(limit))),
    ("maxProperties", |value, limit| value.as_object().is_none_or(|members| members.len() as u64 <= size(limit))),
];

fn size(limit: &Value) -> u64 {
    limit.as_u64().expect("the parser stores a size as a whole number")
}

/// A keyword with its argument.
#[derive(Debug)]
pub(super) struct Assertion {
    pub(super) keyword: &'static str,
    pub(super) argument: Value,
    test: Test,
}

impl PartialEq for Assertion {
    fn eq(&self, other: &Self) -> bool {
        self.keyword == other.keyword && compare(&self.argument, &other.argument).is_eq()
    }
}

/// The assertions of one subschema, spelt as in draft 2019-09. A `const` is an `enum` of one value.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Assertions {
    all: Vec<Assertion>,
    weight: usize,
    /// Whether `enum` has only strings and null, so that the cost of a search depends on the value alone.
    only_strings: bool,
}

impl Assertions {
    /// The values of `enum` must be in the order of [`super::order`].
    pub(super) fn new(keywords: Map<String, Value>) -> Self {
        if keywords.is_empty() {
            return Self::default();
        }
        let mut keywords = Value::Object(keywords);
        let weight = weight(&keywords);
        let only_strings =
            keywords["enum"].as_array().is_some_and(|values| values.iter().all(|it| it.is_string() || it.is_null()));
        let take = |(keyword, test)| Some(Assertion { keyword, argument: keywords.get_mut(keyword)?.take(), test });
        Self { all: KEYWORDS.into_iter().filter_map(take).collect(), weight, only_strings }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn get(&self, keyword: &str) -> Option<&Value> {
        self.all.iter().find(|it| it.keyword == keyword).map(|it| &it.argument)
    }

    /// The values of `enum`, in the order of [`super::order`].
    pub(super) fn values(&self) -> Option<&Vec<Value>> {
        self.get("enum")?.as_array()
    }

    /// The steps that it takes to read all keywords once.
    pub(super) fn weight(&self) -> usize {
        self.weight
    }

    /// The steps that it takes to judge `value`.
    pub(super) fn cost(&self, value: &Value) -> usize {
        /// The values of an `enum` that are compared in the time of one step.
        const VALUES_PER_STEP: usize = 8;
        let search = if self.only_strings { 0 } else { self.weight / VALUES_PER_STEP };
        search + value.as_str().map_or(1, text_weight)
    }

    /// The first assertion that rejects `value`.
    pub(super) fn broken_by(&self, value: &Value) -> Option<&Assertion> {
        self.all.iter().find(|it| !(it.test)(value, &it.argument))
    }
}
