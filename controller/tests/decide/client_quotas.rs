//! AlterClientQuotas, and changes of topics that a quota limits.

use weir_controller::decide::{
    AlterClientQuotasRequest, ApiError, ControllerRequest, ControllerResponse, CreatePartitionsRequest,
    CreateTopicsRequest, DeleteTopicsRequest, MeteredRequest, NewPartitions, NewTopic, QuotaAlteration, TopicRef,
};
use weir_controller::image::{MetadataDelta, MetadataImage, SECURITY_VERSION_FEATURE};
use weir_controller::record::FeatureLevelRecord;
use weir_protocol::error_code::ErrorCode;

use crate::decide::cluster::{Cluster, decided, error};

const PRODUCE: &str = "producer_byte_rate";
const TIME: &str = "request_percentage";
const CONNECTIONS: &str = "connection_creation_rate";
const ALICE: Entity = &[("user", Some("alice"))];
const ANY_ADDRESS: Entity = &[("ip", None)];

type Entity = &'static [(&'static str, Option<&'static str>)];

fn cluster() -> Cluster {
    let mut cluster = Cluster::of(&[1]);
    cluster.apply(FeatureLevelRecord { name: SECURITY_VERSION_FEATURE.into(), level: 1 });
    cluster
}

fn alteration(entity: Entity, changes: &[(&str, Option<f64>)]) -> QuotaAlteration {
    let changes = changes.iter().map(|(key, value)| ((*key).into(), value.map(Into::into)));
    QuotaAlteration { entity: entity.iter().copied().collect(), changes: changes.collect() }
}

/// Returns the number of records, and the outcomes in the order of the entities.
fn alter(cluster: &mut Cluster, alterations: Vec<QuotaAlteration>) -> (usize, Vec<Result<(), ApiError>>) {
    let request = AlterClientQuotasRequest { alterations, validate_only: false };
    let (records, results) = decided!(cluster, AlterClientQuotas(request));
    (records.len(), results.into_iter().map(|(_, outcome)| outcome).collect())
}

#[test]
fn only_changes_are_recorded_and_an_entity_ends_with_its_last_quota() {
    let mut cluster = cluster();
    let empty = cluster.image.clone();
    let both = || vec![alteration(ALICE, &[(PRODUCE, Some(1024.0)), (TIME, Some(0.5)), ("unknown", None)])];
    let checked = AlterClientQuotasRequest { alterations: both(), validate_only: true };
    assert_eq!(cluster.decide(checked).0, []);
    assert_eq!([alter(&mut cluster, both()), alter(&mut cluster, both())], [(2, vec![Ok(())]), (0, vec![Ok(())])]);
    assert!(MetadataDelta::between(&empty, &cluster.image).quotas_changed);
    let mut restored = MetadataImage::default();
    cluster.image.to_records().for_each(|record| restored.apply(&record).unwrap());
    assert_eq!(restored, cluster.image);
    assert_eq!(alter(&mut cluster, vec![alteration(ALICE, &[(PRODUCE, None), (TIME, None)])]).0, 2);
    assert_eq!(cluster.image, empty);
}

#[test]
fn a_bad_entity_or_value_is_refused_and_the_other_entities_are_changed() {
    let refusals: [(Entity, &str, f64, &str); 13] = [
        (&[], PRODUCE, 1.0, "Invalid empty client quota entity"),
        (&[("group", None)], PRODUCE, 1.0, "Unhandled client quota entity type: group"),
        (&[("client-id", Some(""))], PRODUCE, 1.0, "Empty client-id not supported"),
        (&[("ip", None), ("user", None)], PRODUCE, 1.0, "Invalid quota entity combination"),
        (&[("ip", Some("1.2.3"))], CONNECTIONS, 1.0, "1.2.3 is not a valid IP"),
        (ANY_ADDRESS, PRODUCE, 1.0, "Invalid configuration key producer_byte_rate"),
        (ALICE, CONNECTIONS, 1.0, "Invalid configuration key connection_creation_rate"),
        (ALICE, "rate", 1.0, "Invalid configuration key rate"),
        (ALICE, TIME, 0.0, "Quota request_percentage must be greater than 0"),
        (ALICE, TIME, f64::NAN, "Quota request_percentage must be greater than 0"),
        (ALICE, PRODUCE, 1.5, "producer_byte_rate cannot be a fractional value."),
        (ALICE, PRODUCE, f64::INFINITY, "Proposed value for producer_byte_rate is too large for a LONG."),
        (ANY_ADDRESS, CONNECTIONS, 3e9, "Proposed value for connection_creation_rate is too large for an INT."),
    ];
    for (entity, key, value, text) in refusals {
        let good = alteration(&[("user", Some("zoe"))], &[(PRODUCE, Some(1.0))]);
        let (records, outcomes) = alter(&mut cluster(), vec![alteration(entity, &[(key, Some(value))]), good]);
        let refusal = outcomes[0].clone().unwrap_err();
        assert!(refusal.message.as_ref().is_some_and(|it| it.starts_with(text)), "{refusal}");
        assert_eq!((refusal.code, records, &outcomes[1]), (ErrorCode::InvalidRequest, 1, &Ok(())));
    }
}

#[test]
fn a_repeated_entity_or_key_changes_nothing() {
    let repeated =
        error(ErrorCode::InvalidRequest, "Ignoring duplicate entity ClientQuotaEntity(entries={user=alice})");
    let change = (PRODUCE, Some(1.0));
    for alterations in [vec![alteration(ALICE, &[change]); 2], vec![alteration(ALICE, &[change; 2])]] {
        assert_eq!(alter(&mut cluster(), alterations), (0, vec![Err(repeated.clone())]));
    }
}

#[test]
fn no_quota_is_stored_before_every_node_can_read_it() {
    let (records, outcomes) = alter(&mut Cluster::of(&[1]), vec![alteration(ALICE, &[(PRODUCE, Some(1.0))])]);
    assert_eq!((records, outcomes[0].clone().unwrap_err().code), (0, ErrorCode::UnsupportedVersion));
}

/// Decides a change with an allowance of 5. Returns each topic's error code, and the number of mutations.
fn meter(cluster: &mut Cluster, request: impl Into<ControllerRequest>, is_strict: bool) -> (Vec<i16>, usize) {
    let (user, client_id, request) = ("alice".into(), "".into(), Box::new(request.into()));
    let (_, metered) = decided!(
        cluster,
        Metered(MeteredRequest { user, client_id, is_strict, request, allowance: Some(5.0), limits: None })
    );
    let errors: Vec<_> = match *metered.response {
        ControllerResponse::CreateTopics(it) => it.topics.into_iter().map(|it| it.outcome.err()).collect(),
        ControllerResponse::CreatePartitions(it) => it.topics.into_iter().map(|it| it.outcome.err()).collect(),
        ControllerResponse::DeleteTopics(it) => it.topics.into_iter().map(|it| it.outcome.err()).collect(),
        other => panic!("{other:?}"),
    };
    let codes: Vec<_> = errors.into_iter().map(|error| error.map_or(0, |error| error.code.code())).collect();
    assert_eq!(metered.is_exceeded, codes.contains(&89));
    (codes, metered.mutations)
}

#[test]
fn a_limit_of_a_tenant_is_for_a_user_alone() {
    let mut cluster = cluster();
    let entities: [Entity; 4] =
        [ALICE, &[("user", None)], &[("user", Some("alice")), ("client-id", None)], ANY_ADDRESS];
    let is_set = entities.map(|entity| {
        let alterations = vec![alteration(entity, &[("cluster_connections", Some(5.0))])];
        let request = AlterClientQuotasRequest { alterations, validate_only: false };
        decided!(cluster, AlterClientQuotas(request)).1[0].1.is_ok()
    });
    assert_eq!(is_set, [true, true, false, false]);
}

#[test]
fn a_strict_client_is_refused_the_topics_after_the_one_that_uses_up_its_allowance() {
    let mut cluster = cluster();
    let sizes = |cluster: &Cluster| {
        ["a", "b", "c"].map(|name| cluster.image.topic_by_name(name).map_or(0, |topic| topic.partition_count()))
    };
    let create = |names: &[&str]| {
        let topic = |name: &&str| NewTopic {
            name: (*name).into(),
            num_partitions: 4,
            replication_factor: 1,
            assignments: vec![],
            configs: vec![("retention.ms".into(), Some("1".into()))],
        };
        CreateTopicsRequest { topics: names.iter().map(topic).collect(), validate_only: false }
    };
    assert_eq!(meter(&mut cluster, create(&["a", "?", "b", "c"]), true), (vec![0, 17, 0, 89], 8));
    assert_eq!(sizes(&cluster), [4, 4, 0]);
    assert_eq!(meter(&mut cluster, create(&["x", "y", "c"]), false), (vec![0, 0, 0], 12));

    let grow = ["missing", "a", "b", "c"].map(|name| NewPartitions { name: name.into(), count: 7, assignments: None });
    let grow = CreatePartitionsRequest { topics: grow.to_vec(), validate_only: false };
    assert_eq!(meter(&mut cluster, grow, true), (vec![3, 0, 0, 89], 6));
    assert_eq!(sizes(&cluster), [7, 7, 4]);

    let delete = DeleteTopicsRequest { topics: ["a", "b", "c"].map(TopicRef::named).to_vec() };
    assert_eq!(meter(&mut cluster, delete, true), (vec![0, 89, 89], 7));
    assert_eq!(sizes(&cluster), [0, 7, 4]);
}
