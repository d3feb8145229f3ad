//! Schemas and payloads that would take endless time, stack or memory; and large ones that must still work.

use super::*;
use crate::limits::{MAX_PAYLOAD_DEPTH, STACK_BYTES};

const TOO_MUCH: &str = "takes too much work";

/// Leaves half of the promised stack as a margin.
fn on_half_the_stack(test: fn()) {
    std::thread::Builder::new().stack_size(STACK_BYTES / 2).spawn(test).unwrap().join().unwrap();
}

fn list(count: usize, member: impl Fn(usize) -> String) -> String {
    Vec::from_iter((0..count).map(member)).join(",")
}

/// Definitions of the form `link`, in which `NEXT` refers to the next one.
fn chain(length: usize, link: &str, end: &str) -> String {
    let links = list(length, |index| link.replace("NEXT", &format!("{{'$ref':'#/d/{}'}}", index + 1)));
    format!("{{'$ref':'#/d/0','d':[{links},{end}]}}")
}

fn nested(depth: usize) -> String {
    "[".repeat(depth) + &"]".repeat(depth)
}

#[test]
fn circles_chains_and_fan_out_are_refused_if_new_and_bounded_if_stored() {
    on_half_the_stack(|| {
        for (text, reason) in [
            ("{'$ref':'#'}".to_owned(), "in a circle"),
            ("{'dependencies':{'a':{'$ref':'#'}}}".to_owned(), "in a circle"),
            (chain(3, "{'anyOf':[{'not':NEXT}]}", "{'$ref':'#'}"), "in a circle"),
            (chain(5000, "NEXT", "{}"), "in a chain"),
            (chain(40, "{'allOf':[NEXT,NEXT]}", "{}"), "subschemas to one value"),
            (chain(40, "{'anyOf':[NEXT,NEXT]}", "false"), "subschemas to one value"),
        ] {
            assert!(parse(&text, &[], Origin::New).unwrap_err().0.contains(reason), "{text}");
            let stored = parse(&text, &[], Origin::Stored).unwrap();
            assert!(refusal(&stored, "{'a':1}").contains(TOO_MUCH), "{text}");
            assert_eq!(faults(&stored, &stored, Policy::Strict), "");
        }
    });
}

#[test]
fn work_and_stack_that_grow_with_the_payloads_depth_are_bounded() {
    on_half_the_stack(|| {
        let step = "{'items':{'$ref':'#'}}";
        for text in [format!("{{'allOf':[{step},{step}]}}"), chain(40, "{'oneOf':[NEXT]}", step)] {
            assert_eq!(refusal(&schema(&text), &nested(5)), "");
            assert!(refusal(&schema(&text), &nested(MAX_PAYLOAD_DEPTH)).contains(TOO_MUCH));
        }
        assert_eq!(refusal(&schema(step), &nested(MAX_PAYLOAD_DEPTH)), "");
        assert!(refusal(&schema(step), &nested(MAX_PAYLOAD_DEPTH + 1)).contains("nested more than 100 deep"));
        assert!(parse(&"{'not':".repeat(10_000), &[], Origin::Stored).unwrap_err().0.contains("nested more than"));
    });
}

#[test]
fn a_recursive_tagged_union_is_validated_and_compared() {
    let kind = |tag| format!("{{'type':'object','properties':{{'inner':{{'$ref':'#'}},'tag':{{'const':{tag}}}}}}}");
    let [old, new] = [50, 51].map(|count| schema(&format!("{{'oneOf':[{}]}}", list(count, |it| kind(count - it)))));
    assert_eq!(refusal(&old, &("{'tag':7,'inner':".repeat(90) + "{'tag':1}" + &"}".repeat(90))), "");
    assert_eq!(faults(&new, &old, Policy::Strict), "");
    assert_eq!(faults(&old, &new, Policy::Strict), "SUM_TYPE_NARROWED #/");
}

#[test]
fn a_comparison_visits_a_shared_definition_once_and_ends_at_its_limits() {
    on_half_the_stack(|| {
        let compare = |length, link: &str| {
            let [reader, writer] = ["{'minimum':1}", "{'minimum':2}"].map(|end| schema(&chain(length, link, end)));
            faults(&reader, &writer, Policy::Strict)
        };
        assert_eq!(compare(100, "{'properties':{'a':NEXT,'b':NEXT}}"), "");
        assert_eq!(compare(1100, "{'properties':{'a':NEXT}}"), "SCHEMA_TOO_COMPLEX #/");
        let long_name = "n".repeat(100_000);
        let doubling = chain(40, "{'allOf':[NEXT,NEXT]}", &format!("{{'required':['{long_name}']}}"));
        let reader = parse(&doubling, &[], Origin::Stored).unwrap();
        assert_eq!(faults(&reader, &schema("{'type':'string'}"), Policy::Strict), "SCHEMA_TOO_COMPLEX #/");
    });
}

#[test]
fn the_work_of_patterns_is_bounded() {
    let text = format!("'{}!'", "a".repeat(20_000));
    assert!(refusal(&schema("{'pattern':'^(a+)+$'}"), &text).contains("does not match"));
    assert!(refusal(&schema("{'pattern':'(a|bc){5000}d'}"), &text).contains(TOO_MUCH));
    assert_eq!(refusal(&schema("{'pattern':'((a|bc){999}d){999}'}"), &text), "");
    let many = format!("{{'items':[{}]}}", list(2000, |it| format!("{{'pattern':'^a{it}'}}")));
    assert!(parse(&many, &[], Origin::New).unwrap_err().0.contains("use fewer or simpler ones"));
}

#[test]
fn the_memory_of_trees_and_graphs_is_bounded() {
    let objects = |count| format!("[{}{{}}]", "{},".repeat(count));
    assert!(refusal(&schema("{}"), &objects(200_000)).contains("bytes of memory"));
    let wide = format!("{{'items':{}}}", objects(100_000));
    assert!(parse(&wide, &[], Origin::Stored).unwrap_err().0.contains("100000 subschemas"));
}
