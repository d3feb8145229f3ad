//! Lets a broker with a bucket wait for `weir.bucket.version`, which the cluster finalizes only after the registration of
//! the first such broker. So a topic can be created as tiered as soon as the broker is up.

use std::time::{Duration, Instant};

use weir_broker::process::StartInterrupt;
use weir_config::{BrokerConfig, key};
use weir_controller::decide::{FeatureUpdate, FeatureUpdateType, check_brokers, is_held};
use weir_controller::image::{BUCKET_VERSION_FEATURE, BUCKET_VERSION_WITH_HISTORY};
use weir_quorum::Controller;

/// The feature also waits for every voter, and one may be unavailable.
const MAX_WAIT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Returns at once if the metadata show that the feature will not come.
pub(super) fn wait(config: &BrokerConfig, controller: &Controller, interrupt: &StartInterrupt) {
    if config.bucket.is_none() || !config.settings.flag(key!("auto.finalize.features.enable")) {
        return;
    }
    let update = FeatureUpdate {
        name: BUCKET_VERSION_FEATURE.into(),
        level: BUCKET_VERSION_WITH_HISTORY,
        update_type: FeatureUpdateType::Upgrade,
    };
    let is_coming = || {
        let image = controller.image();
        image.feature_level(&update.name) < update.level
            && !is_held(&image, &update.name)
            && check_brokers(&image, &update).is_ok()
    };
    let deadline = Instant::now() + MAX_WAIT;
    while is_coming() && Instant::now() < deadline && !interrupt.is_interrupted() {
        std::thread::sleep(POLL_INTERVAL);
    }
}
