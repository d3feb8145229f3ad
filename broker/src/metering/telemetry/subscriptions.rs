//! The subscriptions in the metadata, and the metrics that they ask of one client.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use regex::Regex;
use siphasher::sip::SipHasher13;
use uuid::Uuid;
use weir_config::client_metrics_keys::{MATCHED_BY, parse_pattern};
use weir_config::definition::list;
use weir_controller::image::{MetadataImage, ResourceConfigs};
use weir_controller::record::ConfigResourceType;
use weir_storage::identity::format_uuid;

/// The default of `interval.ms`. As in Kafka, no client gets a longer one.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(300);
/// The prefix that stands for all metrics.
const ALL: &str = "*";

/// A client, as the broker knows it.
pub(crate) struct Client {
    pub(crate) instance_id: Uuid,
    pub(crate) client_id: Option<String>,
    pub(crate) software_name: String,
    pub(crate) software_version: String,
    pub(crate) address: SocketAddr,
    /// The name of its principal.
    pub(crate) user: String,
}

impl Client {
    /// Its properties, in the order of [`MATCHED_BY`].
    fn properties(&self) -> [Option<String>; MATCHED_BY.len()] {
        [
            self.client_id.clone(),
            Some(format_uuid(&self.instance_id)),
            Some(self.software_name.clone()),
            Some(self.software_version.clone()),
            Some(self.address.ip().to_canonical().to_string()),
            Some(self.address.port().to_string()),
        ]
    }
}

/// The sum of the subscriptions that match a client.
#[derive(Debug)]
pub(crate) struct Wanted {
    /// Changes with the other two, and is the same on all brokers.
    pub(crate) subscription_id: i32,
    /// Prefixes of the names of metrics; empty if none is wanted.
    pub(crate) prefixes: BTreeSet<String>,
    pub(crate) interval: Duration,
}

impl Wanted {
    pub(super) fn includes(&self, metric: &str) -> bool {
        self.prefixes.iter().any(|prefix| prefix == ALL || metric.starts_with(prefix.as_str()))
    }
}

/// The subscriptions of the metadata that was last seen, with their patterns compiled.
#[derive(Default)]
pub(crate) struct Subscriptions(ArcSwap<Vec<Subscription>>);

struct Subscription {
    configs: Arc<ResourceConfigs>,
    /// `None` stands for a pattern that this release cannot read, and matches no client.
    patterns: Vec<Option<(usize, Regex)>>,
}

impl Subscriptions {
    /// The metrics that the subscriptions in `image` ask of `client`.
    pub(crate) fn wanted(&self, image: &MetadataImage, client: &Client) -> Wanted {
        let configured = || image.configured(ConfigResourceType::ClientMetrics).map(|(_, configs)| configs);
        let mut compiled = self.0.load_full();
        if !compiled.iter().map(|it| &it.configs).eq(configured()) {
            compiled = Arc::new(configured().map(Subscription::new).collect());
            self.0.store(compiled.clone());
        }
        let properties = client.properties();
        let (mut prefixes, mut interval) = (BTreeSet::new(), DEFAULT_INTERVAL);
        for Subscription { configs, .. } in compiled.iter().filter(|it| it.matches(&properties)) {
            prefixes.extend(items(configs, "metrics").map(str::to_owned));
            let own = configs.get("interval.ms").and_then(|ms| ms.trim().parse().ok()).map(Duration::from_millis);
            interval = interval.min(own.unwrap_or(DEFAULT_INTERVAL));
        }
        if prefixes.contains(ALL) {
            prefixes.retain(|prefix| prefix == ALL);
        }
        let mut hasher = SipHasher13::new();
        (client.instance_id, &prefixes, interval).hash(&mut hasher);
        Wanted { subscription_id: hasher.finish() as i32, prefixes, interval }
    }
}

impl Subscription {
    fn new(configs: &Arc<ResourceConfigs>) -> Self {
        Self { configs: configs.clone(), patterns: items(configs, "match").map(parse_pattern).collect() }
    }

    fn matches(&self, properties: &[Option<String>]) -> bool {
        let fits =
            |(place, pattern): &(usize, Regex)| properties[*place].as_ref().is_some_and(|it| pattern.is_match(it));
        self.patterns.iter().all(|pattern| pattern.as_ref().is_some_and(fits))
    }
}

fn items<'a>(configs: &'a ResourceConfigs, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    list(configs.get(key).map_or("", |value| value))
}
