//! Marks the groups whose lag leaves out topics that the user may not describe.
//!
//! A coordinator omits such topics silently, but withholds the group's history. So no group is marked while the history is off.
//! The mark is a first topic without a name or figures. A marked group is for display, and no change may be planned from it.

use futures_util::future::join_all;
use weir_client::Client;
use weir_private::groups::{Group, TopicLag};
use weir_private::history::{HistoryQuestion, Subject};
use weir_protocol::ids::BrokerId;

use crate::brokers;

/// The most groups of one coordinator that are checked. Each takes a request.
const MAX_GROUPS: usize = 100;

/// Marks those of a coordinator's groups that have had offsets in hidden topics.
pub async fn mark(client: &Client, coordinator: BrokerId, groups: &mut [Group]) {
    let checks = Vec::from_iter(groups.iter_mut().take(MAX_GROUPS).map(|group| mark_one(client, coordinator, group)));
    join_all(checks).await;
}

async fn mark_one(client: &Client, coordinator: BrokerId, group: &mut Group) {
    let question = HistoryQuestion { subject: Some(Subject::Group(group.name.clone())), ..HistoryQuestion::default() };
    if brokers::ask(client, coordinator, &question).await.is_ok_and(|history| history.is_withheld) {
        group.topics.insert(0, TopicLag::default());
    }
}

/// Whether the group has the mark.
pub fn in_group(group: &Group) -> bool {
    group.topics.first() == Some(&TopicLag::default())
}

/// The group's topics without the mark.
pub fn visible_topics(group: &Group) -> &[TopicLag] {
    &group.topics[usize::from(in_group(group))..]
}
