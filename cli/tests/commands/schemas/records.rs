//! JSON into records, and back.

use bytes::Bytes;
use serde_json::json;
use weir_client::{Client, ClientConfig, NewRecord, Producer, ProducerConfig};

use super::other_registry::{OtherRegistry, error};
use super::{block_on, register_with_rules, start};

const READ: &str = "consume t --from earliest -e";

#[test]
fn lines_of_every_format_come_back_as_json() {
    let (_broker, shell) = start();
    shell.write("lines", "\u{feff}\"k\"|{\"id\":1}\r\n\r\n");
    shell.write("marked", "\u{feff}{\r\n\"at\": 1}");
    shell.prepare(&[
        "topic create t -p 1",
        "produce t -f lines --key-separator | --key-schema text.avsc --schema 1.avsc",
    ]);
    shell.weir(&format!("{READ} --show key")).printed("\0\0\0\0\x01\x02k\t\0\0\0\0\x02\x02\n");
    shell.prepare(&[
        "schema register t-value 2.avsc",
        "schema register money money.proto",
        "schema register bills bill.proto --reference money.proto=money",
        r#"produce t --schema latest -v '{"id":2,"note":"a"}'"#,
        r#"produce t --schema 1 -v '{"id":3}'"#,
        r#"produce t --schema id:5 --message shop.Bill -v '{"sum":{"cents":4}}'"#,
        "produce t --schema event.json --subject events --value-file marked",
        "produce t --schema latest --key k --tombstone",
        "produce t -v {}",
    ]);
    let records = shell.weir(&format!("{READ} --decode -o json")).json_lines();
    let parts: Vec<_> = records.iter().map(|it| json!([it["value_schema"], it["value"]])).collect();
    let expected = json!([
        [2, { "id": 1 }], [3, { "id": 2, "note": "a" }], [2, { "id": 3 }], [5, { "sum": { "cents": 4 } }],
        [6, { "at": 1 }], [null, null], [null, "{}"],
    ]);
    assert_eq!(json!(parts), expected);
    shell.weir(&format!("{READ} --decode --show key -n 1 --group g")).printed("\"k\"\t{\"id\":1}\n");
    shell.write("without-path", "\0\0\0\0\x04\x08\x07");
    shell.prepare(&["produce t --value-file without-path"]);
    shell.weir("consume t --from -1 -e --decode").printed("{\"cents\":7}\n");
    shell.weir("consume t --from 1 -n 1 --decode --tagged-unions").printed("{\"id\":2,\"note\":{\"string\":\"a\"}}\n");
}

#[test]
fn writing_stops_at_a_line_that_does_not_fit_and_never_skips_a_rule() {
    let (broker, shell) = start();
    shell.prepare(&["topic create t -p 1"]);
    shell.write("lines", "{\"id\":1}\n\n{\"id\":true}\n{\"id\":3}\n");
    shell.weir("produce t -f lines --schema money.proto --message Mony").failed(2, &["shop.Money"]);
    shell.weir("produce t -f lines --schema latest").failed(1, &["weir schema register t-value"]);
    shell.weir("produce t -f lines --schema 1.avsc").failed(1, &["line 3: the value does not fit schema 1"]);
    register_with_rules(&broker, "secret");
    shell.weir("produce t -v 1 --schema latest --subject secret").failed(2, &["has rules"]);
    shell.weir(&format!("{READ} --decode")).printed("{\"id\":1}\n");
}

#[test]
fn ids_are_found_in_headers_and_contexts_and_undecodable_records_stay_as_they_are() {
    let (broker, shell) = start();
    shell.prepare(&[
        "topic create t -p 1",
        "schema register :.eu:money money.proto",
        "schema register :.eu:t-value bill.proto --reference money.proto=money",
    ]);
    let guid: uuid::Uuid =
        shell.weir("schema get :.eu:t-value -o json").json()["guid"].as_str().unwrap().parse().unwrap();
    let record = |tag: Option<&[u8]>, value: &'static str| NewRecord {
        headers: tag.map(|tag| ("__value_schema_id".into(), Some(Bytes::copy_from_slice(tag)))).into_iter().collect(),
        value: Some(value.into()),
        ..NewRecord::default()
    };
    let records = [
        record(None, "\0\0\0\0\x09unknown"),
        record(None, "\0\0\0\0\x02\x02\x02\x0a\x7f"),
        record(Some(&[0, 0, 0, 0, 2, 2, 2]), "\x0a\0"),
        record(Some(&[&[1], &guid.as_bytes()[..], &[2, 2]].concat()), "\x0a\0"),
    ];
    block_on(async {
        let client = Client::connect(ClientConfig::new(vec![broker.address().parse().unwrap()])).await.unwrap();
        assert!(Producer::new(client, ProducerConfig::default()).send("t", &records).await.iter().all(Result::is_ok));
    });
    let read = shell.weir(&format!("{READ} --decode"));
    read.printed("\0\0\0\0\x09unknown\n\0\0\0\0\x02\x02\x02\x0a\x7f\n{\"sum\":{}}\n{\"sum\":{}}\n");
    assert_eq!(read.err.matches("is not decoded").count(), 2, "{read:?}");
}

#[test]
fn a_queue_and_a_group_keep_their_records_while_the_registry_fails() {
    let (_broker, shell) = start();
    let failing =
        OtherRegistry::start(|line| if line.ends_with("types") { Some((200, json!([]))) } else { error(401, 401) });
    for (topic, reader) in
        [("a", "--group g --from earliest"), ("b", "--queue b"), ("c", "--queue c --exec 'cat; echo'")]
    {
        shell.prepare(&[
            &format!("queue create {topic} --partitions 1"),
            &format!(r#"produce {topic} --schema text.avsc -v '"x"'"#),
        ]);
        let line = format!("consume {topic} {reader} --decode -e");
        shell.weir(&format!("{line} --registry {}", failing.url)).failed(1, &["cannot get schema 1"]);
        shell.weir(&line).printed("\"x\"\n");
    }
}

#[test]
fn writers_and_readers_follow_the_context_and_the_strategy_of_their_topic() {
    let (_broker, shell) = start();
    let settings = "-p 1 --config schema.validation.value=payload --config schema.validation.context=.eu";
    shell.prepare(&[
        &format!("topic create t {settings}"),
        &format!("topic create named {settings} --config schema.validation.value.strategy=RecordNameStrategy"),
        // Both get the id 1.
        "schema register t-value breaking.avsc",
        "schema register :.eu:t-value 1.avsc",
        r#"produce t --schema latest -v '{"id":1}'"#,
        r#"produce t --schema id:1 -v '{"id":2}'"#,
        r#"produce named --schema 1.avsc -v '{"id":3}'"#,
        r#"produce named --schema latest --message Order -v '{"id":4}'"#,
    ]);
    shell.weir(&format!("{READ} --decode")).printed("{\"id\":1}\n{\"id\":2}\n");
    shell.weir(&format!("{READ} --decode --field id=2")).printed("{\"id\":2}\n");
    shell.weir("consume named --from earliest -e --decode --field id=4").printed("{\"id\":4}\n");
    shell.weir("produce t --schema latest --subject :.:t-value -v {}").failed(2, &["schema.validation.context .eu"]);
    shell.weir("produce named --schema latest -v {}").failed(1, &["--message"]);
}

#[test]
fn a_topic_whose_records_have_no_id_is_written_without_one() {
    let (_broker, shell) = start();
    shell.prepare(&[
        "schema register orders 1.avsc",
        "schema register orders 2.avsc",
        "topic create t -p 1 --config schema.validation.value=payload --config schema.value.subject=orders:1",
        r#"produce t --schema latest -v '{"id":32}'"#,
    ]);
    shell.weir(READ).printed("@\n");
}
