//! `compact,delete`: passes do not keep old records from expiring.

use super::*;

const MINUTE_MS: i64 = 60_000;

fn expiring() -> LogConfig {
    LogConfig { cleanup: CleanupPolicy { delete: true, compact: true }, ..compacted() }
}

/// Writes a key that never comes again and one that always does, cleans, applies retention, and lets a minute pass.
fn live_a_minute(log: &mut Compacted, minute: i64, timestamp_ms: i64) {
    for key in [&format!("{minute:03}")[..], "hot"] {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(timestamp_ms, Some(key.as_bytes()), Some(&[b'v'; 100]), &[]).unwrap();
        let from = log.log.log_end_offset();
        log.put(builder);
        log.log.set_arrival(from..from + 1, log.now_ms);
    }
    log.pass();
    log.log.delete_expired_segments(log.now_ms).unwrap();
    log.now_ms += MINUTE_MS;
}

#[test]
fn old_keys_expire_by_time_while_another_is_overwritten() {
    for (segment_ms, late_minutes, is_backfill) in
        [(i64::MAX, 4, false), (2 * MINUTE_MS, 2, false), (i64::MAX, 4, true)]
    {
        let mut log = Compacted::with(LogConfig { retention_ms: 40 * MINUTE_MS, segment_ms, ..expiring() });
        for minute in 0..50 {
            live_a_minute(&mut log, minute, if is_backfill { 1 } else { NOW + minute * MINUTE_MS });
            let kept = log.content().len() as i64 - 1;
            assert!((minute.min(40) + 1..=40 + late_minutes).contains(&kept), "{kept} keys in minute {minute}");
        }
        assert!(log.log.segments_count() as i64 <= 40 / late_minutes + 3, "{}", log.log.segments_count());
    }
}

#[test]
fn old_keys_expire_by_size_while_another_is_overwritten() {
    let mut log = Compacted::with(LogConfig { retention_bytes: 6_000, ..expiring() });
    for minute in 0..50 {
        live_a_minute(&mut log, minute, NOW + minute * MINUTE_MS);
        assert!(log.log.size_bytes() <= 6_600, "{} bytes in minute {minute}", log.log.size_bytes());
    }
    assert!(log.log.size_bytes() >= 6_000);
}
