//! The throttles that are set in a cluster, and which of them must outlast moves.
//!
//! The throttle of a move lists replicas as `partition:broker`. An operator's lasting throttle has `*` in the same keys of a
//! topic. Both use the same rates of the brokers.

use weir_client::{Admin, ClientError, ConfigResource};
use weir_controller::moves::{RATE_CONFIGS, REPLICAS_CONFIGS, Throttle, ThrottledResource};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use super::departure::serving_and_absent;
use crate::failure::Failed;

/// `config_source` of a config that is set on its broker at run time (Kafka: `DYNAMIC_BROKER_CONFIG`).
const BROKER_CONFIG_SOURCE: i8 = 2;
const ALL_REPLICAS: &str = "*";

/// Configs of throttles on topics and single brokers.
#[derive(Debug, Default)]
pub(super) struct SetThrottles {
    configs: Vec<(ThrottledResource, DescribeConfigsResourceResult)>,
    /// The brokers whose rates were read.
    known: Vec<BrokerId>,
    /// The brokers that are down, and whose rates the cluster does not tell.
    pub(super) unread: Vec<BrokerId>,
}

impl SetThrottles {
    pub(super) async fn find(admin: &Admin) -> Result<Self, Failed> {
        let failed = |error| Failed::new("look for throttles", error);
        let mut found = Self::of_topics(admin).await.map_err(failed)?;
        let (serving, absent) = serving_and_absent(admin).await;
        for id in serving {
            found.add_rates(admin, id).await.map_err(failed)?;
        }
        for id in absent {
            found.add_rates_of_absent(admin, id).await.map_err(failed)?;
        }
        Ok(found)
    }

    /// Leaves out what cannot be read. A broker that does not answer must not prevent moves, which may be meant to replace it.
    pub(super) async fn find_lasting(admin: &Admin) -> Self {
        let mut found = Self::of_topics(admin).await.unwrap_or_default().split().0;
        if !found.configs.is_empty() {
            let (serving, mut absent) = serving_and_absent(admin).await;
            for id in serving {
                absent.extend(found.add_rates(admin, id).await.is_err().then_some(id));
            }
            for id in absent {
                let _ = found.add_rates_of_absent(admin, id).await;
            }
        }
        found
    }

    async fn of_topics(admin: &Admin) -> Result<Self, ClientError> {
        let topics = admin.list_topics().await?;
        let names: Vec<&str> = topics.keys().map(|name| &**name).collect();
        let mut found = Vec::new();
        for (topic, configs) in admin.values_set_on_topics(&names, &REPLICAS_CONFIGS).await? {
            found.extend(configs.into_iter().map(|it| (ThrottledResource::Topic(topic.as_str().into()), it)));
        }
        Ok(Self { configs: found, ..Self::default() })
    }

    async fn add_rates(&mut self, admin: &Admin, broker: BrokerId) -> Result<(), ClientError> {
        for (_, configs) in admin.describe_configs(&[ConfigResource::Broker(broker)]).await? {
            self.keep_rates(broker, configs?);
        }
        Ok(())
    }

    async fn add_rates_of_absent(&mut self, admin: &Admin, broker: BrokerId) -> Result<(), ClientError> {
        match admin.describe_absent_broker(broker, &RATE_CONFIGS).await {
            // Kafka does not tell.
            Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => self.unread.push(broker),
            configs => self.keep_rates(broker, configs?),
        }
        Ok(())
    }

    fn keep_rates(&mut self, broker: BrokerId, configs: Vec<DescribeConfigsResourceResult>) {
        self.known.push(broker);
        let own = configs.into_iter().filter(|it| it.config_source == BROKER_CONFIG_SOURCE);
        let rates = own.filter(|it| RATE_CONFIGS.contains(&&*it.name));
        self.configs.extend(rates.map(|it| (ThrottledResource::Broker(broker), it)));
    }

    /// The lasting throttles, and those of moves. The rates are lasting if any topic has `*`.
    pub(super) fn split(self) -> (Self, Self) {
        let is_of_all = |config: &DescribeConfigsResourceResult| config.value.as_deref() == Some(ALL_REPLICAS);
        let has_lasting = self.configs.iter().any(|(_, config)| is_of_all(config));
        let (lasting, of_moves) = self.configs.into_iter().partition(|(resource, config)| match resource {
            ThrottledResource::Topic(_) => is_of_all(config),
            ThrottledResource::Broker(_) => has_lasting,
        });
        let with = |configs| Self { configs, known: self.known.clone(), unread: self.unread.clone() };
        (with(lasting), with(of_moves))
    }

    /// Whether these lasting throttles may include rates of this broker that could not be read.
    pub(super) fn may_lack(&self, broker: BrokerId) -> bool {
        !self.configs.is_empty() && !self.known.contains(&broker)
    }

    pub(super) fn value(&self, resource: &ThrottledResource, key: &str) -> Option<&str> {
        self.configs.iter().find(|(owner, config)| owner == resource && *config.name == *key)?.1.value.as_deref()
    }

    /// Their topics and brokers.
    pub(super) fn throttle(&self) -> Throttle {
        self.configs.iter().map(|(resource, _)| resource.clone()).collect()
    }
}
