//! The keywords that judge a value without a subschema: `enum`, bounds, sizes and `multipleOf`.

use std::sync::OnceLock;

use jsonschema::Validator;
use serde_json::{Map, Value};

use super::tree::{text_weight, weight};

/// The assertions of one subschema, spelt as in draft 2019-09. A `const` is an `enum` of one value.
#[derive(Debug, Default)]
pub(super) struct Assertions {
    /// An object, or null if there are none.
    keywords: Value,
    weight: usize,
    /// Whether `enum` has only strings and null, which the validator looks up in a table.
    only_strings: bool,
    /// Compiled for the first payload: most schemas of a registry never see one.
    validator: OnceLock<Option<Box<Validator>>>,
}

impl Assertions {
    pub(super) fn new(keywords: Map<String, Value>) -> Self {
        if keywords.is_empty() {
            return Self::default();
        }
        let keywords = Value::Object(keywords);
        let only_strings =
            keywords["enum"].as_array().is_some_and(|values| values.iter().all(|it| it.is_string() || it.is_null()));
        Self { weight: weight(&keywords), keywords, only_strings, validator: OnceLock::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.keywords.is_null()
    }

    pub(super) fn get(&self, keyword: &str) -> Option<&Value> {
        self.keywords.get(keyword)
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

    pub(super) fn accept(&self, value: &Value) -> bool {
        self.validator().is_some_and(|validator| validator.is_valid(value))
    }

    /// The keyword that refuses `value`.
    pub(super) fn broken_by(&self, value: &Value) -> Option<String> {
        Some(self.validator()?.validate(value).err()?.kind().keyword().to_owned())
    }

    fn validator(&self) -> Option<&Validator> {
        let compile = || jsonschema::draft201909::options().offline().build(&self.keywords).ok().map(Box::new);
        self.validator.get_or_init(compile).as_deref()
    }
}

impl PartialEq for Assertions {
    fn eq(&self, other: &Self) -> bool {
        jsonschema::json::cmp::equal(&self.keywords, &other.keywords)
    }
}
