//! The index, the id and the version of a document. They are stored in users' indexes, and so are a format. Pure.
//!
//! Implausible timestamps share the index of 1970-01-01, so that a producer cannot use up the server's shards. A
//! timestamp is implausible if it is over a day in the future, or precedes the delivery's creation by more than 1,000
//! hours (with `{HH}`), 1,000 days (with `{dd}`) or 20 years.

use std::borrow::Cow;

use aws_lc_rs::digest::{SHA256, digest};

use crate::settings::{Part, Template};

/// A longer id fails the whole request.
const MAX_ID_BYTES: usize = 512;
const HASHED: &str = "sha256:";
/// The versions of a round begin this many bits above its millisecond. They fit into 63 bits until the year 2248.
const VERSION_SHIFT: u32 = 20;
const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
/// Most indexes by the hour or day before a delivery's creation. A server's default limit is as many shards.
const MAX_PAST_INDEXES: i64 = 1000;
const MAX_PAST_MS: i64 = 20 * 365 * DAY_MS;
const MAX_FUTURE_MS: i64 = DAY_MS;

/// The index for a timestamp. Wild ones share that of 1970-01-01, so that a producer cannot make indexes without limit.
pub(super) fn index(template: &Template, timestamp_ms: i64, created_ms: i64, now_ms: i64) -> String {
    let reach_ms = template.parts().iter().fold(MAX_PAST_MS, |reach_ms, part| match part {
        Part::Hour => reach_ms.min(MAX_PAST_INDEXES * HOUR_MS),
        Part::Day => reach_ms.min(MAX_PAST_INDEXES * DAY_MS),
        _ => reach_ms,
    });
    let is_tame = (created_ms - reach_ms..=now_ms + MAX_FUTURE_MS).contains(&timestamp_ms);
    template.render(if is_tame { timestamp_ms } else { 0 }, &mut |_, _| {})
}

/// The key itself if it can be an id, or else its hash. No two keys share an id.
pub(super) fn id_of_key(key: &[u8]) -> Cow<'_, str> {
    match str::from_utf8(key) {
        Ok(text) if (1..=MAX_ID_BYTES).contains(&text.len()) && !text.starts_with(HASHED) => text.into(),
        _ => {
            let digits: String = digest(&SHA256, key).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
            format!("{HASHED}{digits}").into()
        }
    }
}

/// The version of the record `offsets_passed` after the start of a round that began at `round_ms`.
///
/// The bare offset would lose every record of a topic that is created again. A number of the round would do so once the
/// delivery is created again too. Time outruns both, since no partition passes a million offsets in a millisecond.
pub(super) fn version(round_ms: i64, offsets_passed: i64) -> i64 {
    (round_ms << VERSION_SHIFT).saturating_add(offsets_passed)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2026-01-02T03:04Z.
    const NOW_MS: i64 = 1_767_323_045_678;

    #[test]
    fn wild_timestamps_share_one_index() {
        let name = |text, timestamp_ms| index(&Template::parse(text).unwrap(), timestamp_ms, NOW_MS, NOW_MS);
        assert_eq!(name("{yyyy}.{MM}.{dd}", NOW_MS - 365 * DAY_MS), "2025.01.02");
        for wild in [i64::MIN, -1, NOW_MS / 1000, NOW_MS - 365 * DAY_MS, NOW_MS + 2 * DAY_MS, NOW_MS * 1000, i64::MAX] {
            assert_eq!(name("{yyyy}.{MM}.{dd}.{HH}", wild), "1970.01.01.00");
        }
    }

    #[test]
    fn a_key_that_cannot_be_an_id_is_hashed() {
        let empty = "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
        assert_eq!(id_of_key(b""), empty);
        assert_ne!(id_of_key(empty.as_bytes()), empty);
        assert_eq!([&[b'a'; 512][..], &[b'a'; 513], &[0xff]].map(|key| id_of_key(key).len()), [512, 71, 71]);
    }

    #[test]
    fn a_later_round_outranks_an_earlier_one() {
        assert!(version(NOW_MS, 0) < version(NOW_MS, 1) && version(NOW_MS, 1_000_000_000) < version(NOW_MS + 1000, 0));
    }
}
