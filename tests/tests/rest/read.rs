//! Reads without state, and server-sent events.

use serde_json::json;
use weir_tests::transactional::{Protocol, Transactional};
use weir_wait::PATIENCE;

use super::site::{Events, Site, assert_refused, each, ok, read, write};

#[test]
fn a_reader_chooses_its_start_and_size_and_no_record_stops_it() {
    let (_site, web) = Site::start(1, &[]);
    let records =
        [(10, "MQ=="), (20, "/w=="), (30, "Mw==")].map(|(time, value)| json!({ "timestamp": time, "value": value }));
    ok(web.post("/topics/t?format=binary", &json!({ "records": records })));
    let all = read(&web, "t", "");
    assert_eq!(each(&all, "value"), json!([1, null, 3]));
    assert!(all[1].get("value").is_none() && all[1]["value_base64"] == "/w==" && all[1]["value_error"].is_string());
    for (query, offsets, next) in [
        ("offset=1&max_bytes=1", &[1][..], "2"),
        ("timestamp=15", &[1, 2], "3"),
        ("timestamp=99", &[], "3"),
        ("offset=latest", &[], "3"),
    ] {
        let answer = web.get(&format!("/topics/t/partitions/0/records?timeout=0&{query}")).unwrap();
        assert_eq!((each(&answer.json(), "offset"), answer.header("weir-next-offset")), (json!(offsets), Some(next)));
    }
    for (path, code, words) in [
        ("t/partitions/0/records?offset=4", 416, "no offset 4"),
        ("t/partitions/0/records?offset=-1", 400, "earliest"),
        ("t/partitions/0/records?timeout=999999", 400, "60000"),
        ("t/partitions/1/records?offset=0", 40402, "has 1"),
        ("t/events?last_event_id=0:4", 416, "no offset 4"),
        ("t/events?last_event_id=5:0", 40402, "has 1"),
        ("t/partitions/0/events?last_event_id=0:0,1:0", 400, "Last-Event-ID"),
        ("missing/events", 40401, "missing"),
    ] {
        assert_refused(web.get(&format!("/topics/{path}")), code, words);
    }
    assert_eq!(ok(web.get("/topics")), json!(["t"]), "GET creates no topic");
}

#[test]
fn a_long_poll_holds_up_no_other_request_and_gets_only_committed_records() {
    let (site, web) = Site::start(1, &[]);
    site.weir("topic create t -p 1");
    let mut producer = Transactional::start(&site.cluster.bootstrap(), "id", "t", Protocol::ONE, PATIENCE).unwrap();
    producer.write(&[0], b"1").unwrap();
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| read(&web, "t", "timeout=50000"));
        assert_eq!(each(&read(&web, "t", "isolation=read_uncommitted"), "value"), json!([1]));
        assert!(producer.end(false).unwrap().is_none());
        producer.write(&[0], b"2").unwrap();
        assert!(producer.end(true).unwrap().is_none());
        assert_eq!(each(&waiting.join().unwrap(), "value"), json!([2]));
    });
    assert_eq!(each(&read(&web, "t", "timeout=0&max_bytes=1"), "value"), json!([2]));
}

#[test]
fn a_stream_resumes_behind_any_event_and_before_the_first() {
    let (site, web) = Site::start(1, &[]);
    site.weir("topic create t -p 2");
    write(&web, "t", 0, [99]);
    let mut id = Events::open(&web, "/topics/t/events").last_id;
    assert_eq!(id, "0:1,1:0");
    site.weir("topic alter t --partitions 3");
    (0..3).for_each(|partition| write(&web, "t", partition, [2 * partition, 2 * partition + 1]));
    let mut seen = [(); 6].map(|()| {
        let mut events = Events::open(&web.with_header("last-event-id", &id), "/topics/t/events");
        let value = events.data()["value"].as_i64().unwrap();
        id = events.last_id;
        value
    });
    seen.sort_by_key(|value| value / 2);
    assert_eq!((seen, &*id), ([0, 1, 2, 3, 4, 5], "0:3,1:2,2:2"));

    let mut one = Events::open(&web.with_header("accept", "text/event-stream"), "/topics/t/partitions/1/records");
    write(&web, "t", 0, [6]);
    ok(web.send("POST", "/topics/t/partitions/1", "{\"records\":[{\"value\":[7,\n\n8]}]}"));
    assert_eq!((one.data()["value"].take(), &*one.last_id), (json!([7, 8]), "1:3"));
}

#[test]
fn a_reader_that_pauses_needs_less_memory_than_its_backlog_and_loses_nothing() {
    let (site, web) = Site::start(1, &["web.memory.bytes=2097152"]);
    site.weir("topic create t -p 1");
    let mut events = Events::open(&web, "/topics/t/events");
    let body = json!({ "records": [{ "value": "x".repeat(200_000) }] }).to_string();
    (0..50).for_each(|offset| assert_eq!(ok(web.send("POST", "/topics/t", &body))["offsets"][0]["offset"], offset));
    (0..50).for_each(|offset| assert_eq!(events.data()["offset"], offset));
}
