//! Receiving and acknowledging on one node.

use serde_json::json;
use weir_wait::until;

use super::site::{Site, acknowledge, assert_refused, each, ok, read, receive, write};

#[test]
fn each_verdict_has_its_effect_and_a_receipt_settles_only_its_own_delivery() {
    let (site, web) = Site::start(1, &[]);
    site.weir("queue create jobs");
    write(&web, "jobs", 0, 0..5);
    let first = receive(&web, 4);
    assert_eq!((each(&first, "value"), &first[0]["lock_ms"]), (json!([0, 1, 2, 3]), &json!(600_000)));
    let receipts = each(&first, "receipt");
    let verdicts =
        json!({ "accept": [receipts[0]], "release": [receipts[1]], "reject": [receipts[2]], "renew": [receipts[3]] });
    assert_eq!(ok(web.post("/queues/jobs/acknowledge", &verdicts)), json!({ "acknowledged": 4, "failed": [] }));
    assert_eq!(each(&read(&web, "dlq.jobs", "timeout=50000"), "value"), json!([2]));
    let second = receive(&web, 10);
    assert_eq!((each(&second, "value"), each(&second, "delivery_count")), (json!([1, 4]), json!([2, 1])));

    let late = acknowledge(&web, "accept", &first).unwrap();
    assert_eq!((late.status, &late.json()["acknowledged"]), (409, &json!(1)));
    assert_eq!(each(&late.json()["failed"], "receipt"), json!([receipts[0], receipts[1], receipts[2]]));
    assert_refused(web.post("/queues/other/acknowledge", &json!({ "accept": each(&second, "receipt") })), 409, "hold");
    ok(acknowledge(&web, "accept", &second));
    assert_eq!(ok(web.send("POST", "/queues/jobs/receive?timeout=0", "")), json!({ "records": [] }));

    assert_refused(acknowledge(&web, "accept", &json!([first[0], first[0]])), 422, "twice");
    assert_refused(acknowledge(&web, "accept", &json!([{ "receipt": "nonsense" }])), 422, "not a receipt");
    assert_refused(acknowledge(&web, "delete", &first), 422, "release");
    assert_refused(web.post("/queues/jobs/receive", &json!({ "max_records": 3 })), 400, "query");
    assert_refused(web.send("POST", "/queues/missing/receive", ""), 40401, "missing");
    assert_refused(web.get("/queues/jobs/receive"), 405, "POST");
}

#[test]
fn a_record_comes_again_when_its_lock_ends() {
    let (site, web) = Site::start(1, &["group.share.min.record.lock.duration.ms=1000"]);
    site.weir("queue create jobs --lock 1s");
    write(&web, "jobs", 0, [7]);
    let first = receive(&web, 1);
    assert_eq!(each(&receive(&web, 1), "delivery_count"), json!([2]));
    assert_refused(acknowledge(&web, "release", &first), 409, "lock has ended");
}

#[test]
fn the_first_receive_makes_a_group_without_members_for_any_topic() {
    let (site, web) = Site::start(1, &[]);
    for _ in 0..2 {
        // The group begins at the end, so only a record that follows its start is sure to arrive.
        until("a record is accepted", || {
            write(&web, "t", 0, [7]);
            let answer = web.send("POST", "/queues/new/receive?topic=t&timeout=0", "").unwrap().json();
            let verdicts = json!({ "accept": [answer["records"][0]["receipt"]] });
            web.post("/queues/new/acknowledge", &verdicts).unwrap().status == 200
        });
        site.weir("group delete new");
    }
}

#[test]
fn workers_that_share_a_queue_get_each_record_once() {
    let (site, web) = Site::start(1, &[]);
    site.weir("queue create jobs -p 2");
    let work = || {
        let jobs = (0..10).map(|_| receive(&web, 1)).inspect(|records| drop(ok(acknowledge(&web, "accept", records))));
        jobs.map(|records| records[0]["value"].as_i64().unwrap()).collect::<Vec<_>>()
    };
    let mut done = std::thread::scope(|scope| {
        let workers = [(); 4].map(|()| scope.spawn(work));
        write(&web, "jobs", 0, 0..20);
        write(&web, "jobs", 1, 20..40);
        workers.map(|worker| worker.join().unwrap()).concat()
    });
    done.sort_unstable();
    assert_eq!(done, Vec::from_iter(0..40));
}

#[test]
fn records_that_find_no_room_in_an_answer_lose_no_delivery() {
    let (site, web) = Site::start(1, &["web.memory.bytes=1048576"]);
    site.weir("queue create jobs --deliveries 2");
    // As text, each of these bytes takes six.
    let zeros = |thirds| json!({ "records": [{ "value": "AAAA".repeat(thirds) }] });
    let as_text = || web.send("POST", "/queues/jobs/receive?timeout=50000&max_records=9&format=text", "");
    for thirds in [1, 70_000, 1] {
        ok(web.post("/topics/jobs?format=binary", &zeros(thirds)));
    }
    assert_eq!(each(&ok(as_text())["records"], "offset"), json!([0]));
    (0..3).for_each(|_| assert_refused(as_text(), 503, "web.memory.bytes"));
    assert_eq!(each(&receive(&web, 9), "delivery_count"), json!([1, 1]));
}

#[test]
fn a_receipt_from_before_a_reset_settles_nothing() {
    let (site, web) = Site::start(1, &[]);
    site.weir("queue create jobs");
    write(&web, "jobs", 0, [7]);
    let old = receive(&web, 1);
    site.weir("group reset jobs --to earliest --topic jobs --execute");
    // The leader learns of the reset at its next write.
    assert_ne!(acknowledge(&web, "renew", &old).unwrap().status, 200);
    let new = receive(&web, 1);
    assert_refused(acknowledge(&web, "accept", &old), 409, "hold");
    ok(acknowledge(&web, "accept", &new));
}
