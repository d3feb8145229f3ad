//! An operator's throttle of all replicas of a topic. The throttle of a move uses the same keys, and so replaces it.

use weir_admin::failure::Failed;
use weir_admin::moves::throttle;
use weir_admin::setting::{Setting, Source, settings};
use weir_client::{Admin, ConfigChange, ConfigResource};
use weir_controller::balance::PlannedMove;
use weir_controller::moves::{RATE_CONFIGS, REPLICAS_CONFIGS, ThrottledResource};

/// The settings to put back after the moves.
#[derive(Default)]
pub(super) struct LastingThrottle(Vec<(ConfigResource, Vec<(String, ConfigChange)>)>);

impl LastingThrottle {
    pub(super) async fn find(admin: &Admin, moves: &[PlannedMove]) -> Result<Self, Failed> {
        let mut found = Vec::new();
        for throttled in throttle::find_set(admin).await?.resources() {
            let resource = match throttled {
                ThrottledResource::Broker(id) => ConfigResource::Broker(id),
                ThrottledResource::Topic(name) => ConfigResource::Topic(name.to_string()),
            };
            let lasting = settings(admin, &resource).await?.into_iter().filter(is_lasting);
            let values = Vec::from_iter(lasting.filter_map(|it| Some((it.name, ConfigChange::Set(it.value?)))));
            found.extend((!values.is_empty()).then_some((resource, values)));
        }
        // Without such a topic, the rates are those of other moves.
        let has_topic = found.iter().any(|(resource, _)| matches!(resource, ConfigResource::Topic(_)));
        found.retain(|(resource, _)| match resource {
            ConfigResource::Topic(name) => moves.iter().any(|it| *it.partition.topic == **name),
            _ => has_topic,
        });
        Ok(Self(found))
    }

    /// Returns the failures.
    pub(super) async fn restore(&self, admin: &Admin) -> Vec<Failed> {
        let mut failures = Vec::new();
        for (resource, values) in &self.0 {
            let answer = admin.alter_configs(resource, values, false).await;
            failures
                .extend(answer.err().map(|error| Failed::new(format!("restore the throttle of {resource}"), error)));
        }
        failures
    }
}

fn is_lasting(setting: &Setting) -> bool {
    match setting.source {
        Source::Topic => REPLICAS_CONFIGS.contains(&&*setting.name) && setting.value.as_deref() == Some("*"),
        Source::Broker => RATE_CONFIGS.contains(&&*setting.name),
        _ => false,
    }
}
