//! JSON Schema, drafts 4, 6, 7 (the default), 2019-09 and 2020-12.
//!
//! | file | owns |
//! |---|---|
//! | `text`, `order`, `weight` | JSON as text; the order of values, and the cost of reading them |
//! | `graph`, `types`, `assertions`, `multiple`, `pattern`, `dialect` | a schema in one form for all drafts |
//! | `documents`, `parse`, `chains` | the way from texts to that form |
//! | `validate`, `refusal` | the check of a payload, and its error |
//! | `compatibility` | the comparison of two schemas |
//! | `unfold` | its shapes |
//!
//! The crate `jsonschema` is only the judge in tests: it has no limit on its work or its stack, and adds megabytes of code.
//!
//! A reader is compatible if it provably accepts all that the writer allows, so a changed pattern is incompatible. Two
//! exceptions follow Confluent's registry: a newly required property with a `default`, and overlapping alternatives of
//! `oneOf`.

mod assertions;
mod chains;
mod compatibility;
mod dialect;
mod documents;
mod graph;
mod multiple;
mod order;
mod parse;
mod pattern;
mod refusal;
#[cfg(test)]
mod tests;
mod text;
mod types;
mod unfold;
mod validate;
mod weight;

use weir_json::tree::TreeReader;

use self::documents::Documents;
use self::graph::Graph;
pub(crate) use self::unfold::unfold;
use self::validate::Validation;
use crate::limits::{MAX_JSON_BYTES, MAX_PAYLOAD_DEPTH};
use crate::terms::{BadPayload, Import, Incompatibility, InvalidSchema, Origin, Policy};

/// The deepest nesting of a schema's text.
const MAX_SCHEMA_DEPTH: usize = 120;
/// The most memory for the tree of a payload, or the trees of a schema and its imports, apart from the text of strings.
const MAX_TREE_BYTES: usize = 128 << 20;

/// A JSON schema with all that it refers to. [`crate::Schema`] describes the methods.
#[derive(Debug)]
pub(crate) struct JsonSchema {
    text: String,
    title: Option<String>,
    graph: Graph,
}

impl JsonSchema {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self, InvalidSchema> {
        let trees = TreeReader::new(MAX_SCHEMA_DEPTH, MAX_TREE_BYTES);
        let root = trees.read(text.as_bytes()).map_err(|reason| InvalidSchema(format!("it {reason}")))?;
        let read_import = |import: &Import<'_>| {
            let invalid = |reason| InvalidSchema(format!("the reference {} {reason}", text::quoted(import.name)));
            trees.read(import.text.as_bytes()).map_err(invalid)
        };
        let imported = imports.iter().map(read_import).collect::<Result<Vec<_>, _>>()?;
        let documents = Documents::new(&root, imports, &imported)?;
        let graph = parse::graph(&documents, origin)?;
        Ok(Self { text: text::stored(text), title: root["title"].as_str().map(str::to_owned), graph })
    }

    pub(crate) fn text(&self) -> String {
        self.text.clone()
    }

    pub(crate) fn normalized(&self) -> String {
        text::sorted(&self.text)
    }

    pub(crate) fn record_name(&self) -> Option<String> {
        self.title.clone()
    }

    pub(crate) fn top_level_fields(&self) -> Vec<&str> {
        let root = self.graph.unaliased(self.graph.root);
        let objects = self.graph[root].parts().chain([root]).filter_map(|id| self.graph[id].object.as_ref());
        objects.flat_map(|it| it.properties.keys()).map(String::as_str).collect()
    }

    pub(crate) fn unchecked_patterns(&self) -> Vec<String> {
        let of_names = self.graph.nodes.iter().flat_map(|it| &it.object).flat_map(|it| &it.patterns).map(|it| &it.0);
        pattern::warnings(self.graph.nodes.iter().flat_map(|it| &it.pattern).chain(of_names))
    }

    pub(crate) fn incompatibilities(&self, writer: &Self, policy: Policy) -> Vec<Incompatibility> {
        compatibility::incompatibilities(&self.graph, &writer.graph, policy)
    }

    pub(crate) fn validate(&self, payload: &[u8]) -> Result<(), BadPayload> {
        let value = read_payload(payload)?;
        let mut validation = Validation::new(&self.graph, validate::steps_for(payload.len()));
        validation.check(self.graph.root, &value).map_err(|refusal| refusal.explain(&value))
    }

    pub(crate) fn encode(&self, json: &str, payload: &mut Vec<u8>) -> Result<(), BadPayload> {
        self.validate(json.as_bytes())?;
        text::append_compact(json, payload);
        Ok(())
    }

    pub(crate) fn decode(payload: &[u8], json: &mut Vec<u8>) -> Result<(), BadPayload> {
        read_payload(payload)?;
        text::append_compact(&String::from_utf8_lossy(payload), json);
        Ok(())
    }
}

fn read_payload(payload: &[u8]) -> Result<serde_json::Value, BadPayload> {
    if payload.len() > MAX_JSON_BYTES {
        return Err(BadPayload(format!("the payload has more than {MAX_JSON_BYTES} bytes")));
    }
    let trees = TreeReader::new(MAX_PAYLOAD_DEPTH, MAX_TREE_BYTES);
    trees.read(payload).map_err(|reason| BadPayload(format!("the payload {reason}")))
}
