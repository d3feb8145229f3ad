//! The parts of a node that every administration API uses: the metadata, the way to the active controller, and this
//! node's own configuration.
//!
//! A broker has one, and so has a node that is only a controller, which administration tools reach on its controller
//! listener (KIP-919). Decides nothing, and knows nothing of partitions: an API that needs more than this runs only on
//! a broker.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use weir_config::Settings;
use weir_config::effective::{Effective, NOTHING_SET};
use weir_config::in_metadata::{layers, stored_default_retention, topic_config};
use weir_controller::decide::{Request, Stamp};
use weir_controller::image::{ConfigResource, MetadataImage, ResourceConfigs};
use weir_controller::record::ConfigResourceType;
use weir_controller::zones::Zones;
use weir_private::undo::Actor;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_quorum::Controller;

use crate::cluster::client_address::ClientAddresses;
use crate::cluster::reconfigure::Reconfigurer;
use crate::metering::quota::Quotas;
use crate::metering::request_metrics::RequestMetrics;
use crate::peers::controller_client::ControllerClient;
use crate::process::expiry_clock::{ExpiryClock, Source};
use crate::process::troubles::Troubles;
use crate::security::Security;
use crate::security::tls::Certificates;

/// A node, as administration APIs see it.
pub struct Administration {
    pub id: BrokerId,
    pub settings: Settings,
    pub controller: Arc<Controller>,
    /// Sends changes of the metadata to the active controller.
    pub controller_client: Arc<ControllerClient>,
    /// Checks settings that only this node can check; `None` on a node that is only a controller.
    pub reconfigurer: Option<Arc<Reconfigurer>>,
    pub certificates: Arc<Certificates>,
    pub requests: RequestMetrics,
    pub quotas: Arc<Quotas>,
    pub client_addresses: ClientAddresses,
    pub security: Arc<Security>,
    pub troubles: Troubles,
    /// The time of the newest complete backup's cut; 0 if this node knows of none.
    pub newest_backup_ms: AtomicI64,
    pub clock: Arc<ExpiryClock>,
}

impl AsRef<Administration> for Administration {
    fn as_ref(&self) -> &Administration {
        self
    }
}

impl std::fmt::Debug for Administration {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Administration").field("id", &self.id).finish_non_exhaustive()
    }
}

impl Administration {
    /// `node.id`.
    pub fn id(&self) -> BrokerId {
        self.id
    }

    /// The current metadata.
    pub fn image(&self) -> Arc<MetadataImage> {
        self.controller.image()
    }

    /// The time of the newest complete backup's cut, in milliseconds.
    pub fn newest_backup(&self) -> Option<i64> {
        Some(self.newest_backup_ms.load(Ordering::Relaxed)).filter(|cut_ms| *cut_ms != 0)
    }

    /// The controller id that a broker's clients are given: this broker, if it is in service. Any broker takes a
    /// controller's requests, and this one is certainly reachable.
    pub fn controller_to_name(&self, image: &MetadataImage) -> i32 {
        if image.is_active(self.id) { self.id.get() } else { -1 }
    }

    /// Sends a change to the active controller.
    pub async fn submit<R: Request>(&self, request: R) -> Result<R::Answer, ErrorCode> {
        self.controller_client.change(request).await
    }

    /// The time by which data are removed.
    pub fn expiry_ms(&self) -> i64 {
        self.clock.expiry_ms(&self.image())
    }

    /// The time for which a change that is made now can be undone; 0 if it cannot.
    pub fn undo_ms(&self) -> i64 {
        let image = self.image();
        if image.has_undo() { stored_default_retention(self.id, &self.settings, &image).undo_ms } else { 0 }
    }

    /// The stamp of a change that is made now, if it can be undone.
    pub fn stamp(&self, by: Actor) -> Option<Stamp> {
        let undo_ms = self.undo_ms();
        // A wrong clock must make the change final neither at once nor never.
        let is_outvoted = self.clock.source() == Some(Source::Median) && self.clock.is_off();
        let trusted_ms = self.clock.trusted_ms();
        let at_ms = if is_outvoted { trusted_ms } else { now_ms().max(trusted_ms) };
        (undo_ms > 0).then(|| Stamp { by, at_ms, until_ms: at_ms.saturating_add(undo_ms) })
    }

    /// Each topic key that `is_wanted` with its layers, for one topic.
    pub fn topic_values(&self, image: &MetadataImage, topic: &str, is_wanted: impl Fn(&str) -> bool) -> Vec<Effective> {
        layers(self.id, &self.settings, image)
            .topic_values(image.topic_configs(topic).map_or(&NOTHING_SET, |set| set), is_wanted)
    }

    /// Every topic key with its layers, for a topic on which `set` is set.
    pub fn topic_values_with(&self, image: &MetadataImage, set: &ResourceConfigs) -> Vec<Effective> {
        layers(self.id, &self.settings, image).topic_values(set, |_| true)
    }

    /// Every key of this node with its layers.
    pub fn broker_values(&self, image: &MetadataImage) -> Vec<Effective> {
        layers(self.id, &self.settings, image).broker_values()
    }

    /// Every group key with its layers. A group need not exist to be configured.
    pub fn group_values(&self, image: &MetadataImage, group: &str) -> Vec<Effective> {
        let set = image.configs(&ConfigResource::new(ConfigResourceType::Group, group));
        layers(self.id, &self.settings, image).group_values(set.map_or(&NOTHING_SET, |set| set))
    }

    /// Logs a warning for each of these new topics that the loss of one zone would stop.
    pub fn warn_of_zones<'t>(&self, topics: impl IntoIterator<Item = &'t str>) {
        let image = self.image();
        let zones = Zones::of(&image);
        for name in topics {
            let Some(topic) = image.topic_by_name(name) else { continue };
            let required = topic_config(self.id, &self.settings, &image, name).min_insync_replicas;
            let risks = topic.partitions().filter_map(|(_, it)| zones.partition_risk(&image, it, required));
            if let Some(risk) = risks.max() {
                tracing::warn!(topic = name, "the topic does not survive the loss of one zone: {risk}");
            }
        }
    }
}
