//! Races, lost messages, a lost leader, a lost log, and the limit of memory.

use std::time::Duration;

use futures_util::future::join_all;
use weir_schema::frame::SchemaId;
use weir_wait::until_async;

use super::memory_log::{Mishap, Stored, stored};
use super::node::Node;
use super::*;
use crate::registry::errors;
use crate::registry::store::Patience;
use crate::registry::store::log::Failure;

#[test]
fn registrations_at_three_nodes_at_once_get_one_id_and_version_for_each_schema() {
    let first = Node::new();
    let (nodes, bodies) = ([first.peer(), first.peer(), first.peer()], (0..20).map(|it| numbered(it).to_string()));
    let bodies: Vec<_> = bodies.collect();
    let all_at = |index: usize| {
        let node = &nodes[index];
        join_all(
            bodies.iter().cycle().skip(7 * index).take(20).map(|it| node.exchange("POST /subjects/s/versions", it)),
        )
    };
    for answer in first.runtime.block_on(join_all((0..3).map(all_at))).concat() {
        let by_id = first.get(&format!("/schemas/ids/{}", answer["id"]));
        assert!(answer["id"].is_i64() && answer["guid"] == by_id["guid"] && answer["version"] == by_id["version"]);
    }
    assert_eq!(first.log.lock().end, 20);
}

#[test]
fn the_loser_of_a_race_is_compared_with_the_winner() {
    let node = Node::new();
    node.log.lock().mishaps.push_back(Mishap::Rival(stored("s", 1, 1, avro(json!("int")))));
    assert_eq!(node.offer("s", numbered(1))["error_code"], 40901);
    assert!(node.user.audit.lock().is_empty());
}

#[test]
fn a_change_is_made_once_whichever_message_is_lost() {
    let rival = Mishap::Rival(stored("t", 1, 3, numbered(3)));
    for mishaps in [vec![Mishap::RequestLost], vec![Mishap::AnswerLost], vec![Mishap::RequestLost, rival]] {
        let node = Node::new();
        node.add("s", numbered(1));
        node.add("s", numbered(2));
        node.log.lock().mishaps = mishaps.into();
        assert_eq!(node.delete("/subjects/s/versions/latest"), 2);
        assert_eq!(node.get("/subjects/s/versions"), json!([1]));
        assert_eq!(node.user.audit.lock()[2..], ["soft-deleted version 2 of subject s"]);
    }
}

#[test]
fn the_change_of_a_client_that_goes_away_is_audited_and_holds_up_no_other() {
    let (node, body) = (Node::new(), numbered(1).to_string());
    node.log.lock().mishaps.push_back(Mishap::Silence);
    node.runtime.block_on(async {
        tokio::select! {
            answer = node.exchange("POST /subjects/s/versions", &body) => panic!("{answer}"),
            () = until_async("the append", async || node.log.lock().end == 1) => {}
        }
    });
    assert_eq!(*node.user.audit.lock(), ["registered version 1 of subject s with id 1 (not confirmed)"]);
    assert_eq!(node.add("s", numbered(2)), (2, 2));
}

#[test]
fn reads_at_the_same_time_share_one_question_and_a_node_follows_without_any() {
    let node = Node::new();
    node.peer().add("s", numbered(1));
    node.get("/subjects");
    let rounds = node.log.lock().rounds;
    node.runtime.block_on(join_all((0..20).map(|_| node.exchange("GET /subjects", ""))));
    assert_eq!(node.log.lock().rounds, rounds + 1);
    node.peer().add("s", numbered(2));
    node.runtime.block_on(until_async("the schema", async || node.registry.has("s", SchemaId::Number(2))));
}

#[test]
fn without_a_leader_the_loaded_state_answers_but_never_with_404() {
    let node = Node::with_patience(Patience { short: Duration::from_millis(1), long: Duration::from_millis(20) });
    let outage = || Some(Failure::Passing(errors::no_leader("it is away")));
    let is_retried = |answer: Value| matches!(answer["error_code"].as_i64(), Some(50002 | 50004));
    node.peer().add("s", numbered(1));
    node.log.lock().outage = outage();
    assert!(is_retried(node.get("/subjects")));
    node.log.lock().outage = None;
    node.runtime.block_on(until_async("the schema", async || node.registry.has("s", SchemaId::Number(1))));

    node.log.lock().outage = outage();
    assert_eq!(node.get("/subjects"), json!(["s"]));
    assert_eq!(node.post("/subjects/s", numbered(1))["id"], 1);
    assert_eq!(node.add("s", numbered(1)), (1, 1));
    for line in
        ["GET /schemas/ids/2", "GET /config/s", "POST /subjects/s", "POST /subjects/s/versions", "DELETE /subjects/t"]
    {
        assert!(is_retried(node.send(line, &numbered(2).to_string())), "{line}");
    }
}

#[test]
fn a_log_that_was_deleted_or_cut_is_read_anew_and_the_lost_ids_stay_used() {
    fn cut(log: &mut Stored) {
        log.records.truncate(1);
        (log.end, log.cut) = (1, Some(1));
        log.topic.as_mut().unwrap().leader_epoch += 1;
    }
    fn delete(log: &mut Stored) {
        *log = Stored::default();
    }
    for (loss, regrowth, left) in [
        (cut as fn(&mut Stored), 0, json!(["a"])),
        (cut, 3, json!(["a"])),
        (delete, 0, json!([])),
        (delete, 3, json!([])),
    ] {
        let node = Node::new().adopting();
        node.add("a", numbered(1));
        node.add("b", numbered(2));
        loss(&mut node.log.lock());
        (0..regrowth).for_each(|_| node.log.lock().push(r#"{"keytype":"NOOP","magic":0}"#, None));
        assert_eq!(node.get("/subjects"), left);
        assert_eq!(node.add("c", numbered(3)), (3, 1));
    }
}

#[test]
fn a_follower_that_panics_starts_again() {
    let node = Node::new();
    node.add("s", numbered(1));
    node.log.lock().panics_once = true;
    assert_eq!(node.add("s", numbered(2)), (2, 2));
    assert!(!node.log.lock().panics_once && node.troubles().is_empty());
}

#[test]
fn a_full_registry_takes_only_deletes_and_a_node_loads_no_more_than_its_limit() {
    let node = Node::new();
    node.host.settings.lock().max_bytes = 3000;
    let refusal = (0..10).map(|number| node.offer("s", numbered(number))).find(|answer| answer["id"].is_null());
    assert_refused(refusal.unwrap(), 42209, "schema.registry.max.bytes");
    node.purge("/subjects/s/versions/1");
    node.add("t", numbered(9));

    let small = node.peer();
    small.host.settings.lock().max_bytes = 1000;
    assert_refused(small.get("/subjects"), 50001, "schema.registry.max.bytes");
    assert!(small.troubles().starts_with("Problem"));
    small.host.settings.lock().max_bytes = 3000;
    assert_eq!((small.get("/subjects"), small.troubles()), (json!(["s", "t"]), String::new()));
}
