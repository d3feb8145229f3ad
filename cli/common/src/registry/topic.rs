//! The settings by which a topic chooses the context and the subjects of its schemas.

use std::collections::HashMap;

use weir_admin::records::payload::Part;
use weir_client::naming::Naming;
use weir_client::{Admin, ConfigResource, TOPIC_CONFIG_SOURCE};
use weir_protocol::error_code::ErrorCode;

use super::{Registry, Route};
use crate::output::remark;

/// The keys that are set on a topic.
#[derive(Debug, Default)]
pub struct TopicSettings {
    set: HashMap<String, String>,
    /// Whether the keys cannot be read, and the registry has several contexts.
    pub is_context_unknown: bool,
}

impl TopicSettings {
    /// Producers and consumers need no right to read these. Without it the defaults apply, with a warning if the registry
    /// has another context that the topic could use.
    pub async fn fetch(admin: &Admin, registry: &Registry, topic: &str) -> Self {
        let described = admin.describe_configs(&[ConfigResource::Topic(topic.to_owned())]).await;
        let error = match described.and_then(|mut results| results.pop().map_or(Ok(Vec::new()), |(_, configs)| configs))
        {
            Ok(configs) => {
                let set = configs.into_iter().filter(|config| config.config_source == TOPIC_CONFIG_SOURCE);
                let set = set.filter_map(|it| Some((it.name.to_string(), it.value?.to_string()))).collect();
                return Self { set, is_context_unknown: false };
            }
            Err(error) => error,
        };
        let is_context_unknown = error.code() != Some(ErrorCode::UnknownTopicOrPartition)
            && registry.get::<Vec<String>>(Route::to(&["contexts"])).await.is_ok_and(|contexts| contexts.len() > 1);
        if is_context_unknown {
            remark(&format!(
                "cannot read schema.validation.context of topic {topic}, so the registry's default context is used: {error}"
            ));
        }
        Self { set: HashMap::new(), is_context_unknown }
    }

    pub fn naming(&self, part: Part) -> Naming {
        Naming::read(part.into(), |key| self.set.get(key).cloned())
    }
}
