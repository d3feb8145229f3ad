//! The claims of the `kubernetes` provisioner: which of them it deletes, and which it keeps.

use serde_json::json;
use weir_node::serverless::provisioner::{Provisioner, Roster};
use weir_protocol::ids::BrokerId;
use weir_tests::paths;
use weir_tests::services::http::Reply;
use weir_tests::services::kubernetes::Cluster;

use super::setup::{CLUSTER, Setup, fails, kubernetes, order, order_again, started};

const FIRST: &str = "data-weir-added-0";
/// A time before the set was made.
const EARLIER: &str = "2030-01-01T00:00:00Z";

fn roster(added: &[i32], registered: &[i32]) -> Roster {
    let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
    Roster { added: ids(added), registered: ids(registered), ..Roster::default() }
}

fn claims(setup: &Setup<Cluster>) -> Vec<String> {
    setup.server.state().service.claims.keys().cloned().collect()
}

/// Removes every instance that the provisioner lists, as the controller does with those that are retired or surplus.
async fn remove_all(provisioner: &dyn Provisioner) {
    for instance in provisioner.list().await.unwrap().iter().rev() {
        provisioner.remove(instance).await.unwrap();
    }
    assert_eq!(provisioner.list().await.unwrap(), []);
}

#[test]
fn the_manifest_retains_claims_and_lets_the_cluster_delete_them() {
    let manifest = std::fs::read_to_string(paths::repository().join("docker/kubernetes.yaml")).unwrap();
    assert!(manifest.contains("{whenScaled: Retain, whenDeleted: Retain}"));
    assert!(manifest.contains("resources: [persistentvolumeclaims], verbs: [list, update, delete]"));
}

#[tokio::test]
async fn a_scale_that_others_lower_is_put_back_with_the_same_claims() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    provisioner.follow(roster(&[5000, 5001], &[5000, 5001]));
    started(&*provisioner, 5001).await;
    let before = provisioner.list().await.unwrap();
    for pods_end in [true, false] {
        setup.server.state().service.is_stuck = !pods_end;
        setup.server.state().service.scale(0);
        assert!(provisioner.list().await.unwrap().iter().all(|instance| !instance.is_running));
        for id in [5000, 5001] {
            provisioner.start(&order_again(id)).await.unwrap();
        }
        assert_eq!(provisioner.list().await.unwrap(), before);
    }
    assert_eq!(provisioner.warning(), None);
}

#[tokio::test]
async fn a_broker_with_replicas_gets_no_new_claim() {
    let setup = kubernetes();
    fails(setup.provisioner().start(&order_again(5000)).await, &[FIRST, "is gone"]);
    assert!(claims(&setup).is_empty());
}

#[tokio::test]
async fn a_broker_with_replicas_gets_a_further_disk_but_no_new_one_for_a_lost_one() {
    const SECOND: &str = "data-1-weir-added-0";
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    provisioner.follow(roster(&[5000], &[5000]));
    started(&*provisioner, 5000).await;
    setup.server.state().service.scale(0);
    let templates = json!([{ "metadata": { "name": "data" } }, { "metadata": { "name": "data-1" } }]);
    setup.server.state().service.spec["volumeClaimTemplates"] = templates;
    provisioner.list().await.unwrap();
    provisioner.start(&order_again(5000)).await.unwrap();
    setup.server.state().service.claim(SECOND);
    provisioner.list().await.unwrap();

    setup.server.state().service.scale(0);
    for lost in [FIRST, SECOND] {
        let claim = setup.server.state().service.claims.remove(lost).unwrap();
        provisioner.list().await.unwrap();
        fails(provisioner.start(&order_again(5000)).await, &[lost, "is gone"]);
        setup.server.state().service.claims.insert(lost.to_owned(), claim);
    }
}

#[tokio::test]
async fn the_next_controller_deletes_a_claim_that_a_removal_has_left() {
    let setup = kubernetes();
    let instance = started(&*setup.provisioner(), 5000).await;
    setup.server.interfere(|_, request| (request.method == "DELETE").then(|| Reply::failure(403, "forbidden")));
    fails(setup.provisioner().remove(&instance).await, &[FIRST, "Role"]);
    setup.server.interfere(|_, _| None);
    let next = setup.provisioner();
    next.follow(roster(&[5000], &[]));
    remove_all(&*next).await;
    assert!(claims(&setup).is_empty());
}

#[tokio::test]
async fn an_instance_is_listed_until_its_pod_and_its_claim_are_gone() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    provisioner.follow(roster(&[5000], &[]));
    let instance = started(&*provisioner, 5000).await;
    setup.server.state().service.claim(FIRST)["finalizers"] = json!(["backup"]);
    provisioner.remove(&instance).await.unwrap();
    assert_eq!(provisioner.list().await.unwrap().len(), 1);
    setup.server.state().service.claims.clear();
    assert_eq!(provisioner.list().await.unwrap(), []);
    setup.server.state().service.pods.insert(0, "ending".into());
    assert_eq!(provisioner.list().await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_late_deletion_spares_the_next_claim_with_that_name() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    let instance = started(&*provisioner, 5000).await;
    setup.server.interfere(|cluster, request| {
        if request.method == "DELETE" {
            cluster.claims.clear();
            cluster.claim(FIRST);
        }
        None
    });
    provisioner.remove(&instance).await.unwrap();
    assert_eq!(claims(&setup), [FIRST]);
}

#[tokio::test]
async fn claims_of_other_clusters_sets_and_brokers_are_kept() {
    let setup = kubernetes();
    {
        let cluster = &mut setup.server.state().service;
        cluster.claim(FIRST)["annotations"] = json!({ "weir.cluster.id": "other" });
        cluster.claim("data-weir-added-1")["creationTimestamp"] = json!(EARLIER);
        cluster.claim("data-weir-added-2")["labels"] = json!({});
        for name in ["data-weir-0", "data-weir-added-00", "data-weir-added-b-0", "data-weir-added-7"] {
            cluster.claim(name);
        }
    }
    let before = claims(&setup);
    setup.server.state().service.scale(4);
    let provisioner = setup.provisioner();
    provisioner.follow(roster(&[5000, 5001, 5002, 5003], &[]));
    remove_all(&*provisioner).await;
    assert_eq!(claims(&setup), before);
    fails(provisioner.start(&order(5000, &[])).await, &[FIRST, "cluster other"]);
}

#[tokio::test]
async fn a_claim_that_is_older_than_its_set_is_the_clusters_once_its_broker_has_registered() {
    let setup = kubernetes();
    setup.server.state().service.claim(FIRST)["creationTimestamp"] = json!(EARLIER);
    let provisioner = setup.provisioner();
    provisioner.follow(roster(&[5000], &[5000]));
    started(&*provisioner, 5000).await;
    assert_eq!(setup.server.state().service.claim(FIRST)["annotations"], json!({ "weir.cluster.id": CLUSTER }));
    remove_all(&*provisioner).await;
    assert!(claims(&setup).is_empty());
}

#[tokio::test]
async fn a_set_that_deletes_claims_and_a_role_without_them_work_with_a_warning() {
    let setup = kubernetes();
    let set_policy = |policy| setup.server.state().service.spec["persistentVolumeClaimRetentionPolicy"] = policy;
    set_policy(json!({ "whenScaled": "Delete" }));
    setup.server.state().service.shows_claims = false;
    let provisioner = setup.provisioner();
    provisioner.follow(roster(&[5000], &[5000]));
    started(&*provisioner, 5000).await;
    remove_all(&*provisioner).await;
    assert!(claims(&setup).is_empty());
    assert!(provisioner.warning().unwrap().next.starts_with("set whenScaled to Retain, and let the Role"));

    set_policy(json!({ "whenScaled": "Retain", "whenDeleted": "Delete" }));
    provisioner.list().await.unwrap();
    assert!(provisioner.warning().unwrap().next.starts_with("set whenDeleted to Retain"));
}

#[tokio::test]
async fn with_retained_claims_and_an_earlier_role_only_brokers_with_replicas_are_started() {
    let setup = kubernetes();
    setup.server.state().service.shows_claims = false;
    let provisioner = setup.provisioner();
    provisioner.start(&order_again(5000)).await.unwrap();
    fails(provisioner.start(&order(5001, &[])).await, &["retains its claims", "Role"]);
    let instance = provisioner.list().await.unwrap().remove(0);
    fails(provisioner.remove(&instance).await, &["retains its claims", "Role"]);
}

#[tokio::test]
async fn a_start_makes_no_lower_pod_on_a_new_claim_or_on_that_of_another_cluster() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    setup.server.state().service.claim("data-weir-added-1");
    provisioner.follow(Roster { with_replicas: [BrokerId(5000)].into(), ..roster(&[5000, 5001], &[]) });
    for order in [order_again(5001), order(5001, &[])] {
        fails(provisioner.start(&order).await, &[FIRST, "is gone"]);
    }
    assert_eq!(claims(&setup), ["data-weir-added-1"]);
    setup.server.state().service.claim(FIRST)["annotations"] = json!({ "weir.cluster.id": "other" });
    fails(provisioner.start(&order_again(5001)).await, &[FIRST, "cluster other"]);
    setup.server.state().service.claim(FIRST)["annotations"] = json!({});
    provisioner.start(&order_again(5001)).await.unwrap();
}

#[tokio::test]
async fn the_claim_of_a_broker_that_restored_metadata_lack_is_kept_for_good() {
    let setup = kubernetes();
    let (provisioner, both) = (setup.provisioner(), roster(&[5000, 5001], &[5000, 5001]));
    provisioner.follow(both.clone());
    started(&*provisioner, 5001).await;
    provisioner.follow(roster(&[5000], &[5000]));
    provisioner.list().await.unwrap();
    let next = setup.provisioner();
    next.follow(both);
    remove_all(&*next).await;
    assert_eq!(claims(&setup), ["data-weir-added-1"]);
    assert!(next.warning().unwrap().what.starts_with("claim data-weir-added-1 may hold records"));
}
