//! The settings of the balancer. Only those of all brokers apply: one node's own would change with the active controller.

use weir_controller::balancer::Policy;
use weir_controller::image::MetadataImage;
use weir_protocol::ids::BrokerId;

use super::in_metadata::layers;
use super::{Settings, key, serverless};

/// The beginning of its keys.
pub(super) const PREFIX: &str = "balancer.";

const IF_NEW: &str = "if-new";

/// Whether a cluster that this node forms has `balancer.enable=if-new`.
pub fn is_on_if_new(settings: &Settings) -> bool {
    settings.text(key!("balancer.enable")) == IF_NEW
}

/// Whether the balancer is on. Serverless mode moves replicas without it.
pub fn is_on(settings: &Settings, image: &MetadataImage) -> bool {
    let value = layers(BrokerId::NONE, settings, image).text(key!("balancer.enable"));
    (value == "true" || value == IF_NEW && image.was_formed_with_balancer()) && !settings.flag(serverless::ENABLE)
}

/// Whether it is on, or has moves under way.
pub fn has_work(settings: &Settings, image: &MetadataImage) -> bool {
    is_on(settings, image) || !image.balancer_moves().is_empty()
}

/// The present settings.
pub fn policy(settings: &Settings, image: &MetadataImage) -> Policy {
    let layers = layers(BrokerId::NONE, settings, image);
    let number = |key| layers.text(key).parse::<i64>().unwrap_or(-1);
    Policy {
        is_on: is_on(settings, image),
        interval_ms: number(key!("balancer.interval.ms")),
        lost_after_ms: Some(number(key!("balancer.broker.lost.ms"))).filter(|ms| *ms >= 0),
        max_disk_percent: number(key!("balancer.disk.max.percent")).unsigned_abs(),
        move_bytes_per_s: number(key!("balancer.move.bytes.per.second")).unsigned_abs(),
    }
}
