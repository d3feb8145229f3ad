//! The columns that a table gives an order, written with a table's encodings and compression.

use std::ops::Range;

use bytes::Bytes;
use parquet::basic::Compression;
use parquet::column::writer::{ColumnWriter, ColumnWriterImpl};
use parquet::data_type::ByteArrayType;
use parquet::errors::Result;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;

use crate::order::Order;

const LEAVES: usize = 22;
const FIRST_TIMESTAMP_MS: i64 = 1_800_000_000_000;
/// The strings that are handed over at once, so that their handles stay in the processor's cache.
const LEVELS_PER_STEP: usize = 4096;

/// Without a schema, numbers are doubles and the labels are a struct.
fn schema(is_avro: bool) -> String {
    let map = "(MAP) { repeated group key_value { required binary key (STRING); optional binary value (STRING); } }";
    let fields = "{ optional binary campaign (STRING); optional binary channel (STRING); }";
    let (time, quantity, labels) = if is_avro { ("int64", "int32", map) } else { ("double", "double", fields) };
    format!(
        "message table {{
            optional binary id (STRING); optional {time} time; optional binary status (STRING);
            optional boolean gift; optional binary note (STRING);
            optional group customer {{
                optional int64 id; optional binary name (STRING); optional binary email (STRING); optional binary city (STRING);
            }}
            optional group items (LIST) {{ repeated group list {{ optional group element {{
                optional binary sku (STRING); optional binary title (STRING); optional {quantity} quantity; optional double price;
            }} }} }}
            optional group labels {labels}
            optional int32 _kafka_partition; optional int64 _offset; optional int64 _timestamp;
            optional binary _key (STRING); optional boolean _tombstone;
            optional group _headers (LIST) {{ repeated group list {{ optional group element {{
                optional binary key (STRING); optional binary value (STRING);
            }} }} }}
        }}"
    )
}

/// The rows of one file.
pub(crate) struct Columns {
    is_avro: bool,
    leaves: [Column; LEAVES],
}

/// A leaf uses the values of its type.
#[derive(Default)]
struct Column {
    definitions: Vec<i16>,
    repetitions: Vec<i16>,
    booleans: Vec<bool>,
    ints: Vec<i32>,
    longs: Vec<i64>,
    doubles: Vec<f64>,
    texts: Vec<u8>,
    spans: Vec<Range<u32>>,
}

impl Columns {
    pub(crate) fn new(is_avro: bool) -> Self {
        Self { is_avro, leaves: Default::default() }
    }

    pub(crate) fn push(&mut self, order: &Order<'_>, record_offset: i64) {
        let [id, time, status, gift, note, customer, name, email, city, rest @ ..] = &mut self.leaves;
        id.at(1).text(order.id);
        status.at(1).text(order.status);
        gift.at(1).booleans.push(order.gift);
        match order.note {
            Some(text) => note.at(1).text(text),
            None => note.definitions.push(0),
        }
        customer.at(2).longs.push(order.customer.id);
        name.at(2).text(order.customer.name);
        email.at(2).text(order.customer.email);
        city.at(2).text(order.customer.city);

        let [sku, title, quantity, price, first_label, second_label, rest @ ..] = rest;
        for (index, item) in order.items.iter().enumerate() {
            sku.item(index).at(4).text(item.sku);
            title.item(index).at(4).text(item.title);
            price.item(index).at(4).doubles.push(item.price);
            quantity.item(index).at(4);
            if self.is_avro { quantity.ints.push(item.quantity) } else { quantity.doubles.push(item.quantity.into()) }
        }
        if self.is_avro {
            time.at(1).longs.push(order.time * 1000);
            for (index, key, value) in [(0, "campaign", order.labels.campaign), (1, "channel", order.labels.channel)] {
                first_label.item(index).at(2).text(key);
                second_label.item(index).at(3).text(value);
            }
        } else {
            time.at(1).doubles.push(order.time as f64);
            first_label.at(2).text(order.labels.campaign);
            second_label.at(2).text(order.labels.channel);
        }

        let [partition, offset, timestamp, key, tombstone, header_key, header_value] = rest;
        partition.at(1).ints.push(0);
        offset.at(1).longs.push(record_offset);
        timestamp.at(1).longs.push((FIRST_TIMESTAMP_MS + record_offset) * 1000);
        key.at(0);
        tombstone.at(1).booleans.push(false);
        header_key.item(0).at(1);
        header_value.item(0).at(1);
    }

    pub(crate) fn write(self) -> Result<Vec<u8>> {
        let properties = WriterProperties::builder()
            .set_compression(Compression::ZSTD(Default::default()))
            .set_dictionary_page_size_limit(128 * 1024)
            .set_column_dictionary_enabled("_offset".into(), false)
            .set_column_dictionary_enabled("_timestamp".into(), false)
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_offset_index_disabled(true);
        let schema = parse_message_type(&schema(self.is_avro))?;
        let mut file = SerializedFileWriter::new(Vec::new(), schema.into(), properties.build().into())?;
        let mut group = file.next_row_group()?;
        for column in self.leaves {
            let mut writer = group.next_column()?.expect("the schema has each leaf");
            column.write(writer.untyped())?;
            writer.close()?;
        }
        group.close()?;
        file.into_inner()
    }
}

impl Column {
    fn at(&mut self, definition: i16) -> &mut Self {
        self.definitions.push(definition);
        self
    }

    fn item(&mut self, index: usize) -> &mut Self {
        self.repetitions.push((index > 0).into());
        self
    }

    fn text(&mut self, text: &str) {
        let start = self.texts.len() as u32;
        self.texts.extend_from_slice(text.as_bytes());
        self.spans.push(start..self.texts.len() as u32);
    }

    fn write(self, writer: &mut ColumnWriter<'_>) -> Result<()> {
        let (definitions, repetitions) = (Some(&self.definitions[..]), self.repetitions.get(..self.definitions.len()));
        match writer {
            ColumnWriter::BoolColumnWriter(it) => it.write_batch(&self.booleans, definitions, repetitions).map(drop),
            ColumnWriter::Int32ColumnWriter(it) => it.write_batch(&self.ints, definitions, repetitions).map(drop),
            ColumnWriter::Int64ColumnWriter(it) => it.write_batch(&self.longs, definitions, repetitions).map(drop),
            ColumnWriter::DoubleColumnWriter(it) => it.write_batch(&self.doubles, definitions, repetitions).map(drop),
            ColumnWriter::ByteArrayColumnWriter(it) => self.write_texts(it),
            _ => unreachable!("the schema has no other type"),
        }
    }

    fn write_texts(self, writer: &mut ColumnWriterImpl<'_, ByteArrayType>) -> Result<()> {
        let (texts, defined) = (Bytes::from(self.texts), writer.get_descriptor().max_def_level());
        let mut values = self.spans.iter().map(|span| texts.slice(span.start as usize..span.end as usize).into());
        let (mut start, mut step) = (0, Vec::new());
        while start < self.definitions.len() {
            let mut end = self.definitions.len().min(start + LEVELS_PER_STEP);
            end += self.repetitions.iter().skip(end).take_while(|level| **level > 0).count();
            let levels = &self.definitions[start..end];
            step.clear();
            step.extend(values.by_ref().take(levels.iter().filter(|level| **level == defined).count()));
            writer.write_batch(&step, Some(levels), self.repetitions.get(start..end))?;
            start = end;
        }
        Ok(())
    }
}
