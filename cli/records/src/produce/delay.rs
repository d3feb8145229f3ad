//! `weir produce --delay`: gives each record its due time, in the header that the topic's queues read.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use weir_admin::queues::readers;
use weir_admin::setting::settings;
use weir_admin::text::quantity::rough_duration;
use weir_admin::text::shell::quoted;
use weir_client::{Admin, Client, ConfigResource, NewRecord};
use weir_protocol::clock::now_ms;

use crate::error::{CommandError, Failure};
use crate::output::remark;

#[derive(Debug, thiserror::Error)]
enum DelayError {
    #[error("--delay needs a queue with a not-before header, and none reads topic {topic}")]
    NoHeader { topic: String, queue: String },
    #[error("queue {queue} delays a record for {} at most", rough_duration(*.most))]
    TooLong { queue: String, most: Duration },
}

impl Failure for DelayError {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::NoHeader { queue, .. } => {
                format!("`weir queue create {} --not-before-header due` sets one up", quoted(queue))
            }
            Self::TooLong { queue, .. } => {
                format!("`weir config set group {} share.not.before.max.ms=DURATION` raises that", quoted(queue))
            }
        })
    }
}

pub(super) struct Delay {
    duration_ms: i64,
    headers: BTreeSet<String>,
}

impl Delay {
    /// Fails unless a queue will delay the records of `topic` for so long.
    pub(super) async fn new(client: &Client, topic: &str, duration: Duration) -> Result<Self, CommandError> {
        let admin = Admin::new(client.clone());
        let mut headers = BTreeSet::new();
        let mut undelayed = Vec::new();
        let names = readers::names(&admin).await?.queues;
        for (queue, _) in
            readers::queues(&admin, &names).await?.into_iter().filter(|(_, topics)| topics.contains(topic))
        {
            let settings = settings(&admin, &ConfigResource::Group(queue.clone())).await?;
            let value = |key: &str| Some(settings.iter().find(|it| it.name == key)?.value.as_deref()?.trim());
            let most = value("share.not.before.max.ms").and_then(|ms| ms.parse().ok()).map(Duration::from_millis);
            match (value("share.not.before.header"), most) {
                (None | Some(""), _) => undelayed.push(queue),
                (_, Some(most)) if most < duration => return Err(DelayError::TooLong { queue, most }.into()),
                (Some(header), _) => drop(headers.insert(header.to_owned())),
            }
        }
        if headers.is_empty() {
            let queue = undelayed.into_iter().min_by_key(|queue| queue != topic).unwrap_or_else(|| topic.to_owned());
            return Err(DelayError::NoHeader { topic: topic.to_owned(), queue }.into());
        }
        for queue in undelayed {
            remark(&format!("queue {queue} has no not-before header, and ignores --delay"));
        }
        Ok(Self { duration_ms: duration.as_millis().try_into().unwrap_or(i64::MAX), headers })
    }

    /// The records with a delay from now on.
    pub(super) fn of(&self, records: &[NewRecord]) -> Vec<NewRecord> {
        let due = Bytes::from(now_ms().saturating_add(self.duration_ms).to_string());
        let headers: Vec<_> = self.headers.iter().map(|name| (Bytes::from(name.clone()), Some(due.clone()))).collect();
        let mut records = records.to_vec();
        records.iter_mut().for_each(|record| record.headers.extend_from_slice(&headers));
        records
    }
}
