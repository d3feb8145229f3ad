//! Members stay, leave, fall silent, return, and shut their application down.

use weir_coordinator::group::{Role, Task};
use weir_protocol::error_code::ErrorCode;

use super::client::*;
use crate::harness::text;

#[test]
fn a_steady_heartbeat_writes_nothing_and_tells_nothing_even_at_a_new_coordinator() {
    let mut bench = bench(2, 1);
    let mut clients = stable(&mut bench, ["a", "b"].map(Client::new));
    let written = bench.log.len();
    for _ in 0..2 {
        let response = clients[0].beat(&mut bench);
        assert_eq!((response.active_tasks, response.status, bench.log.len()), (None, Some(Vec::new()), written));
        bench.fail_over();
    }
}

#[test]
fn a_member_that_missed_an_answer_gets_its_tasks_again() {
    let mut bench = bench(2, 0);
    let mut clients = stable(&mut bench, ["a", "b"].map(Client::new));
    clients.pop().unwrap().leave(&mut bench, -1);
    clients[0].send(&mut bench).unwrap();
    clients[0].beat(&mut bench);
    assert_eq!(clients[0].owned.len(), 2);
}

#[test]
fn a_member_that_does_not_give_up_a_task_is_removed_after_its_rebalance_timeout() {
    let mut bench = bench(2, 0);
    let [a, mut b] = ["a", "b"].map(|id| Client::new(id).joined(&mut bench));
    a.send(&mut bench).unwrap();
    bench.advance(10_000);
    b.beat(&mut bench);
    assert_eq!((b.owned.len(), a.send(&mut bench).unwrap_err().code), (2, ErrorCode::UnknownMemberId));
}

#[test]
fn a_static_member_gets_the_tasks_of_its_predecessor_once_that_has_left() {
    let mut bench = bench(4, 0);
    let of_instance = |id| {
        let mut client = Client::new(id);
        client.request.instance_id = Some(text("i"));
        client
    };
    let old = stable(&mut bench, [of_instance("a1"), Client::new("b")]).remove(0);
    assert_eq!(of_instance("a2").send(&mut bench).unwrap_err().code, ErrorCode::UnreleasedInstanceId);
    old.clone().leave(&mut bench, -2);
    let new = of_instance("a2").joined(&mut bench);
    assert_eq!((&new.owned, new.request.member_epoch), (&old.owned, old.request.member_epoch));
    assert_eq!(old.send(&mut bench).unwrap_err().code, ErrorCode::FencedInstanceId);
}

#[test]
fn a_request_to_shut_down_reaches_all_members_until_the_group_is_empty() {
    let mut bench = bench(2, 0);
    let [mut a, mut b] = ["a", "b"].map(|id| Client::new(id).joined(&mut bench));
    a.request.shutdown_application = true;
    a.leave(&mut bench, -1);
    let response = b.beat(&mut bench);
    assert!(matches!(statuses(&response)[..], [(4, detail)] if detail.contains("member a encountered")));
    b.leave(&mut bench, -1);
    assert_eq!(statuses(&Client::new("c").beat(&mut bench)), []);
}

#[test]
fn a_task_that_does_not_exist_is_refused() {
    let mut bench = bench(2, 0);
    let client = Client::new("a").joined(&mut bench);
    for (subtopology, partition, message) in [
        ("9", 0, "Subtopology 9 does not exist in the topology."),
        ("0", 2, "Task 2 for subtopology 0 is invalid. Number of tasks for this subtopology: 2"),
    ] {
        let mut client = client.clone();
        client.owned.insert(Task { role: Role::Standby, subtopology: text(subtopology), partition });
        let error = client.send(&mut bench).unwrap_err();
        assert_eq!((error.code, &*error.message), (ErrorCode::InvalidRequest, message));
    }
}
