//! Waits until the brokers show a change of settings. IncrementalAlterConfigs is answered once the controller has committed
//! the change, and each broker applies it a moment later. The next command of a script would see the former values.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use weir_client::{Client, ConfigChange, ConfigResource};
use weir_controller::record::ConfigResourceType;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::DescribeConfigsRequest;
use weir_protocol::messages::describe_configs_request::DescribeConfigsResource;

use super::Setting;

/// Longest wait. The change is made either way.
const APPLIED_WITHIN: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(20);

/// Waits until each reachable broker shows the accepted `changes` of `resource`, but not for long.
pub async fn until_applied(client: &Client, resource: &ConfigResource, changes: &[(String, ConfigChange)]) {
    let brokers: Vec<BrokerId> = match resource {
        ConfigResource::Broker(id) => vec![*id],
        _ => client.metadata().brokers.keys().copied().collect(),
    };
    let waits = brokers.into_iter().map(|broker| async move {
        while settings_at(client, broker, resource).await.is_some_and(|it| !shows(&it, resource, changes)) {
            sleep(PAUSE).await;
        }
    });
    let _ = timeout(APPLIED_WITHIN, join_all(waits)).await;
}

/// The settings of `resource` as one broker knows them; `None` if it does not tell them.
async fn settings_at(client: &Client, broker: BrokerId, resource: &ConfigResource) -> Option<Vec<Setting>> {
    let (kind, name) = match resource {
        ConfigResource::Topic(name) => (ConfigResourceType::Topic, name.clone()),
        ConfigResource::Group(name) => (ConfigResourceType::Group, name.clone()),
        // A broker tells the settings of all brokers among its own.
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => (ConfigResourceType::Broker, broker.to_string()),
        ConfigResource::ClientMetrics(_) => return None,
    };
    let asked = DescribeConfigsResource::default()
        .with_resource_type(kind.code())
        .with_resource_name(name.into())
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default().with_resources(vec![asked]).with_include_synonyms(true);
    let response = client.ask_broker(broker, &request).await.ok()?;
    Some(response.results.first()?.configs.iter().map(Setting::from).collect())
}

/// Whether `settings` have all `changes`, as far as they can tell: an unknown setting is absent, and a secret has no value.
fn shows(settings: &[Setting], resource: &ConfigResource, changes: &[(String, ConfigChange)]) -> bool {
    changes.iter().all(|(name, change)| {
        let Some(setting) = settings.iter().find(|setting| setting.name == *name) else { return true };
        let own = setting.set_on(resource);
        let listed = elements(setting.value.as_deref().unwrap_or_default());
        match change {
            ConfigChange::Delete => own.is_none(),
            ConfigChange::Set(value) => {
                own.is_some_and(|own| own.value.as_deref().is_none_or(|shown| elements(shown) == elements(value)))
            }
            ConfigChange::Append(value) => elements(value).iter().all(|element| listed.contains(element)),
            ConfigChange::Subtract(value) => !elements(value).iter().any(|element| listed.contains(element)),
        }
    })
}

/// The elements of a list, or a single value, in one spelling. Brokers print numbers, booleans and lists in their own way.
fn elements(value: &str) -> Vec<String> {
    let spelled = |text: &str| text.parse::<f64>().map_or_else(|_| text.to_lowercase(), |number| number.to_string());
    value.split(',').map(str::trim).filter(|text| !text.is_empty()).map(spelled).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setting::{ConfigSource, Synonym};

    fn is_shown(source: ConfigSource, value: Option<&str>, change: ConfigChange) -> bool {
        let value = value.map(str::to_owned);
        let synonyms = vec![Synonym { name: "a".into(), value: value.clone(), source }];
        let setting = Setting { name: "a".into(), value, source, read_only: false, sensitive: false, synonyms };
        shows(&[setting], &ConfigResource::ClusterDefault, &[("a".to_owned(), change)])
    }

    #[test]
    fn a_change_is_applied_when_its_own_layer_shows_it_in_any_spelling() {
        let set = |value: &str| ConfigChange::Set(value.to_owned());
        assert!(is_shown(ConfigSource::Cluster, Some("0.5"), set("0.50")));
        assert!(is_shown(ConfigSource::Cluster, Some("compact,delete"), set("compact, delete")));
        assert!(is_shown(ConfigSource::Cluster, None, set("secret")));
        assert!(!is_shown(ConfigSource::Cluster, Some("1"), set("2")));
        assert!(!is_shown(ConfigSource::Default, Some("1"), set("1")));
        assert!(is_shown(ConfigSource::Default, Some("1"), ConfigChange::Delete));
        assert!(!is_shown(ConfigSource::Cluster, Some("1"), ConfigChange::Delete));
        assert!(is_shown(ConfigSource::Cluster, Some("x,y"), ConfigChange::Append("y".into())));
        assert!(!is_shown(ConfigSource::Cluster, Some("x,y"), ConfigChange::Subtract("y".into())));
        assert!(shows(&[], &ConfigResource::ClusterDefault, &[("unknown".to_owned(), set("1"))]));
    }
}
