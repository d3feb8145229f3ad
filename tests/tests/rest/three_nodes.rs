//! Any node answers, as behind a load balancer.

use std::collections::BTreeMap;

use serde_json::Value;
use weir_wait::until;

use super::site::{Events, Site, acknowledge, receive, until_status, write};

fn partition_of(records: &Value) -> usize {
    records[0]["partition"].as_u64().expect("a record") as usize
}

#[test]
fn receipts_and_streams_outlast_a_node() {
    let (mut site, _) = Site::start(3, &["share.coordinator.write.timeout.ms=60000"]);
    let mut webs: Vec<_> = site.cluster.nodes().iter().map(|node| node.web()).collect();
    site.weir("queue create jobs -p 3 -r 3");
    for (partition, web) in (0..).zip(&webs) {
        until_status(200, || web.get("/topics/jobs"));
        write(web, "jobs", partition, [0]);
    }
    // The node that gives the receipts will die. It is the one after the group's coordinator.
    let (before, coordinator) = (site.partitions("jobs"), site.partitions("__consumer_offsets")[0].leader);
    let doomed = coordinator.rem_euclid(3) as usize;
    webs.rotate_left(doomed);
    let mut held = BTreeMap::new();
    while held.len() < 3 {
        let records = receive(&webs[0], 1);
        held.insert(partition_of(&records), records);
    }
    let mut events = Events::open(&webs[2], "/topics/jobs/events");
    site.cluster.node(doomed).kill().unwrap();
    for partition in 0..3 {
        write(&webs[1], "jobs", partition, [1]);
        assert_eq!(events.data()["partition"], partition);
    }
    assert_eq!(events.last_id, "0:2,1:2,2:2");

    // Only a change of its leader ends a lock. A loaded machine may cause more of those than the kill.
    held.retain(|_, records| acknowledge(&webs[2], "accept", records).unwrap().status != 200);
    for &partition in held.keys() {
        until("the leader has changed", || {
            site.partitions("jobs")[partition].leader_epoch > before[partition].leader_epoch
        });
    }
    for _ in 0..3 {
        let records = receive(&webs[1], 1);
        assert!(records[0]["value"] == 1 || held.contains_key(&partition_of(&records)), "accepted before: {records}");
    }
}
