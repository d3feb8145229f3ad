//! Turns keys and values into text: by the decoders of `--key-as` and `--value-as`, or else with `--decode` by their schemas.
//!
//! Bytes that cannot be decoded stay as they are, with a remark.

use weir_admin::records::decoder::Decoder as Chosen;
use weir_admin::records::payload::{Decoded, Part};
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::schema_decoder::SchemaDecoder;
use crate::error::CommandError;
use crate::output::remark;

/// The most remarks about bytes that are not decoded.
const MAX_REMARKS: usize = 10;

#[derive(Debug)]
pub(super) struct Decoder {
    /// For keys and for values.
    chosen: [Chosen; 2],
    schemas: Option<SchemaDecoder>,
    decodes_keys: bool,
    remarks: usize,
}

impl Decoder {
    /// `None` if it would have nothing to do.
    pub(super) fn new(chosen: [Chosen; 2], schemas: Option<SchemaDecoder>, decodes_keys: bool) -> Option<Self> {
        (schemas.is_some() || chosen != [Chosen::Auto; 2]).then_some(Self { chosen, schemas, decodes_keys, remarks: 0 })
    }

    /// Replaces the key and the value by their text.
    pub(super) fn decode(&mut self, partition: &TopicPartition, record: &mut Record) -> Result<Decoded, CommandError> {
        let mut decoded = Decoded::default();
        let decodes_keys = self.decodes_keys;
        for part in Part::BOTH.into_iter().filter(|part| decodes_keys || *part == Part::Value) {
            let outcome = match (self.chosen[part as usize], &mut self.schemas) {
                (Chosen::Auto, None) => continue,
                (Chosen::Auto, Some(schemas)) => match schemas.decode(&partition.topic, record, part)? {
                    Some(outcome) => outcome.map(|(id, json)| decoded.replace(record, part, id, json)),
                    None => continue,
                },
                (chosen, _) => decoded.apply(record, part, chosen).map_err(|misfit| misfit.to_string()),
            };
            if let Err(reason) = outcome {
                self.tell(&format!("the {part} at offset {} of {partition} {reason}", record.offset));
            }
        }
        Ok(decoded)
    }

    fn tell(&mut self, text: &str) {
        if self.remarks < MAX_REMARKS {
            self.remarks += 1;
            remark(&format!(
                "{text}{}",
                if self.remarks == MAX_REMARKS { "\nfurther such records are not named" } else { "" }
            ));
        }
    }
}
