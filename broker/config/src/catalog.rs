//! The broker's configuration tables as the controller's [`ConfigCatalog`], by which the controller validates settings.

use std::sync::Arc;

use weir_controller::decide::{ApiError, ConfigCatalog};
use weir_controller::image::{ConfigResource, MetadataImage, ResourceConfigs};
use weir_controller::record::ConfigResourceType;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use super::broker_keys::{STORE_KEYS, broker_key};
use super::bucket::rules;
use super::cleaner::cleaner_config;
use super::client_metrics_keys::{self, client_metrics_key};
use super::connection_limits::{LISTENER_LIMIT_KEYS, MAX_PER_IP_KEY, OVERRIDES_KEY, connection_limits, overrides};
use super::definition::{ConfigError, Definition, Update};
use super::effective::Layers;
use super::group_keys::{self, group_key};
use super::serverless::checked_policy;
use super::settings::{Settings, listener_key, nearest};
use super::topic_keys::topic_key;
use crate::in_metadata::{layers, min_insync_replicas};

/// The configuration tables, with this node's start settings as defaults.
#[derive(Clone, Debug)]
pub struct Catalog {
    settings: Settings,
    check: Check,
}

/// A further check of a broker setting that changes, by its key and its new value.
type Check = fn(&str, &str) -> Result<(), ConfigError>;

impl Catalog {
    /// A catalog with `settings` as defaults.
    pub fn new(settings: Settings) -> Self {
        Self { settings, check: |_, _| Ok(()) }
    }

    /// Adds a check that the tables cannot make.
    pub fn checking(self, check: Check) -> Self {
        Self { check, ..self }
    }

    /// Validates the connection limits together, as at a node's start: some combinations would shut every client out.
    fn validate_connection_limits(
        &self,
        configs: &ResourceConfigs,
        existing: &ResourceConfigs,
    ) -> Result<(), ApiError> {
        if [MAX_PER_IP_KEY, OVERRIDES_KEY].iter().all(|key| configs.get(key.name()) == existing.get(key.name())) {
            return Ok(());
        }
        let layers = Layers { cluster: configs, ..Layers::of_settings(&self.settings) };
        connection_limits(layers, |_| Vec::new()).map(drop).map_err(invalid_request)
    }

    /// Validates settings that are read together, as at a node's start.
    fn validate_together<T>(
        &self,
        read: fn(Layers<'_>) -> Result<T, ConfigError>,
        (configs, existing): (&ResourceConfigs, &ResourceConfigs),
    ) -> Result<(), ApiError> {
        let read = |cluster| read(Layers { cluster, ..Layers::of_settings(&self.settings) });
        // If the current settings are invalid already, that is no reason to refuse another one.
        if read(existing).is_err() { Ok(()) } else { read(configs).map(drop).map_err(invalid_request) }
    }
}

impl ConfigCatalog for Catalog {
    fn validate(
        &self,
        resource: &ConfigResource,
        configs: &ResourceConfigs,
        existing: &ResourceConfigs,
    ) -> Result<(), ApiError> {
        match resource.resource_type {
            ConfigResourceType::Topic => validate_topic(configs, &self.settings),
            ConfigResourceType::Broker => {
                validate_broker(resource, configs, existing)?;
                for (key, value) in configs.iter().filter(|(key, value)| existing.get(*key) != Some(value)) {
                    (self.check)(key, value).map_err(invalid_request)?;
                }
                // A broker checks its own settings, because it knows the static ones.
                if !resource.name.is_empty() {
                    return Ok(());
                }
                self.validate_connection_limits(configs, existing)?;
                self.validate_together(cleaner_config, (configs, existing))?;
                self.validate_together(checked_policy, (configs, existing))
            }
            ConfigResourceType::Group => group_keys::validate(configs, &self.settings),
            ConfigResourceType::ClientMetrics => client_metrics_keys::validate(&resource.name, configs),
            ConfigResourceType::BrokerLogger => {
                Err(invalid_request("The levels of loggers are set by WEIR_LOG when a broker starts."))
            }
        }
    }

    fn validate_in(
        &self,
        image: &MetadataImage,
        resource: &ConfigResource,
        configs: &ResourceConfigs,
    ) -> Result<(), ApiError> {
        let now = layers(BrokerId::NONE, &self.settings, image);
        match resource.resource_type {
            ConfigResourceType::Topic => rules::check_topic(image, now, &resource.name, configs)
                .and_then(|()| super::relay::check_topic(image, now, &resource.name, configs))
                .map_err(invalid),
            ConfigResourceType::Broker => {
                let (before, after) = match resource.name.parse() {
                    Ok(id) => (layers(BrokerId(id), &self.settings, image), Layers { broker: configs, ..now }),
                    Err(_) => (now, Layers { cluster: configs, ..now }),
                };
                rules::check_changed_defaults(image, before, after)
                    .and_then(|()| super::relay::check_default(image, before, after))
                    .map_err(invalid_request)
            }
            ConfigResourceType::Group | ConfigResourceType::ClientMetrics | ConfigResourceType::BrokerLogger => Ok(()),
        }
    }

    fn implied(&self, image: &MetadataImage, topic: &str, configs: &ResourceConfigs) -> Option<(Arc<str>, Arc<str>)> {
        rules::implied_tiering(image, layers(BrokerId::NONE, &self.settings, image), topic, configs)
    }

    fn initial(&self, image: &MetadataImage, topic: &str) -> Option<(Arc<str>, Arc<str>)> {
        super::relay::initial_path(layers(BrokerId::NONE, &self.settings, image), topic)
    }

    fn is_list(&self, resource_type: ConfigResourceType, key: &str) -> bool {
        definition(resource_type, key).is_some_and(Definition::is_list)
    }

    fn default_value(&self, resource_type: ConfigResourceType, key: &str) -> Option<String> {
        let unset = ResourceConfigs::new();
        let layers = Layers { broker: &unset, cluster: &unset, settings: &self.settings };
        match resource_type {
            ConfigResourceType::Topic => {
                let key = topic_key(key)?;
                Some(key.definition.canonical(&layers.topic_text(&unset, key)?).into_owned())
            }
            ConfigResourceType::Broker => layers.broker_value(broker_key(key)?).value,
            ConfigResourceType::Group => layers.group_value(&unset, group_key(key)?).value,
            ConfigResourceType::ClientMetrics => client_metrics_key(key)?.default.map(str::to_owned),
            ConfigResourceType::BrokerLogger => None,
        }
    }

    /// The value that applies to every broker.
    fn min_insync_replicas(&self, image: &MetadataImage, topic: &str) -> usize {
        min_insync_replicas(BrokerId::NONE, &self.settings, image, topic)
    }
}

fn definition(resource_type: ConfigResourceType, key: &str) -> Option<&'static Definition> {
    match resource_type {
        ConfigResourceType::Topic => topic_key(key).map(|key| &key.definition),
        ConfigResourceType::Broker => broker_key(key).or_else(|| listener_key(key)),
        // Kafka does not append to lists of these resources.
        ConfigResourceType::Group | ConfigResourceType::ClientMetrics | ConfigResourceType::BrokerLogger => None,
    }
}

fn invalid(message: impl ToString) -> ApiError {
    ApiError::new(ErrorCode::InvalidConfig, message.to_string())
}

fn invalid_request(message: impl ToString) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message.to_string())
}

fn validate_topic(configs: &ResourceConfigs, settings: &Settings) -> Result<(), ApiError> {
    for (name, value) in configs {
        let key = topic_key(name).ok_or_else(|| invalid(format!("Unknown topic config name: {name}")))?;
        key.definition.check(value).map_err(invalid)?;
    }
    let layers = Layers::of_settings(settings);
    let number = |name: &str| layers.topic_text(configs, topic_key(name)?)?.parse::<i64>().ok();
    if let (Some(min), Some(max)) = (number("min.compaction.lag.ms"), number("max.compaction.lag.ms"))
        && min > max
    {
        return Err(invalid(format!(
            "conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})"
        )));
    }
    Ok(())
}

/// Only changed keys are checked for being dynamic: the others were accepted before. As in Kafka, every error has the
/// code INVALID_REQUEST (KAFKA-13609).
fn validate_broker(
    resource: &ConfigResource,
    configs: &ResourceConfigs,
    existing: &ResourceConfigs,
) -> Result<(), ApiError> {
    for (name, value) in configs.iter().filter(|(name, value)| existing.get(*name) != Some(value)) {
        let (definition, is_of_listener) = match (broker_key(name), listener_key(name)) {
            (Some(definition), _) => (definition, false),
            (None, Some(definition)) => (definition, true),
            (None, None) => {
                let meant = nearest(name).map_or(String::new(), |nearest| format!("; did you mean {nearest}?"));
                return Err(invalid_request(format!("Unknown broker config name: {name}{meant}")));
            }
        };
        match definition.update {
            Update::ReadOnly => {
                return Err(invalid_request(format!("Cannot update these configs dynamically: [{name}]")));
            }
            Update::PerBroker if !is_of_listener && STORE_KEYS.contains(&&**name) => {
                let message =
                    "These security configs can be dynamically updated only per-listener using the listener prefix";
                return Err(invalid_request(format!("{message}: [{name}]")));
            }
            Update::PerBroker if resource.name.is_empty() => {
                let message = "Cannot update these configs at default cluster level, broker id must be specified";
                return Err(invalid_request(format!("{message}: [{name}]")));
            }
            // Only a start reads them, and a JAAS line would leave its passwords in the metadata.
            Update::PerBroker if definition.is_read_only_at_start() => {
                return Err(invalid_request(format!("Cannot update these configs of a listener that runs: [{name}]")));
            }
            Update::ClusterWide if name.starts_with(super::balancer::PREFIX) && !resource.name.is_empty() => {
                return Err(invalid_request(format!("Set {name} for all brokers, not for one")));
            }
            Update::PerBroker | Update::ClusterWide => {}
        }
        definition.check(value).map_err(invalid_request)?;
        if is_of_listener && LISTENER_LIMIT_KEYS.contains(&definition.name) && value.trim().parse() == Ok(0) {
            return Err(invalid_request(format!(
                "No client could connect to that listener: {name} must be at least 1"
            )));
        }
        if definition.name == OVERRIDES_KEY.name() {
            overrides(value).map_err(invalid_request)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_controller::record::{MetadataRecord, PartitionRecord, TopicRecord};
    use weir_protocol::ids::PartitionIndex;

    use super::*;

    fn configs(pairs: &[(&str, &str)]) -> ResourceConfigs {
        pairs.iter().map(|(k, v)| ((*k).into(), (*v).into())).collect()
    }

    #[track_caller]
    fn refused(resource: ConfigResource, pairs: &[(&str, &str)], code: ErrorCode, words: &str) {
        let catalog = Catalog::new(Settings::default());
        let error = catalog.validate(&resource, &configs(pairs), &configs(&[])).unwrap_err();
        assert_eq!(error.code, code);
        assert!(error.message.as_ref().is_some_and(|message| message.contains(words)), "{error}");
    }

    #[test]
    fn a_topic_takes_only_topic_keys_and_values_in_range() {
        let topic = || ConfigResource::topic("t");
        refused(topic(), &[("log.dirs", "x")], ErrorCode::InvalidConfig, "Unknown topic config name");
        refused(topic(), &[("segment.bytes", "1")], ErrorCode::InvalidConfig, "at least 1048576");
        let lags = [("min.compaction.lag.ms", "2"), ("max.compaction.lag.ms", "1")];
        refused(topic(), &lags, ErrorCode::InvalidConfig, "conflict");
        let settings = ["log.cleaner.max.compaction.lag.ms=5".to_owned()];
        let (settings, _) = Settings::load(None, std::iter::empty(), &settings).expect("valid settings");
        let inherited =
            Catalog::new(settings).validate(&topic(), &configs(&[("min.compaction.lag.ms", "6")]), &configs(&[]));
        assert!(inherited.is_err(), "the broker's own maximum is smaller");
    }

    #[test]
    fn a_log_cleaner_without_enough_memory_for_its_threads_is_refused() {
        let threads = [("log.cleaner.threads", "129")];
        refused(ConfigResource::default_broker(), &threads, ErrorCode::InvalidRequest, "at least 1 MiB");
    }

    #[test]
    fn a_broker_key_that_is_read_at_start_does_not_change_while_it_runs() {
        let dirs = [("log.dirs", "/x")];
        refused(ConfigResource::default_broker(), &dirs, ErrorCode::InvalidRequest, "dynamically");
    }

    #[test]
    fn a_wrong_value_of_a_broker_is_an_invalid_request() {
        let messages = [("log.flush.interval.messages", "zero")];
        refused(ConfigResource::default_broker(), &messages, ErrorCode::InvalidRequest, "Not a number of type LONG");
        let unknown = [("log.retenton.ms", "1")];
        refused(
            ConfigResource::default_broker(),
            &unknown,
            ErrorCode::InvalidRequest,
            "did you mean log.retention.ms?",
        );
    }

    #[test]
    fn limits_that_would_shut_every_client_out_are_refused() {
        let none = ("max.connections.per.ip", "0");
        refused(ConfigResource::default_broker(), &[none], ErrorCode::InvalidRequest, "No client could connect");
        let some = configs(&[none, (&OVERRIDES_KEY, "10.0.0.1:5")]);
        let catalog = Catalog::new(Settings::default());
        catalog.validate(&ConfigResource::default_broker(), &some, &configs(&[])).unwrap();
        let left = catalog.validate(&ConfigResource::default_broker(), &configs(&[none]), &some);
        assert!(left.is_err(), "the exceptions go, and nobody may connect");
    }

    #[test]
    fn certificates_are_set_for_one_listener_of_one_broker() {
        let broker = || ConfigResource::broker(weir_protocol::ids::BrokerId(1));
        let store = [("ssl.keystore.location", "/a.pem")];
        refused(broker(), &store, ErrorCode::InvalidRequest, "only per-listener");
        let of_listener = [("listener.name.external.ssl.keystore.location", "/a.pem")];
        refused(
            ConfigResource::default_broker(),
            &of_listener,
            ErrorCode::InvalidRequest,
            "broker id must be specified",
        );
        let catalog = Catalog::new(Settings::default());
        catalog.validate(&broker(), &configs(&of_listener), &configs(&[])).unwrap();
    }

    /// An image with one topic. Each partition has the replicas of the first list; a reassignment adds those of the
    /// second and removes those of the third.
    fn topic_of(partitions: &[(&[i32], &[i32], &[i32])]) -> MetadataImage {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect::<Vec<_>>();
        let topic_id = Uuid::from_u128(500);
        let mut image = MetadataImage::default();
        let mut apply = |record: MetadataRecord| image.apply(&record).expect("a record that fits");
        apply(TopicRecord { name: "topic".into(), topic_id }.into());
        for (index, (replicas, adding, removing)) in (0..).map(PartitionIndex).zip(partitions) {
            let record = PartitionRecord {
                removing_replicas: ids(removing),
                adding_replicas: ids(adding),
                ..PartitionRecord::new(topic_id, index, ids(replicas))
            };
            apply(record.into());
        }
        image
    }

    #[test]
    fn a_minimum_that_was_not_set_is_less_than_the_replicas_that_each_partition_had_before_a_move() {
        let min_isr = |settings: &[&str], partitions: &[(&[i32], &[i32], &[i32])]| {
            let settings = settings.iter().map(|pair| (*pair).to_owned()).collect::<Vec<_>>();
            let (settings, _) = Settings::load(None, std::iter::empty(), &settings).expect("valid settings");
            Catalog::new(settings).min_insync_replicas(&topic_of(partitions), "topic")
        };
        let derived = |partitions: &[(&[i32], &[i32], &[i32])]| min_isr(&["default.replication.factor=3"], partitions);
        assert_eq!(derived(&[(&[1, 2, 3], &[], &[]), (&[1, 2, 3], &[], &[])]), 2);
        assert_eq!(
            derived(&[(&[1, 3, 2], &[3], &[]), (&[1, 2], &[], &[])]),
            1,
            "one of two partitions of two replicas moves"
        );
        assert_eq!(
            derived(&[(&[1, 2, 3], &[], &[]), (&[1, 2, 3], &[2, 3], &[])]),
            1,
            "one of two has got its second and third"
        );
        assert_eq!(derived(&[(&[2, 3, 1], &[], &[1])]), 1, "a move that took the place of another leaves two");
        let set = ["default.replication.factor=3", "min.insync.replicas=2"];
        assert_eq!(min_isr(&set, &[(&[1, 2], &[], &[])]), 2);
    }
}
