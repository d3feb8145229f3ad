//! A quorum whose majority is lost for good goes on with one remaining voter.

use std::collections::BTreeSet;

use weir_protocol::ids::BrokerId;
use weir_quorum::{Controller, SoleVoterError};

use crate::peers::{Node, Quorum};

fn voters(quorum: &Quorum) -> usize {
    let members = quorum.node(quorum.leader()).controller().describe_quorum().replicas;
    members.iter().filter(|member| member.voter).count()
}

#[test]
fn the_voter_that_is_left_leads_with_its_metadata_and_takes_the_others_in_anew() {
    let mut quorum = Quorum::running(3);
    quorum.register_broker();
    quorum.create("before");
    quorum.agreed_topics();
    for number in [1, 2, 3] {
        quorum.kill(number);
    }
    let become_sole_voter = |quorum: &Quorum, lost: &[i32]| {
        let lost: BTreeSet<BrokerId> = lost.iter().copied().map(BrokerId).collect();
        Controller::become_sole_voter(&quorum.config_of(quorum.node(3)), &lost)
    };
    // Voter 2 is not named as lost, so it may be live.
    let refused = become_sole_voter(&quorum, &[1]);
    assert!(matches!(&refused, Err(SoleVoterError::NotTheOthers { others }) if others == "1,2"), "{refused:?}");
    become_sole_voter(&quorum, &[1, 2]).unwrap();
    let again = become_sole_voter(&quorum, &[1, 2]);
    assert!(matches!(again, Err(SoleVoterError::Alone(BrokerId(3)))), "{again:?}");
    quorum.start(3);
    quorum.create("alone");
    for number in [1, 2] {
        *quorum.node_mut(number) = Node::new(number);
        quorum.start(number);
    }
    weir_wait::until("three voters", || (voters(&quorum) == 3).then_some(()));
    // The entry of this topic follows the change that gave the last of them its vote.
    quorum.create("together");
    assert_eq!(quorum.agreed_topics(), ["alone", "before", "together"]);
    quorum.kill(quorum.leader());
    quorum.create("after");
}

#[test]
fn a_node_without_metadata_begins_no_quorum_anew() {
    let quorum = Quorum::of(3);
    let refused =
        Controller::become_sole_voter(&quorum.config_of(quorum.node(1)), &BTreeSet::from([BrokerId(2), BrokerId(3)]));
    assert!(matches!(refused, Err(SoleVoterError::Blank(BrokerId(1)))), "{refused:?}");
}
