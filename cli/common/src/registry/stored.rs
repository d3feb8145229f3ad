//! Schemas as a registry sends and takes them. Registries differ in the fields that they leave out or set to null.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use weir_admin::schemas::{context, reference};
use weir_json::tree;
use weir_schema::Format;

/// All that makes a schema what it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Definition {
    pub schema: String,
    /// `None` is Avro.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_type: Option<String>,
    #[serde(default, deserialize_with = "null_as_default", skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    #[serde(default, deserialize_with = "tree::optional", skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Value>,
    #[serde(default, deserialize_with = "tree::optional", skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Value>,
}

/// A schema that another one uses under `name`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

/// A registered schema. An answer by id may name no version, and one by GUID no id.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Stored {
    pub subject: Option<String>,
    pub version: Option<i32>,
    pub id: Option<i32>,
    pub guid: Option<String>,
    /// Whether the version is soft-deleted.
    #[serde(default, deserialize_with = "null_as_default")]
    pub deleted: bool,
    #[serde(flatten)]
    pub definition: Definition,
}

/// A version of a subject.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Place {
    pub subject: String,
    pub version: i32,
}

impl Definition {
    pub fn type_name(&self) -> &str {
        self.schema_type.as_deref().unwrap_or(Format::Avro.name())
    }

    /// Whether it has a rule that encrypts fields or the payload. A disabled one may have done so.
    pub fn encrypts(&self) -> bool {
        let lists = self.rule_set.iter().filter_map(Value::as_object).flat_map(|lists| lists.values());
        let mut rules = lists.filter_map(Value::as_array).flatten();
        rules.any(|rule| rule["type"].as_str().is_some_and(|name| name.starts_with("ENCRYPT")))
    }
}

impl Reference {
    /// The version that stands for a subject's latest one.
    pub const LATEST: i32 = reference::LATEST;

    /// The version that is meant. A subject without a context lies in that of `referrer`.
    pub fn place(&self, referrer: &str) -> Place {
        let subject = context::qualify(context::context_of(referrer), &self.subject);
        Place { subject: subject.into_owned(), version: self.version }
    }
}

impl FromStr for Reference {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (name, subject, version) = reference::parse(text)?;
        Ok(Self { name: name.to_owned(), subject: subject.to_owned(), version })
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}:{}", self.name, self.subject, self.version)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "version {} of {}", self.version, self.subject)
    }
}

/// The `:.context:` before a subject's name; empty if there is none.
pub fn context_of(subject: &str) -> &str {
    let name = subject.strip_prefix(":.").and_then(|rest| rest.split_once(':'));
    name.map_or("", |(_, name)| &subject[..subject.len() - name.len()])
}

fn null_as_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_stays_in_the_context_of_its_referrer_unless_it_names_one() {
        let place = |text: &str, referrer| text.parse::<Reference>().unwrap().place(referrer).to_string();
        assert_eq!(place("a=money:2", "orders"), "version 2 of money");
        assert_eq!(place("a=money:2", ":.eu:orders"), "version 2 of :.eu:money");
        assert_eq!(place("a=:.us:money", ":.eu:orders"), "version -1 of :.us:money");
        assert_eq!(place("a=:.:money:1", ":.eu:orders"), "version 1 of money");
    }
}
