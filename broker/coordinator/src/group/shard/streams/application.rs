//! The state of a streams group outside the log. It begins with the first heartbeat, and ends with the last member.
//!
//! A new coordinator begins without it, as Kafka's does: members report their offsets again, and a request to shut down is lost.

use std::collections::BTreeMap;

use weir_controller::image::MetadataImage;
use weir_protocol::ids::Offset;
use weir_protocol::messages::streams_group_heartbeat_response::Status;

use super::Draft;
use super::endpoints::Endpoints;
use crate::group::cluster_view::ClusterView;
use crate::group::config::StreamsSettings;
use crate::group::ids::MemberId;
use crate::group::record::{StreamsSubscription, Topology};
use crate::group::shard::epochs::readable;
use crate::group::streams::StreamsStatus;
use crate::group::streams::assignor::TaskOffsets;
use crate::group::streams::layout::Layout;

/// First version of StreamsGroupHeartbeat whose clients know [`StreamsStatus::MissingClientTags`] (KAFKA-20744).
const CLIENT_TAGS_VERSION: i16 = 1;

/// The state of a streams group with members, outside the log.
#[derive(Debug, Default)]
pub(in crate::group::shard) struct Application {
    /// The metadata from which `layout` and `settings` follow.
    read_at: Option<Offset>,
    pub(super) layout: Layout,
    pub(super) settings: StreamsSettings,
    /// Monotonic time until which the first members wait for others.
    pub(super) delayed_until_ms: Option<i64>,
    /// The member that has asked all to stop.
    pub(super) shut_down_by: Option<MemberId>,
    /// Whether a description of the topology was too large, so that members are not asked again.
    pub(super) has_refused_description: bool,
    pub(super) reports: BTreeMap<MemberId, Report>,
    pub(super) endpoints: Endpoints,
}

/// The positions in changelogs that a member has reported last.
#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) offsets: TaskOffsets,
    pub(super) end_offsets: TaskOffsets,
}

/// Lays a topology over the topics of an image.
pub(super) fn lay_out(topology: &Topology, image: &MetadataImage) -> Layout {
    Layout::new(topology, |name| image.topic_by_name(name).map(|topic| topic.partition_count() as i32))
}

impl Application {
    /// Catches up with the draft's metadata.
    pub(super) fn refresh(&mut self, draft: &Draft, topology: &Topology, cluster: &dyn ClusterView) {
        let offset = draft.image.applied().map(|applied| applied.offset);
        if offset.is_none() || offset != self.read_at {
            self.read_at = offset;
            self.layout = lay_out(topology, &draft.image);
            self.settings = cluster.streams_settings(&draft.image, &draft.id);
            self.endpoints = Endpoints::default();
        }
    }

    pub(super) fn is_in_initial_delay(&self, draft: &Draft) -> bool {
        self.delayed_until_ms.is_some_and(|until_ms| draft.now.monotonic_ms < until_ms)
    }

    /// All conditions that hold for a member. The list is sent even if it is empty: null would mean "as before" (KAFKA-19945).
    pub(super) fn statuses(&self, draft: &Draft, member: &StreamsSubscription, api_version: i16) -> Vec<Status> {
        let mut all = Vec::new();
        let (own, epoch) = (member.topology_epoch, draft.group.topology().map_or(0, |topology| topology.epoch()));
        if own < epoch {
            let detail = format!("The member's topology epoch {own} is behind the group's topology epoch {epoch}.");
            all.push((StreamsStatus::StaleTopology, detail));
        }
        if draft.group.needs_target() {
            let setting =
                if self.is_in_initial_delay(draft) { "initial rebalance delay" } else { "assignment interval" };
            all.push((
                StreamsStatus::AssignmentDelayed,
                format!("Assignment delayed due to the configured {setting}."),
            ));
        }
        all.extend(self.layout.obstacle.clone());
        if let Some(id) = &self.shut_down_by {
            let detail = format!(
                "Streams group member {id} encountered a fatal error and requested a shutdown for the entire application."
            );
            all.push((StreamsStatus::ShutdownApplication, detail));
        }
        let tags = self.settings.rack_tags.iter().map(String::as_str);
        let missing: Vec<&str> = tags.filter(|tag| !member.tags.contains_key(tag.as_bytes())).collect();
        if api_version >= CLIENT_TAGS_VERSION && !missing.is_empty() {
            let detail = format!(
                "Missing required client tags for rack-aware standby assignment: [{}]. Configure them via \
                 'client.tag.<tagKey>' in your Streams config.",
                missing.join(", ")
            );
            all.push((StreamsStatus::MissingClientTags, detail));
        }
        let status = |(code, detail): (StreamsStatus, String)| {
            Status::default().with_status_code(code as i8).with_status_detail(readable(detail))
        };
        all.into_iter().map(status).collect()
    }
}
