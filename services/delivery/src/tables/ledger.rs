//! The record, inside a table, of the delivery that feeds it and of the offsets that it holds. Pure.
//!
//! Each of our snapshots carries the ledger twice. The table property survives other engines' compaction and expiry. The
//! copy in the summary follows a rollback, which leaves properties as they are.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use uuid::Uuid;
use weir_protocol::ids::TopicId;
use weir_protocol::ordered::Ordered;
use weir_table::iceberg::history::ancestors;
use weir_table::iceberg::metadata::{Metadata, Properties};

use super::mirror::MirrorState;
use crate::job::{Counts, Definition};
use crate::position::{Position, Positions};
use crate::settings::Start;

const KEY: &str = "weir.ledger";
const VERSION: u32 = 1;
/// The version in a mirror.
const MIRROR_VERSION: u32 = 2;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Ledger {
    version: u32,
    pub(super) delivery: Uuid,
    pub(super) round: u32,
    pub(super) topic_id: TopicId,
    /// The sequence number of the snapshot that has written it; 0 in a new table.
    pub(super) sequence: i64,
    /// Files that were born before this sequence number may be swept, and must not be committed any more.
    pub(super) fence: i64,
    #[serde(serialize_with = "to_triples", deserialize_with = "from_triples")]
    pub(super) positions: Positions,
    /// Absent in a table that appends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) mirror: Option<MirrorState>,
    /// The start time of the latest erasure, and the rows that it has removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) erased: Option<(i64, u64)>,
    /// The sequence number after which its delivery's commits were added up, and their totals. A rollback keeps them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) totals: Option<(i64, Counts)>,
    /// The offsets before `positions` that were deleted before delivery. Unlike `totals`, the count follows a rollback, and
    /// passes to the next delivery. It is a lower bound, because a stored ledger may lack this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) skipped: Option<u64>,
    /// Whether a new start has taken `positions` back, so that a newer row can have a lower offset. A stored ledger
    /// may lack this field although that has happened.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) repeats_offsets: bool,
    /// The sequence numbers of our snapshots from which and to which the table was last rolled back. That may have undone
    /// a redrive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) rollback: Option<(i64, i64)>,
    /// Whether each key in AWS Glue's format has its form stored. Without this field, the table may have such keys as bytes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) knows_glue: bool,
    /// Whether a rollback has made the property wrong. The next snapshot mends it.
    #[serde(skip)]
    pub(super) is_rewound: bool,
}

/// The reason why a table's offsets are not known. It continues "the table NAME".
#[derive(Debug, PartialEq, thiserror::Error)]
pub(super) enum NoLedger {
    #[error("was not made by a delivery and has snapshots, or has lost its property {KEY}")]
    Absent,
    #[error("has a property {KEY} that is damaged or from a newer release")]
    Unreadable,
    #[error("was replaced, or rolled back to a snapshot whose offsets are not known")]
    Detached,
}

impl Ledger {
    /// The ledger of an empty table.
    pub(super) fn new(definition: &Definition) -> Self {
        let Definition { id: delivery, round, topic_id, .. } = *definition;
        let positions = definition.start.clone();
        let mirror = definition.is_mirror().then(MirrorState::default);
        let version = if mirror.is_some() { MIRROR_VERSION } else { VERSION };
        Self {
            version,
            delivery,
            round,
            topic_id,
            sequence: 0,
            fence: 0,
            positions,
            mirror,
            erased: None,
            totals: None,
            skipped: None,
            repeats_offsets: false,
            rollback: None,
            knows_glue: true,
            is_rewound: false,
        }
    }

    /// The ledger whose positions are those of the rows in the current snapshot.
    pub(super) fn of(table: &Metadata) -> Result<Self, NoLedger> {
        if !table.properties.contains_key(KEY) && table.snapshots.is_empty() && table.last_sequence_number == 0 {
            return Ok(Self { version: VERSION, knows_glue: true, ..Self::default() });
        }
        let mut latest = Self::parse(&table.properties)?;
        latest.knows_glue |= latest.sequence == 0;
        let mut oldest = None;
        for snapshot in ancestors(table, table.current_snapshot_id()) {
            match Self::parse(&snapshot.summary) {
                Err(NoLedger::Absent) => oldest = Some(snapshot),
                Ok(Self { topic_id, sequence, positions, mirror, erased, skipped, .. })
                    if topic_id == latest.topic_id =>
                {
                    let is_rewound = sequence != latest.sequence;
                    let rollback = if is_rewound { Some((latest.sequence, sequence)) } else { latest.rollback };
                    return Ok(Self { positions, mirror, erased, skipped, rollback, is_rewound, ..latest });
                }
                _ => return Err(NoLedger::Detached),
            }
        }
        // Only other engines' snapshots are left. Ours lay before them, unless they begin a history of their own beside it.
        let is_named = |id| table.refs.values().any(|reference| reference.snapshot_id == id);
        let has_ours =
            table.snapshots.iter().any(|it| it.sequence_number == latest.sequence && !is_named(it.snapshot_id));
        let descends = oldest
            .is_some_and(|it| it.sequence_number > latest.sequence && (it.parent_snapshot_id.is_some() || !has_ours));
        if descends || latest.sequence == 0 { Ok(latest) } else { Err(NoLedger::Detached) }
    }

    fn parse(properties: &Properties) -> Result<Self, NoLedger> {
        let ledger = serde_json::from_str::<Self>(properties.get(KEY).ok_or(NoLedger::Absent)?);
        let is_known = |it: &Self| it.version == if it.mirror.is_some() { MIRROR_VERSION } else { VERSION };
        ledger.ok().filter(is_known).ok_or(NoLedger::Unreadable)
    }

    /// Whether Weir has written the snapshot with this summary.
    pub(super) fn is_in(summary: &Properties) -> bool {
        summary.contains_key(KEY)
    }

    /// The URLs of the files that the ledger in these properties needs.
    pub(super) fn files_in(properties: &Properties) -> Vec<String> {
        let mirror = Self::parse(properties).ok().and_then(|ledger| ledger.mirror);
        mirror.into_iter().flat_map(|state| state.tombstones).map(|file| file.url).collect()
    }

    pub(super) fn to_properties(&self) -> Properties {
        [(KEY.to_owned(), serde_json::to_string(self).expect("it has no map"))].into()
    }

    /// Whether it stands for a table that a user has made, and nothing has written yet. Any delivery may take that table.
    pub(super) fn is_vacant(&self) -> bool {
        self.delivery.is_nil()
    }

    pub(super) fn is_of(&self, definition: &Definition) -> bool {
        (self.delivery, self.round) == (definition.id, definition.round)
    }

    /// Whether the table's delivery has got a new start. A restore can also bring an earlier round back.
    pub(super) fn is_restarted_by(&self, definition: &Definition) -> bool {
        self.delivery == definition.id && self.round < definition.round
    }

    /// A definition continues where the table ends, unless it starts later, or its new round follows a lost log.
    pub(super) fn hand_to(&mut self, definition: &Definition, from: Start) {
        if self.is_vacant() {
            *self = Self::new(definition);
            return;
        }
        let mut next = Self {
            fence: self.fence,
            erased: self.erased,
            totals: self.totals.filter(|_| self.delivery == definition.id),
            skipped: self.skipped,
            rollback: self.rollback,
            knows_glue: self.knows_glue,
            mirror: self.mirror.clone(),
            version: self.version,
            ..Self::new(definition)
        };
        if let Some(truncate) = next.mirror.as_mut().and_then(|state| state.truncate.as_mut())
            && self.is_restarted_by(definition)
        {
            // The new round may read other records at the same offsets.
            truncate.0.offset = 0;
        }
        if self.delivery != definition.id && from == Start::Beginning {
            // The log may begin later by now. The source then finds the gap, and a commit counts it.
            next.positions.clone_from(&self.positions);
        } else if !self.is_restarted_by(definition) {
            next.positions
                .extend(self.positions.iter().filter(|(at, it)| it.offset >= definition.start_of(**at).offset));
        } else if self.topic_id == definition.topic_id || Some(self.topic_id) == definition.former_topic_id {
            next.positions = definition.start_after(&self.positions);
        }
        let goes_back = self.positions.iter().any(|(&at, it)| next.position(at).offset < it.offset);
        next.repeats_offsets = self.repeats_offsets || goes_back && self.sequence > 0;
        *self = next;
    }

    /// Moves the offsets to `next`, if the rows end at `from`.
    ///
    /// This comparison alone makes a table exactly-once. Two nodes may both hold the records from offset 10. The first
    /// commit moves the table past 10. The second is conditional on the head, so it meets this ledger and fails.
    pub(super) fn advance(&mut self, from: &Positions, next: &Positions) -> bool {
        debug_assert!(
            next.keys().all(|input| from.contains_key(input)),
            "a commit moves an offset that it has not compared"
        );
        let continues = self.ends_at(from);
        if continues {
            self.positions.extend(next);
        }
        continues
    }

    /// Whether files that were born at this sequence number can no longer be committed.
    ///
    /// A commit rejects such files, and only such orphans are deleted. The fence rises by a commit, so a writer that has
    /// read a lower fence loses its own commit, reads the ledger again, and gives up. An orphan that is unused in a version
    /// whose fence is above its birth is therefore unused in all later versions, however long its writer was frozen.
    pub(super) fn is_fenced(&self, birth: i64) -> bool {
        birth < self.fence
    }

    /// Fences the files that were born up to `birth`. Returns whether the fence has risen.
    pub(super) fn raise_fence(&mut self, birth: i64) -> bool {
        let rises = !self.is_fenced(birth);
        self.fence = self.fence.max(birth + 1);
        rises
    }

    pub(super) fn count(&mut self, counts: Counts) {
        self.totals.get_or_insert((self.sequence, Counts::default())).1 += counts;
        if counts.skipped > 0 {
            *self.skipped.get_or_insert(0) += counts.skipped;
        }
    }

    pub(super) fn erasure_ms(&self) -> Option<i64> {
        self.erased.map(|(started_ms, _)| started_ms)
    }

    pub(super) fn rows_erased_by(&self, started_ms: i64) -> u64 {
        self.erased.filter(|(erasure, _)| *erasure == started_ms).map_or(0, |(_, rows)| rows)
    }

    pub(super) fn position(&self, partition: i32) -> Position {
        self.positions.get(&partition).copied().unwrap_or_default()
    }

    /// The positions from which a new owner of `inputs` reads. The state and the group may be behind them.
    pub(super) fn positions_of(&self, inputs: &BTreeSet<i32>) -> Positions {
        inputs.iter().map(|&input| (input, self.position(input))).into_map()
    }

    /// Whether the table's rows end exactly at `positions`.
    pub(super) fn ends_at(&self, positions: &Positions) -> bool {
        positions.iter().all(|(&partition, position)| self.position(partition).offset == position.offset)
    }
}

/// Writes `[partition, offset, epoch]`, which is a third as long as an object.
fn to_triples<S: Serializer>(positions: &Positions, to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(positions.iter().map(|(partition, position)| (partition, position.offset, position.epoch)))
}

fn from_triples<'de, D: Deserializer<'de>>(from: D) -> Result<Positions, D::Error> {
    let triples = Vec::<(i32, i64, Option<i32>)>::deserialize(from)?;
    Ok(triples.into_iter().map(|(partition, offset, epoch)| (partition, Position { offset, epoch })).into_map())
}

#[cfg(test)]
mod tests {
    use weir_table::iceberg::metadata::{NewTable, PartitionSpec, Snapshot};
    use weir_table::iceberg::update::Commit;

    use super::*;

    /// The stored form. Our snapshot N ends at offset N.
    fn stored(n: i64) -> Properties {
        let ids = format!(r#""delivery":"{0}","round":0,"topic_id":"{0}""#, Uuid::nil());
        [(KEY.to_owned(), format!(r#"{{"version":1,{ids},"sequence":{n},"fence":0,"positions":[[0,{n},7]]}}"#))].into()
    }

    /// Plays a history: `w` is our commit, `f` a foreign one, `x` an expiry, `r` a REPLACE TABLE, and a digit a rollback.
    /// Our commit `s` skips three offsets.
    fn ledger_after(history: &str) -> Result<Ledger, NoLedger> {
        let partition_spec = PartitionSpec { spec_id: 0, fields: Vec::new() };
        let new = NewTable { schema: Default::default(), partition_spec, properties: stored(0) };
        let mut table = Metadata::new(new, Uuid::nil(), String::new(), 0);
        for event in history.chars() {
            let (head, n) = (table.current_snapshot_id(), table.last_sequence_number + 1);
            if let Some(id) = event.to_digit(10) {
                table.refs.values_mut().for_each(|main| main.snapshot_id = id.into());
            } else if event == 'x' {
                table.snapshots.remove(0);
            } else {
                let summary = match event {
                    'w' => stored(n),
                    's' => {
                        let mut ledger = Ledger { sequence: n, ..Ledger::of(&table)? };
                        ledger.count(Counts { skipped: 3, ..Counts::default() });
                        ledger.to_properties()
                    }
                    _ => Properties::new(),
                };
                let snapshot = Snapshot {
                    snapshot_id: n,
                    parent_snapshot_id: head.filter(|_| event != 'r'),
                    sequence_number: n,
                    timestamp_ms: 0,
                    manifest_list: String::new(),
                    summary: summary.clone(),
                    schema_id: None,
                };
                table = Commit::of_snapshot(&table, snapshot, summary).apply(&table, "", 0).unwrap();
            }
        }
        Ledger::of(&table)
    }

    fn offset_after(history: &str) -> Result<(i64, bool), NoLedger> {
        ledger_after(history).map(|ledger| (ledger.position(0).offset, ledger.is_rewound))
    }

    #[test]
    fn skipped_offsets_count_once_after_a_rollback() {
        let skipped = ["wss", "ws1", "ws1s", "wsfxx"].map(|history| ledger_after(history).unwrap().skipped);
        assert_eq!(skipped, [Some(6), None, Some(3), Some(3)]);
    }

    #[test]
    fn offsets_survive_compaction_and_expiry() {
        assert_eq!(["", "f", "wwf", "wwfxx"].map(offset_after), [0, 0, 2, 2].map(|offset| Ok((offset, false))));
    }

    #[test]
    fn offsets_follow_a_rollback() {
        assert_eq!(["www2", "www1f", "wfw2"].map(offset_after), [2, 1, 1].map(|offset| Ok((offset, true))));
    }

    #[test]
    fn unknown_offsets_are_never_guessed() {
        for history in ["wr", "wrf", "wfwx2", "wfwx2f"] {
            assert_eq!(offset_after(history), Err(NoLedger::Detached), "{history}");
        }
    }

    #[test]
    fn only_a_mirror_has_the_version_that_earlier_releases_refuse() {
        let mut definition = Definition::sample("a", "b");
        assert!(Ledger::new(&definition).to_properties()[KEY].starts_with(r#"{"version":1,"#));
        definition.options.0.insert("upsert".to_owned(), Vec::new());
        let stored = Ledger::new(&definition).to_properties();
        assert!(stored[KEY].starts_with(r#"{"version":2,"#));
        assert!(stored[KEY].ends_with(r#""mirror":{"truncate":null,"tombstones":[]},"knows_glue":true}"#));
        assert_eq!(Ledger::parse(&stored), Ok(Ledger::new(&definition)));
    }

    #[test]
    fn a_new_delivery_from_the_beginning_keeps_the_gap_for_its_source_to_count() {
        let starting = |offsets: [i64; 2]| {
            let start = (0..).zip(offsets.map(|offset| Position { offset, epoch: None })).collect();
            Definition { start, ..Definition::sample("a", "b") }
        };
        for (from, expected) in [(Start::Beginning, [10, 10]), (Start::End, [20, 10])] {
            let mut ledger = Ledger::new(&starting([10, 10]));
            ledger.hand_to(&starting([20, 5]), from);
            assert_eq!([0, 1].map(|partition| ledger.position(partition).offset), expected);
        }
        let mut vacant = Ledger::default();
        let definition = starting([20, 5]);
        vacant.hand_to(&definition, Start::Beginning);
        assert_eq!(vacant, Ledger::new(&definition));
    }

    #[test]
    fn the_stored_form_is_fixed_and_has_a_version() {
        assert_eq!(Ledger::parse(&stored(3)).unwrap().to_properties(), stored(3));
        let newer = [(KEY.to_owned(), stored(3)[KEY].replace(r#""version":1"#, r#""version":2"#))].into();
        assert_eq!(Ledger::parse(&newer), Err(NoLedger::Unreadable));
    }
}
