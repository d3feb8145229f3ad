//! Payloads, and their JSON.

use super::*;

const MONEY: &str = "{'type':'fixed','name':'M','size':3,'logicalType':'decimal','precision':6,'scale':2}";

/// Checks both directions in both styles.
#[track_caller]
fn check(text: &str, payload: &[u8], plain: &str, tagged: &str) {
    let schema = schema(text);
    for (style, json) in [(JsonStyle::Plain, plain), (JsonStyle::Tagged, tagged)] {
        assert_eq!(decode(&schema, payload, style).unwrap(), quoted(json));
        assert_eq!(encode(&schema, json).unwrap(), payload);
    }
}

#[test]
fn values_keep_every_bit() {
    for (text, payload, json) in [
        ("'long'", &b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"[..], "-9223372036854775808"),
        ("'long'", b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01", "9223372036854775807"),
        ("'int'", b"\xff\xff\xff\xff\x0f", "-2147483648"),
        ("'float'", &0.1f32.to_le_bytes(), "0.1"),
        ("'float'", &f32::NEG_INFINITY.to_le_bytes(), "'-Infinity'"),
        ("'double'", &f64::NAN.to_le_bytes(), "'NaN'"),
        ("'double'", &(-0f64).to_le_bytes(), "-0.0"),
        ("'string'", b"\x08\xc3\xa9\n\"", r"'é\n\''"),
        ("{'type':'map','values':'bytes'}", b"\x02\x02k\x04a\xff\0", r"{'k':'a\u00ff'}"),
    ] {
        check(text, payload, json, json);
    }
}

#[test]
fn a_schema_of_bare_bytes_has_no_length() {
    check("'bytes'", b"abc", "'abc'", "'abc'");
    assert_eq!(schema("'bytes'").validate(b"abc"), Ok(()));
}

#[test]
fn a_plain_value_takes_the_branch_that_keeps_it() {
    check("['int','null']", b"\x02", "null", "null");
    check("['double','int','long']", b"\x04\x80\x80\x80\x80\x10", "2147483648", "{'long':2147483648}");
    check("['int','float','double']", b"\x04\0\0\0\0\0\0\0\x40", "2.0", "{'double':2.0}");
    check("['null',{'type':'map','values':'int'}]", b"\x02\x02\x06map\x02\0", "{'map':1}", "{'map':{'map':1}}");
    let (wide, narrow) = (record("A", &[("n", "'int'"), ("m", "'int','default':0")]), record("x.B", &[("n", "'int'")]));
    let events = format!("[{wide},{narrow}]");
    assert_eq!(encode(&schema(&events), "{'n':3}").unwrap(), b"\x02\x06");
    check(&events, b"\x02\x06", "{'x.B':{'n':3}}", "{'x.B':{'n':3}}");
    check(&format!("['null',{narrow}]"), b"\x02\x06", "{'n':3}", "{'x.B':{'n':3}}");
}

#[test]
fn bytes_that_spell_a_uuid_keep_their_branch() {
    let digits = "a".repeat(32);
    let (plain, tagged) = (format!("'{digits}'"), format!("{{'bytes':'{digits}'}}"));
    let payload = [&b"\x02\x40"[..], digits.as_bytes()].concat();
    check("[{'type':'fixed','name':'Id','size':16,'logicalType':'uuid'},'bytes']", &payload, &plain, &tagged);
}

#[test]
fn a_plain_value_names_its_branch_if_it_would_be_encoded_as_another() {
    let (map, one_int) = ("{'type':'map','values':'int'}", record("R", &[("n", "'int'")]));
    for (text, payload, json, bare) in [
        ("['bytes','null','string']", &b"\0\x04\x1f\x8b"[..], r"{'bytes':'\u001f\u008b'}", r"'\u001f\u008b'"),
        ("['string',{'type':'enum','name':'E','symbols':['A']}]", b"\x02\0", "{'E':'A'}", "'A'"),
        ("[{'type':'enum','name':'E','symbols':['A']},'string']", b"\x02\x02A", "{'string':'A'}", "'A'"),
        ("['int','long']", b"\x02\x02", "{'long':1}", "1"),
        ("['float','double']", b"\0\0\0\0\x3f", "{'float':0.5}", "0.5"),
        ("['string','double']", b"\x02\0\0\0\0\0\0\xf0\x7f", "{'double':'Infinity'}", "'Infinity'"),
        (&format!("['long',{map}]"), b"\x02\x02\x08long\x02\0", "{'map':{'long':1}}", "{'long':1}"),
        (&format!("[{one_int},{map}]"), b"\x02\x02\x02n\x02\0", "{'map':{'n':1}}", "{'n':1}"),
    ] {
        check(text, payload, json, json);
        assert_eq!(decode(&schema(text), payload, JsonStyle::Bare).unwrap(), quoted(bare));
    }
    check("['bytes','null','string']", b"\x04\x02a", "'a'", "{'string':'a'}");
    check(&format!("[{one_int},{map}]"), b"\x02\x02\x02m\x02\0", "{'m':1}", "{'map':{'m':1}}");
}

#[test]
fn decimals_are_exact() {
    check(MONEY, b"\xff\xff\xfb", "-0.05", r"'\u00ff\u00ff\u00fb'");
    let roomy = MONEY.replace("'precision':6", "'precision':7");
    check(&roomy, b"1.5", "32230.93", r"'\u0031\u002e\u0035'");
    assert_eq!(decode(&schema(MONEY), b"1.5", JsonStyle::Plain).unwrap(), quoted(r"'\u0031\u002e\u0035'"));
    for beyond in ["'100'", "'AeJA'", r"'\u0031\u002e\u0035'", "''"] {
        assert_refused(encode(&schema(MONEY), beyond), "no value of decimal(6, 2)");
    }
    for spelling in ["12.5", "12.5000", "1.25e1", "125E-1"] {
        assert_eq!(encode(&schema(MONEY), spelling).unwrap(), b"\0\x04\xe2");
    }
    for misfit in ["0.001", "10000", "1e2000000000", "1e-99999999999"] {
        assert_refused(encode(&schema(MONEY), misfit), "at most 4 digits before the point and 2 after it");
    }
    assert_refused(encode(&schema(MONEY), "'1.5'"), "without quotes");
    for text in ["'100'", "'N/A'"] {
        assert!(encode(&schema(&roomy), text).is_ok(), "these are three bytes in Avro's own JSON");
        assert_refused(schema(MONEY).encode(&quoted(text), JsonStyle::Plain, &mut Vec::new()), "without quotes");
    }
    let wide = schema("['null',{'type':'bytes','logicalType':'decimal','precision':64,'scale':9}]");
    let number = format!("{}.000000001", "9".repeat(55));
    assert_eq!(decode(&wide, &encode(&wide, &number).unwrap(), JsonStyle::Plain).unwrap(), number);
}

#[test]
fn a_missing_field_takes_its_default() {
    let inner = record("I", &[("n", "['null','int'],'default':2")]) + ",'default':{'unknown':0}";
    let outer = schema(&record("R", &[("a", &inner), ("b", "['float','int'],'default':0"), ("c", "'int'")]));
    assert_eq!(encode(&outer, " { 'c' : 10.0 } ").unwrap(), b"\x02\x04\0\0\0\0\0\x14");
    let stored = parse(&record("R", &[("f", "'int','default':null")]), Origin::Stored).unwrap();
    assert_refused(encode(&stored, "{}"), "its default does not fit");
}

#[test]
fn bad_json_is_refused_with_its_field_and_without_its_value() {
    let outer = schema(&record("R", &[("a", &format!("['null',{}]", record("I", &[("n", "'int'")])))]));
    for (json, reason) in [
        ("{}", "field /a: the field is missing, and has no default"),
        ("{'a':null,'b':1}", "field /b: the schema has no such field"),
        ("{'a':null,'a':null}", "field /a: the field appears twice"),
        ("{'a':'secret'}", "field /a: the value fits no branch of the union"),
        ("{'a':{'n':1.5}}", "field /a/n: expected a value of the type int"),
        ("{'a':{'I':{'n':2147483648}}}", "field /a/n: expected a value of the type int"),
        ("{'a':null} 1", "the value is not JSON: trailing characters at line 1 column 12"),
    ] {
        assert_eq!(encode(&outer, json).unwrap_err().0, reason);
    }
    assert_refused(encode(&schema("'string'"), r"'\ud83d'"), "half of a surrogate pair");
    assert_refused(encode(&schema("'float'"), "1e39"), "the type float");
    assert_refused(encode(&schema("'bytes'"), "'€'"), "U+00FF");
    assert_refused(encode(&schema(MONEY), "'ab'"), "expected 3 bytes");
}

#[test]
fn bad_bytes_are_refused() {
    for (text, payload, reason) in [
        ("'int'", &b"\0\0"[..], "bytes left over: 1"),
        ("'int'", b"\x80\x80\x80\x80\x10", "not a valid int"),
        ("'long'", b"\x80\x80\x80\x80\x80\x80\x80\x80\x80\x02", "not a valid long"),
        ("'boolean'", b"\x02", "not a valid boolean"),
        ("'string'", b"\x01", "not a valid length"),
        ("'string'", b"\x02\xff", "UTF-8"),
        ("{'type':'map','values':'null'}", b"\x02\x02\xff\0", "UTF-8"),
        ("['null']", b"\x02", "index"),
        ("{'type':'enum','name':'E','symbols':['A']}", b"\x01", "index"),
        ("{'type':'array','items':'int'}", b"\x01\x04\0\0", "size of a block"),
        (&record("R", &[("f", "'string'")]), b"\x04a", "field /f: the payload ends"),
    ] {
        assert_refused(schema(text).validate(payload), reason);
        assert_refused(decode(&schema(text), payload, JsonStyle::Plain), reason);
    }
}

#[test]
fn an_array_may_have_several_blocks_with_or_without_sizes() {
    let array = schema("{'type':'array','items':'int'}");
    assert_eq!(decode(&array, b"\x03\x04\x02\x04\x02\x06\0", JsonStyle::Plain).unwrap(), "[1,2,3]");
}
