//! Fields that are left out or hashed.

use super::golden::{Case, cases};
use super::*;
use crate::entry::Part;

pub(super) fn masked(omit: &str, hash: &str) -> Table {
    let [omit, hash] = [omit, hash].map(|paths| Vec::from_iter(paths.split_whitespace().map(str::to_owned)));
    Table { mask: Mask::new(&omit, &hash, None).unwrap(), ..Table::default() }
}

fn hash(text: &str) -> String {
    String::from_utf8(Mask::default().hash(text.as_bytes()).into()).unwrap()
}

#[test]
fn an_omitted_field_of_any_type_gets_no_column() {
    for Case { entry, line, .. } in cases() {
        let mut table = masked("f", "");
        assert_eq!((table.write(&[entry]), table.columns()), (json!([{}]), String::new()), "{line}");
    }
}

#[test]
fn a_hash_is_the_one_that_other_targets_get() {
    for Case { entry, line, .. } in cases() {
        let mut table = masked("", "f");
        let text = entry.text(Part::Value, &table.mask);
        let rows = table.write(&[entry]).to_string();
        let Ok(Some(text)) = text else {
            assert_eq!(rows, "[]", "{line}");
            continue;
        };
        table.assert_refused(&[]);
        let hashes =
            |text: &str| Vec::from_iter(text.split(['"', '\\']).filter(|it| it.len() == 64).map(str::to_owned));
        assert_eq!(hashes(&rows), hashes(str::from_utf8(&text).unwrap()), "{line}");
    }
}

#[test]
fn a_mask_reaches_into_lists_unions_maps_and_text() {
    let inner = avro_record("I", &[("x", "string"), ("y", "int")]);
    let map = r#"{"type":"map","values":"string"}"#;
    let any = r#"{"f":{"@type":"type.googleapis.com/M","x":"secret"}}"#;
    let value = r#"{"f":{"x":"secret","y":1}}"#;
    for entry in [
        plain(value),
        encoded(&avro(&[("f", &format!(r#"["int",{inner}]"#))]), value),
        encoded(&avro(&[("f", &format!(r#"{{"type":"array","items":{inner}}}"#))]), r#"{"f":[{"x":"secret","y":1}]}"#),
        encoded(&avro(&[("f", map)]), r#"{"f":{"X":"secret","y":"1"}}"#),
        encoded(&avro(&[("x", "string"), ("f", r#"["null","R"]"#)]), r#"{"x":"","f":{"x":"secret","f":null}}"#),
        encoded(&protobuf("map<string, string> f = 1;"), r#"{"f":{"x":"secret"}}"#),
        encoded(&protobuf("google.protobuf.Struct f = 1;"), value),
        encoded(&protobuf("google.protobuf.Any f = 1; string x = 2;"), any),
        encoded(&parsed(Format::Json, r#"{"properties":{"f":{}}}"#), value),
    ] {
        for mode in [Mode::Auto, Mode::Json, Mode::Bytes] {
            for (omit, hashed) in [("f.x", ""), ("", "f.x"), ("value", ""), ("", "value")] {
                let mut table = Table { mode, ..masked(omit, hashed) };
                let rows = table.write(std::slice::from_ref(&entry)).to_string();
                table.assert_refused(&[]);
                assert!(!rows.contains("secret") && rows.contains(&hash("secret")) == (hashed == "f.x"), "{rows}");
            }
        }
    }
}

#[test]
fn a_value_that_may_hide_a_masked_field_is_refused() {
    let mut table = masked("f.x", "");
    table.write(&[
        plain("x=secret"),
        plain(r#"{"f":{"x":"secret""#),
        encoded(&avro(&[("f", "string")]), r#"{"f":"x=secret"}"#),
    ]);
    table.assert_refused(&["cannot be masked"; 3]);
}

#[test]
fn keys_and_headers_are_masked() {
    let mut entry = plain("{}");
    (entry.record.key, entry.record.headers) = (Some("k".into()), vec![("token".into(), Some("t".into()))]);
    let rows = masked("headers.token", "key").write_whole(&[entry]);
    assert_eq!((&rows[0][names::KEY], &rows[0][names::HEADERS]), (&json!(hash("k")), &json!([])));
}

#[test]
fn the_name_of_a_column_masks_its_field() {
    let value = r#"{"e-mail":1,"card no":2,"user.name":3,"@type":4,"type":"kept"}"#;
    assert_eq!(masked("e_mail card_no user_name _type", "").write_plain(&[value]), json!([{"type": "kept"}]));
}

#[test]
fn no_target_ignores_a_path_with_the_name_of_a_branch() {
    let [mail, phone] = ["shop.Mail", "shop.Phone"].map(|name| avro_record(name, &[("mail", "string")]));
    let entry = encoded(&avro(&[("f", &format!("[{mail},{phone}]"))]), r#"{"f":{"shop.Mail":{"mail":"secret"}}}"#);
    for mode in [Mode::Auto, Mode::Json] {
        for (path, is_taken) in [("f.mail", true), ("f.Mail.mail", false), ("f.shop.Mail.mail", false)] {
            let mut table = Table { mode, ..masked("", path) };
            let rows = table.write(std::slice::from_ref(&entry)).to_string();
            table.assert_refused(if is_taken { &[] } else { &["name only the fields"] });
            assert_eq!(rows.contains(&hash("secret")), is_taken, "{rows}");
        }
    }
}
