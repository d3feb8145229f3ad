//! Brokers and retention for data that grows.

use weir_controller::autoscale::short_of_disk;
use weir_controller::image::ConfigResource;

use crate::autoscale::rig::Rig;

const GB: u64 = 1_000_000_000;

/// Broker 1 stores this much on a disk of 100 GB. Other brokers have empty disks of that size.
fn store(rig: &mut Rig, bytes: u64) -> &mut Rig {
    rig.report.free_bytes = Some(100 * GB);
    let load = rig.reports.entry(1).or_default();
    (load.stored_bytes, load.free_bytes) = (bytes, Some((100 * GB).saturating_sub(bytes)));
    rig
}

fn is_short(rig: &Rig) -> bool {
    !short_of_disk(rig.cluster.image.configs(&ConfigResource::default_broker()).unwrap()).is_empty()
}

#[test]
fn room_is_kept_for_a_day_of_growth_where_brokers_bring_disks() {
    for (adds_disks, brokers) in [(true, 2), (false, 1)] {
        let mut rig = Rig::single();
        rig.policy.adds_disks = adds_disks;
        // 144 GB a day.
        let targets: Vec<_> = (0..13).map(|minute| store(&mut rig, minute * GB / 10).run(60).target()).collect();
        assert_eq!((targets[8], targets[12]), (1, brokers));
    }
}

#[test]
fn no_room_is_kept_for_growth_that_retention_prevents() {
    for (allowed, brokers) in [(2 * GB, 1), (100 * GB, 2)] {
        let mut rig = Rig::single();
        (rig.policy.adds_disks, rig.report.growth_bytes) = (true, Some(0));
        rig.reports.entry(1).or_default().growth_bytes = Some(allowed);
        let targets: Vec<_> = (0..13).map(|minute| store(&mut rig, minute * GB).run(60).target()).collect();
        assert_eq!(targets[12], brokers, "{}", rig.reason());
    }
}

#[test]
fn data_in_the_bucket_keeps_no_brokers() {
    for (uploaded_bytes, brokers) in [(0, 2), (89 * GB, 1)] {
        let mut rig = Rig::single();
        rig.policy.adds_disks = true;
        store(&mut rig, 90 * GB).reports.entry(1).or_default().uploaded_bytes = uploaded_bytes;
        assert_eq!(rig.run(10).target(), brokers);
    }
}

#[test]
fn a_single_report_neither_adds_a_broker_nor_shortens_retention() {
    let mut rig = Rig::single();
    rig.policy.adds_disks = true;
    store(&mut rig, u64::MAX).reports.entry(1).or_default().full_in_s = Some(0);
    rig.run(1).reports.clear();
    assert_eq!(store(&mut rig, GB).run(10).target(), 1);
    assert!(!is_short(&rig));
}

#[test]
fn retention_is_shortened_an_hour_ahead_only_if_no_disk_can_be_added() {
    for (adds_disks, full_in_s, expected) in [(false, 3_000, true), (true, 3_000, false), (true, 500, true)] {
        let mut rig = Rig::single();
        (rig.policy.adds_disks, rig.report.full_in_s) = (adds_disks, Some(full_in_s));
        assert_eq!(is_short(rig.run(4)), expected);
        assert!(rig.problems().starts_with("the disk of broker 1 is full within 1 h"), "{}", rig.problems());
    }
}

#[test]
fn retention_stays_short_for_ten_minutes_after_the_disk_has_room_again() {
    let mut rig = Rig::of(&[(1, None), (5000, None)], &[&[1]]);
    rig.report.full_in_s = Some(0);
    assert_eq!(rig.run(70).fleet(), "5000=serving", "no broker leaves while a disk runs full");
    (rig.policy.floor, rig.report.full_in_s) = (2, None);
    assert!(is_short(rig.run(595)));
    assert!(!is_short(rig.run(10)));
}
