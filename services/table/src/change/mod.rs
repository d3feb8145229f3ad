//! The effect of a record on a mirror: tombstones, and the change events of Debezium in all their forms.
//!
//! | file | owns |
//! |---|---|
//! | `key`, `key_fields` | the one form of a key; its decimals and bytes |
//! | `lookup`, `spelling` | the comparison of a key that a user names with those of rows; its texts before a hash |
//! | `json`, `typed` | the fields of a change event in JSON; in Avro and Protobuf |
//! | `sources` | whether the events come from several source tables |
//! | `toast` | the placeholder for a value that PostgreSQL has not sent |
//!
//! Values are classified unmasked. A value that is no change event is the new row of its key.

mod json;
mod key;
mod key_fields;
mod lookup;
mod sources;
mod spelling;
#[cfg(test)]
mod tests;
mod toast;
mod typed;

use serde::{Deserialize, Serialize};
use weir_schema::Format;

pub use self::json::action_in;
pub use self::key::write_key;
pub use self::lookup::{comparable_key, forms_of_key, has_one_spelling, key_forms};
pub use self::sources::SourceTables;
use self::sources::TableId;
pub use self::spelling::key_template;
pub use self::toast::unchanged_fields;
use self::typed::Layouts;
use crate::connect::unwrapped;
use crate::debezium::{Notice, SERVER_NAME};
use crate::entry::{BadRecord, Entry, Part, without_mark};
use crate::types::timestamp_micros;

/// A connector stamps an event before it sends it. A time further ahead of the record's own is not believed.
const MAX_SKEW_MICROS: i64 = 3_600_000_000;

/// The effect of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// It is the new row of its key.
    Upsert,
    /// It removes the row of its key.
    Delete,
    /// It removes all earlier rows.
    Truncate,
    /// It concerns no row: a logical decoding message, a heartbeat, a transaction marker or a schema change.
    Ignore,
}

/// Orders changes across partitions, as one partition would have ordered them.
///
/// The time comes first, because tombstones have no LSN, and a restored database repeats LSNs. So a replay by Debezium is
/// applied again, in its order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stamp {
    /// The time at which the connector has processed the event, or else the record's time.
    pub micros: i64,
    /// The event's `source.lsn`.
    pub lsn: i64,
}

impl Stamp {
    /// The value of a part that is not known.
    pub const UNKNOWN: i64 = i64::MIN;
}

/// The fields of a value that decide its effect.
#[derive(Default)]
struct Fields {
    /// The `op` of an envelope.
    op: Option<Action>,
    has_after: bool,
    notice: Option<Notice>,
    /// Whether the value is null, or `ExtractNewRecordState` has marked it as deleted.
    is_deleted: bool,
    ts_ms: Option<i64>,
    ts_us: Option<i64>,
    lsn: Option<i64>,
    table: TableId,
}

/// Classifies the records of one topic.
#[derive(Default)]
pub struct Classifier {
    layouts: Layouts,
    /// The source tables of the events that it has classified.
    pub sources: SourceTables,
}

impl Classifier {
    /// Returns the effect of a record and its stamp, and sets [`Entry::is_event`]. The thread needs
    /// [`weir_schema::limits::STACK_BYTES`].
    pub fn classify(&mut self, entry: &mut Entry) -> (Result<Action, BadRecord>, Stamp) {
        let fields = match (entry.payload(Part::Value).as_deref(), entry.framing(Part::Value)) {
            (None, _) => Fields { is_deleted: true, ..Fields::default() },
            (Some(payload), Some(framing)) if framing.schema.format() != Format::Json => {
                self.layouts.read(framing, payload)
            }
            _ if !entry.format(Part::Value).may_be_object() => Fields::default(),
            (Some(payload), _) => json::read(without_mark(payload)),
        };
        entry.is_event = fields.op.is_some();
        if fields.notice.is_some_and(|notice| notice != Notice::Heartbeat || has_key_of_heartbeat(entry)) {
            return (Ok(Action::Ignore), fields.stamp(entry.record.timestamp));
        }
        let action = if fields.op == Some(Action::Upsert) && !fields.has_after {
            Err(BadRecord("the change event has no `after`: let the connector send whole rows".to_owned()))
        } else {
            Ok(fields.action())
        };
        let stamp = fields.stamp(entry.record.timestamp);
        if fields.op != Some(Action::Ignore) {
            self.sources.note(fields.table, stamp.micros);
        }
        (action, stamp)
    }
}

impl Fields {
    /// Forgets the fields of an envelope, unless the value is a change event. A truncate has no row.
    fn checked(self, is_envelope: bool) -> Self {
        let is_event = is_envelope && self.op.is_some_and(|op| op != Action::Truncate || !self.has_after);
        if is_event { self } else { Self { is_deleted: self.is_deleted, ..Self::default() } }
    }

    fn action(&self) -> Action {
        self.op.unwrap_or(if self.is_deleted { Action::Delete } else { Action::Upsert })
    }

    fn stamp(&self, timestamp_ms: i64) -> Stamp {
        let sent = timestamp_micros(timestamp_ms);
        let processed = self.ts_us.or_else(|| timestamp_micros(self.ts_ms?));
        let processed =
            processed.filter(|micros| *micros >= 0 && sent.is_none_or(|it| *micros <= it + MAX_SKEW_MICROS));
        Stamp { micros: processed.or(sent).unwrap_or(Stamp::UNKNOWN), lsn: self.lsn.unwrap_or(Stamp::UNKNOWN) }
    }
}

fn has_key_of_heartbeat(entry: &Entry) -> bool {
    let key = entry.unmasked_text(Part::Key).ok().flatten().unwrap_or_default();
    unwrapped(&key).is_some_and(|key| key.members().map(|(name, _)| name.text().trim_matches('"')).eq([SERVER_NAME]))
}

fn action_of(op: &[u8]) -> Option<Action> {
    match op {
        b"r" | b"c" | b"u" => Some(Action::Upsert),
        b"d" => Some(Action::Delete),
        b"t" => Some(Action::Truncate),
        b"m" => Some(Action::Ignore),
        _ => None,
    }
}
