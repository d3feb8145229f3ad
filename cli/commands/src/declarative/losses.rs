//! Adds to a plan the records that its changes would delete or expose.

use std::collections::BTreeMap;

use weir_admin::dependents;
use weir_admin::failure::Failed;
use weir_admin::finding::counted;
use weir_admin::topics::losses::losses;
use weir_client::{Admin, Isolation, OffsetSpec};
use weir_delivery::api;
use weir_protocol::acl::Permission;
use weir_protocol::ids::{PartitionIndex, TopicPartition};

use super::item::{Actual, Cluster, Item, Scope, Wanted, is_internal};
use super::plan::{Action, Change, Plan};
use super::survey::topic_settings;

/// The beginnings of the brokers' keys that decide how long records, backups and offsets are kept.
const RETENTION_KEYS: [&str; 9] = [
    "log.retention.",
    "log.cleanup.policy",
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
    "log.cleaner.max.compaction.lag.ms",
    "bucket.backup.retention.ms",
    "bucket.backup.all.topics",
    "offsets.retention.minutes",
    "unclean.leader.election.enable",
];

pub(super) async fn add(admin: &Admin, cluster: &Cluster, plan: &mut Plan) -> Result<(), Failed> {
    add_of_cluster(admin, plan).await?;
    let mut deleted = BTreeMap::new();
    let mut configured: BTreeMap<String, Vec<&mut Change>> = BTreeMap::new();
    for change in &mut plan.changes {
        if let Some(Wanted::Delivery(delivery)) = change.wanted() {
            let loss = delivery.options.row_loss(&change.former_options());
            change.losses.extend(loss);
        }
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
            Item::Setting(Scope::Topic(name), _) if cluster.topic_of(&change.item).is_some() => {
                configured.entry(name.clone()).or_default().push(change);
            }
            _ => {}
        }
    }
    if !deleted.is_empty() {
        plan.notes.extend(dependents::warnings(admin, &Vec::from_iter(deleted.keys().cloned()), |_| true).await);
        for delivery in api::list_unless_kafka(admin.client()).await.unwrap_or_default() {
            plan.notes.extend(deleted.keys().filter_map(|topic| delivery.use_of(topic)));
        }
        add_of_topics(admin, deleted).await?;
    }
    add_of_settings(admin, configured).await
}

fn of_ended_protection(change: &Change) -> Option<&'static str> {
    let is_off = |value: &str| value.is_empty() || value.eq_ignore_ascii_case("false");
    let ends = change.wanted().is_none_or(|wanted| matches!(wanted, Wanted::Setting(value) if is_off(value)));
    let was_on = change.before.as_ref().is_some_and(|it| !matches!(it, Actual::Setting(Some(value)) if is_off(value)));
    let sentence = match &change.item {
        Item::Delivery(_) => "Its position will be deleted, and the records that wait for it will not be delivered.",
        Item::Acl(acl) if acl.permission == Permission::Deny => "Grants that it overrides will take effect.",
        Item::Setting(Scope::Topic(_), key) if key == "backup.enable" => "The topic may no longer be backed up.",
        Item::Setting(Scope::Group(_), key) if key.starts_with("errors.deadletterqueue.") => {
            "The queue will keep no copy of the records that it gives up."
        }
        _ => return None,
    };
    (was_on && ends).then_some(sentence)
}

/// A cluster without topics has nothing to lose.
async fn add_of_cluster(admin: &Admin, plan: &mut Plan) -> Result<(), Failed> {
    for change in plan.changes.iter_mut().filter(|change| may_keep_less(change)) {
        let topics = admin.list_topics().await.map_err(|error| Failed::new("list the topics", error))?;
        if topics.keys().any(|name| !is_internal(name)) {
            change.losses.push("Records, backups or offsets that depend on this setting may be lost.".to_owned());
        }
    }
    Ok(())
}

fn may_keep_less(change: &Change) -> bool {
    let limit = |text: &str| text.parse::<i64>().ok().map(|limit| if limit < 0 { i64::MAX } else { limit });
    let rises = match (&change.before, change.wanted()) {
        (Some(Actual::Setting(Some(old))), Some(Wanted::Setting(new))) => limit(new) > limit(old),
        _ => false,
    };
    !rises
        && matches!(&change.item, Item::Setting(Scope::Cluster, key) if RETENTION_KEYS.iter().any(|it| key.starts_with(it)))
}

async fn add_of_topics(admin: &Admin, deleted: BTreeMap<String, &mut Change>) -> Result<(), Failed> {
    let partitions = |name: &str, change: &Change| {
        let Some(Actual::Topic(topic)) = &change.before else { return Vec::new() };
        Vec::from_iter((0..topic.partitions).map(|index| TopicPartition::new(name, PartitionIndex(index))))
    };
    let all = Vec::from_iter(deleted.iter().flat_map(|(name, change)| partitions(name, change)));
    let offsets = async |spec: OffsetSpec| {
        let wanted = Vec::from_iter(all.iter().map(|partition| (partition.clone(), spec)));
        let listed = admin.client().list_offsets(&wanted, Isolation::ReadUncommitted).await;
        listed.map_err(|error| Failed::new("count the records of the topics to delete", error))
    };
    let starts = offsets(OffsetSpec::Earliest).await?;
    let ends = offsets(OffsetSpec::Latest).await?;
    let span = |it: &TopicPartition| usize::try_from(ends.get(it)?.offset? - starts.get(it)?.offset?).ok();
    for (name, change) in deleted {
        // Compaction and transaction markers leave offsets without a record.
        let records = match partitions(&name, change).iter().map(span).sum::<Option<usize>>() {
            Some(0) => continue,
            Some(count) => format!("Up to {}", counted(count, "record")),
            None => "An unknown number of records".to_owned(),
        };
        change.losses.push(format!("{records} will be deleted."));
    }
    Ok(())
}

/// The changes of one topic are judged together. Their losses are shown at the last deletion, or else at the last change.
async fn add_of_settings(admin: &Admin, configured: BTreeMap<String, Vec<&mut Change>>) -> Result<(), Failed> {
    let asked = Vec::from_iter(configured.keys().map(|name| (&**name, None)));
    let mut described = topic_settings(admin, &asked).await?;
    for (name, changes) in configured {
        let values = changes.iter().filter_map(|change| change.setting()).collect();
        let found = losses(&described.remove(&name).unwrap_or_default().settings, &values);
        if let Some(change) = changes.into_iter().max_by_key(|change| change.action == Action::Delete) {
            change.losses.extend(found.into_iter().map(str::to_owned));
        }
    }
    Ok(())
}
