//! Undo: the changes that can be undone, what they hide, and when they end.

use std::collections::BTreeMap;

use proptest::prelude::*;
use uuid::Uuid;
use weir_controller::decide::{
    AlterConfigsRequest, ControllerRequest, DeleteTopicsRequest, NewStart, ResourceConfigValues, Stamp, TopicRef,
    UndoRequest, UndoResponse, Undoable,
};
use weir_controller::image::{ConfigResource, MetadataDelta, MetadataImage, UNDO_VERSION_FEATURE};
use weir_controller::record::{FeatureLevelRecord, Loss, MetadataRecord, PartitionChangeRecord, ProducerIdsRecord};
use weir_controller::retention::Retention;
use weir_private::undo::{Actor, ChangeId, Placement};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerId};

use crate::decide::cluster::{Cluster, ORDERS, brokers, decided};

const DAY_MS: i64 = 86_400_000;
const WEEK: Retention = Retention {
    ms: 7 * DAY_MS,
    bytes: Retention::NO_LIMIT,
    deletes: true,
    compacts: false,
    undo_ms: DAY_MS,
    backups_ms: DAY_MS,
};
const FIRST: PartitionIndex = PartitionIndex(0);

fn stamp(at_ms: i64) -> Stamp {
    Stamp { by: Actor { user: "ada".into(), client_id: "cli".into() }, at_ms, until_ms: at_ms + DAY_MS }
}

fn cluster() -> Cluster {
    let mut cluster = Cluster::of(&[1, 2, 3]).with_topic("orders", ORDERS, &[&[1, 2, 3], &[2]]);
    cluster.apply(FeatureLevelRecord { name: UNDO_VERSION_FEATURE.into(), level: 1 });
    ask(&mut cluster, UndoRequest::Started(BrokerId(1), Some(WEEK))).unwrap();
    cluster
}

fn stamped(cluster: &mut Cluster, at_ms: i64, request: impl Into<ControllerRequest>) -> Vec<MetadataRecord> {
    cluster.decide(Undoable(Some(stamp(at_ms)), request.into())).0
}

fn ask(cluster: &mut Cluster, request: UndoRequest) -> UndoResponse {
    decided!(cluster, Undo(Undoable(Some(stamp(0)), request))).1
}

fn delete(cluster: &mut Cluster, at_ms: i64) -> Vec<MetadataRecord> {
    stamped(cluster, at_ms, DeleteTopicsRequest { topics: vec![TopicRef::named("orders")] })
}

fn set_retention(cluster: &mut Cluster, at_ms: i64, ms: i64) {
    let configs = vec![("retention.ms".into(), Some(ms.to_string().into()))];
    let resources = vec![ResourceConfigValues { resource: ConfigResource::topic("orders"), configs }];
    stamped(cluster, at_ms, AlterConfigsRequest { resources, validate_only: false });
}

fn hide(cluster: &mut Cluster, at_ms: i64, part_of: Option<ChangeId>, before: i64) -> UndoResponse {
    let leader_epoch = cluster.image.partition(ORDERS, FIRST).map_or(LeaderEpoch(0), |it| it.leader_epoch);
    let starts =
        vec![NewStart { partition: FIRST, leader_epoch, offsets: Offset(start(&cluster.image))..Offset(before) }];
    ask(cluster, UndoRequest::Hide { stamp: stamp(at_ms), topic_id: ORDERS, part_of, starts })
}

fn start(image: &MetadataImage) -> i64 {
    image.undo().visible_start(ORDERS, FIRST).map_or(0, |start| start.offset.get())
}

fn stored_ms(image: &MetadataImage) -> i64 {
    let visible = image.default_retention().unwrap().on_topic(image.topic_configs("orders").map(|set| &**set));
    image.stored_retention(Some("orders"), visible).ms
}

#[test]
fn a_topic_comes_back_with_its_id_and_waits_for_the_longest_log() {
    let mut cluster = cluster().with_config(ConfigResource::topic("orders"), "retention.ms", "5");
    let epoch = cluster.partition(ORDERS, 0).leader_epoch;
    delete(&mut cluster, 0);
    assert!(cluster.image.topic(ORDERS).is_none() && cluster.image.keeps_topic(ORDERS));

    ask(&mut cluster, UndoRequest::Revert(1, Placement::As("before".into()))).unwrap();
    assert_eq!(cluster.image.topic_id("before"), Some(ORDERS));
    assert_eq!(&*cluster.image.topic_configs("before").unwrap()["retention.ms"], "5");
    let replicated = cluster.partition(ORDERS, 0);
    assert!(!replicated.has_leader() && replicated.isr.is_empty() && replicated.leader_epoch > epoch);
    assert_eq!(replicated.last_known_elr(), brokers(&[1, 2, 3]));
    assert_eq!(cluster.partition(ORDERS, 1).leader, BrokerId(2));
    assert!(cluster.image.undo().changes().all(|change| !change.is_listed()));
    assert!(ask(&mut cluster, UndoRequest::Revert(1, Placement::AsBefore)).is_err());
}

/// Ends a transaction in `orders` as a coordinator does. Returns whether its outcome had to be noted.
fn end_transaction(cluster: &mut Cluster, producer: i64, committed: bool) -> bool {
    let note = UndoRequest::for_outcome(&cluster.image, ["orders"].into_iter(), ProducerId(producer), committed);
    note.is_some_and(|note| ask(cluster, note).is_ok())
}

/// A cluster that has handed out the producer ids below 10.
fn with_producers() -> Cluster {
    let mut cluster = cluster();
    cluster.apply(ProducerIdsRecord {
        broker: BrokerId(1),
        broker_epoch: BrokerEpoch(1),
        next_producer_id: ProducerId(10),
    });
    cluster
}

#[test]
fn only_the_first_outcome_of_an_earlier_producer_is_noted_and_it_outlasts_the_undo() {
    let mut cluster = with_producers();
    assert!(!end_transaction(&mut cluster, 7, false));
    delete(&mut cluster, 0);
    let mut cluster = cluster.with_topic("orders", Uuid::from_u128(77), &[&[1]]);
    assert!(end_transaction(&mut cluster, 7, true));
    assert!(!end_transaction(&mut cluster, 7, false) && !end_transaction(&mut cluster, 10, false));

    ask(&mut cluster, UndoRequest::Revert(1, Placement::As("before".into()))).unwrap();
    assert!(end_transaction(&mut cluster, 8, false));
    let outcomes = |cluster: &Cluster| [7, 8, 9].map(|id| cluster.image.undo().outcome(ProducerId(id), 1));
    ask(&mut cluster, UndoRequest::Expire(DAY_MS)).unwrap();
    assert_eq!(outcomes(&cluster), [Some(true), Some(false), None]);
    ask(&mut cluster, UndoRequest::Expire(4 * DAY_MS)).unwrap();
    assert_eq!((outcomes(&cluster), cluster.image.undo().changes().count()), ([None; 3], 0));
}

#[test]
fn no_outcome_is_noted_for_a_topic_that_is_back_under_its_name() {
    let mut cluster = with_producers();
    delete(&mut cluster, 0);
    ask(&mut cluster, UndoRequest::Revert(1, Placement::AsBefore)).unwrap();
    assert!(!end_transaction(&mut cluster, 7, true));
}

#[test]
fn a_name_that_is_taken_is_refused_or_its_topic_is_hidden_in_turn() {
    let new = Uuid::from_u128(77);
    let mut cluster = cluster();
    delete(&mut cluster, 0);
    let mut cluster = cluster.with_topic("orders", new, &[&[1]]);
    let refused = ask(&mut cluster, UndoRequest::Revert(1, Placement::AsBefore));
    assert_eq!(refused.unwrap_err().code, ErrorCode::TopicAlreadyExists);

    ask(&mut cluster, UndoRequest::Revert(1, Placement::Replacing)).unwrap();
    assert_eq!(cluster.image.topic_id("orders"), Some(ORDERS));
    assert!(cluster.image.undo().hides_topic(new));
}

#[test]
fn a_broker_that_applies_a_deletion_and_its_undo_at_once_still_learns_of_the_deletion() {
    let mut cluster = cluster();
    let before = cluster.image.clone();
    let mut records = delete(&mut cluster, 0);
    records.extend(cluster.decide(UndoRequest::Revert(1, Placement::As("other".into()))).0);
    let (mut replayed, mut image) = (MetadataDelta::default(), before.clone());
    records.iter().for_each(|record| replayed.apply(&mut image, record).unwrap());

    for delta in [replayed, MetadataDelta::between(&before, &image)] {
        assert_eq!(Vec::from_iter(delta.deleted_topics().map(|topic| &*topic.name)), ["orders"]);
        assert_eq!(&*delta.topics[&ORDERS].name, "other");
    }
}

#[test]
fn the_value_that_deletes_least_applies_until_the_last_broker_has_changed_and_a_day_longer() {
    let mut cluster = cluster();
    let started = |id, ms| UndoRequest::Started(BrokerId(id), Some(Retention { ms, ..WEEK }));
    ask(&mut cluster, started(2, 5)).unwrap();
    assert_eq!((cluster.image.default_retention(), cluster.image.undo().changes().count()), (Some(WEEK), 0));

    ask(&mut cluster, started(1, 5)).unwrap();
    assert_eq!((cluster.image.default_retention().unwrap().ms, stored_ms(&cluster.image)), (5, WEEK.ms));
    ask(&mut cluster, UndoRequest::Expire(DAY_MS - 1)).unwrap();
    assert_eq!(stored_ms(&cluster.image), WEEK.ms);
    ask(&mut cluster, UndoRequest::Expire(DAY_MS)).unwrap();
    assert_eq!(stored_ms(&cluster.image), 5);
}

#[test]
fn a_topic_that_is_trimmed_all_the_time_keeps_its_last_twenty_trims() {
    let mut cluster = cluster();
    (1..=25).for_each(|before| hide(&mut cluster, before, None, before).unwrap());
    ask(&mut cluster, UndoRequest::Expire(25)).unwrap();
    assert_eq!(cluster.image.undo().first_kept(ORDERS, FIRST).unwrap().0, Offset(5));
}

#[test]
fn no_undo_shows_the_records_that_a_replica_has_given_up() {
    let mut cluster = cluster();
    hide(&mut cluster, 0, None, 60).unwrap();
    hide(&mut cluster, 0, None, 80).unwrap();
    for _ in 0..2 {
        ask(&mut cluster, UndoRequest::GivenUp(vec![(ORDERS, FIRST, Offset(70))])).unwrap();
    }
    assert_eq!(cluster.image.undo().first_kept(ORDERS, FIRST).unwrap().0, Offset(70));
    for (id, count) in [(2, 10), (1, 60)] {
        let change = cluster.image.undo().change(id).unwrap();
        assert!(matches!(change.loss, Loss::Records { removed, .. } if removed == count));
        ask(&mut cluster, UndoRequest::Revert(id, Placement::AsBefore)).unwrap();
        assert_eq!(start(&cluster.image), 70);
    }
}

#[test]
fn a_leader_whose_log_has_continued_below_the_visible_start_lowers_it_and_no_undo_raises_it() {
    let mut cluster = cluster();
    hide(&mut cluster, 0, None, 60).unwrap();
    hide(&mut cluster, 0, None, 80).unwrap();
    let former = cluster.partition(ORDERS, 0).leader_epoch;
    cluster.apply(PartitionChangeRecord { leader: Some(BrokerId(2)), ..PartitionChangeRecord::new(ORDERS, FIRST) });
    let present = cluster.partition(ORDERS, 0).leader_epoch;
    let starts = [former, present].map(|epoch| {
        let continued = UndoRequest::Continued { topic_id: ORDERS, partition: FIRST, epoch, offset: Offset(50) };
        ask(&mut cluster, continued).unwrap();
        start(&cluster.image)
    });
    assert_eq!(starts, [80, 50]);

    ask(&mut cluster, UndoRequest::Revert(2, Placement::AsBefore)).unwrap();
    assert_eq!(start(&cluster.image), 50);
}

#[test]
fn a_clock_that_is_set_back_has_skipped_no_time() {
    let mut cluster = cluster();
    let skipped_ms = 400 * DAY_MS;
    ask(&mut cluster, UndoRequest::Note(stamp(skipped_ms), Loss::Time { skipped_ms })).unwrap();
    assert_eq!([skipped_ms, DAY_MS].map(|now_ms| cluster.image.undo().skipped_ms(now_ms)), [skipped_ms, 0]);
}

#[derive(Clone, Debug)]
enum Step {
    Trim(i64),
    SetRetention(i64),
    HideExpired(i64),
    Delete,
    Revert(usize),
    Purge(usize),
    Wait(i64),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        (1..20_i64).prop_map(Step::Trim),
        (1..10_i64).prop_map(|days| Step::SetRetention(days * DAY_MS)),
        (1..20_i64).prop_map(Step::HideExpired),
        Just(Step::Delete),
        any::<usize>().prop_map(Step::Revert),
        any::<usize>().prop_map(Step::Purge),
        (1..DAY_MS).prop_map(Step::Wait),
    ]
}

proptest! {
    /// The model is a broker that removes whatever the rules release, at once.
    #[test]
    fn nothing_is_removed_that_a_change_can_still_bring_back(steps in prop::collection::vec(step(), 1..40)) {
        let mut cluster = cluster();
        let mut now_ms = 0;
        let mut stored_start = 0;
        // The start and the retention just before each change.
        let mut before = BTreeMap::new();
        for step in steps {
            let ids = Vec::from_iter(cluster.image.undo().changes().filter(|it| it.part_of().is_none()).map(|it| it.id));
            let pick = |index: usize| ids.get(index % ids.len().max(1)).copied().unwrap_or(0);
            let visible_ms = WEEK.on_topic(cluster.image.topic_configs("orders").map(|set| &**set)).ms;
            let first = start(&cluster.image);
            before.insert(cluster.image.undo().next_id(), (first, visible_ms));
            match step {
                Step::Trim(count) => drop(hide(&mut cluster, now_ms, None, first + count)),
                Step::SetRetention(ms) => set_retention(&mut cluster, now_ms, ms),
                Step::HideExpired(count) => {
                    if let Some(cause) = cluster.image.shortening(ORDERS).map(|it| it.id) {
                        let _ = hide(&mut cluster, now_ms, Some(cause), first + count);
                    }
                }
                Step::Delete => drop(delete(&mut cluster, now_ms)),
                Step::Revert(index) => {
                    let is_trim = cluster.image.undo().change(pick(index)).is_some_and(|it| it.hidden_in(FIRST).is_some());
                    if ask(&mut cluster, UndoRequest::Revert(pick(index), Placement::AsBefore)).is_ok() && is_trim {
                        prop_assert_eq!(start(&cluster.image), before[&pick(index)].0);
                    }
                }
                Step::Purge(index) => drop(ask(&mut cluster, UndoRequest::Purge(pick(index)))),
                Step::Wait(ms) => {
                    now_ms += ms;
                    ask(&mut cluster, UndoRequest::Expire(now_ms)).unwrap();
                }
            }

            let image = &cluster.image;
            if !image.keeps_topic(ORDERS) {
                prop_assert_eq!(image.undo().visible_starts().count(), 0);
                break;
            }
            let kept = image.undo().first_kept(ORDERS, FIRST).map_or(start(image), |(first, _)| first.get());
            prop_assert!(stored_start <= kept && kept <= start(image), "{stored_start} {kept} {}", start(image));
            stored_start = kept;
            for change in image.undo().changes().filter(|it| matches!(it.loss, Loss::Retention { .. })) {
                prop_assert!(image.topic(ORDERS).is_none() || stored_ms(image) >= before[&change.id].1);
            }
            let mut reloaded = MetadataImage::default();
            for record in image.to_records() {
                reloaded.apply(&MetadataRecord::decode(&record.encode().unwrap()).unwrap()).unwrap();
            }
            prop_assert_eq!(&reloaded, image);
        }
    }
}
