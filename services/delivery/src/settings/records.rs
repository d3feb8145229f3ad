//! The options of every delivery: the records and fields that it takes, and the topic for the bad ones.

use weir_admin::log_position::LogPosition;
use weir_client::host::SCHEMAS_TOPIC;
use weir_table::entry::{Part, PartFormat};
use weir_table::mask::{Mask, Rule};

use super::values::{Values, word};
use super::{Flag, Kind, Section, Takes};
use crate::filter::Filter;

/// The one secret that is sent nowhere.
pub(crate) const HASH_KEY: &str = "hash-key-file";
pub(crate) const OPTIONAL_MASKS: &str = "optional-masks";
/// Longest name of a delivery. It leaves room for the names of its group and its dead-letter topic.
pub(super) const MAX_NAME_BYTES: usize = 200;
pub(super) const MAX_TOPIC_BYTES: usize = 249;
/// The value of `--schema-subject` that stands for all subjects.
pub(crate) const ANY_SUBJECT: &str = "*";
const TIMES: &str = "a time such as 2026-01-02T03:04:05Z, or how long ago, such as 15m";
const FORMATS: Takes = Takes::Choice(&["auto", "bytes", "string", "json", "int", "long", "double", "uuid"]);

pub(super) const SECTION: Section = Section {
    heading: "Records",
    flags: &[
        Flag::new(
            "from",
            Takes::One("WHEN"),
            Kind::ALL,
            "beginning, end, a time or an age; a new delivery starts at the beginning, but --http and --lambda at the end",
        ),
        Flag::new("key-format", FORMATS, Kind::ALL, "How keys were serialized; only auto decodes with schemas")
            .or("auto"),
        Flag::new("value-format", FORMATS, Kind::ALL, "The same for values").or("auto"),
        Flag::new(
            "schema-subject",
            Takes::Many("SUBJECT"),
            Kind::ALL,
            "Also decode with the schemas of this subject, or of all with '*'; may be repeated",
        ),
        Flag::new(
            "filter",
            Takes::Many("JSON"),
            Kind::ALL,
            "Deliver only the records that match this pattern of Lambda's, or one of several",
        ),
        Flag::new("omit", Takes::Many("FIELD"), Kind::ALL, "Leave out this field of the value; may be repeated"),
        // A hash is a string, and a column keeps its type.
        Flag::new("hash", Takes::Many("FIELD"), Kind::ALL, "Replace this field by its hash; may be repeated")
            .fixed_for(&[Kind::Table]),
        Flag::new(
            HASH_KEY,
            Takes::Secret,
            Kind::ALL,
            "The key of the hashes; by default one that the cluster generates",
        ),
        Flag::new(
            OPTIONAL_MASKS,
            Takes::Nothing,
            Kind::ALL,
            "Deliver although an --omit or a --hash matches no record",
        ),
        Flag::new(
            "dead-letters",
            Takes::One("TOPIC"),
            Kind::ALL,
            "The topic for bad records; by default NAME.dead-letters",
        ),
    ],
};

/// The first record of a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// The oldest record that is kept.
    Beginning,
    /// The next record that is written.
    End,
    /// The first record of this time or later, in milliseconds since 1970.
    At(i64),
}

impl Start {
    /// Reads a start in the past as a time, with 0 for the beginning.
    pub fn parse_time_ms(text: &str) -> Result<i64, String> {
        match Self::parse(text) {
            Some(Self::Beginning) => Ok(0),
            Some(Self::At(time_ms)) => Ok(time_ms),
            Some(Self::End) | None => Err(format!("say beginning, {TIMES}")),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        match text.parse() {
            Ok(LogPosition::Earliest) => Some(Self::Beginning),
            Ok(LogPosition::Latest) => Some(Self::End),
            Ok(LogPosition::At(time_ms)) => Some(Self::At(time_ms)),
            _ => None,
        }
    }
}

pub(super) fn check_name(name: &str) -> Result<(), String> {
    word(MAX_NAME_BYTES, "._-")(name).map(drop).map_err(|cause| format!("the name of a delivery: {cause}"))
}

pub(super) fn start(values: &Values<'_>, kind: Kind) -> Result<Start, String> {
    let given =
        values.optional("from", |text| Start::parse(text).ok_or_else(|| format!("say beginning, end, {TIMES}")))?;
    Ok(given.unwrap_or(if matches!(kind, Kind::Http | Kind::Lambda) { Start::End } else { Start::Beginning }))
}

pub(super) fn filters(values: &Values<'_>) -> Result<Filter, String> {
    Filter::parse(values.all("filter")).map_err(|cause| format!("--filter: {cause}"))
}

pub(super) fn mask(values: &Values<'_>, kind: Kind) -> Result<Mask, String> {
    values.need(&[HASH_KEY], "hash")?;
    let key = values.secret(HASH_KEY)?;
    let mask = Mask::new(values.all("omit"), values.all("hash"), key.as_ref().map(|key| key.expose().as_bytes()))?;
    Ok(if kind == Kind::Topic { mask.adapting_key_schemas() } else { mask })
}

pub(super) fn target_topic(values: &Values<'_>, name: &str, topic: &str) -> Result<String, String> {
    let target = values.get("to-topic", word(MAX_TOPIC_BYTES, "._-"))?;
    let obstacle = if target == topic {
        "the topic that the delivery reads"
    } else if target == dead_letters(values, name, topic)? {
        "the topic of its dead letters"
    } else if is_internal(&target) {
        "the name of an internal topic"
    } else {
        return Ok(target);
    };
    Err(format!("{target} is {obstacle}: give another --to-topic"))
}

pub(crate) fn is_internal(topic: &str) -> bool {
    topic.starts_with("__") || topic == SCHEMAS_TOPIC
}

/// The formats of keys and of values.
pub(super) fn formats(values: &Values<'_>, mask: &Mask) -> Result<[PartFormat; 2], String> {
    use PartFormat::{Auto, Bytes, Double, Int, Json, Long, Uuid};
    let read = |part: Part| {
        let option = format!("{part}-format");
        let format = values.choice(&option, &[Auto, Bytes, PartFormat::String, Json, Int, Long, Double, Uuid])?;
        if matches!(part.rule(mask), Rule::Within(_)) && !matches!(format, Auto | Json) {
            return Err(format!("with this --{option}, a {part} has no fields to mask: mask `{part}` as a whole"));
        }
        Ok(format)
    };
    let formats = [read(Part::Key)?, read(Part::Value)?];
    if values.0.has("schema-subject") && !formats.contains(&Auto) {
        return Err("--schema-subject needs the format auto for keys or for values".to_owned());
    }
    Ok(formats)
}

pub(super) fn dead_letters(values: &Values<'_>, name: &str, topic: &str) -> Result<String, String> {
    let given = values.optional("dead-letters", word(MAX_TOPIC_BYTES, "._-"))?;
    let letters = given.unwrap_or_else(|| format!("{name}.dead-letters"));
    if letters == topic {
        return Err(format!("the delivery would read its own dead letters from {topic}: give another --dead-letters"));
    }
    if letters.starts_with("__") {
        return Err(format!("{letters} is the name of an internal topic: give another --dead-letters"));
    }
    Ok(letters)
}
