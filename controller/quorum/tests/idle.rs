//! A single voter without work never wakes up, whether or not its configuration allows peers.

use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_quorum::{Controller, MetadataPublisher};

use crate::cluster::Cluster;
use crate::peers::Quorum;

/// Duration of one watch of an idle controller. A tick of a quorum with peers takes an eighth of it.
const WATCHED: Duration = Duration::from_millis(400);

/// Reports the kernel thread that publishes, as its folder in `/proc`.
struct Whereabouts(mpsc::Sender<PathBuf>);

impl MetadataPublisher for Whereabouts {
    fn on_delta(&self, _: &MetadataDelta, _: &Arc<MetadataImage>) {
        let thread = fs::read_link("/proc/thread-self").unwrap();
        // The receiver may be gone: the test only needs the first messages.
        drop(self.0.send(PathBuf::from("/proc").join(thread)));
    }
}

/// Number of watches. The quietest one counts, because openraft's own bookkeeping may follow the last change.
const WATCHES: usize = 5;

/// Smallest number of times that the controller's thread woke during one watch. `act` makes it publish something first.
fn wakes_while_idle(controller: &Controller, act: impl FnOnce()) -> u64 {
    let (found, whereabouts) = mpsc::channel();
    controller.subscribe(Box::new(Whereabouts(found)));
    let own = whereabouts.recv().unwrap();
    act();
    let thread = whereabouts.recv().unwrap();
    assert_ne!(thread, own);
    let switches = || {
        let status = fs::read_to_string(thread.join("status")).unwrap();
        let count = status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:")).unwrap();
        count.trim().parse::<u64>().unwrap()
    };
    let mut watches = (0..WATCHES).map(|_| {
        let before = switches();
        std::thread::sleep(WATCHED);
        switches() - before
    });
    // Work that recurs within the time of one watch would show in each of them.
    let first = watches.next().unwrap_or_default();
    watches.fold(first, |least, wakes| least.min(wakes))
}

#[test]
fn a_quorum_of_one_wakes_for_nothing() {
    let cluster = Cluster::new();
    let wakes = wakes_while_idle(&cluster.controller, || cluster.create("a"));
    assert_eq!(wakes, 0);
}

#[test]
fn a_voter_that_could_have_peers_and_has_none_wakes_for_nothing() {
    let mut quorum = Quorum::of(1);
    quorum.start_all();
    quorum.register_broker();
    let wakes = wakes_while_idle(quorum.node(1).controller(), || {
        quorum.create("a");
    });
    assert_eq!(wakes, 0);
}

#[test]
fn a_feature_costs_no_wake_while_it_waits_for_a_broker_nor_once_it_is_finalized() {
    let mut quorum = Quorum::running(1);
    quorum.register_broker();
    quorum.upgrade(1);
    let wakes_after = |topic| wakes_while_idle(quorum.node(1).controller(), || _ = quorum.create(topic));
    assert_eq!((wakes_after("a"), quorum.group_version(1)), (0, 0));
    quorum.register_broker_with_groups();
    quorum.wait_for_group_version(1);
    assert_eq!(wakes_after("b"), 0);
}
