//! Verdicts, rule names and paths for changes of a schema.

use super::*;
use crate::limits::MAX_INCOMPATIBILITIES;

#[track_caller]
fn check(reader: &str, writer: &str, expected: &str) {
    assert_eq!(faults(&schema(reader), &schema(writer), Policy::Strict), expected, "{reader} reads {writer}");
}

/// `wide` reads `narrow`, and the other way has the `expected` faults.
#[track_caller]
fn narrows(wide: &str, narrow: &str, expected: &str) {
    check(wide, narrow, "");
    check(narrow, wide, expected);
}

#[test]
fn types_and_enums_may_only_grow() {
    narrows("{'type':'number'}", "{'type':'integer'}", "TYPE_NARROWED #/");
    narrows("{'type':['string','null']}", "{'type':'string'}", "TYPE_NARROWED #/");
    narrows("true", "false", "TYPE_CHANGED #/");
    narrows("{'type':'string'}", "{'enum':['x']}", "TYPE_CHANGED #/");
    narrows("{'enum':[2,1.0]}", "{'const':1}", "ENUM_ARRAY_NARROWED #/enum");
    check("{'enum':[1,3]}", "{'enum':[1,2]}", "ENUM_ARRAY_CHANGED #/enum");
    check(
        "{'properties':{'a/b':{'type':'string'}}}",
        "{'properties':{'a/b':{'type':'null'}}}",
        "TYPE_CHANGED #/properties/a~1b",
    );
}

#[test]
fn bounds_may_only_be_relaxed() {
    narrows("{}", "{'maxLength':4}", "MAX_LENGTH_ADDED #/maxLength");
    narrows("{'minItems':1}", "{'minItems':2}", "MIN_ITEMS_INCREASED #/minItems");
    narrows("{'maximum':9007199254740993}", "{'maximum':9007199254740992}", "MAXIMUM_DECREASED #/maximum");
    narrows("{'minimum':1}", "{'minimum':1,'exclusiveMinimum':true}", "EXCLUSIVE_MINIMUM_ADDED #/exclusiveMinimum");
    narrows("{'multipleOf':0.1}", "{'multipleOf':0.3}", "MULTIPLE_OF_EXPANDED #/multipleOf");
    narrows("{}", "{'pattern':'^x'}", "PATTERN_ADDED #/pattern");
    check("{'pattern':'(?=y)'}", "{'pattern':'(?=x)'}", "PATTERN_CHANGED #/pattern");
}

#[test]
fn a_property_may_be_added_to_a_closed_object_and_removed_from_an_open_one() {
    narrows("{}", "{'properties':{'a':{'type':'string'}}}", "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a");
    narrows("{}", "{'properties':{'a':{'title':'anything'}}}", "");
    narrows(
        "{@closed,'properties':{'a':{'type':'string'}}}",
        "{@closed}",
        "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a",
    );
    narrows("{}", "{@closed}", "ADDITIONAL_PROPERTIES_REMOVED #/additionalProperties");
    let sealed =
        |more: &str| format!("{{@2020,'allOf':[{{'properties':{{'a':true{more}}}}}],'unevaluatedProperties':false}}");
    narrows(&sealed(",'b':{'type':'null'}"), &sealed(""), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/b");
}

#[test]
fn a_partially_open_object_must_cover_what_is_added_or_removed() {
    for rule in ["'additionalProperties':{'type':'number'}", "@closed,'patternProperties':{'^a':{'type':'number'}}"] {
        let named = format!("{{{rule},'properties':{{'a':{{'type':'integer'}}}}}}");
        narrows(
            &format!("{{{rule}}}"),
            &named,
            "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL #/properties/a",
        );
    }
    let map = "{'additionalProperties':{'type':'number'}}";
    check(
        map,
        "{@closed,'properties':{'a':true}}",
        "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL #/properties/a",
    );
    narrows("{}", map, "ADDITIONAL_PROPERTIES_NARROWED #/additionalProperties");
    narrows(
        "{@closed,'patternProperties':{'^a':{'type':'null'},'^b':{'type':'string'}}}",
        "{@closed,'patternProperties':{'^a':{'type':'null'}}}",
        "PATTERN_PROPERTY_REMOVED #/patternProperties/^b",
    );
}

#[test]
fn a_newly_required_property_needs_a_default() {
    let required = "{'properties':{'a':{}},'required':['a']}";
    narrows("{'properties':{'a':{}}}", required, "REQUIRED_ATTRIBUTE_ADDED #/required/a");
    check(required, "{@closed}", "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL #/properties/a");
    check("{'properties':{'a':{'default':null}},'required':['a']}", "{@closed}", "");
}

#[test]
fn dependencies_may_only_shrink() {
    narrows("{}", "{'dependencies':{'a':['b']}}", "DEPENDENCY_ARRAY_ADDED #/dependencies/a");
    narrows(
        "{'dependencies':{'a':['b']}}",
        "{@2020,'dependentRequired':{'a':['b','c']}}",
        "DEPENDENCY_ARRAY_EXTENDED #/dependencies/a",
    );
    narrows("{}", "{'dependencies':{'a':{'required':['b']}}}", "DEPENDENCY_SCHEMA_ADDED #/dependencies/a");
}

#[test]
fn a_lenient_writer_sends_only_what_it_names() {
    let lenient = |reader, writer| faults(&schema(reader), &schema(writer), Policy::Lenient);
    let text = "{'properties':{'a':{'type':'string'}}}";
    assert_eq!(lenient(text, "{}"), "");
    assert_eq!(lenient("{@closed}", "{}"), "");
    assert_eq!(lenient(text, "{'anyOf':[{'properties':{'a':true}}],'oneOf':[{}]}"), "TYPE_CHANGED #/properties/a");
    assert_eq!(lenient("{'required':['a']}", "{}"), "REQUIRED_ATTRIBUTE_ADDED #/required/a");
    assert_eq!(lenient("{@closed}", text), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a");
    let maps = ["{'additionalProperties':{'type':'null'}}", "{'additionalProperties':{'type':'string'}}"];
    assert_eq!(lenient(maps[0], maps[1]), "TYPE_CHANGED #/additionalProperties");
}

#[test]
fn tuples_have_content_models_too() {
    narrows("{'items':{'type':'number'}}", "{'items':{'type':'integer'}}", "TYPE_NARROWED #/items");
    narrows("{'items':[{}]}", "{'items':[{},{'type':'null'}]}", "ITEM_ADDED_TO_OPEN_CONTENT_MODEL #/items/1");
    let single = "{'items':[{}],'additionalItems':false}";
    narrows(
        "{@2020,'prefixItems':[{},{'type':'null'}],'items':false}",
        single,
        "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL #/items/1",
    );
    narrows("{'items':[{}]}", single, "ADDITIONAL_ITEMS_REMOVED #/additionalItems");
    narrows("{}", "{'uniqueItems':true}", "UNIQUE_ITEMS_ADDED #/uniqueItems");
    narrows("{'contains':{'minimum':1}}", "{'contains':{'minimum':2}}", "CONTAINS_NARROWED #/contains");
}

#[test]
fn a_list_of_types_equals_a_union() {
    narrows("{'type':['string','null']}", "{'anyOf':[{'type':'null'},{'type':'string'}]}", "");
    narrows("{'type':['string','null']}", "{'oneOf':[{'type':'null'},{'type':'string'}]}", "");
}

#[test]
fn combinations_are_compared_by_their_meaning() {
    narrows("{'oneOf':[{'type':'null'},{'type':'string'}]}", "{'oneOf':[{'type':'string'}]}", "SUM_TYPE_NARROWED #/");
    narrows(
        "{'anyOf':[{'type':'null'},{'type':'string'}]}",
        "{'anyOf':[{'type':'string','maxLength':1},{'type':'null'}]}",
        "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/, MAX_LENGTH_ADDED #/anyOf/0/maxLength",
    );
    narrows(
        "{'anyOf':[{'minimum':1},{'maximum':2}]}",
        "{'oneOf':[{'minimum':1},{'maximum':2}]}",
        "COMBINED_TYPE_CHANGED #/",
    );
    narrows(
        "{'allOf':[{'minimum':1}]}",
        "{'allOf':[{'minimum':1},{'maximum':2}]}",
        "PRODUCT_TYPE_EXTENDED #/, MAXIMUM_ADDED #/allOf/1/maximum",
    );
    narrows("{'not':{'type':'integer'}}", "{'not':{'type':'number'}}", "NOT_TYPE_EXTENDED #/not");
    narrows(
        "{'if':{'minimum':1},'then':{'maximum':9}}",
        "{'if':{'minimum':1},'then':{'maximum':5}}",
        "MAXIMUM_DECREASED #/then/maximum",
    );
}

#[test]
fn an_alternative_may_be_added_to_one_of_even_if_it_overlaps() {
    let (one, two) = ("{'oneOf':[{'required':['a']}]}", "{'oneOf':[{'required':['a']},{'required':['b']}]}");
    check(two, one, "");
    assert_eq!(refusal(&schema(two), "{'a':1,'b':1}"), "the payload fits more than one alternative of oneOf");
}

#[test]
fn changes_are_found_through_recursion_and_imports() {
    let list = |kind: &str| format!("{{'properties':{{'next':{{'$ref':'#'}},'value':{{'type':'{kind}'}}}}}}");
    let [wide, narrow] =
        ["number", "integer"].map(|kind| parse("{'$ref':'list'}", &[("list", &list(kind))], Origin::New).unwrap());
    assert_eq!(faults(&wide, &narrow, Policy::Strict), "");
    assert_eq!(faults(&narrow, &wide, Policy::Strict), "TYPE_NARROWED #/properties/value");
}

#[test]
fn only_the_first_incompatibilities_are_named() {
    let reader = schema(&format!("{{'required':{:?}}}", Vec::from_iter((0..50).map(|it| it.to_string()))));
    assert_eq!(reader.incompatibilities(&schema("{}"), Policy::Strict).len(), MAX_INCOMPATIBILITIES);
}
