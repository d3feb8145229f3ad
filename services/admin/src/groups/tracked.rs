//! Asks the coordinators for the progress that they have observed, for commands that also work with Apache Kafka.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use tokio::time::timeout;
use weir_client::Client;
use weir_controller::image::WEIR_METADATA_VERSION_FEATURE;
use weir_private::groups::{Group, Groups};
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use crate::brokers;

/// The groups with members and those in `named`, by name; with `or_with_missed` also those whose unread records were deleted.
/// Groups whose coordinator does not answer or is Apache Kafka are missing.
pub async fn ask(client: &Client, named: &[&str], or_with_missed: bool) -> BTreeMap<String, Group> {
    // The names of many groups would not fit into a question.
    let fits = named.iter().map(|name| name.len() + 1).sum::<usize>() < weir_private::MAX_QUESTION_BYTES / 8;
    let with_members_or = fits.then(|| named.iter().map(|name| (*name).to_owned()).collect());
    let question = Groups { with_members_or, or_with_missed, ..Groups::default() };
    // A broker that rejects the question closes the connection, which must fail no other request.
    let client = client.dedicated();
    let metadata = client.metadata();
    let lists = join_all(metadata.brokers.keys().map(|broker| of_broker(&client, *broker, &question))).await;
    lists.into_iter().flatten().flatten().map(|group| (group.name.clone(), group)).into_map()
}

async fn of_broker(client: &Client, broker: BrokerId, question: &Groups) -> Option<Vec<Group>> {
    let versions = async { client.connection(broker).await?.negotiate().await };
    let versions = timeout(client.config().request_timeout, versions).await.ok()?.ok()?;
    // Kafka would log an error for a request that it does not know.
    if !versions.supported_features.iter().any(|it| it.name.as_str() == WEIR_METADATA_VERSION_FEATURE) {
        return None;
    }
    Some(brokers::ask(client, broker, question).await.ok()?.groups)
}
