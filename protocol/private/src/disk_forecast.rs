//! The time until the disk of a log directory is full, as Weir's brokers tell it to commands.
//!
//! It travels in a tagged field of Weir's own (`FULL_IN_TAG`, KIP-482) of DescribeLogDirs: an empty one in the request
//! asks for it, and each directory of the response has the milliseconds, as a big-endian i64. Zero means that clients'
//! records are refused already. A broker that expects no full disk within a day leaves the field out, and one that does
//! not know the field ignores it.

use std::time::Duration;

use bytes::Bytes;

/// The content of the field in a response.
pub fn encode_full_in(left: Duration) -> Bytes {
    let ms = i64::try_from(left.as_millis()).unwrap_or(i64::MAX);
    Bytes::copy_from_slice(&ms.to_be_bytes())
}

/// Reads the content of the field; `None` if it has another form.
pub fn decode_full_in(field: &Bytes) -> Option<Duration> {
    let ms = i64::from_be_bytes(<[u8; 8]>::try_from(&field[..]).ok()?);
    u64::try_from(ms).ok().map(Duration::from_millis)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_is_read_as_it_was_written_and_anything_else_is_left_out() {
        let five_hours = Duration::from_secs(5 * 3_600);
        assert_eq!(&encode_full_in(five_hours)[..], [0, 0, 0, 0, 1, 0x12, 0xa8, 0x80]);
        assert_eq!(decode_full_in(&encode_full_in(five_hours)), Some(five_hours));
        assert_eq!([&b""[..], &[0; 9], &[0xff; 8]].map(|field| decode_full_in(&Bytes::from_static(field))), [None; 3]);
    }
}
