//! Compares records with their bytes.

use bytes::Bytes;
use weir_coordinator::LogRecord;
use weir_coordinator::group::CoordinatorRecord;

pub(crate) fn bytes(hex: &str) -> Bytes {
    let digits = hex.replace(' ', "");
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap()).collect()
}

/// Checks that the log has exactly these keys and values, that they are read back, and that no part of a value passes for it.
pub(crate) fn check(log: &[CoordinatorRecord], golden: &[(&str, &str)]) {
    assert_eq!(log.len(), golden.len(), "{log:?}");
    for (record, (key, value)) in log.iter().zip(golden) {
        let (key, value) = (bytes(key), bytes(value));
        assert_eq!(
            (record.encode_key(), record.encode_value()),
            (Some(key.clone()), Some(value.clone())),
            "{record:?}"
        );
        let decode = |value| CoordinatorRecord::decode(Some(key.clone()), Some(value));
        assert_eq!(decode(value.clone()).as_ref(), Ok(record));
        assert!((0..value.len()).all(|end| decode(value.slice(..end)).is_err()), "{record:?}");
    }
}
