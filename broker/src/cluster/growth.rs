//! In serverless mode, the growth of the cluster for a new topic with more replicas than there are brokers.
//!
//! The broker that was asked for the topic puts the number into its reports of load. Nothing is stored: once the topic
//! exists, its replicas keep their brokers.

use std::time::{Duration, Instant};

use weir_config::in_metadata::layers;
use weir_config::serverless;
use weir_controller::autoscale::Fleet;
use weir_controller::decide::NewTopic;
use weir_controller::image::MetadataImage;
use weir_protocol::ids::{BrokerId, Offset};

use super::administration::Administration;

/// The brokers that a new topic lacks.
#[derive(Clone, Copy, Debug)]
pub struct Shortfall {
    /// The topic's replicas.
    pub replicas: usize,
    /// The most brokers that the cluster may have.
    pub ceiling: usize,
}

impl Shortfall {
    /// Whether the cluster may grow far enough.
    pub fn can_be_met(self) -> bool {
        self.replicas <= self.ceiling
    }
}

impl Administration {
    /// The shortfall of a new topic, if it has one and this node is a broker in serverless mode.
    pub fn shortfall(&self, topic: &NewTopic) -> Option<Shortfall> {
        if !self.settings.flag(serverless::ENABLE) || self.reconfigurer.is_none() || !topic.assignments.is_empty() {
            return None;
        }
        let replicas = match topic.replication_factor {
            // Unless it is set, the default follows the number of brokers.
            -1 => self.settings.set("default.replication.factor")?.trim().parse().ok()?,
            asked => usize::try_from(asked).ok()?,
        };
        let image = self.image();
        let ceiling = || serverless::policy(layers(BrokerId::NONE, &self.settings, &image), false).ceiling;
        (replicas > takers(&image)).then(|| Shortfall { replicas, ceiling: ceiling() })
    }

    /// Asks the cluster to grow to so many brokers.
    pub fn ask_for_brokers(&self, brokers: usize) {
        self.controller_client.exchange().want_replicas(brokers, Instant::now());
    }

    /// Waits until so many brokers take replicas, or for `patience`.
    pub async fn wait_for_brokers(&self, brokers: usize, patience: Duration) {
        let grown = async {
            loop {
                let image = self.image();
                let next = Offset(image.applied().map_or(0, |applied| applied.offset.get() + 1));
                if takers(&image) >= brokers || self.controller.until_applied(next).await.is_err() {
                    return;
                }
            }
        };
        let _ = tokio::time::timeout(patience, grown).await;
    }
}

/// The number of brokers in service that take new replicas.
fn takers(image: &MetadataImage) -> usize {
    let fleet = Fleet::of(image);
    image.brokers().filter(|it| it.is_active() && !it.is_cordoned() && !fleet.is_departing(it.id)).count()
}
