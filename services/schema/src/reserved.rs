//! The names of retired fields, which a schema's metadata can reserve. A registry enforces them with `validateFields`.

use std::collections::BTreeSet;

use crate::limits::MAX_INCOMPATIBILITIES;
use crate::schema::{Parsed, Schema};
use crate::terms::Incompatibility;

/// The metadata property that lists reserved names, with commas between them.
pub const RESERVED_PROPERTY: &str = "confluent:reserved";

impl Schema {
    /// The ways in which this schema breaks its `reserved` names, or drops those that were `reserved_before`. Both are
    /// values of [`RESERVED_PROPERTY`]. Only fields at the top level count.
    pub fn reservation_breaches(&self, reserved: &str, reserved_before: &str) -> Vec<Incompatibility> {
        let fields = BTreeSet::from_iter(match &self.0 {
            Parsed::Avro(schema) => schema.top_level_fields(),
            Parsed::Protobuf(schema) => schema.top_level_fields(),
            Parsed::Json(schema) => schema.top_level_fields(),
        });
        let [reserved, reserved_before] = [reserved, reserved_before].map(names);
        let breach =
            |rule, name: &str, description| Incompatibility { rule, path: format!("{name:.200}"), description };
        let dropped = reserved_before.difference(&reserved).map(|name| {
            let fault = format!("The new schema has reserved field {name:.200} removed from its metadata");
            breach("RESERVED_FIELD_REMOVED", name, format!("{fault}: keep it in {RESERVED_PROPERTY}"))
        });
        let used = reserved.intersection(&fields).map(|name| {
            let fault = format!("The new schema has a field that conflicts with the reserved field {name:.200}");
            breach("FIELD_CONFLICTS_WITH_RESERVED_FIELD", name, format!("{fault}: choose another name"))
        });
        dropped.chain(used).take(MAX_INCOMPATIBILITIES).collect()
    }
}

fn names(list: &str) -> BTreeSet<&str> {
    list.split(',').map(str::trim).filter(|name| !name.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use crate::{Format, Origin, Schema};

    #[test]
    fn a_reserved_name_stays_reserved_and_unused_at_the_top_level() {
        let inner = r#"{"type":"record","name":"I","fields":[{"name":"inner","type":"int"}]}"#;
        for (format, text) in [
            (
                Format::Avro,
                &*format!(r#"{{"type":"record","name":"R","fields":[{{"name":"colour","type":{inner}}}]}}"#),
            ),
            (
                Format::Protobuf,
                "message A {} message B { oneof o { I colour = 1; } message I { optional A inner = 1; } }",
            ),
            (Format::Json, r#"{"properties":{"colour":{"properties":{"inner":{}}}}}"#),
            (Format::Json, r##"{"$ref":"#/definitions/a","definitions":{"a":{"properties":{"colour":{}}}}}"##),
        ] {
            let schema = Schema::parse(format, text, &[], Origin::New).unwrap();
            let breaches = |now, before| {
                Vec::from_iter(
                    schema.reservation_breaches(now, before).iter().map(|it| format!("{} {}", it.rule, it.path)),
                )
            };
            assert!(breaches("inner, old,", "old").is_empty(), "{text}");
            assert_eq!(
                breaches("new, colour", "old"),
                ["RESERVED_FIELD_REMOVED old", "FIELD_CONFLICTS_WITH_RESERVED_FIELD colour"]
            );
        }
    }
}
