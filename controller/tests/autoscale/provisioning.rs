//! The calls of a provisioner that fails or lies.

use weir_controller::autoscale::{BrokerLoad, Now, ProvisionerCall, Reports};
use weir_controller::image::{ConfigResource, DELETION_HOLD};
use weir_protocol::ids::BrokerId;

use crate::autoscale::rig::{Rig, is_removal, is_start};
use crate::decide::cluster::registration;

fn wanting(floor: usize) -> Rig {
    let mut rig = Rig::single();
    rig.policy.floor = floor;
    rig
}

/// A cluster whose broker 5000 is about to be retired.
fn retiring() -> Rig {
    Rig::of(&[(1, None), (5000, None)], &[&[1]]).with_fleet("5000=leaving")
}

#[test]
fn a_call_that_fails_is_repeated_ever_more_slowly_and_explained() {
    let mut rig = wanting(2);
    rig.fails = is_start;
    let times = rig.run(100).times_of(is_start);
    let pauses: Vec<_> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(pauses, [500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
    assert_eq!(rig.problems(), "the provisioner cannot start broker 5000: it is out of order");
    rig.fails = |_| false;
    assert_eq!(rig.run(25).problems(), "");
}

#[test]
fn a_call_that_fails_holds_no_other_up() {
    let mut rig = wanting(3);
    rig.fails = |call| matches!(call, ProvisionerCall::Start(BrokerId(5000), _));
    assert!(rig.run(2).cluster.image.is_active(BrokerId(5001)));
}

#[test]
fn a_broker_that_never_comes_into_service_is_explained_and_then_replaced() {
    let mut rig = wanting(2);
    rig.boots = false;
    assert!(rig.run(12).problems().contains("has started broker 5000, but it is not in service"));
    assert_eq!(rig.run(115).fleet(), "5001=serving");
}

#[test]
fn no_broker_is_replaced_while_the_provisioner_gives_no_list() {
    let mut rig = wanting(2);
    rig.fails = |_| true;
    assert_eq!(rig.run(300).fleet(), "5000=serving");
}

#[test]
fn a_call_that_hangs_is_the_only_one_and_is_explained() {
    let mut rig = Rig::single();
    let mut call = |now_ms| {
        rig.autoscaler
            .next(Now { monotonic_ms: now_ms, wall_ms: 0 }, &rig.policy, &rig.cluster.image, Reports::new())
            .call
    };
    assert_eq!([1_000, 2_000, 11_000].map(|now_ms| call(now_ms).is_some()), [true, false, false]);
    assert_eq!(rig.problems(), "the provisioner has not answered for 10 s");
}

#[test]
fn a_list_that_lacks_a_serving_broker_changes_nothing() {
    let mut rig = wanting(2);
    rig.run(5).instances.clear();
    assert_eq!(rig.run(200).fleet(), "5000=serving");
    assert_eq!(rig.times_of(is_start).len(), 1);
}

#[test]
fn a_retired_broker_that_runs_stays_retired_although_the_list_lacks_it() {
    let mut rig = retiring();
    rig.instances.clear();
    assert_eq!(rig.run(200).fleet(), "5000=retired");
    assert!(rig.problems().contains("the provisioner does not list it"), "{}", rig.problems());
}

#[test]
fn an_id_is_not_used_again_while_a_removal_may_still_land() {
    let mut rig = retiring();
    rig.fails = is_removal;
    rig.run(2).fence(5000).instances.clear();
    assert_eq!(rig.run(55).fleet(), "5000=retired");
    assert_eq!(rig.run(15).fleet(), "");

    let mut rig = retiring().with_fleet("5000=retired");
    assert_eq!(rig.run(59).fleet(), "5000=retired", "an earlier controller may have called");
    assert_eq!(rig.run(2).fleet(), "");
}

#[test]
fn a_retired_broker_that_has_a_replica_all_the_same_is_emptied_first() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[5000]]).with_fleet("5000=retired");
    rig.copies = false;
    assert!(rig.run(20).times_of(is_removal).is_empty());
    rig.copies = true;
    assert_eq!((rig.run(5).replicas(0), rig.times_of(is_removal).len()), (vec![1], 1));
}

#[test]
fn a_broker_with_stray_logs_is_kept_until_it_reports_none_even_if_it_stops() {
    let mut rig = retiring();
    rig.reports.insert(5000, BrokerLoad { is_counting_strays: true, ..BrokerLoad::default() });
    assert_eq!(rig.run(5).fleet(), "5000=leaving");
    rig.reports.insert(5000, BrokerLoad { stray_logs: 1, ..BrokerLoad::default() });
    assert!(rig.run(5).problems().contains("broker 5000 is kept"));
    rig.reports.clear();
    assert!(rig.fence(5000).run(300).times_of(is_removal).is_empty());
    rig.cluster.apply(registration(5000, None, false));
    assert_eq!(rig.run(5).times_of(is_removal).len(), 1);
}

#[test]
fn no_disk_is_released_while_deletions_are_on_hold() {
    for fleet in ["5000=leaving", "5000=retired"] {
        let mut rig = retiring().with_fleet(fleet);
        rig.cluster = rig.cluster.with_config(ConfigResource::default_broker(), DELETION_HOLD, "restore,0,100000");
        assert!(rig.run(99).times_of(is_removal).is_empty() && rig.problems().contains("on hold"), "{fleet}");
        assert_eq!(rig.run(5).times_of(is_removal).len(), 1, "{fleet}");
    }
}
