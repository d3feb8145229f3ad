//! The originals that `_rest` has of values that a column holds only in part.

use base64::prelude::{BASE64_STANDARD, Engine};

use super::*;

/// The cell of `f` in the row of `entry`, and the text of its original.
fn cell_and_original(table: &mut Table, entry: Entry) -> (String, Option<String>) {
    let row = table.write_whole(&[entry]).remove(0);
    let original = row[names::REST].as_str().map(|rest| rest[r#"{"f":"#.len()..rest.len() - 1].to_owned());
    (row["f"].to_string(), original)
}

#[test]
fn a_rounded_number_is_kept_unless_a_program_writes_its_real_that_way() {
    for (declaration, exact, rounded) in [
        (
            "f=double",
            r#"0.0 -0.0e5 1.5 0.30000000000000004 0.10000000000000001 9.949999999999999 5e-324 4.9E-324 1.50000000000000000000
               -1.7976931348623157E+308 9007199254740992.0 "2.5""#,
            r#"99999999999999.99 1234567890123456.7 9007199254740993.0 -9.007199254740993e15 1e-400 1.23456789e-320
               0.123456789012345678 "99999999999999.99""#,
        ),
        ("f=float", "0.1 3.4028235E38 0.100000001 0.10000000149011612 1.4E-45", "16777217.0 0.123456789 1e-50"),
    ] {
        let declared = Declared::parse(&[declaration.to_owned()]).unwrap();
        let mut table = Table { declared, ..Table::default() };
        for (numbers, is_kept) in [(exact, false), (rounded, true)] {
            for number in numbers.split_whitespace() {
                let (cell, original) = cell_and_original(&mut table, plain(format!(r#"{{"f":{number}}}"#)));
                assert_eq!((cell == "null", original.as_deref()), (false, is_kept.then_some(number)), "{number}");
            }
        }
    }
}

#[test]
fn a_time_of_avro_keeps_its_own_number() {
    for (kind, logical, number, cell, is_kept) in [
        ("long", "timestamp-nanos", 1_700_000_000_123_456_789, "1700000000123456", true),
        ("long", "local-timestamp-nanos", -1, "-1", true),
        ("long", "timestamp-nanos", 2000, "2", false),
        ("long", "timestamp-millis", i64::MAX, "null", true),
        ("long", "timestamp-millis", -62_135_600_400_000, "null", true),
        ("long", "timestamp-millis", -62_135_596_800_000, "-62135596800000000", false),
        ("long", "local-timestamp-micros", i64::MAX, "null", true),
        ("int", "date", i32::MAX.into(), "null", true),
        ("int", "time-millis", 86_400_000, r#""24:00:00""#, false),
    ] {
        let schema = avro(&[("f", &format!(r#"{{"type":"{kind}","logicalType":"{logical}"}}"#))]);
        let found = cell_and_original(&mut Table::default(), encoded(&schema, &format!(r#"{{"f":{number}}}"#)));
        assert_eq!(found, (cell.to_owned(), is_kept.then(|| number.to_string())), "{logical}");
    }
    let mut table = Table { declared: Declared::parse(&["f=time".to_owned()]).unwrap(), ..Table::default() };
    let midnight = encoded(&avro(&[("f", r#"{"type":"int","logicalType":"time-millis"}"#)]), r#"{"f":86400000}"#);
    assert_eq!(table.write(&[midnight]), json!([{"_rest": {"f": 86_400_000}}]));
}

#[test]
fn a_timestamp_of_protobuf_keeps_its_text_or_its_fields() {
    let schema = protobuf("google.protobuf.Timestamp f = 1;");
    let fields = protobuf("T f = 1; message T { int64 seconds = 1; int32 nanos = 2; }");
    for (parts, row) in [
        (r#"{"seconds":1,"nanos":2000}"#, json!({"f": 1_000_002})),
        (r#"{"seconds":-1,"nanos":999998500}"#, json!({"f": -2, "_rest": {"f": "1969-12-31T23:59:59.999998500Z"}})),
        (r#"{"seconds":-62135600400}"#, json!({"_rest": {"f": {"seconds": -62_135_600_400_i64, "nanos": 0}}})),
    ] {
        let payload = encoded(&fields, &format!(r#"{{"f":{parts}}}"#)).record.value.unwrap();
        assert_eq!(Table::default().write(&[framed(&schema, payload)]), json!([row]));
    }
}

#[test]
fn a_string_that_spells_json_differs_from_that_value() {
    let schema = parsed(Format::Json, r#"{"properties":{"f":{}}}"#);
    let write = |value: &Value| Table::default().write(&[framed(&schema, json!({"f": value}).to_string())]);
    for value in [json!(1), json!(true), json!({"a": 1})] {
        let text = json!(value.to_string());
        assert_eq!(write(&value), json!([{"f": text}]));
        assert_eq!(write(&text), json!([{"f": text, "_rest": {"f": text}}]));
    }
    assert_eq!(write(&json!("1 apple")), json!([{"f": "1 apple"}]));
}

#[test]
fn a_negative_scale_of_postgres_gives_the_number() {
    let mut digits = vec![123_u8];
    for _ in 0..2048 {
        let mut carry = 0;
        for byte in &mut digits {
            [carry, *byte] = (u16::from(*byte) * 10 + u16::from(carry)).to_be_bytes();
        }
        digits.extend((carry > 0).then_some(carry));
    }
    digits.push(0);
    digits.reverse();
    let field = json!({"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2046"}, "field": "f"});
    for (bytes, number) in [(&digits[..], "12300"), (&[0], "0")] {
        let value =
            json!({"schema": {"type": "struct", "fields": [field]}, "payload": {"f": BASE64_STANDARD.encode(bytes)}});
        assert_eq!(Table::default().write_plain(&[&value.to_string()]), json!([{"f": number}]));
    }
}
