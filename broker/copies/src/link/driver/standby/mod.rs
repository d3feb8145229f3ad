//! Copies users with their passwords, queues with their progress, and deliveries. The source must be Weir.
//!
//! | file | owns |
//! |---|---|
//! | `users` | the SCRAM credentials of users |
//! | `queues` | the states and the settings of share groups |
//! | `deliveries` | the way of deliveries from the source's service to this node's |
//!
//! Each is asked for in a way that another source ignores or refuses, and is then named as left behind. Progress is read
//! before the source's ends, and taken only as far as the copy has the records that it stands for.

mod deliveries;
mod queues;
mod users;

use std::sync::Arc;

use weir_client::{Client, ClientError, Metadata};
use weir_controller::decide::SourceTopic;
use weir_controller::image::MetadataImage;
use weir_controller::record::Link;
use weir_private::links::Remark;
use weir_protocol::messages::{ApiVersionsRequest, StrBytes};

pub(super) use self::deliveries::SourceDeliveries;
use self::queues::SourceQueues;
use super::Selection;
use super::groups::Listed;
use super::view::View;
use crate::link::source::SourceClient;
use crate::link::{LinkName, Links};

/// The outcome of the last round that has read everything.
#[derive(Clone, Debug, Default)]
pub(super) struct Standby {
    pub(super) users: Outcome,
    pub(super) queues: Outcome,
    pub(super) deliveries: Outcome,
}

/// The outcome for one kind.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcome {
    /// The names of those that are copied.
    pub(super) copied: Vec<String>,
    pub(super) left_behind: Vec<Remark>,
    /// A reason that a later round may overcome. A promotion waits for that of queues, and a reversal for that of deliveries.
    pub(super) failure: Option<String>,
}

impl Standby {
    pub(super) fn left_behind(&self) -> impl Iterator<Item = &Remark> {
        [&self.users, &self.queues, &self.deliveries].into_iter().flat_map(|outcome| &outcome.left_behind)
    }
}

impl Outcome {
    fn leave(&mut self, subject: impl Into<String>, reason: impl Into<String>, next: impl Into<String>) {
        self.left_behind.push(Remark::new(subject, reason, next));
    }
}

/// A link, and both of its sides.
#[derive(Clone, Copy)]
pub(super) struct Linked<'a> {
    pub(super) links: &'a Links,
    pub(super) name: &'a LinkName,
    pub(super) link: &'a Link,
    pub(super) source: &'a SourceClient,
    pub(super) here: &'a Client,
    /// See [`View::is_source_weir`].
    pub(super) is_source_weir: Option<bool>,
}

/// The reason why a link without [`Link::knows_standby_kinds`] leaves all three kinds behind.
const EARLIER_LINK: &str = "the link was created before links copied users, queues and deliveries";

impl Linked<'_> {
    /// Whether the source has finalized this feature of Weir, as it does at its first use. The request needs no right.
    pub(super) async fn has_source_used(self, feature: &str) -> Result<bool, ClientError> {
        if self.is_source_weir == Some(false) {
            return Ok(false);
        }
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str("weir"))
            .with_client_software_version(StrBytes::from_static_str(env!("CARGO_PKG_VERSION")));
        let features = self.source.client.ask_any(&request).await?.finalized_features;
        Ok(features.iter().any(|it| it.name.as_str() == feature && it.max_version_level > 0))
    }

    /// The advice for an [`EARLIER_LINK`]. The option replaces the list, so the command repeats it.
    fn opting_in(self) -> String {
        let kinds = Vec::from_iter(self.link.settings.without.iter().map(|kind| kind.name()));
        let kinds = if kinds.is_empty() { "none".to_owned() } else { kinds.join(",") };
        format!("`weir link alter {} --without {kinds}` copies users, queues and deliveries from Weir", self.name.name)
    }
}

/// The progress of the source's queues and deliveries.
pub(super) struct Seen {
    queues: SourceQueues,
    deliveries: SourceDeliveries,
}

impl Seen {
    pub(super) async fn read(
        linked: Linked<'_>,
        metadata: &Metadata,
        selection: &Selection,
        groups: Option<&Listed>,
    ) -> Self {
        Self {
            queues: SourceQueues::read(linked, selection, groups).await,
            deliveries: SourceDeliveries::read(linked, metadata).await,
        }
    }

    /// The outcome for a link that would copy `topics`. Changes nothing.
    pub(super) async fn preview(self, linked: Linked<'_>, topics: &[SourceTopic]) -> Standby {
        let topics: Vec<Arc<str>> = topics.iter().map(|topic| topic.name.clone()).collect();
        Standby {
            users: users::copy(linked, true).await,
            queues: self.queues.preview(&topics),
            deliveries: self.deliveries.preview(&topics),
        }
    }

    /// Copies all three kinds. `view` has the ends that were read after this.
    pub(super) async fn copy(self, linked: Linked<'_>, view: &View) -> Standby {
        // A promoted link goes on naming the users that it has left behind.
        let users = if linked.link.is_promoted { view.standby.users.clone() } else { users::copy(linked, false).await };
        Standby {
            users,
            queues: self.queues.copy(linked, view).await,
            deliveries: self.deliveries.copy(linked, view).await,
        }
    }
}

/// Whether the copy of a topic has all records that the source had in this round. True if the link does not copy it.
fn has_all_of(image: &MetadataImage, link: &Link, view: &View, name: &str) -> bool {
    let origin = image.topic_link(name).filter(|origin| origin.link_id == link.id);
    let Some((topic, origin)) = image.topic_by_name(name).zip(origin) else { return true };
    let is_seen =
        view.topics.get(name).is_some_and(|ends| ends.is_current && ends.partitions.len() <= topic.partition_count());
    if origin.is_promoted() {
        return is_seen && !view.has_grown_since_promotion;
    }
    is_seen && topic.partitions().all(|(index, _)| view.pair(name, (topic.id, index)).is_whole())
}
