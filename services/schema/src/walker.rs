//! The shapes of a schema of any format, and the walk of its payloads.

use std::sync::Arc;

use crate::branched::Branched;
use crate::logical::Logical;
use crate::schema::{Parsed, Schema};
use crate::shape::{Form, Shape, Sink};
use crate::terms::{BadPayload, Format, InvalidSchema};
use crate::{avro, json, protobuf};

/// Reads the payloads of one schema and message. It allocates only for JSON and for errors.
pub struct Walker {
    schema: Arc<Schema>,
    shapes: Vec<Shape>,
    steps: Steps,
    /// Whether the JSON that a walk gives may hide the logical type of a value.
    hides_types: bool,
}

/// The encoding of each shape.
enum Steps {
    Avro(Vec<avro::Step>),
    Protobuf(Vec<protobuf::Step>),
    Json,
}

impl Walker {
    /// Clients count the nested messages of Protobuf in two ways. Returns the one that fits `payload`, which is mostly 0.
    pub fn reading(schema: &Schema, message: &[u32], payload: &[u8]) -> usize {
        match &schema.0 {
            Parsed::Protobuf(schema) => schema.reading(message, payload),
            Parsed::Avro(_) | Parsed::Json(_) => 0,
        }
    }

    /// Prepares for the payloads with this [reading](Self::reading).
    pub fn new(schema: &Arc<Schema>, message: &[u32], reading: usize) -> Result<Self, InvalidSchema> {
        let mut shapes = Vec::new();
        let steps = match &schema.0 {
            Parsed::Avro(schema) => Steps::Avro(avro::unfold(schema, &mut shapes)?),
            Parsed::Protobuf(schema) => Steps::Protobuf(protobuf::unfold(schema, message, reading, &mut shapes)?),
            Parsed::Json(schema) => json::unfold(schema, &mut shapes).map(|()| Steps::Json)?,
        };
        let mut walker = Self { schema: schema.clone(), shapes, steps, hides_types: false };
        if let Parsed::Avro(schema) = &schema.0 {
            let has_logical = (0..walker.shapes.len()).any(|shape| walker.logical(shape).is_some());
            walker.hides_types = schema.has_fixed_uuid() || has_logical && walker.has_untagged_branch();
        }
        Ok(walker)
    }

    fn has_untagged_branch(&self) -> bool {
        let mut branches = self.shapes.iter().filter(|it| it.form == Form::Union).flat_map(|it| &it.children);
        branches.any(|branch| !matches!(self.shapes[*branch].form, Form::Null | Form::Record))
    }

    /// A payload of Avro whose schema has a UUID of fixed size, or both logical types and a union without tags. `None` for
    /// other schemas, whose shapes and JSON tell all, and if the payload does not fit.
    pub fn branched(&self, payload: &[u8]) -> Option<Branched> {
        match &self.schema.0 {
            Parsed::Avro(schema) if self.hides_types => avro::branched(schema, payload),
            _ => None,
        }
    }

    /// All shapes, each before those inside it.
    pub fn shapes(&self) -> &[Shape] {
        &self.shapes
    }

    /// The decimal places of a second in the numbers that a payload and its JSON have for a time of this shape.
    pub fn fraction_digits(&self, shape: usize) -> u32 {
        if let Steps::Avro(steps) = &self.steps { steps[shape].fraction_digits() } else { 6 }
    }

    /// The defaults of Protobuf's enums, which the JSON of a payload leaves out.
    pub fn default_symbols(&self) -> Vec<String> {
        let Steps::Protobuf(steps) = &self.steps else { return Vec::new() };
        steps.iter().filter_map(protobuf::Step::default_symbol).collect()
    }

    /// The format of its schema.
    pub fn format(&self) -> Format {
        self.schema.format()
    }

    /// The meaning of a shape's JSON: that which Kafka Connect gives it, or a date or time of Avro.
    pub fn logical(&self, shape: usize) -> Option<Logical> {
        let unit_nanos = || 10_i64.pow(9 - self.fraction_digits(shape));
        match (&self.steps, self.shapes[shape].form) {
            (Steps::Avro(_), Form::Date) => Some(Logical::Date),
            (Steps::Avro(_), Form::Time) => Some(Logical::Time(unit_nanos())),
            (Steps::Avro(_), Form::Timestamp) => Some(Logical::Timestamp(unit_nanos())),
            (Steps::Avro(_), Form::LocalTimestamp) => Some(Logical::LocalTimestamp(unit_nanos())),
            _ => self.shapes[shape].logical,
        }
    }

    /// Checks a payload of Avro or Protobuf, and gives its values to `sink`, which may have some of them after an error.
    /// JSON can hold more than its schema names, so the caller reads that itself.
    pub fn walk(&self, payload: &[u8], sink: &mut impl Sink) -> Result<(), BadPayload> {
        match (&self.schema.0, &self.steps) {
            (Parsed::Avro(schema), Steps::Avro(steps)) => avro::walk(schema, &self.shapes, steps, payload, sink),
            (Parsed::Protobuf(schema), Steps::Protobuf(steps)) => {
                protobuf::walk(schema, &self.shapes, steps, payload, sink)
            }
            _ => Err(BadPayload("only Avro and Protobuf are read by their shapes".to_owned())),
        }
    }
}
