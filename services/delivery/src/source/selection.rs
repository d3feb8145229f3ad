//! Applies a delivery's filters to one record, in the way that its target needs. Pure.
//!
//! A record that a filter cannot read is bad, whatever the target is.
//!
//! A deleted key would stay in a keyed target without its delete, so deletes pass all rules on the value. A delete event
//! that passes only for that reason becomes a tombstone, because it holds a row that the filter does not want. A mirror
//! applies the deletes and truncates among its filtered records, so there only tombstones pass.

use bytes::Bytes;
use weir_json::{Json, Kind};
use weir_schema::frame::Frame;
use weir_table::change::{Action, action_in};
use weir_table::connect::Wrapper;
use weir_table::entry::{BadRecord, Entry, Part, PartFormat};

use crate::filter::{Content, FilterOutcome, Parts, headers_as_json};
use crate::settings::{Settings, Target};

/// Returns whether the record is delivered. `on_match` gets the index of each pattern that it matches.
///
/// `is_undecoded` tells whether the key and the value have a schema that is not the topic's.
pub(super) fn select(
    settings: &Settings,
    entry: &mut Entry,
    is_undecoded: [bool; 2],
    on_match: impl FnMut(usize),
) -> Result<bool, BadRecord> {
    let Settings { filters, target, .. } = settings;
    let text = |part| if filters.reads(part) { entry.unmasked_text(part) } else { Ok(None) };
    let key = text(Part::Key)?;
    let value = text(Part::Value)?;
    let headers = if filters.reads_headers() { headers_as_json(&entry.record.headers) } else { Vec::new() };
    let content =
        |part: Part, text| if is_undecoded[part as usize] { Content::Opaque } else { content(entry, part, text) };
    let parts = Parts {
        key: content(Part::Key, key.as_ref()),
        value: content(Part::Value, value.as_ref()),
        headers: Json::parse(&headers).map_or(Content::Null, Content::Json),
    };
    let mut verdict = filters.judge(parts, on_match);
    // A target topic may be compacted, but only a tombstone deletes there.
    let is_mirror = matches!(target, Target::Table(table) if table.is_mirror);
    let may_delete =
        if is_mirror || matches!(target, Target::Topic(_)) { entry.record.value.is_none() } else { target.is_keyed() };
    if verdict != FilterOutcome::Match && may_delete {
        let is_readable = entry.record.value.is_none() || entry.format(Part::Value).may_be_object();
        let removal = removal(parts.value).filter(|_| is_readable).filter(|removal| match removal {
            Removal::Null if entry.record.value.is_none() => true,
            Removal::Null | Removal::Delete => entry.record.key.is_some(),
            Removal::Truncate => matches!(target, Target::Table(_)),
        });
        if removal.is_some() {
            verdict = filters.judge(Parts { value: Content::Ignored, ..parts }, |_| {});
        }
        if verdict == FilterOutcome::Match && removal == Some(Removal::Delete) {
            entry.record.value = None;
            entry.value_schema = None;
        }
    }
    match verdict {
        FilterOutcome::Match => Ok(true),
        FilterOutcome::NoMatch => Ok(false),
        FilterOutcome::Unreadable(part) if is_undecoded[part as usize] => Err(BadRecord(format!(
            "the filter cannot read the {part}, whose schema is not registered for the topic: see --schema-subject{}",
            part.of(&entry.record).and_then(|data| Frame::read(None, data)).map_or("", |frame| frame.remedy())
        ))),
        // An endpoint may keep state by key, and a null has nothing to hide.
        FilterOutcome::Unreadable(Part::Value) if removal(parts.value) == Some(Removal::Null) => {
            Ok(matches!(target, Target::Http(_) | Target::Lambda(_)))
        }
        FilterOutcome::Unreadable(part) => Err(BadRecord(format!(
            "the filter cannot read the {part}: a pattern on fields needs valid JSON or a schema, and a list of values \
             needs text or a number"
        ))),
    }
}

fn content<'a>(entry: &Entry, part: Part, text: Option<&'a Bytes>) -> Content<'a> {
    let Some(text) = text else { return Content::Null };
    match entry.format(part) {
        _ if entry.is_json(part) => Json::parse(text).map_or_else(|| Content::of(text), Content::Json),
        PartFormat::Auto => Content::of(text),
        PartFormat::Bytes => Content::Opaque,
        _ => str::from_utf8(text).map_or(Content::Opaque, Content::Text),
    }
}

/// A value that removes rows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Removal {
    /// A tombstone, or JSON's null.
    Null,
    /// Debezium's event for a deleted row, in its envelope or flattened.
    Delete,
    Truncate,
}

fn removal(value: Content<'_>) -> Option<Removal> {
    let json = match value {
        Content::Null => return Some(Removal::Null),
        Content::Text(text) => return (text.trim_ascii() == "null").then_some(Removal::Null),
        Content::Json(json) => Wrapper::of(json).map_or(json, |wrapper| wrapper.payload),
        Content::Opaque | Content::Ignored => return None,
    };
    match action_in(json) {
        _ if json.kind() == Kind::Null => Some(Removal::Null),
        Action::Delete => Some(Removal::Delete),
        Action::Truncate => Some(Removal::Truncate),
        Action::Upsert | Action::Ignore => None,
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::records::{Record, TimestampType};

    use super::*;
    use crate::settings::Options;

    /// The fate of a record in a table, in files and at an endpoint.
    fn fates(value: Option<&'static str>, is_undecoded: bool) -> [&'static str; 3] {
        [("table", None), ("files", None), ("http", Some("http://a"))].map(|(target, address)| {
            let options = [(target, address), ("filter", Some(r#"{"value": {"tenant": ["a"]}}"#))];
            let options = options.map(|(name, value)| (name.to_owned(), Vec::from_iter(value.map(str::to_owned))));
            let settings = Settings::parse("d", "t", &Options(options.into())).unwrap();
            let record = Record {
                offset: 0,
                timestamp: 0,
                key: Some("k".into()),
                value: value.map(Bytes::from),
                headers: Vec::new(),
            };
            let mut entry = Entry::new(record, TimestampType::CreateTime);
            match select(&settings, &mut entry, [false, is_undecoded], |_| {}) {
                Ok(true) if entry.record.value.is_none() => "tombstone",
                Ok(true) => "passes",
                Ok(false) => "filtered",
                Err(_) => "bad",
            }
        })
    }

    #[test]
    fn no_target_gets_what_a_filter_cannot_read_and_only_a_keyed_target_gets_other_deletes() {
        for (value, expected) in [
            (r#"{"tenant": "a"}"#, ["passes"; 3]),
            ("\u{feff}{\"tenant\": \"b\"}", ["filtered"; 3]),
            (r#"{"tenant": "b", "n": NaN}"#, ["bad"; 3]),
            ("null", ["passes", "filtered", "passes"]),
            (r#"{"schema": null, "payload": null}"#, ["passes", "filtered", "filtered"]),
            (r#"{"op": "d", "before": {"tenant": "b"}}"#, ["tombstone", "filtered", "filtered"]),
            (r#"{"tenant": "b", "__deleted": "true"}"#, ["tombstone", "filtered", "filtered"]),
            (r#"{"op": "t", "source": {"connector": "c"}}"#, ["passes", "filtered", "filtered"]),
            (r#"{"tenant": "b", "op": "t", "source": "web"}"#, ["filtered"; 3]),
            (r#"{"op": "d"}"#, ["filtered"; 3]),
            (r#"{"op": "d", "before": {}, "tenant": "b"}"#, ["filtered"; 3]),
        ] {
            assert_eq!(fates(Some(value), false), expected, "{value}");
        }
        assert_eq!(fates(None, false), ["tombstone", "filtered", "filtered"]);
        assert_eq!(fates(Some("\0\0\0\0\x01"), true), ["bad"; 3]);
    }
}
