//! The types of `--column`.

use super::*;

fn declare(table: &mut Table, declarations: &[&str]) {
    table.declared = Declared::parse(&Vec::from_iter(declarations.iter().map(|it| (*it).to_owned()))).unwrap();
    table.schema = table.declared.applied_to(&table.schema, 0);
    assert_eq!(table.declared.applied_to(&table.schema, 0), table.schema);
}

#[test]
fn a_declared_type_wins_over_values_and_schemas() {
    let mut table = Table::default();
    declare(&mut table, &["j=json", "items.price=decimal(9,2)", "n=int"]);
    let rows = table.write(&[
        plain(r#"{"j":{"a":1},"items":[{"price":1},{"price":"2.50"}],"n":1}"#),
        encoded(&avro(&[("j", "string"), ("n", "long")]), r#"{"j":"a","n":5000000000}"#),
    ]);
    assert_eq!(table.columns(), "j: string, n: int, items: list<struct<price: decimal(9, 2)>>");
    assert_eq!(rows[0], json!({"j": r#"{"a":1}"#, "items": [{"price": 100}, {"price": 250}], "n": 1}));
    assert_eq!(rows[1], json!({"j": r#""a""#, "_rest": {"n": 5_000_000_000_i64}}));
    declare(&mut table, &[]);
    assert_eq!(table.write_plain(&[r#"{"j":[1]}"#]), json!([{"j": "[1]"}]));
}

#[test]
fn another_type_retires_a_column_unless_it_is_wider() {
    let mut table = Table::default();
    table.write(&[encoded(&avro(&[("a", "int"), ("b", "int")]), r#"{"a":1,"b":1}"#)]);
    let id = table.schema.fields[1].id;
    declare(&mut table, &["a=long", "b=double"]);
    assert_eq!((table.columns().as_str(), table.schema.fields[2].id), ("a: long, b: double, b_old: int", id));
    assert_eq!(table.write_plain(&[r#"{"b":0.5,"b_old":1}"#]), json!([{"b": 0.5, "b_old_2": 1}]));
}

#[test]
fn a_bad_declaration_is_refused() {
    for (list, cause) in
        [("a", "no type"), ("a=number", "not a type"), ("a[0]=int", "not the path"), ("a=json a.b=int", "overlaps")]
    {
        let error = Declared::parse(&Vec::from_iter(list.split(' ').map(str::to_owned))).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn the_advised_declaration_is_accepted_and_holds_the_values() {
    let many = Value::from_iter((0..301).map(|index| (format!("k{index}"), index)));
    for (first, second, advice) in [
        (json!({"exports": {".": "a"}}), json!({"exports": {".": {"b": 1}}}), Some("exports=json")),
        (json!({"x": [{"a.[0]": {"n": 1}}]}), json!({"x": [{"a.[0]": {"n": "b"}}]}), Some("x=json")),
        (json!({"scores": many}), json!({"scores": many}), Some("scores=json")),
        (json!({"*": 1}), json!({"*": "a"}), None),
    ] {
        let mut table = Table::default();
        table.write_plain(&[&first.to_string()]);
        let mut rows = table.rows();
        rows.push_in(None, 0, &plain(second.to_string())).unwrap();
        let (path, fit) = rows.fits().into_iter().find(|(_, fit)| fit.missed > 0).unwrap();
        assert_eq!(fit.wanted.map(|kind| format!("{}={kind}", fit.wanted_at.unwrap_or(path))).as_deref(), advice);
        declare(&mut table, advice.as_slice());
        assert_eq!(table.write_plain(&[&second.to_string()])[0]["_rest"].is_null(), advice.is_some());
    }
}
