//! The messages that Confluent's converter for Kafka Connect writes for logical types.
//!
//! It writes Debezium's dates and times as plain integers without their names, so those cannot be recognised.

use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{FieldDescriptor, Kind};

use super::link::written_name;
use super::tree::{self, options_of};
use crate::logical::Logical;

/// The logical type of a field, or of its items. Only the `written` file has the options of its fields.
pub(super) fn logical(field: &FieldDescriptor, written: &FileDescriptorProto) -> Option<Logical> {
    let kind = field.kind();
    let message = kind.as_message()?;
    let has = |name, kind: Kind| message.get_field_by_name(name).is_some_and(|it| it.kind() == kind && !it.is_list());
    match message.full_name() {
        "google.type.Date" => Some(Logical::Date),
        "google.type.TimeOfDay" => Some(Logical::Time(1)),
        "confluent.type.Decimal" => {
            let option = field_meta(field, written).unwrap_or_default();
            Some(Logical::Decimal { precision: parameter(option, "precision"), scale: parameter(option, "scale") })
        }
        _ if message.name() == "VariableScaleDecimal" && message.fields().len() == 2 => {
            let decimal = Logical::Decimal { precision: None, scale: None };
            (has("scale", Kind::Int32) && has("value", Kind::Bytes)).then_some(decimal)
        }
        _ => None,
    }
}

fn field_meta<'a>(field: &FieldDescriptor, written: &'a FileDescriptorProto) -> Option<&'a str> {
    let (_, message) = tree::messages(written).find(|(name, _)| name == field.parent_message().full_name())?;
    let declaration = message.field.iter().find(|it| it.name() == written_name(field.name()))?;
    let mut options = options_of!(declaration).iter();
    let option = options.find(|it| it.name.first().is_some_and(|name| name.name_part.ends_with("field_meta")))?;
    Some(option.aggregate_value())
}

/// Finds an entry such as `{ key: "scale", value: "2" }`, whose two fields come in either order.
fn parameter(option: &str, key: &str) -> Option<i32> {
    let entry = option.split(['{', '}']).find(|entry| entry.split('"').any(|text| text == key))?;
    entry.split('"').find_map(|text| text.parse().ok())
}
