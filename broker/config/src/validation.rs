//! The topic keys that have records checked against their schemas, and the rules that follow from them.
//!
//! Confluent's and Redpanda's keys count where Weir's own key is not set.

use weir_client::naming::Naming;
use weir_client::validator::{Field, Rule};

/// The values of `schema.validation.key` and `schema.validation.value`.
pub(super) const MODES: &[&str] = &["off", "count", "id", "payload"];
/// The values of Weir's keys for the strategy.
pub(super) const STRATEGIES: &[&str] = &["TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy"];
/// The values of Confluent's and Redpanda's keys for it.
pub(super) const STRATEGY_CLASSES: &[&str] = &[
    "TopicNameStrategy",
    "RecordNameStrategy",
    "TopicRecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];

/// The keys for one field of a record.
struct Keys {
    field: Field,
    mode: &'static str,
    /// If either is true, the mode is `id`.
    switches: [&'static str; 2],
}

const KEYS: [Keys; 2] = [
    Keys {
        field: Field::Key,
        mode: "schema.validation.key",
        switches: ["confluent.key.schema.validation", "redpanda.key.schema.id.validation"],
    },
    Keys {
        field: Field::Value,
        mode: "schema.validation.value",
        switches: ["confluent.value.schema.validation", "redpanda.value.schema.id.validation"],
    },
];

/// A topic's rules for the schemas of its records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SchemaRules {
    /// A batch with a record that breaks one of these is refused.
    pub enforced: Vec<Rule>,
    /// A record that breaks one of these is written, and counted.
    pub counted: Vec<Rule>,
}

impl SchemaRules {
    /// `set` gives the checked value of a key, if the topic sets it.
    pub(super) fn read(set: impl Fn(&'static str) -> Option<String>) -> Self {
        let mut rules = Self::default();
        for Keys { field, mode, switches } in KEYS {
            let is_switched_on = switches.into_iter().filter_map(&set).any(|it| it.eq_ignore_ascii_case("true"));
            let (list, decodes) = match set(mode).as_deref() {
                Some("count") => (&mut rules.counted, true),
                Some("payload") => (&mut rules.enforced, true),
                Some("id") => (&mut rules.enforced, false),
                None if is_switched_on => (&mut rules.enforced, false),
                _ => continue,
            };
            let Naming { strategy, context, bare_subject, .. } = Naming::read(field, &set);
            list.push(Rule { field, strategy, context, decodes, bare_subject });
        }
        rules
    }

    /// Whether no record is checked.
    pub fn is_empty(&self) -> bool {
        self.enforced.is_empty() && self.counted.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use weir_client::validator::NameStrategy;

    use super::super::topic_keys::topic_key;
    use super::*;

    fn read(pairs: &[(&str, &str)]) -> SchemaRules {
        SchemaRules::read(|name| {
            let definition = topic_key(name).expect(name).definition;
            pairs.iter().find(|pair| pair.0 == name).map(|pair| definition.check(pair.1).unwrap().to_owned())
        })
    }

    fn rule(field: Field, strategy: NameStrategy, decodes: bool) -> Rule {
        Rule { field, strategy, context: String::new(), decodes, bare_subject: None }
    }

    #[test]
    fn each_field_has_its_own_mode() {
        assert!(read(&[]).is_empty());
        let rules = read(&[("schema.validation.key", "count"), ("schema.validation.value", "payload")]);
        assert_eq!(rules.counted, [rule(Field::Key, NameStrategy::Topic, true)]);
        assert_eq!(rules.enforced, [rule(Field::Value, NameStrategy::Topic, true)]);
    }

    #[test]
    fn the_keys_of_other_brokers_check_ids_and_give_way_to_ours() {
        let theirs = [
            ("confluent.key.schema.validation", "TRUE"),
            ("confluent.key.subject.name.strategy", "io.confluent.kafka.serializers.subject.RecordNameStrategy"),
            ("redpanda.value.schema.id.validation", "true"),
            ("redpanda.value.subject.name.strategy", "TopicRecordNameStrategy"),
        ];
        let expected =
            [rule(Field::Key, NameStrategy::Record, false), rule(Field::Value, NameStrategy::TopicRecord, false)];
        assert_eq!(read(&theirs).enforced, expected);
        let ours = [("schema.validation.key", "off"), ("schema.validation.value.strategy", "TopicNameStrategy")];
        assert_eq!(read(&[&theirs[..], &ours].concat()).enforced, [rule(Field::Value, NameStrategy::Topic, false)]);
    }

    #[test]
    fn a_subject_for_records_without_an_id_belongs_to_one_field_and_switches_nothing_on() {
        let subject = ("schema.value.subject", " orders:2 ");
        assert!(read(&[subject]).is_empty());
        let modes = [("schema.validation.key", "id"), ("schema.validation.value", "payload")];
        let rules = read(&[modes[0], modes[1], subject, ("schema.key.subject", "")]).enforced;
        assert_eq!([rules[0].bare_subject.as_deref(), rules[1].bare_subject.as_deref()], [None, Some("orders:2")]);
    }

    #[test]
    fn a_context_has_several_spellings() {
        for (given, context) in [("eu", "eu"), (".eu", "eu"), (":.eu:", "eu"), (".", ""), ("default", "")] {
            for key in ["schema.validation.context", "confluent.schema.validation.context.name"] {
                assert_eq!(read(&[("schema.validation.key", "id"), (key, given)]).enforced[0].context, context);
            }
        }
    }
}
