//! The stored form of a page of the ledger: runs of neighbouring records that are alike.
//!
//! ```text
//! run:  gap uvarint  length uvarint  deliveries u8  flags u8  [time]  [key u32]
//!
//! gap     finished offsets since the previous run, or since the start of the page
//! flags   1: has a time   2: has a key   4: dying, rejected   8: dying, at the limit of deliveries
//! time    uvarint: 1 + the zigzag of the difference to the previous time, or 0 and then the time as i64
//! ```
//!
//! A held record is stored as available, and a blocked one as available or delayed: the keys tell what blocks.

use std::num::NonZeroU32;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};

use super::ledger::{Cause, Entry, KeyHash, PAGE_OFFSETS, State};

const HAS_TIME: i8 = 1;
const HAS_KEY: i8 = 2;
const REJECTED: i8 = 4;
const AT_LIMIT: i8 = 8;

/// The bytes of these entries; none for none.
pub(super) fn encode(entries: &[Entry]) -> Bytes {
    let form = |entry: &Entry| (stored_state(entry.state), entry.key, entry.deliveries);
    let (mut out, mut next, mut previous_ms) = (Writer::flexible(Vec::new()), 0, 0);
    for run in entries.chunk_by(|one, other| one.index + 1 == other.index && form(one) == form(other)) {
        let (state, key, deliveries) = form(&run[0]);
        out.uvarint(u32::from(run[0].index - next));
        out.uvarint(run.len() as u32);
        out.i8(deliveries.cast_signed());
        let of_state = match state {
            State::Delayed { .. } => HAS_TIME,
            State::Dying(Cause::Rejected) => REJECTED,
            State::Dying(Cause::DeliveryLimit) => AT_LIMIT,
            _ => 0,
        };
        out.i8(of_state | if key.is_some() { HAS_KEY } else { 0 });
        if let State::Delayed { until_ms } = state {
            put_time(&mut out, until_ms, std::mem::replace(&mut previous_ms, until_ms));
        }
        key.into_iter().for_each(|key| out.i32(key.0.get().cast_signed()));
        next = run[0].index + run.len() as u16;
    }
    out.freeze()
}

/// The entries of a page.
pub(super) fn decode(bytes: &[u8]) -> Result<Vec<Entry>, ReadError> {
    let (mut reader, mut entries, mut next, mut time_ms) = (Reader::flexible(bytes), Vec::new(), 0, 0);
    while reader.left() > 0 {
        let first = next + i64::from(reader.uvarint()?);
        next = first + i64::from(reader.uvarint()?);
        if next > PAGE_OFFSETS {
            return Err(ReadError::Value { field: "the end of a run", value: next });
        }
        let (deliveries, flags) = (reader.i8()?.cast_unsigned(), reader.i8()?);
        let state = match flags & !HAS_KEY {
            0 => State::Available,
            HAS_TIME => {
                time_ms = read_time(&mut reader, time_ms)?;
                State::Delayed { until_ms: time_ms }
            }
            REJECTED => State::Dying(Cause::Rejected),
            AT_LIMIT => State::Dying(Cause::DeliveryLimit),
            _ => return Err(ReadError::Value { field: "the flags of a run", value: flags.into() }),
        };
        let key = if flags & HAS_KEY == 0 { None } else { NonZeroU32::new(reader.i32()?.cast_unsigned()).map(KeyHash) };
        entries.extend((first..next).map(|index| Entry { state, key, deliveries, index: index as u16 }));
    }
    Ok(entries)
}

fn stored_state(state: State) -> State {
    match state {
        State::Held { .. } | State::Blocked { until_ms: 0 } => State::Available,
        State::Blocked { until_ms } => State::Delayed { until_ms },
        other => other,
    }
}

fn put_time(out: &mut Writer, time_ms: i64, previous_ms: i64) {
    let difference = time_ms.checked_sub(previous_ms).and_then(|difference| i32::try_from(difference).ok());
    let short = difference.and_then(|it| ((it << 1) ^ (it >> 31)).cast_unsigned().checked_add(1));
    out.uvarint(short.unwrap_or(0));
    if short.is_none() {
        out.i64(time_ms);
    }
}

fn read_time(reader: &mut Reader<'_>, previous_ms: i64) -> Result<i64, ReadError> {
    match reader.uvarint()?.checked_sub(1) {
        Some(zigzag) => Ok(previous_ms.saturating_add(i64::from(zigzag >> 1) ^ -i64::from(zigzag & 1))),
        None => reader.i64(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn entry(index: u16, state: State, key: Option<&str>, deliveries: u8) -> Entry {
        Entry { state, key: key.map(|key| KeyHash::of(key.as_bytes())), deliveries, index }
    }

    #[test]
    fn the_bytes_of_a_page_never_change() {
        let entries = [
            entry(3, State::Available, None, 0),
            entry(4, State::Available, None, 0),
            entry(5, State::Delayed { until_ms: 1 << 40 }, None, 2),
            entry(9, State::Delayed { until_ms: (1 << 40) - 2 }, Some("123456789"), 0),
            entry(1023, State::Dying(Cause::DeliveryLimit), None, 5),
        ];
        let runs: [&[u8]; 4] = [
            &[3, 2, 0, 0],
            &[0, 1, 2, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0],
            &[3, 1, 0, 3, 4, 0xe3, 0x06, 0x92, 0x83],
            &[0xf5, 0x07, 1, 5, 8],
        ];
        assert_eq!(encode(&entries), runs.concat());
        assert_eq!(decode(&runs.concat()).unwrap(), entries);
    }

    #[test]
    fn a_run_beyond_the_page_is_an_error() {
        assert!(decode(&[0xff, 0x07, 2, 0, 0]).is_err());
        assert!(decode(&[0, 0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0]).is_err());
    }

    #[test]
    fn unknown_and_contradicting_flags_are_an_error() {
        for flags in [16, 0x80, 4 | 8, 1 | 4] {
            assert!(matches!(decode(&[0, 1, 0, flags, 1]), Err(ReadError::Value { .. })), "{flags}");
        }
    }

    fn any_state() -> impl Strategy<Value = State> {
        let near = |middle: i64| (-2..3_i64).prop_map(move |step| middle + step);
        let time = prop_oneof![any::<i64>(), near(0), near(1 << 31), near(-1 << 31), Just(i64::MAX), Just(i64::MIN)];
        let dying = prop_oneof![Just(Cause::Rejected), Just(Cause::DeliveryLimit)].prop_map(State::Dying);
        prop_oneof![Just(State::Available), dying, time.prop_map(|until_ms| State::Delayed { until_ms })]
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 1_000, ..ProptestConfig::default() })]

        #[test]
        fn any_page_is_read_as_it_was_written(
            page in btree_map(prop_oneof![0..8_u16, 1_016..1_024_u16], (any_state(), any::<bool>(), 254_u8..), 0..12),
        ) {
            let of = |(index, (state, has_key, count))| entry(index, state, bool::then_some(has_key, "k"), count);
            let entries: Vec<_> = page.into_iter().map(of).collect();
            prop_assert_eq!(decode(&encode(&entries)).unwrap(), entries);
        }

        #[test]
        fn any_bytes_are_an_error_or_entries_in_order(
            bytes in vec(prop_oneof![9 => 0..3_u8, 1 => any::<u8>()], 0..40),
        ) {
            let entries = decode(&bytes).unwrap_or_default();
            prop_assert!(entries.is_sorted_by(|one, next| one.index < next.index));
            prop_assert!(entries.iter().all(|entry| i64::from(entry.index) < PAGE_OFFSETS));
            prop_assert_eq!(decode(&encode(&entries)).unwrap(), entries);
        }
    }
}
