//! Runs a suite with `replication.path=bucket`. `WEIR_TESTS_RELAY=on` gives its topics that key, and `random` switches it
//! back and forth. Without the variable nothing here has an effect.

use std::collections::HashSet;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use std::{env, io};

use kafka_protocol::messages::MetadataRequest;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use uuid::Uuid;

use crate::cluster::{Cluster, Node};
use crate::verdict::Verdict;
use crate::wire::{METADATA_WITH_IDS, Wire};

/// Settings under which even the smallest write goes through the bucket, and soon.
pub const SETTINGS: [&str; 2] = ["bucket.relay.min.bytes=0", "bucket.relay.interval.ms=20"];
const VARIABLE: &str = "WEIR_TESTS_RELAY";
const HOPS: [&str; 2] = ["follower", "producer"];
const SWITCH_PAUSE: Duration = Duration::from_millis(100);
/// The chance that a topic's path is drawn again after a pause.
const REDRAW_CHANCE: f64 = 0.05;
const SCRAPE_PAUSE: Duration = Duration::from_secs(1);
const ANSWER_PATIENCE: Duration = Duration::from_secs(1);

/// Whether this run uses the relay.
pub fn is_on() -> bool {
    env::var_os(VARIABLE).is_some()
}

/// The settings of nodes below `dir`. The bucket is the one that tiering uses.
pub fn settings(dir: &Path) -> Vec<String> {
    let bucket = format!("bucket.url={}", dir.join("bucket").display());
    SETTINGS.into_iter().map(str::to_owned).chain([bucket]).filter(|_| is_on()).collect()
}

/// The `client.id` of one of many producers: each zone in turn, and then none.
pub(crate) fn next_client_id() -> Option<&'static str> {
    const IDS: [&str; 3] = ["zone=zone-1", "zone=zone-2", "zone=zone-3"];
    static TURN: AtomicUsize = AtomicUsize::new(0);
    IDS.get(TURN.fetch_add(1, Ordering::Relaxed) % (IDS.len() + 1)).copied().filter(|_| is_on())
}

/// Sets the key of a cluster's present and future topics, and counts the bytes that go through the bucket.
#[derive(Debug)]
pub struct Switcher {
    /// The threads end when this is dropped.
    alive: Arc<()>,
    switches: JoinHandle<usize>,
    bytes: JoinHandle<[f64; 2]>,
}

impl Switcher {
    /// Begins if this run uses the relay. Topics whose names contain one of `spared` keep their settings.
    pub fn begin(cluster: &Cluster, seed: u64, spared: &'static [&'static str]) -> Option<Switcher> {
        let is_random = env::var(VARIABLE).ok()? == "random";
        let topics = Topics { is_random, spared, random: StdRng::seed_from_u64(seed), known: HashSet::new(), count: 0 };
        let nodes: Vec<Node> = cluster.nodes().iter().map(|node| Node::new(node.options().clone())).collect();
        let bootstrap = cluster.bootstrap();
        let alive = Arc::new(());
        let [switching, counting] = [&alive; 2].map(Arc::downgrade);
        let switches = thread::spawn(move || topics.follow(&bootstrap, &switching));
        Some(Switcher { alive, switches, bytes: thread::spawn(move || count_bytes(&nodes, &counting)) })
    }

    /// Leaves each topic as it is, and checks that the relay has worked.
    pub fn end(self, verdict: &mut Verdict) {
        drop(self.alive);
        let suite = verdict.suite();
        println!("{suite}: replication.path was set {} times", self.switches.join().unwrap_or_default());
        for (hop, bytes) in HOPS.into_iter().zip(self.bytes.join().unwrap_or_default()) {
            println!("{suite}: {bytes} bytes of {hop}s went through the bucket");
            verdict.holds("records go through the bucket", bytes > 0.0, || format!("none of a {hop} did"));
        }
    }
}

struct Topics {
    is_random: bool,
    spared: &'static [&'static str],
    random: StdRng,
    known: HashSet<Uuid>,
    count: usize,
}

impl Topics {
    fn follow(mut self, bootstrap: &str, alive: &Weak<()>) -> usize {
        for address in bootstrap.split(',').cycle().take_while(|_| alive.strong_count() > 0) {
            // The node may be down. The next one is tried soon.
            let _ = self.switch_at(address);
            thread::sleep(SWITCH_PAUSE);
        }
        self.count
    }

    fn switch_at(&mut self, address: &str) -> io::Result<()> {
        let mut wire = Wire::connect_within(address, ANSWER_PATIENCE)?;
        for topic in wire.call(&MetadataRequest::default().with_topics(None), METADATA_WITH_IDS)?.topics {
            let Some(name) = topic.name.as_ref().map(|name| name.as_str()) else { continue };
            let is_new = !self.known.contains(&topic.topic_id);
            let is_due = is_new || (self.is_random && self.random.random_bool(REDRAW_CHANCE));
            if !is_due || name.starts_with('_') || self.spared.iter().any(|part| name.contains(*part)) {
                continue;
            }
            let path = if is_new || self.random.random_bool(0.6) { "bucket" } else { "direct" };
            wire.set_topic_config(name, "replication.path", path)?;
            self.known.insert(topic.topic_id);
            self.count += 1;
        }
        Ok(())
    }
}

/// Sums the growth of the counters of each hop. They begin at zero after a restart.
fn count_bytes(nodes: &[Node], alive: &Weak<()>) -> [f64; 2] {
    let mut sums = [0.0; 2];
    let mut previous = vec![[0.0_f64; 2]; nodes.len()];
    while alive.strong_count() > 0 {
        thread::sleep(SCRAPE_PAUSE);
        for (node, previous) in nodes.iter().zip(&mut previous) {
            for (index, hop) in HOPS.iter().enumerate() {
                let Ok(bytes) = node.metric(&format!("weir_relay_bytes_total{{hop=\"{hop}\"}}")) else { continue };
                sums[index] += if bytes < previous[index] { bytes } else { bytes - previous[index] };
                previous[index] = bytes;
            }
        }
    }
    sums
}
