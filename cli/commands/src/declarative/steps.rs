//! Orders the changes of a plan, and groups those that share a request. Pure.

use std::collections::BTreeMap;

use weir_protocol::acl::Permission;
use weir_protocol::quota::QuotaEntity;
use weir_protocol::sasl::ScramMechanism;

use super::item::{Cluster, Item, Scope, Shape, Wanted};
use super::plan::{Action, Change};

/// The metadata records of one step, unless a single topic has more. Controllers accept 10,000 in a request.
const MAX_RECORDS_PER_STEP: usize = 2000;
/// The partitions that are assumed for a topic with the cluster's default.
const ASSUMED_PARTITIONS: usize = 16;

/// The kinds of step, in the order in which they are taken.
///
/// Denials are created before grants and deleted after them. New grants precede the deletion of old ones, so that a client
/// keeps its access. Copying replicas may take hours, so nothing waits for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Request<'a> {
    /// First, because the registry may reject a version that no validation has seen. The number orders references.
    ChangeSubject(usize, &'a str),
    ConfigureCluster,
    /// With their settings.
    CreateTopics,
    Configure(&'a Scope),
    /// The settings of all brokers that keep less. They follow the settings that exempt single topics from them.
    RestrictCluster,
    AlterQuotas(&'a QuotaEntity),
    CreateDenials,
    CreateGrants,
    SetPassword(&'a str, ScramMechanism),
    CreateQueue(&'a str, &'a str),
    ChangeDelivery(&'a str),
    ChangeLink(&'a str),
    DeleteDelivery(&'a str),
    DeleteTopics,
    DeletePassword(&'a str, ScramMechanism),
    DeleteGrants,
    DeleteDenials,
    Reshape(&'a str),
}

#[derive(Debug)]
pub(super) struct Step<'a> {
    pub(super) request: Request<'a>,
    /// The settings of a new topic follow that topic.
    pub(super) changes: Vec<&'a Change>,
}

/// `subjects` are in the order in which they must be registered.
pub(super) fn steps<'a>(changes: &'a [Change], cluster: &Cluster, subjects: &[&str]) -> Vec<Step<'a>> {
    let mut requests: BTreeMap<Request<'_>, Vec<&Change>> = BTreeMap::new();
    for change in changes {
        requests.entry(request(change, cluster, subjects)).or_default().push(change);
    }
    let mut steps: Vec<Step<'_>> = Vec::new();
    for (request, mut changes) in requests {
        changes.sort_unstable_by_key(|change| (change.item.topic(), &change.item));
        let mut room = 0;
        for unit in changes.chunk_by(|_, next| matches!(next.item, Item::Setting(..))) {
            let records = unit.iter().map(|change| records(change)).sum();
            match steps.last_mut() {
                Some(step) if records <= room => step.changes.extend(unit),
                _ => {
                    steps.push(Step { request, changes: unit.to_vec() });
                    room = MAX_RECORDS_PER_STEP;
                }
            }
            room = room.saturating_sub(records);
        }
    }
    steps
}

fn request<'a>(change: &'a Change, cluster: &Cluster, subjects: &[&str]) -> Request<'a> {
    match (&change.item, &change.action) {
        (Item::Topic(_), Action::Create(_)) => Request::CreateTopics,
        (Item::Topic(name), Action::Update(_)) => Request::Reshape(name),
        (Item::Topic(_), Action::Delete) => Request::DeleteTopics,
        (Item::Setting(Scope::Cluster, _), _) if !change.losses.is_empty() => Request::RestrictCluster,
        (Item::Setting(Scope::Cluster, _), _) => Request::ConfigureCluster,
        (Item::Setting(Scope::Topic(_), _), _) if cluster.topic_of(&change.item).is_none() => Request::CreateTopics,
        (Item::Setting(scope, _), _) => Request::Configure(scope),
        (Item::Credential(name, mechanism), Action::Delete) => Request::DeletePassword(name, *mechanism),
        (Item::Credential(name, mechanism), _) => Request::SetPassword(name, *mechanism),
        (Item::Acl(acl), Action::Delete) if acl.permission == Permission::Deny => Request::DeleteDenials,
        (Item::Acl(_), Action::Delete) => Request::DeleteGrants,
        (Item::Acl(acl), _) if acl.permission == Permission::Deny => Request::CreateDenials,
        (Item::Acl(_), _) => Request::CreateGrants,
        (Item::Queue(name, topic), _) => Request::CreateQueue(name, topic),
        (Item::Delivery(name), Action::Delete) => Request::DeleteDelivery(name),
        (Item::Delivery(name), _) => Request::ChangeDelivery(name),
        (Item::Schema(name), _) => Request::ChangeSubject(subjects.iter().take_while(|it| *it != name).count(), name),
        (Item::Link(name), _) => Request::ChangeLink(name),
        (Item::Quota(entity, _), _) => Request::AlterQuotas(entity),
    }
}

fn records(change: &Change) -> usize {
    match change.action {
        Action::Create(Wanted::Topic(Shape { partitions, .. })) => {
            1 + partitions.map_or(ASSUMED_PARTITIONS, |count| count as usize)
        }
        _ => 1,
    }
}
