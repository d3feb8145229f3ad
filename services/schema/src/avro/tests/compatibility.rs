//! The rules of compatibility, and the places that they name.

use super::*;

#[track_caller]
fn check(reader: &str, writer: &str, expected: &[&str]) {
    let found = schema(reader).incompatibilities(&schema(writer));
    assert_eq!(found.iter().map(|it| format!("{} {}", it.rule, it.path)).collect::<Vec<_>>(), expected);
}

#[test]
fn numbers_only_widen() {
    let numbers = ["'int'", "'long'", "'float'", "'double'"];
    for (width, reader) in numbers.iter().enumerate() {
        numbers[..=width].iter().for_each(|writer| check(reader, writer, &[]));
        numbers[width + 1..].iter().for_each(|writer| check(reader, writer, &["TYPE_MISMATCH /"]));
    }
}

#[test]
fn strings_bytes_and_decimals_read_each_other() {
    let decimal = |scale| format!("{{'type':'bytes','logicalType':'decimal','precision':9,'scale':{scale}}}");
    check(&decimal(2), &decimal(3), &[]);
    check("'string'", &decimal(2), &[]);
    check("'bytes'", "'string'", &[]);
}

#[test]
fn a_new_field_needs_a_default_even_if_it_is_nullable() {
    let (old, new) = (record("R", &[]), record("R", &[("note", "['null','string']")]));
    check(&new, &old, &["READER_FIELD_MISSING_DEFAULT_VALUE /note"]);
    assert!(schema(&new).incompatibilities(&schema(&old))[0].description.contains("field 'note' of R"));
    check(&old, &new, &[]);
    check(&record("R", &[("note", "['null','string'],'default':'any branch'")]), &old, &[]);
}

#[test]
fn an_enum_needs_a_default_to_lose_a_symbol() {
    let writer = "{'type':'enum','name':'E','symbols':['A','B']}";
    check("{'type':'enum','name':'E','symbols':['A']}", writer, &["MISSING_ENUM_SYMBOLS /"]);
    check("{'type':'enum','name':'E','symbols':['A'],'default':'A'}", writer, &[]);
}

#[test]
fn a_fixed_type_keeps_its_size() {
    check("{'type':'fixed','name':'F','size':1}", "{'type':'fixed','name':'F','size':2}", &["FIXED_SIZE_MISMATCH /"]);
}

#[test]
fn each_branch_of_the_writer_needs_a_reader() {
    check("['null','long']", "['int','null']", &[]);
    check("'long'", "['int','long']", &[]);
    check("['null','int']", "['null','int','string']", &["MISSING_UNION_BRANCH /"]);
    check("'int'", "['null','int']", &["TYPE_MISMATCH /"]);
    check(&format!("[{},{}]", record("x.R", &[("f", "'int'")]), record("y.R", &[])), &record("R", &[]), &[]);
}

#[test]
fn a_new_name_needs_an_alias_but_a_new_namespace_does_not() {
    let writer = record("x.Old", &[("a", "'int'"), ("b", "'int'")]);
    check(&record("y.Old", &[]), &writer, &[]);
    check(&record("x.New", &[]), &writer, &["NAME_MISMATCH /"]);
    check("{'type':'record','name':'x.New','aliases':['Old'],'fields':[]}", &writer, &[]);
    check("{'type':'record','name':'y.New','aliases':['Old'],'fields':[]}", &writer, &["NAME_MISMATCH /"]);
    check(&record("Old", &[("c", "'int','aliases':['a']")]), &writer, &[]);
    check(&record("Old", &[("b", "'int','aliases':['a']")]), &writer, &["AMBIGUOUS_FIELD_ALIAS /b"]);
}

#[test]
fn a_named_type_is_compared_by_content_wherever_it_is_defined() {
    let reader = |kind| record("R", &[("b", &record("I", &[("n", kind)]))]);
    let writer = record("R", &[("a", &record("I", &[("n", "'long'")])), ("b", "'I'")]);
    check(&reader("'long'"), &writer, &[]);
    check(&reader("'int'"), &writer, &["TYPE_MISMATCH /b/n"]);
}

#[test]
fn all_faults_are_named_also_inside_unions() {
    let text = |kind| record("R", &[("a", &format!("['null',{}]", record("I", &[("n", kind)]))), ("b", kind)]);
    check(&text("'int'"), &text("'long'"), &["MISSING_UNION_BRANCH /a", "TYPE_MISMATCH /a/n", "TYPE_MISMATCH /b"]);
}

#[test]
fn recursion_hides_no_fault_and_adds_none() {
    let tree = |kind| record("T", &[("children", "{'type':'array','items':'T'}"), ("n", kind)]);
    check(&tree("'long'"), &tree("'int'"), &[]);
    check(&tree("'int'"), &tree("'long'"), &["TYPE_MISMATCH /n"]);
}

/// Java first meets `Link` while it tries `A` for `B`, and so accepts this pair.
#[test]
fn a_failed_branch_leaves_no_conclusion_behind() {
    let owner = |name| record(name, &[("link", &record("Link", &[("back", &format!("['null','{name}']"))]))]);
    let reader = record("R", &[("first", &format!("[{},{}]", owner("A"), record("B", &[]))), ("second", "'Link'")]);
    let writer = record("R", &[("first", &owner("B")), ("second", "'Link'")]);
    check(&reader, &writer, &["MISSING_UNION_BRANCH /second/back"]);
}

#[test]
fn a_changed_logical_type_is_compatible_with_a_warning() {
    let decimal = |precision, scale| {
        format!("{{'type':'bytes','logicalType':'decimal','precision':{precision},'scale':{scale}}}")
    };
    let time = |unit| format!("{{'type':'long','logicalType':'timestamp-{unit}'}}");
    let bill = |kind: &str| {
        let line = record("Line", &[("next", "['null','Line']"), ("amount", &format!("['null',{kind}]"))]);
        schema(&record("Bill", &[("lines", &format!("{{'type':'array','items':{line}}}"))]))
    };
    for (old, new, expected) in [
        (
            decimal(10, 2),
            decimal(10, 4),
            "at /lines/amount, decimal(10, 2) becomes decimal(10, 4), so a reader may move",
        ),
        (
            decimal(10, 2),
            decimal(8, 2),
            "at /lines/amount, decimal(10, 2) becomes decimal(8, 2), so a reader may reject",
        ),
        (time("millis"), time("micros"), "at /lines/amount, timestamp-millis becomes timestamp-micros"),
    ] {
        let [old, new] = [&old, &new].map(|it| bill(it));
        assert_eq!(new.incompatibilities(&old), []);
        let warnings = new.logical_changes(&old);
        assert!(matches!(&warnings[..], [one] if one.starts_with(expected)), "{warnings:?}");
        assert!(new.logical_changes(&new).is_empty());
    }
}
