//! Controllers that come back at other addresses, one after the other or all at once.

use std::time::Duration;

use weir_protocol::ids::BrokerId;
use weir_quorum::{ConfiguredVoters, Controller, ControllerConfig, PeerRpcKind};

use crate::peers::Quorum;

/// Offset between a node's first port and the one to which it moves.
const MOVED: u16 = 1_000;

/// Waits until every node knows the new addresses of the controllers in `moved`, the leader's own included.
fn until_known(quorum: &Quorum, moved: &[i32]) {
    let expected = |number: i32| quorum.node(number).port();
    weir_wait::until("the new addresses", || {
        quorum
            .running_nodes()
            .all(|node| {
                let members = node.controller().describe_quorum().replicas;
                moved.iter().all(|number| {
                    let member = members.iter().find(|member| member.id == quorum.node(*number).id());
                    member.is_some_and(|member| member.endpoints[0].port == expected(*number))
                })
            })
            .then_some(())
    });
}

#[test]
fn controllers_that_move_one_after_the_other_are_never_out() {
    let mut quorum = Quorum::running(3);
    quorum.register_broker();
    for number in [2, 3, 1] {
        quorum.stop(number);
        let port = quorum.node(number).port() + MOVED;
        quorum.move_to(number, port);
        quorum.start(number);
        quorum.create(&format!("after-{number}"));
        until_known(&quorum, &[number]);
    }
    // All three nodes agree on the topics.
    assert_eq!(quorum.agreed_topics(), ["after-1", "after-2", "after-3"]);
}

#[test]
fn a_controller_whose_file_names_no_other_at_its_new_address_finds_them_by_its_metadata_log() {
    let mut quorum = Quorum::running(3);
    quorum.register_broker();
    let outdated = quorum.voters.clone();
    for number in [2, 3] {
        quorum.stop(number);
        let port = quorum.node(number).port() + MOVED;
        quorum.move_to(number, port);
        quorum.start(number);
        until_known(&quorum, &[number]);
    }
    quorum.stop(1);
    quorum.voters = outdated;
    let port = quorum.node(1).port() + MOVED;
    quorum.move_to(1, port);
    quorum.start(1);
    until_known(&quorum, &[1, 2, 3]);
}

#[test]
fn another_cluster_at_a_former_address_of_a_peer_stops_no_start() {
    let mut quorum = Quorum::running(3);
    quorum.register_broker();
    quorum.timing.refusal_patience = Duration::from_millis(100);
    let (former, cluster_id) = (quorum.node(2).port(), quorum.node(1).controller().cluster_id().clone());
    for number in [1, 2, 3] {
        quorum.stop(number);
    }
    for number in [2, 3] {
        let port = quorum.node(number).port() + MOVED;
        quorum.move_to(number, port);
    }
    // Node 2 of the other cluster gets the port that node 2 of this one had.
    let mut strangers = Quorum { wires: quorum.wires.clone(), ..Quorum::of(2) };
    let ConfiguredVoters::Named(voters) = &mut strangers.voters else { panic!("voters have names") };
    voters.remove(&BrokerId(1));
    assert_eq!(strangers.node(2).port(), former);
    strangers.start(2);
    let config = ControllerConfig { cluster_id: Some(cluster_id), ..quorum.config_of(quorum.node(1)) };
    let port = quorum.node(1).port();
    let asked = quorum.wires.calls(port, PeerRpcKind::Probe);
    let first = Controller::launch(config).unwrap();
    quorum.wires.listen(port, first.peer_service().unwrap());
    weir_wait::until("the stranger to be asked again and again", || {
        (quorum.wires.calls(port, PeerRpcKind::Probe) >= asked + 50).then_some(())
    });
    quorum.start_in_order(&[2, 3]);
    assert!(first.ready().is_ok());
}

#[test]
fn a_quorum_that_was_stopped_as_a_whole_comes_back_at_other_addresses() {
    let mut quorum = Quorum::running(3);
    quorum.register_broker();
    quorum.create("before");
    for number in [1, 2, 3] {
        quorum.stop(number);
    }
    for number in [1, 2, 3] {
        let port = quorum.node(number).port() + MOVED;
        quorum.move_to(number, port);
    }
    quorum.start_in_order(&[1, 2, 3]);
    quorum.create("after");
    assert_eq!(quorum.agreed_topics(), ["after", "before"]);
    until_known(&quorum, &[1, 2, 3]);
}
