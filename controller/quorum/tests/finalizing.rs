//! The active controller finalizes an automatic feature once every node supports it, unless an operator turned it off.

use weir_controller::decide::{
    ControllerResponse, FeatureUpdate, FeatureUpdateType, UnregisterBrokerRequest, UpdateFeaturesRequest,
};
use weir_controller::image::GROUP_VERSION_FEATURE;
use weir_controller::record::BrokerFeature;
use weir_quorum::PeerRpcKind;

use crate::cluster::{BROKER, register_as};
use crate::peers::Quorum;

impl Quorum {
    /// Restarts a node with the build that has `group.version`.
    pub(crate) fn upgrade(&mut self, number: i32) {
        self.stop(number);
        self.node_mut(number).has_groups = true;
        self.start(number);
    }

    pub(crate) fn register_broker_with_groups(&self) {
        self.submit_until_done("a broker registered", |controller| {
            let mut request = register_as(controller);
            let name = GROUP_VERSION_FEATURE.into();
            request.features.push(BrokerFeature { name, min_supported_level: 0, max_supported_level: 1 });
            request.into()
        });
    }

    pub(crate) fn group_version(&self, number: i32) -> i16 {
        self.node(number).controller().image().feature_level(GROUP_VERSION_FEATURE)
    }

    pub(crate) fn wait_for_group_version(&self, level: i16) {
        let is_everywhere = || self.running_nodes().all(|node| self.group_version(node.number) == level);
        weir_wait::until("the level on every node", || is_everywhere().then_some(()));
    }

    fn set_group_version(&self, level: i16, update_type: FeatureUpdateType) {
        let updates = vec![FeatureUpdate { name: GROUP_VERSION_FEATURE.into(), level, update_type }];
        let request = UpdateFeaturesRequest { updates, ..UpdateFeaturesRequest::default() };
        weir_wait::until("the operator's update", || {
            let answer = self.submit(self.node(self.leader()), request.clone().into());
            matches!(answer, Ok(ControllerResponse::UpdateFeatures(Ok(())))).then_some(())
        });
    }

    fn surveys(&self) -> u64 {
        self.ports().into_iter().map(|port| self.wires.calls(port, PeerRpcKind::Features)).sum()
    }

    /// Waits until the active controller has asked the two others, decided, and asked again.
    fn wait_for_a_whole_round(&self) {
        let before = self.surveys();
        weir_wait::until("two surveys", || (self.surveys() >= before + 4).then_some(()));
    }
}

/// Three voters that form a new cluster, with the feature and the delay of real nodes.
fn formed_with_groups() -> Quorum {
    let mut quorum = Quorum::of(3);
    for number in 1..=3 {
        quorum.node_mut(number).has_groups = true;
        quorum.node_mut(number).waits_a_day = true;
    }
    quorum.start_all();
    quorum
}

#[test]
fn a_voter_of_an_earlier_release_holds_the_feature_back_until_it_is_upgraded() {
    let mut quorum = Quorum::running(3);
    (1..=2).for_each(|number| quorum.upgrade(number));
    while quorum.leader() == 3 {
        quorum.stop(3);
        quorum.leader();
        quorum.start(3);
    }
    quorum.wait_for_a_whole_round();
    assert_eq!(quorum.group_version(quorum.leader()), 0);
    quorum.upgrade(3);
    quorum.wait_for_group_version(1);
}

#[test]
fn a_cluster_that_forms_with_a_voter_of_an_earlier_release_starts_without_the_feature() {
    let mut quorum = Quorum::of(3);
    (1..=2).for_each(|number| quorum.node_mut(number).has_groups = true);
    quorum.start_all();
    assert_eq!(quorum.group_version(quorum.leader()), 0);
    quorum.upgrade(3);
    quorum.wait_for_group_version(1);
}

#[test]
fn the_last_restart_of_an_upgrade_leaves_the_way_back_open_until_an_operator_finalizes() {
    let mut quorum = Quorum::running(1);
    quorum.node_mut(1).waits_a_day = true;
    quorum.upgrade(1);
    // Each registration is followed by a round.
    for topic in ["a", "b", "c"] {
        quorum.register_broker_with_groups();
        quorum.create(topic);
    }
    assert_eq!(quorum.group_version(1), 0);
    quorum.stop(1);
    quorum.node_mut(1).has_groups = false;
    quorum.start(1);
    quorum.upgrade(1);
    quorum.set_group_version(1, FeatureUpdateType::Upgrade);
    quorum.wait_for_group_version(1);
}

#[test]
fn a_silent_voter_holds_the_feature_back_and_delays_no_request() {
    let mut quorum = Quorum::running(3);
    quorum.wires.lose_answers(PeerRpcKind::Features);
    (1..=3).for_each(|number| quorum.upgrade(number));
    quorum.register_broker_with_groups();
    quorum.wait_for_a_whole_round();
    // A survey has just begun, and waits a second for its answers.
    let took = quorum.create("meanwhile");
    assert!(took.as_millis() < 900, "{took:?}");
    assert_eq!(quorum.group_version(quorum.leader()), 0);
    quorum.wires.answer_again();
    quorum.wait_for_group_version(1);
}

#[test]
fn a_broker_of_an_earlier_release_holds_the_feature_back_until_it_is_unregistered() {
    let mut quorum = Quorum::running(3);
    quorum.register_broker();
    let surveys = quorum.surveys();
    (1..=3).for_each(|number| quorum.upgrade(number));
    quorum.create("meanwhile");
    assert_eq!((quorum.group_version(quorum.leader()), quorum.surveys()), (0, surveys));
    quorum.submit(quorum.node(quorum.leader()), UnregisterBrokerRequest { broker: BROKER }.into()).unwrap();
    quorum.wait_for_group_version(1);
}

#[test]
fn a_feature_that_an_operator_turned_off_stays_off_under_every_active_controller() {
    let mut quorum = formed_with_groups();
    quorum.wait_for_group_version(1);
    (1..=3).for_each(|number| quorum.node_mut(number).waits_a_day = false);
    quorum.set_group_version(0, FeatureUpdateType::SafeDowngrade);
    quorum.wait_for_group_version(0);
    let surveys = quorum.surveys();
    for topic in ["a", "b", "c"] {
        quorum.upgrade(quorum.leader());
        quorum.register_broker_with_groups();
        quorum.create(topic);
    }
    assert_eq!((quorum.group_version(quorum.leader()), quorum.surveys()), (0, surveys));
    quorum.set_group_version(1, FeatureUpdateType::Upgrade);
    quorum.wait_for_group_version(1);
}
