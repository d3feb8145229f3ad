//! What registers, what is stored, and where references lead.

use super::*;

#[test]
fn the_stored_text_keeps_order_and_numbers_and_the_normalised_one_sorts_keys() {
    let spaced = schema(
        r"{ 'title': 'Caf\u00e9 \' \\', 'default': [ {'a b': 1.50, 'a': 1E3}, [ ], 123456789012345678901234 ] }",
    );
    assert_eq!(
        spaced.text(),
        json(r"{'title':'Café \' \\','default':[{'a b':1.50,'a':1E3},[],123456789012345678901234]}")
    );
    assert_eq!(
        spaced.normalized(),
        json(r"{'default':[{'a':1E3,'a b':1.50},[],123456789012345678901234],'title':'Café \' \\'}")
    );
    assert_eq!(spaced.record_name().unwrap(), "Café \" \\");
}

#[test]
fn the_habits_of_generators_are_understood() {
    for text in [
        // Pydantic.
        "{@2020,'id':7,'properties':{'id':{'type':'integer'}}}",
        "{'$defs':{'Key[int]':{'type':'integer'}},'properties':{'id':{'$ref':'#/$defs/Key[int]','default':1}}}",
        // Kafka Connect.
        "{'properties':{'id':{'connect.index':0,'oneOf':[{'type':'null'},{'type':'integer','connect.type':'int32'}]}}}",
        // Go.
        "{@2020,'$id':'https://a.test/p','$ref':'#/$defs/P[a/b.T]','$defs':{'P[a/b.T]':{'additionalProperties':{'const':1}}}}",
        // zod.
        r"{'properties':{'n':{'type':'integer'},'id':{'$ref':'#/properties/n'},'mail':{'pattern':'^(?!\\.).+@'}}}",
        "{'$schema':'urn:unknown','$id':'no uri','required':null,'properties':{'id':{'$id':'#/x','type':'integer'}}}",
        "{'$schema':'http://json-schema.org/draft-04/schema#','x':{'id':'#n','enum':[1,1]},'properties':{'id':{'$ref':'#n'}}}",
        "{'definitions':{'a /':{'type':'integer'}},'properties':{'id':{'$ref':'#/definitions/a%20~1'}}}",
    ] {
        assert_eq!(refusal(&schema(text), "{'id':1}"), "", "{text}");
        assert!(refusal(&schema(text), "{'id':'x'}").starts_with("/id "), "{text}");
    }
}

#[test]
fn a_malformed_keyword_refuses_a_new_schema_but_not_a_stored_one() {
    for (text, reason) in [
        ("{'properties':{'a':{'type':'int'}}}", "#/properties/a/type must be object, array"),
        ("{'properties':{'a':'string'}}", "#/properties/a must be a schema"),
        ("{'required':true}", "#/required must be an array of names"),
        ("{'multipleOf':0}", "#/multipleOf must be a number above 0"),
        ("{'pattern':'(a'}", "#/pattern has '(a', which is no regular expression"),
        ("{'$ref':'#/lost'}", "#/$ref names '#/lost', which is neither"),
    ] {
        let error = parse(text, &[], Origin::New).unwrap_err().0;
        assert!(error.starts_with(reason), "{error}");
        assert_eq!(refusal(&parse(text, &[], Origin::Stored).unwrap(), "{'a':1}"), "");
    }
    for text in ["", "{", "{} {}", "'string'", "[]"] {
        assert!(parse(text, &[], Origin::Stored).is_err(), "{text}");
    }
}

#[test]
fn no_url_is_read() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    let url = format!("http://{}/schema", server.local_addr().unwrap());
    let error = parse(&format!("{{'$schema':'{url}','$ref':'{url}'}}"), &[], Origin::New).unwrap_err();
    assert!(error.0.contains("No URL or file is read"), "{error}");
    assert!(server.accept().is_err());
}

#[test]
fn no_file_is_read() {
    let file = std::env::temp_dir().join(format!("weir-schema-{}.json", fastrand::u64(..)));
    std::fs::write(&file, "{}").unwrap();
    let parsed = parse(&format!("{{'$ref':'file://{}'}}", file.display()), &[], Origin::New);
    std::fs::remove_file(file).unwrap();
    assert!(parsed.unwrap_err().0.contains("No URL or file is read"));
}

#[test]
fn an_import_is_found_by_a_relative_or_absolute_name_or_by_its_id() {
    let import = "{'$id':'urn:own','definitions':{'a':{'$ref':'#/definitions/b'},'b':{'type':'null'}}}";
    for (id, reference, name) in [
        ("", "./b.json", "b.json"),
        ("", "../my types", "../my types"),
        ("", "urn:own", "b.json"),
        ("urn:main", "b.json", "b.json#/definitions/a"),
        ("https://a.test/x/a.json", "b.json", "b.json"),
        ("https://a.test/x/a.json", "b.json", "https://a.test/x/b.json"),
        ("https://a.test/x/a.json", "https://a.test/x/b.json", "b.json"),
    ] {
        let text = format!("{{'$id':'{id}','items':{{'$ref':'{reference}#/definitions/a'}}}}");
        let schema = parse(&text, &[(name, import)], Origin::New).unwrap();
        assert_eq!(refusal(&schema, "[null,1]"), "/1 must be of type null, not integer", "{text}");
    }
}

#[test]
fn two_imports_may_mean_different_schemas_by_one_name() {
    let imports = [("x", "{'const':1}"), ("a", "{'$ref':'x'}"), ("x", "{'const':2}"), ("b", "{'$ref':'x'}")];
    let schema = parse("{'items':[{'$ref':'a'},{'$ref':'b'}]}", &imports, Origin::New).unwrap();
    assert_eq!(refusal(&schema, "[1,2]"), "");
    assert_ne!(refusal(&schema, "[2,2]"), "");
}

#[test]
fn a_dynamic_reference_returns_to_the_extending_schema() {
    let base = [("base", "{'$dynamicAnchor':'n','items':{'$dynamicRef':'#n'}}")];
    let schema = parse("{@2020,'$dynamicAnchor':'n','$ref':'base','maxItems':1}", &base, Origin::New).unwrap();
    assert_eq!(refusal(&schema, "[[1,2]]"), "/0 breaks maxItems: 1");
}
