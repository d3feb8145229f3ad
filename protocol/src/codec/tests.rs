//! The bytes of both forms, and input that lies about its lengths.

use super::*;

fn write(out: &mut Writer<impl Sink>) {
    out.string("ab");
    out.nullable_string(None);
    out.bytes(&[7]);
    out.array([1, 2], Writer::i16);
    out.length(None);
    out.no_tags();
}

fn read(mut input: Reader<'_>) -> Result<(), ReadError> {
    assert_eq!(input.string::<&str>("a")?, "ab");
    assert_eq!(input.nullable_string::<&str>("b")?, None);
    assert_eq!(input.bytes("c")?, [7]);
    assert_eq!(input.array("d", Reader::i16)?, [1, 2]);
    assert_eq!(input.nullable_array(Reader::i16)?, None);
    input.skip_tags()?;
    input.finish()
}

#[test]
fn each_form_has_its_own_lengths() {
    let classic = b"\0\x02ab\xff\xff\0\0\0\x01\x07\0\0\0\x02\0\x01\0\x02\xff\xff\xff\xff";
    let flexible = b"\x03ab\0\x02\x07\x03\0\x01\0\x02\0\0";
    for (mut out, golden) in [(Writer::classic(Vec::new()), &classic[..]), (Writer::flexible(Vec::new()), flexible)] {
        write(&mut out);
        assert_eq!(out.written(), golden);
        let reader = if out.is_flexible() { Reader::flexible } else { Reader::classic };
        assert_eq!(read(reader(golden)), Ok(()));
        for end in 0..golden.len() {
            assert!(matches!(read(reader(&golden[..end])), Err(ReadError::Short { .. })), "cut to {end}");
        }
    }
    let mut counter = Writer::flexible(ByteCount::default());
    write(&mut counter);
    assert_eq!(counter.into_sink().0, flexible.len());
}

#[test]
fn a_varint_has_at_most_five_bytes_and_32_bits() {
    let check = |bytes: &[u8], expected| assert_eq!(Reader::flexible(bytes).uvarint(), expected, "{bytes:?}");
    check(&[0x7f], Ok(127));
    check(&[0x80, 0x01], Ok(128));
    check(&[0xff, 0xff, 0xff, 0xff, 0x0f], Ok(u32::MAX));
    check(&[0xff, 0xff, 0xff, 0xff, 0x1f], Err(ReadError::Varint));
    check(&[0x80, 0x80, 0x80, 0x80, 0x80, 0x00], Err(ReadError::Varint));
    check(&[0x80], Err(ReadError::Short { needed: 1, left: 0 }));
}

#[test]
fn only_minus_one_is_null() {
    let check = |bytes: &[u8], expected| assert_eq!(Reader::classic(bytes).string_length(), expected, "{bytes:?}");
    check(&[0xff, 0xff], Ok(None));
    check(&[0x00, 0x00], Ok(Some(0)));
    check(&[0x80, 0x00], Err(ReadError::NegativeLength { length: -32768 }));
    assert_eq!(Reader::flexible(&[0]).length(), Ok(None));
    assert_eq!(Reader::flexible(&[1]).length(), Ok(Some(0)));
}

#[test]
fn nothing_is_taken_beyond_the_end() {
    let mut reader = Reader::classic(&[1, 2, 3]);
    assert_eq!(reader.take(4), Err(ReadError::Short { needed: 4, left: 3 }));
    assert_eq!(reader.take(2), Ok(&[1u8, 2][..]));
    assert_eq!(reader.left(), 1);
}

#[test]
fn a_count_above_the_bytes_left_is_refused_before_any_element_is_read() {
    let refused = Reader::classic(&[0x7f, 0xff, 0xff, 0xff, 0]).array::<i8>("a", |_| panic!("an element is read"));
    assert_eq!(refused, Err(ReadError::Short { needed: i32::MAX as usize, left: 1 }));
}

#[test]
fn a_tagged_field_follows_its_size_and_a_default_is_left_out() {
    let mut out = Writer::flexible(Vec::new());
    out.tags().with(0, Some(5), Writer::i16).with(1, None, Writer::i16).with(2, Some(&[9; 200][..]), Writer::raw);
    assert_eq!(out.written(), [&[2, 0, 2, 0, 5, 2, 0xc8, 0x01][..], &[9; 200]].concat());
}

#[test]
fn a_tagged_field_is_skipped_or_read_to_its_end() {
    let bytes = [1, 4, 2, 0, 5];
    assert_eq!(Reader::flexible(&bytes).skip_tags(), Ok(()));
    assert_eq!(Reader::flexible(&bytes).tags(|_, field| field.i16().map(drop)), Ok(()));
    assert_eq!(Reader::flexible(&bytes).tags(|_, field| field.i8().map(drop)), Err(ReadError::Trailing { left: 1 }));
}

#[test]
fn the_first_string_that_is_too_long_is_remembered() {
    let mut out = Writer::flexible(ByteCount::default());
    for (length, expected) in [(32_767, None), (32_768, Some(32_768)), (40_000, Some(32_768)), (1, Some(32_768))] {
        out.string(&"x".repeat(length));
        assert_eq!(out.overlong_string(), expected);
    }
}
