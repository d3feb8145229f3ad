//! The registered versions that a schema refers to, and the rule that says which of them a name means.
//!
//! Brokers and commands both parse a registered schema through [`References`], so an id has one meaning.
//!
//! In JSON Schema a name belongs to the schema in which it stands, so two schemas may use one name for different
//! targets. Avro and Protobuf have one namespace for a schema and all that it reaches. There, a new schema is rejected if
//! a name has two different texts, because clients disagree on which one counts. For a stored schema:
//!
//! | format | the version that counts | reason |
//! |---|---|---|
//! | Avro | the first one, depth first | It decides the layout of the bytes that brokers have validated and written. |
//! | Protobuf | the one nearest to the schema | Fields have numbers, so the schema's own reference can be followed. |

use std::collections::HashMap;
use std::mem;

use crate::limits::MAX_IMPORTS;
use crate::schema::Schema;
use crate::terms::{Format, Import, InvalidSchema, Origin};

/// Protobuf's well-known files, which no reference replaces.
const WELL_KNOWN: &str = "google/protobuf/";

/// A reference, with the version that a registry has for it.
pub struct Target<'a, T> {
    /// The name of the reference.
    pub name: &'a str,
    /// The subject, with its context.
    pub subject: &'a str,
    /// The version of the subject.
    pub version: i32,
    /// The text of that version.
    pub text: T,
}

/// All versions that a schema refers to, directly or through others.
#[derive(Debug, PartialEq, Eq)]
pub struct References<T> {
    /// Each version once for each of its names, the nearest first. Numbers in this file are indexes of this list.
    nodes: Vec<Node<T>>,
    /// The schema's own references.
    own: Vec<usize>,
}

#[derive(Debug, PartialEq, Eq)]
struct Node<T> {
    name: String,
    subject: String,
    version: i32,
    text: T,
    /// The nearest version that refers to it; `None` is the schema itself.
    referrer: Option<usize>,
    targets: Vec<usize>,
}

impl<T: AsRef<str>> References<T> {
    /// Follows a schema's `own` references. `targets_of` returns those of a subject's version. It parses nothing.
    pub fn follow<'a>(
        own: Vec<Target<'a, T>>,
        targets_of: impl Fn(&str, i32) -> Result<Vec<Target<'a, T>>, InvalidSchema>,
    ) -> Result<Self, InvalidSchema> {
        let mut this = Self { nodes: Vec::new(), own: Vec::new() };
        let mut known = HashMap::new();
        this.own = this.add(own, None, &mut known)?;
        let mut next = 0;
        while let Some(node) = this.nodes.get(next) {
            let targets = targets_of(&node.subject, node.version)?;
            this.nodes[next].targets = this.add(targets, Some(next), &mut known)?;
            next += 1;
        }
        Ok(this)
    }

    fn add<'a>(
        &mut self,
        targets: Vec<Target<'a, T>>,
        referrer: Option<usize>,
        known: &mut HashMap<(&'a str, &'a str, i32), usize>,
    ) -> Result<Vec<usize>, InvalidSchema> {
        let mut indexes = Vec::new();
        for Target { name, subject, version, text } in targets {
            let index = *known.entry((name, subject, version)).or_insert(self.nodes.len());
            if index == MAX_IMPORTS {
                return Err(InvalidSchema(format!("it refers to more than {MAX_IMPORTS} schemas")));
            }
            if index == self.nodes.len() {
                let targets = Vec::new();
                self.nodes.push(Node { name: name.into(), subject: subject.into(), version, text, referrer, targets });
            }
            indexes.push(index);
        }
        Ok(indexes)
    }

    /// Parses the schema that has these references. It may take long.
    pub fn parse(&self, format: Format, text: &str, origin: Origin) -> Result<Schema, InvalidSchema> {
        if origin == Origin::New {
            self.check_names(format)?;
        }
        let order = self.in_order(format);
        let mut referrers = vec![Vec::new(); self.nodes.len()];
        let lists = order.iter().map(|index| &self.nodes[*index].targets).chain([&self.own]);
        for (position, targets) in lists.enumerate() {
            targets.iter().for_each(|target| referrers[*target].push(position));
        }
        let import = |index: &usize| {
            let node = &self.nodes[*index];
            Import { name: &node.name, text: node.text.as_ref(), referrers: &referrers[*index] }
        };
        Schema::parse(format, text, &order.iter().map(import).collect::<Vec<_>>(), origin)
    }

    /// The sum of the lengths of their texts.
    pub fn text_bytes(&self) -> usize {
        self.nodes.iter().map(|node| node.text.as_ref().len()).sum()
    }

    /// The versions that count, each after those that it needs. A cycle is cut.
    fn in_order(&self, format: Format) -> Vec<usize> {
        let mut by_name = HashMap::new();
        if format == Format::Protobuf {
            by_name.extend(self.nodes.iter().enumerate().rev().map(|(index, node)| (&node.name, index)));
        }
        let mut order = Vec::new();
        let mut is_seen = vec![false; self.nodes.len()];
        let mut stack: Vec<_> = self.own.iter().rev().map(|index| (*index, false)).collect();
        while let Some((mut index, has_targets)) = stack.pop() {
            if has_targets {
                order.push(index);
                continue;
            }
            if format != Format::Json {
                index = *by_name.entry(&self.nodes[index].name).or_insert(index);
            }
            if !mem::replace(&mut is_seen[index], true) {
                stack.push((index, true));
                stack.extend(self.nodes[index].targets.iter().rev().map(|target| (*target, false)));
            }
        }
        order
    }

    /// Rejects a name that has two texts in one namespace.
    fn check_names(&self, format: Format) -> Result<(), InvalidSchema> {
        let is_in_namespace = |node: &&Node<T>| match format {
            Format::Avro => true,
            Format::Protobuf => !node.name.starts_with(WELL_KNOWN),
            Format::Json => node.referrer.is_none(),
        };
        let mut by_name = HashMap::new();
        for node in self.nodes.iter().filter(is_in_namespace) {
            let first = *by_name.entry(&node.name).or_insert(node);
            if first.text.as_ref() != node.text.as_ref() {
                return Err(InvalidSchema(format!(
                    "the reference {:.200} means both {} and {}, and clients disagree on which counts: \
                     make all these schemas refer to one version",
                    node.name,
                    self.describe(first),
                    self.describe(node),
                )));
            }
        }
        Ok(())
    }

    fn describe(&self, node: &Node<T>) -> String {
        let place = |node: &Node<T>| format!("version {} of {}", node.version, node.subject);
        let referrer = node.referrer.map_or_else(|| "this schema".to_owned(), |index| place(&self.nodes[index]));
        format!("{} (in {referrer})", place(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::FIRST_MESSAGE;
    use crate::terms::JsonStyle;

    /// A name, a subject and a version.
    type Named = (&'static str, &'static str, i32);
    /// A subject, a version, its text and its references.
    type Version = (&'static str, i32, &'static str, &'static [Named]);

    fn follow(registry: &[Version], own: &[Named]) -> References<&'static str> {
        let find =
            |subject: &str, version: i32| *registry.iter().find(|it| (it.0, it.1) == (subject, version)).unwrap();
        let target =
            |&(name, subject, version): &Named| Target { name, subject, version, text: find(subject, version).2 };
        let targets_of = |subject: &str, version: i32| Ok(find(subject, version).3.iter().map(target).collect());
        References::follow(own.iter().map(target).collect(), targets_of).unwrap()
    }

    fn accepts(schema: &Schema, json: &str) -> bool {
        schema.encode(FIRST_MESSAGE, json, JsonStyle::Plain, &mut Vec::new()).is_ok()
    }

    #[test]
    fn avro_with_two_versions_of_a_type_is_rejected_if_new_and_keeps_the_first_if_stored() {
        let old = r#"{"type":"enum","name":"Unit","symbols":["G"]}"#;
        let registry: [Version; 4] = [
            ("unit", 1, old, &[]),
            ("unit", 2, r#"{"type":"enum","name":"Unit","symbols":["G","KG"]}"#, &[]),
            ("copy", 1, old, &[]),
            (
                "line",
                1,
                r#"{"type":"record","name":"Line","fields":[{"name":"u","type":"Unit"}]}"#,
                &[("Unit", "unit", 1)],
            ),
        ];
        let text = r#"{"type":"array","items":"Unit"}"#;
        let parse = |own: [Named; 2], origin| follow(&registry, &own).parse(Format::Avro, text, origin);
        let [line, unit, copy] = [("Line", "line", 1), ("Unit", "unit", 2), ("Unit", "copy", 1)];
        let reason = parse([line, unit], Origin::New).unwrap_err().0;
        assert!(
            reason.contains("version 2 of unit (in this schema) and version 1 of unit (in version 1 of line)"),
            "{reason}"
        );
        assert!(!accepts(&parse([line, unit], Origin::Stored).unwrap(), r#"["KG"]"#));
        assert!(accepts(&parse([unit, line], Origin::Stored).unwrap(), r#"["KG"]"#));
        parse([line, copy], Origin::New).expect("one text in two subjects is no conflict");
    }

    #[test]
    fn stored_protobuf_follows_its_own_reference_in_either_order() {
        let registry: [Version; 3] = [
            ("m", 1, "syntax = 'proto3'; message M { int32 a = 1; }", &[]),
            ("m", 2, "syntax = 'proto3'; message M { int32 a = 1; int32 b = 2; }", &[]),
            ("l", 1, "syntax = 'proto3'; import 'm.proto'; message L { M m = 1; }", &[("m.proto", "m", 1)]),
        ];
        let text = "syntax = 'proto3'; import 'l.proto'; import 'm.proto'; message B { L l = 1; M m = 2; }";
        let [line, money] = [("l.proto", "l", 1), ("m.proto", "m", 2)];
        for references in [[line, money], [money, line]].map(|own| follow(&registry, &own)) {
            assert!(references.parse(Format::Protobuf, text, Origin::New).unwrap_err().0.contains("means both"));
            assert!(accepts(&references.parse(Format::Protobuf, text, Origin::Stored).unwrap(), r#"{"m":{"b":1}}"#));
        }
    }

    #[test]
    fn a_json_reference_means_the_target_of_the_schema_in_which_it_stands() {
        let wrapper = r#"{"$ref":"id.json"}"#;
        let registry: [Version; 5] = [
            ("text", 1, r#"{"type":"string"}"#, &[]),
            ("number", 1, r#"{"type":"integer"}"#, &[]),
            ("a", 1, wrapper, &[("id.json", "text", 1)]),
            ("b", 1, wrapper, &[("id.json", "number", 1)]),
            ("c", 1, wrapper, &[("id.json", "text", 1)]),
        ];
        let own = [("id.json", "text", 1), ("a", "a", 1), ("b", "b", 1), ("c", "c", 1)];
        let text = r#"{"properties":{"id":{"$ref":"id.json"},"a":{"$ref":"a"},"b":{"$ref":"b"},"c":{"$ref":"c"}}}"#;
        let schema = follow(&registry, &own).parse(Format::Json, text, Origin::New).unwrap();
        assert!(accepts(&schema, r#"{"id":"x","a":"x","b":1,"c":"x"}"#));
        for wrong in [r#"{"id":1}"#, r#"{"a":1}"#, r#"{"b":"x"}"#, r#"{"c":1}"#] {
            assert!(!accepts(&schema, wrong), "{wrong}");
        }
    }

    #[test]
    fn a_cycle_ends_and_an_endless_chain_is_rejected() {
        let cycle: [Version; 2] = [("a", 1, "{}", &[("b", "b", 1)]), ("b", 1, "{}", &[("a", "a", 1)])];
        for format in Format::ALL {
            assert_eq!(follow(&cycle, &[("a", "a", 1)]).in_order(format), [1, 0]);
        }
        let link = |version| vec![Target { name: "n", subject: "s", version, text: "" }];
        assert!(References::follow(link(1), |_, version| Ok(link(version + 1))).unwrap_err().0.contains("more than"));
    }
}
