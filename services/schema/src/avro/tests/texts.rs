//! Reading and printing schemas.

use super::*;

#[track_caller]
fn check(source: &str, printed: &str) {
    assert_eq!(schema(source).text(), quoted(printed));
    assert_eq!(schema(printed).text(), quoted(printed));
}

#[test]
fn members_are_printed_in_the_order_of_java() {
    check("{ 'type': 'string', 'doc': 'dropped' }", "'string'");
    check("{'z':1,'type':'int','a':2}", "{'type':'int','z':1,'a':2}");
    check(
        "{'aliases':['x.O','y.O','O'],'z':1,'fields':[],'doc':'d','name':'x.P','type':'error'}",
        "{'type':'error','name':'P','namespace':'x','doc':'d','fields':[],'z':1,'aliases':['O','y.O']}",
    );
    check(
        &record("R", &[("f", "'int','z':1,'aliases':['g'],'order':'IGNORE','default':1,'doc':'d'")]),
        &record("R", &[("f", "'int','doc':'d','default':1,'order':'ignore','aliases':['g'],'z':1")]),
    );
}

#[test]
fn numbers_escapes_and_comments_are_treated_as_by_java() {
    check("{'type':'int','x':[1e7,1e2,0.00015,1.50]}", "{'type':'int','x':[1.0E7,100.0,1.5E-4,1.5]}");
    check(r"{'type':'int','x':'\u001f\u00e9\/'}", r"{'type':'int','x':'\u001Fé/'}");
    check("// a 'remark\n{'type':/* é */'int','x':'\\'//'}", r"{'type':'int','x':'\'//'}");
    let with_default = |default| record("R", &[("f", &format!("'float','default':{default}"))]);
    check(&with_default("'2'"), &with_default("2.0"));
    check(&with_default("'NaN'"), &with_default("'NaN'"));
}

#[test]
fn an_inherited_namespace_is_dropped() {
    let text = |inner, used| schema(&record("x.R", &[("a", &record(inner, &[])), ("b", used)])).text();
    assert_eq!(text("I','namespace':'x", "'x.I'"), text("I", "'I'"));
    assert!(text("I','namespace':'", "'I'").contains(r#""name":"I","namespace":"""#));
}

#[test]
fn a_short_name_means_the_enclosing_record_before_a_type_without_a_namespace() {
    let list = schema(&record("x.R", &[("a", &record("R','namespace':'", &[])), ("b", "['null','R']")]));
    assert_eq!(encode(&list, "{'a':{},'b':{'x.R':{'a':{},'b':null}}}").unwrap(), [2, 0]);
}

#[test]
fn a_type_is_defined_once_at_its_first_use() {
    let inner = record("I", &[("n", "['null',{'type':'int'}]")]);
    let printed = record("R", &[("a", &record("I", &[("n", "['null','int']")])), ("b", "'I'")]);
    check(&record("R", &[("a", "'I'"), ("b", &inner)]), &printed);
    check(&record("R", &[("a", &inner), ("b", &inner)]), &printed);
}

#[test]
fn normalizing_ignores_the_order_of_attributes_but_keeps_docs() {
    let normalized = |rest| schema(&record("R", &[("f", rest)])).normalized();
    let sorted = "'int','doc':'d','aliases':['g','h'],'a':{'x':1,'y':2},'b':1";
    let shuffled = "'int', 'b':1, 'a':{'y':2,'x':1}, 'aliases':['h','g'], 'doc':'d'";
    assert_eq!(normalized(shuffled), quoted(&record("R", &[("f", sorted)])));
}

#[test]
fn an_import_is_printed_by_name_unless_resolved() {
    let import = record("y.I", &[]);
    let text = record("R", &[("a", "'y.I'"), ("b", "'y.I'")]);
    let inlined = record("R", &[("a", &import), ("b", "'y.I'")]);
    for source in [&text, &inlined] {
        let parsed = importing(&import, source).unwrap();
        assert_eq!(parsed.text(), quoted(&text));
        assert_eq!(parsed.resolved(), schema(&inlined).text());
    }
    assert_eq!(importing(&import, "'y.I'").unwrap().record_name().unwrap(), "y.I");
    assert_refused(importing("['R']", &record("R", &[])), "in the reference other: the type R is unknown");
}

#[test]
fn a_stored_schema_may_break_the_rules_for_new_ones() {
    for (text, reason) in [
        (record("my-shop.R", &[]), "\"my-shop\" is not a valid name"),
        (record("R", &[("1st", "'int'")]), "\"1st\" is not a valid name"),
        (record("R", &[("f", "'string','default':null")]), "in R: field f: the default does not fit the type string"),
        (record("R", &[("f", "'int','default':2147483648")]), "the default does not fit"),
        (record("R", &[("f", "'R','default':{}")]), "the default contains itself"),
        (record("R", &[("f", "'int','order':'up'")]), "\"order\" must be"),
        (record("R", &[("f", "['null','.R']")]), "starts with a dot"),
        ("{'type':'enum','name':'E','symbols':['A'],'default':'B'}".to_owned(), "not one of the symbols"),
    ] {
        assert_refused(parse(&text, Origin::New), reason);
        assert!(parse(&text, Origin::Stored).is_ok(), "{text}");
    }
}

#[test]
fn a_refusal_names_its_cause() {
    for (text, reason) in [
        ("'int' 1", "cannot be read as JSON"),
        ("[null]", "null is not a type"),
        ("{'type':['int']}", "needs \"type\" with a string"),
        ("['int',{'type':'int','logicalType':'date'}]", "the branch int twice"),
        ("[['int']]", "a union contains a union"),
        ("{'type':'fixed','name':'F','size':-1}", "in F: a fixed type needs \"size\""),
        ("{'type':'enum','name':'E','symbols':['A','A']}", "the symbol A appears twice"),
        (&record("int", &[]), "the name of a primitive type"),
        (&record(&"n".repeat(1001), &[]), "more than 1000 bytes"),
        (&record("x.R", &[("f", "'Other'")]), "the type x.Other is unknown"),
        (&record("R", &[("f", "{'type':'map'}")]), "in R: field f: a map needs \"values\""),
        (&record("R", &[("f", "'int'"), ("f", "'int'")]), "the field f appears twice"),
        (&record("R", &[("f", &record("R", &[]))]), "R has two different definitions"),
    ] {
        assert_refused(parse(text, Origin::Stored), reason);
    }
}
