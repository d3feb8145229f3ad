//! ConsumerGroupHeartbeat (68) and ConsumerGroupDescribe (69): the groups of KIP-848.
//!
//! Both are refused with UNSUPPORTED_VERSION until `group.version` is finalized, which happens after every node can read
//! the records of such groups.

use tokio::sync::Semaphore;
use weir_controller::image::GROUP_VERSION_FEATURE;
use weir_coordinator::group::{PatternSearch, heartbeat_error, undescribed_consumer_group};
use weir_private::numbers::REBALANCE_CAUSE_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::consumer_group_describe_response::DescribedGroup;
use weir_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest, GroupId, StrBytes,
};

use super::groups::{add_rebalance_cause, send, take_denied, with_context};
use crate::api::call::Call;
use crate::api::limiting::TOO_MANY_GROUPS;
use crate::net::Dispatch;
use crate::security::{Asker, Operation, Resource};

/// Most searches that run at once: their pool of threads also serves fetches from the disk.
const MAX_RUNNING_SEARCHES: usize = 2;

static SEARCH_PLACES: Semaphore = Semaphore::const_new(MAX_RUNNING_SEARCHES);

pub(in crate::api) fn heartbeat(call: Call, request: ConsumerGroupHeartbeatRequest) -> Dispatch {
    let may_describe = |topic: &str| call.authorise(Operation::Describe, Resource::Topic(topic));
    if let Err(message) = check_enabled(&call) {
        let message = Some(StrBytes::from_static_str(message));
        return call.ready(&heartbeat_error(ErrorCode::UnsupportedVersion).with_error_message(message));
    }
    let allowed = call
        .authorise(Operation::Read, Resource::Group(&request.group_id))
        .and_then(|()| request.subscribed_topic_names.iter().flatten().try_for_each(|topic| may_describe(topic)));
    if let Err(code) = allowed {
        return call.ready(&heartbeat_error(code));
    }
    if let Err(code) = call.admit_group(&request.group_id, request.member_epoch == 0) {
        return call.ready(&heartbeat_error(code).with_error_message(Some(StrBytes::from_static_str(TOO_MANY_GROUPS))));
    }
    let (reply, search) = with_context(&call, |context| call.node.groups.consumer_heartbeat(context, &request));
    if let Some(search) = search {
        start(&call, search);
    }
    send(call, reply)
}

/// Searches the topics of a group's regular expressions on another thread, with the rights of the client.
fn start(call: &Call, search: PatternSearch) {
    let (groups, authoriser) = (call.node.groups.clone(), call.node.administration.security.authoriser.clone());
    let acls = call.image().acls().clone();
    let (principal, host) = (call.principal().clone(), call.connection.state.session.address(&call.connection).ip());
    let may_see = move |topic: &str| {
        let asker = Asker { principal: &principal, host, decisions: None };
        authoriser.as_ref().is_none_or(|it| it.allows(Some(&acls), asker, Operation::Describe, Resource::Topic(topic)))
    };
    tokio::spawn(async move {
        let _place = SEARCH_PLACES.acquire().await;
        let _ = tokio::task::spawn_blocking(move || groups.store_matches(search.run(may_see))).await;
    });
}

pub(in crate::api) fn describe(call: Call, mut request: ConsumerGroupDescribeRequest) -> Dispatch {
    let respond = |groups| call.ready(&ConsumerGroupDescribeResponse::default().with_groups(groups));
    let refuse = |groups: Vec<GroupId>, code| groups.into_iter().map(move |id| undescribed_consumer_group(id, code));
    if check_enabled(&call).is_err() {
        // Administration clients then ask with DescribeGroups.
        return respond(refuse(request.group_ids, ErrorCode::UnsupportedVersion).collect());
    }
    let denied = take_denied(&call, Operation::Describe, &mut request.group_ids);
    let described = request.group_ids.iter().map(|id| {
        let mut group = without_hidden_topics(&call, call.node.groups.describe_consumer_group(id));
        if group.error_code == 0 && request.include_authorized_operations {
            group.authorized_operations = call.authorised_operations(Resource::Group(id));
        }
        if group.error_code == 0 && request.unknown_tagged_fields.contains_key(&REBALANCE_CAUSE_TAG) {
            add_rebalance_cause(&call, id, &mut group.unknown_tagged_fields);
        }
        group
    });
    respond(refuse(denied, ErrorCode::GroupAuthorizationFailed).chain(described).collect())
}

/// The group, or a refusal if its members have topics that the client may not describe.
fn without_hidden_topics(call: &Call, group: DescribedGroup) -> DescribedGroup {
    let assignments = group.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
    let allowed = assignments
        .flat_map(|assignment| &assignment.topic_partitions)
        .try_for_each(|topic| call.authorise(Operation::Describe, Resource::Topic(&topic.topic_name)));
    match allowed {
        Ok(()) => group,
        Err(code) => {
            undescribed_consumer_group(group.group_id, code).with_error_message(Some(StrBytes::from_static_str(
                "The group has described topic(s) that the client is not authorized to describe.",
            )))
        }
    }
}

fn check_enabled(call: &Call) -> Result<(), &'static str> {
    if !call.node.groups.offers_consumer_protocol() {
        Err("The broker's group.coordinator.rebalance.protocols does not name consumer. Use group.protocol=classic.")
    } else if call.image().feature_level(GROUP_VERSION_FEATURE) == 0 {
        Err("The feature group.version is off: an operator turned it off, or the upgrade has not finalized it yet. \
             Use group.protocol=classic.")
    } else {
        Ok(())
    }
}
