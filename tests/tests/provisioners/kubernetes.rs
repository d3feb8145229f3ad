//! The rules of the `kubernetes` provisioner.

use serde_json::json;
use weir_node::serverless::provisioner::zone_of_kubernetes_node;
use weir_tests::services::http::Reply;

use super::setup::{fails, kubernetes, order, started};

#[tokio::test]
async fn the_scale_grows_to_any_pod_and_falls_only_by_the_highest() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    let (high, low) = (started(&*provisioner, 5001).await, started(&*provisioner, 5000).await);
    fails(provisioner.start(&order(50_000, &[])).await, &["no ordinal"]);
    fails(provisioner.start(&order(1, &[])).await, &["no ordinal"]);
    fails(provisioner.remove(&low).await, &["weir-added-0 stays"]);
    provisioner.remove(&high).await.unwrap();
    assert_eq!(provisioner.list().await.unwrap(), [low]);
}

#[tokio::test]
async fn a_write_that_arrives_after_the_next_pod_was_made_is_refused() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    let first = started(&*provisioner, 5000).await;
    setup.server.interfere(|cluster, request| {
        if request.method == "PUT" {
            cluster.scale(0);
            cluster.claims.clear();
            cluster.scale(1);
        }
        None
    });
    provisioner.remove(&first).await.unwrap();
    assert_ne!(provisioner.list().await.unwrap()[0].handle, first.handle);
}

#[tokio::test]
async fn a_refused_write_is_repeated_a_few_times() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    let changes_status = |mut times: u32| {
        setup.server.interfere(move |cluster, request| {
            if request.method == "PUT" && times > 0 {
                (cluster.version, times) = (cluster.version + 1, times - 1);
            }
            None
        });
    };
    changes_status(2);
    let instance = started(&*provisioner, 5000).await;
    changes_status(u32::MAX);
    fails(provisioner.remove(&instance).await, &["409"]);
}

#[tokio::test]
async fn a_start_waits_for_the_end_of_the_removed_pod() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    let first = started(&*provisioner, 5000).await;
    setup.server.state().service.is_stuck = true;
    provisioner.remove(&first).await.unwrap();
    let mut requests = 0;
    setup.server.interfere(move |cluster, _| {
        requests += 1;
        // The first look takes three requests.
        if requests == 4 {
            assert_eq!(cluster.spec["replicas"], 0);
            cluster.is_stuck = false;
            cluster.scale(0);
        }
        None
    });
    assert_ne!(started(&*provisioner, 5000).await.handle, first.handle);
}

#[tokio::test]
async fn a_pod_that_cannot_be_made_has_a_handle_of_its_own() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    setup.server.state().service.is_stuck = true;
    let first = started(&*provisioner, 5000).await;
    provisioner.remove(&first).await.unwrap();
    assert_eq!(provisioner.list().await.unwrap(), []);
    let second = started(&*provisioner, 5000).await;
    provisioner.remove(&first).await.unwrap();
    assert_eq!(provisioner.list().await.unwrap(), [second]);
}

#[tokio::test]
async fn a_set_that_does_not_fit_is_not_scaled() {
    for (field, value, words) in [
        ("ordinals", json!({ "start": 3 }), "begin at 0"),
        ("replicas", json!(60_000), "over 4096"),
        ("replicas", json!(-1), "JSON of its protocol"),
    ] {
        let setup = kubernetes();
        setup.server.state().service.spec[field] = value;
        fails(setup.provisioner().start(&order(5000, &[])).await, &[words]);
        assert!(setup.server.state().service.pods.is_empty());
    }
}

#[tokio::test]
async fn missing_rights_or_a_missing_set_are_told_with_the_remedy() {
    let setup = kubernetes();
    fails(setup.with(&["serverless.kubernetes.namespace=other"]).unwrap().list().await, &["403", "other/", "Role"]);
    setup.server.interfere(|_, _| Some(Reply::failure(404, "not found")));
    fails(setup.provisioner().list().await, &["streams/weir-added", "docker/kubernetes.yaml"]);
}

#[tokio::test]
async fn a_pod_is_outdated_only_in_a_set_that_leaves_restarts_to_the_cluster() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    for (strategy, revision, is_outdated) in
        [("OnDelete", "first", false), ("RollingUpdate", "second", false), ("OnDelete", "second", true)]
    {
        setup.server.state().service.spec["updateStrategy"] = json!({ "type": strategy });
        setup.server.state().service.revision = revision;
        let instance = started(&*provisioner, 5000).await;
        assert_eq!(instance.is_outdated, is_outdated);
        provisioner.restart(&instance).await.unwrap();
        assert_eq!(setup.server.state().service.deleted_pods.len(), usize::from(is_outdated));
    }
    assert!(!provisioner.list().await.unwrap()[0].is_running);
}

#[tokio::test]
async fn no_pod_is_restarted_until_the_first_nodes_are_rolled_out() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    let instance = started(&*provisioner, 5000).await;
    setup.server.state().service.spec["updateStrategy"] = json!({ "type": "OnDelete" });
    setup.server.state().service.annotations = json!({ "weir.restart.after": "weir" });
    setup.server.state().service.revision = "second";
    for (observed, updated, available, deleted) in [(1, 3, 3, 0), (2, 2, 3, 0), (2, 3, 2, 0), (2, 3, 3, 1)] {
        let first_nodes = json!({
            "metadata": { "name": "weir", "uid": "first", "resourceVersion": "1", "generation": 2 },
            "spec": { "replicas": 3, "selector": {} },
            "status": { "observedGeneration": observed, "updatedReplicas": updated, "availableReplicas": available },
        });
        setup.server.state().service.others.insert("/apis/apps/v1/namespaces/streams/statefulsets/weir", first_nodes);
        provisioner.restart(&instance).await.unwrap();
        assert_eq!(setup.server.state().service.deleted_pods.len(), deleted);
    }
}

#[tokio::test]
async fn a_restart_that_arrives_late_spares_the_next_pod() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    let instance = started(&*provisioner, 5000).await;
    setup.server.state().service.spec["updateStrategy"] = json!({ "type": "OnDelete" });
    setup.server.state().service.revision = "second";
    setup.server.interfere(|cluster, request| {
        if request.method == "DELETE" {
            cluster.pods.insert(0, "next".to_owned());
        }
        None
    });
    provisioner.restart(&instance).await.unwrap();
    assert_eq!(setup.server.state().service.pods[&0], "next");
    assert!(setup.server.state().service.deleted_pods.is_empty());
}

#[tokio::test]
async fn the_zone_is_the_label_of_the_node() {
    let setup = kubernetes();
    let labelled = json!({ "metadata": { "labels": { "topology.kubernetes.io/zone": "west" } } });
    setup.server.state().service.others.insert("/api/v1/nodes/labelled", labelled);
    setup.server.state().service.others.insert("/api/v1/nodes/plain", json!({ "metadata": {} }));
    let zone = async |node: &str| {
        let settings = setup.settings_with(&[&format!("broker.rack.kubernetes.node={node}")]);
        zone_of_kubernetes_node(&settings).await.map_err(|error| error.to_string())
    };
    assert_eq!(zone("labelled").await.unwrap().as_deref(), Some("west"));
    assert_eq!(zone("plain").await.unwrap(), None);
    fails(zone("hidden").await, &["403", "get nodes"]);
    fails(zone("../secrets").await, &["lower-case letters"]);
}
