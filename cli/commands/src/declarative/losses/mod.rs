//! Adds to a plan the records that its changes would delete or expose.

mod of_brokers;

use std::collections::BTreeMap;

use futures_util::future::join_all;
use weir_admin::dependents;
use weir_admin::failure::Failed;
use weir_admin::finding::counted;
use weir_admin::setting::settings;
use weir_admin::text::quantity;
use weir_admin::topics::losses::{Changes, is_final, losses};
use weir_client::{Admin, ConfigResource, Isolation, Login, OffsetSpec};
use weir_controller::retention::Retention;
use weir_delivery::api;
use weir_delivery::settings::{Options, flag};
use weir_protocol::acl::Permission;
use weir_protocol::ids::{PartitionIndex, TopicPartition};

pub(crate) use self::of_brokers::broker_keeps_less;
use self::of_brokers::{Brokers, is_off};
use super::item::{Actual, Cluster, Item, Scope, Wanted, is_internal};
use super::plan::{Action, Change, Plan};
use super::survey::topic_settings;

/// The options that choose the data which a delivery passes on.
const SELECTING_OPTIONS: [&str; 4] = ["filter", "topic-pattern", "exclude-topic", "fields"];

pub(super) async fn add(admin: &Admin, cluster: &Cluster, plan: &mut Plan) -> Result<(), Failed> {
    let needs_brokers = plan.changes.iter().any(|change| Brokers::matter_for(change, cluster));
    let brokers = if needs_brokers { read_brokers(admin).await } else { Brokers::default() };
    add_of_cluster(admin, &brokers, plan).await?;
    brokers.add_of_last_grants(cluster, &mut plan.changes);
    let own_user = admin.client().config().login.as_ref().and_then(Login::user);
    let mut deleted = BTreeMap::new();
    let mut configured: BTreeMap<String, Vec<&mut Change>> = BTreeMap::new();
    for change in &mut plan.changes {
        change.losses.extend(of_delivery(change));
        if matches!(&change.action, Action::Update(Wanted::Link(link)) if link.lists().next().is_some()) {
            change.losses.push(
                "The link will select other items. A topic that it has begun is copied until you delete it here."
                    .to_owned(),
            );
        }
        change.losses.extend(of_ended_protection(change).map(str::to_owned));
        match &change.item {
            Item::Topic(name) if change.action == Action::Delete => {
                deleted.insert(name.clone(), change);
            }
            Item::Topic(_) if matches!(&change.action, Action::Update(Wanted::Topic(it)) if it.replication_factor == Some(1)) =>
            {
                change.losses.push("With one replica, the loss of a disk will lose records.".to_owned());
            }
            Item::Credential(name, _) if change.action == Action::Delete && own_user == Some(name.as_str()) => {
                change
                    .losses
                    .push("You are logged in as this user, and no other administrator may be left.".to_owned());
            }
            Item::Setting(Scope::Topic(name), _) if cluster.topic_of(&change.item).is_some() => {
                configured.entry(name.clone()).or_default().push(change);
            }
            _ => {}
        }
    }
    if !deleted.is_empty() {
        add_of_topics(admin, cluster, &mut deleted).await?;
        add_of_dependents(admin, deleted).await;
    }
    add_of_settings(admin, cluster, &brokers, configured).await
}

/// Leaves out the brokers that do not answer. A user with rights to topics alone gets no answer.
async fn read_brokers(admin: &Admin) -> Brokers {
    let resources = Vec::from_iter(admin.client().metadata().brokers.keys().copied().map(ConfigResource::Broker));
    Brokers(join_all(resources.iter().map(|broker| settings(admin, broker))).await.into_iter().flatten().collect())
}

fn of_delivery(change: &Change) -> Vec<String> {
    if let (Action::Delete, Some(Actual::Delivery(pattern))) = (&change.action, &change.before) {
        return pattern
            .own_restrictions()
            .map(|(child, option)| format!("The own {option} of its child {child} will be deleted."))
            .collect();
    }
    let Some(Wanted::Delivery(delivery)) = change.wanted() else { return Vec::new() };
    let former = change.former_options();
    let mut losses = Vec::from_iter(delivery.options.row_loss(&former));
    if change.before.is_some() && delivery.differences(&former).iter().any(|name| SELECTING_OPTIONS.contains(name)) {
        losses.push("The delivery may pass on data that it holds back now, or skip data that it passes on.".to_owned());
    }
    let keep =
        |options: &Options| quantity::duration(options.get("keep-snapshots").or(flag("keep-snapshots")?.default)?).ok();
    if change.before.is_some() && keep(&delivery.options) < keep(&former) {
        losses.push("Older snapshots of the table will be deleted.".to_owned());
    }
    losses
}

/// The sentences about queues name their topics, and follow the last deletion.
async fn add_of_dependents(admin: &Admin, mut deleted: BTreeMap<String, &mut Change>) {
    let deliveries = api::list_unless_kafka(admin.client()).await.unwrap_or_default();
    for (topic, change) in &mut deleted {
        change.losses.extend(deliveries.iter().filter_map(|delivery| delivery.use_of(topic)));
    }
    let warnings = dependents::warnings(admin, &Vec::from_iter(deleted.keys().cloned()), |_| true).await;
    if let Some((_, last)) = deleted.pop_last() {
        last.losses.extend(warnings);
    }
}

fn of_ended_protection(change: &Change) -> Option<&'static str> {
    let ends = change.wanted().is_none_or(|wanted| matches!(wanted, Wanted::Setting(value) if is_off(value)));
    let was_on = change.before.as_ref().is_some_and(|it| !matches!(it, Actual::Setting(Some(value)) if is_off(value)));
    let sentence = match &change.item {
        Item::Delivery(_) => "Its position will be deleted, and the records that wait for it will not be delivered.",
        Item::Acl(acl) if acl.permission == Permission::Deny => "Grants that it overrides will take effect.",
        Item::Setting(Scope::Group(_), key) if key.starts_with("errors.deadletterqueue.") => {
            "The queue will keep no copy of the records that it gives up."
        }
        _ => return None,
    };
    (was_on && ends).then_some(sentence)
}

/// A cluster without topics has nothing to lose.
async fn add_of_cluster(admin: &Admin, brokers: &Brokers, plan: &mut Plan) -> Result<(), Failed> {
    let lossy = Vec::from_iter(plan.changes.iter_mut().filter(|change| brokers.may_keep_less(change)));
    if lossy.is_empty() {
        return Ok(());
    }
    let topics = admin.list_topics().await.map_err(|error| Failed::new("list the topics", error))?;
    if topics.keys().any(|name| !is_internal(name)) {
        for change in lossy {
            change.is_undoable = change.setting().is_some_and(|(key, _)| Retention::has_key(&key));
            change.losses.push("Records, backups or offsets that depend on this setting may be lost.".to_owned());
        }
    }
    Ok(())
}

/// The number of offsets in each of the topics; `None` if a partition does not tell it.
pub(super) async fn spans(admin: &Admin, cluster: &Cluster, topics: &[&str]) -> Result<Vec<Option<usize>>, Failed> {
    let partitions = |name: &&str| {
        let count = cluster.topic_of(&Item::Topic((*name).to_owned())).map_or(0, |topic| topic.partitions);
        Vec::from_iter((0..count).map(|index| TopicPartition::new(*name, PartitionIndex(index))))
    };
    let all = Vec::from_iter(topics.iter().flat_map(partitions));
    let offsets = async |spec: OffsetSpec| {
        let wanted = Vec::from_iter(all.iter().map(|partition| (partition.clone(), spec)));
        let listed = admin.client().list_offsets(&wanted, Isolation::ReadUncommitted).await;
        listed.map_err(|error| Failed::new("count the records of the topics", error))
    };
    let starts = offsets(OffsetSpec::Earliest).await?;
    let ends = offsets(OffsetSpec::Latest).await?;
    let span = |it: &TopicPartition| usize::try_from(ends.get(it)?.offset? - starts.get(it)?.offset?).ok();
    Ok(topics.iter().map(|name| partitions(name).iter().map(span).sum()).collect())
}

async fn add_of_topics(
    admin: &Admin,
    cluster: &Cluster,
    deleted: &mut BTreeMap<String, &mut Change>,
) -> Result<(), Failed> {
    let spans = spans(admin, cluster, &Vec::from_iter(deleted.keys().map(String::as_str))).await?;
    for (change, span) in deleted.values_mut().zip(spans) {
        // Compaction and transaction markers leave offsets without a record.
        let records = match span {
            Some(0) => continue,
            Some(count) => format!("Up to {}", counted(count, "record")),
            None => "An unknown number of records".to_owned(),
        };
        change.losses.push(format!("{records} will be deleted."));
    }
    Ok(())
}

/// The changes of one topic are judged together. Their losses are shown at the last deletion, or else at the last change.
async fn add_of_settings(
    admin: &Admin,
    cluster: &Cluster,
    brokers: &Brokers,
    configured: BTreeMap<String, Vec<&mut Change>>,
) -> Result<(), Failed> {
    let asked = Vec::from_iter(configured.keys().map(|name| (&**name, None)));
    let mut described = topic_settings(admin, &asked).await?;
    let mut lossy = BTreeMap::new();
    for (name, changes) in configured {
        let values: Changes = changes.iter().filter_map(|change| change.setting()).collect();
        let settings = described.remove(&name).unwrap_or_default().settings;
        let mut found = losses(&settings, &values);
        let is_undoable = !found.is_empty() && !is_final(&settings, &values);
        found.extend(brokers.may_end_backups(&settings, &values).then_some("The topic may no longer be backed up."));
        if let Some(change) = changes.into_iter().max_by_key(|change| change.action == Action::Delete)
            && !found.is_empty()
        {
            change.losses.extend(found.into_iter().map(str::to_owned));
            change.is_undoable = is_undoable;
            lossy.insert(name, change);
        }
    }
    if !lossy.is_empty() {
        let spans = spans(admin, cluster, &Vec::from_iter(lossy.keys().map(String::as_str))).await?;
        for (change, span) in lossy.into_values().zip(spans) {
            let count = span.filter(|count| *count > 0);
            change.losses.extend(count.map(|count| format!("The topic has up to {}.", counted(count, "record"))));
        }
    }
    Ok(())
}
