//! The rules of the `docker` provisioner. The container suite runs it with a real engine.

use serde_json::{Value, json};
use weir_tests::services::docker::IMAGE;
use weir_tests::services::http::{Reply, Service};

use super::setup::{CLUSTER, docker, fails, order, order_again, started};

const NAME: &str = "weir-abcdefgh-5000";

/// The description of the container that is created for these settings of the provisioner and of the order.
async fn description(own: &[&str], ordered: &[(&str, &str)]) -> Result<Value, String> {
    let setup = docker();
    setup.with(own)?.start(&order(5000, ordered)).await?;
    Ok(setup.server.state().service.containers[0].description.clone())
}

#[tokio::test]
async fn on_the_hosts_network_a_broker_takes_none_of_the_images_ports() {
    let ordered = [("listeners", "PLAINTEXT://127.0.0.1:0"), ("log.dirs", "/data"), ("ssl.key.password", "a=b")];
    let found = description(&["serverless.docker.mounts=/keys,/a:/b"], &ordered).await.unwrap();
    let expected = json!({
        "Image": IMAGE,
        "Env": [
            "WEIR_ADVERTISED_ADDRESS_PER_CLIENT=false",
            "WEIR_HTTP_LISTENER=",
            "WEIR_LISTENERS=PLAINTEXT://127.0.0.1:0",
            "WEIR_SSL_KEY_PASSWORD=a=b",
        ],
        "Labels": { "weir.cluster.id": CLUSTER, "weir.node.id": "5000" },
        "Healthcheck": { "Test": ["NONE"] },
        "HostConfig": {
            "NetworkMode": "host",
            "Mounts": [
                { "Type": "bind", "Source": "/keys", "Target": "/keys", "ReadOnly": true },
                { "Type": "bind", "Source": "/a", "Target": "/b", "ReadOnly": true },
            ],
            "LogConfig": { "Type": "json-file", "Config": { "max-size": "50000000", "max-file": "2" } },
        },
    });
    assert_eq!(found, expected);
}

#[tokio::test]
async fn a_container_gets_the_limits_that_are_set() {
    let limits = [
        "serverless.docker.memory.bytes=2000000000",
        "serverless.docker.cpu.percent=150",
        "serverless.docker.log.bytes=0",
    ];
    let expected = json!({
        "NetworkMode": "host", "Mounts": [],
        "Memory": 2_000_000_000, "MemorySwap": 2_000_000_000, "NanoCpus": 1_500_000_000,
    });
    assert_eq!(description(&limits, &[]).await.unwrap()["HostConfig"], expected);
    let refused = description(&["serverless.docker.cpu.percent=500"], &[]).await;
    fails(refused, &["only 4 CPUs", "serverless.docker.cpu.percent"]);
}

#[tokio::test]
async fn a_log_keeps_the_engines_driver_and_is_bounded_if_that_is_known_to_take_a_size() {
    let setup = docker();
    let provisioner = setup.provisioner();
    for (id, driver) in [(5000, "local"), (5001, "journald")] {
        setup.server.state().service.log_driver = driver;
        started(&*provisioner, id).await;
    }
    setup.server.interfere(|_, request| request.path.ends_with("/info").then(|| Reply::failure(403, "forbidden")));
    started(&*provisioner, 5002).await;
    let state = setup.server.state();
    let drivers = state.service.containers.iter().map(|it| it.description["HostConfig"]["LogConfig"]["Type"].as_str());
    assert_eq!(drivers.collect::<Vec<_>>(), [Some("local"), None, None]);
}

#[tokio::test]
async fn on_another_network_a_broker_is_advertised_by_its_name() {
    let network = ["serverless.docker.network=streams"];
    let ordered =
        [("listeners", "IN://first:0,OUT://:0"), ("advertised.listeners", "IN://first:0"), ("http.listener", "")];
    let advertised = format!("WEIR_ADVERTISED_LISTENERS=IN://{NAME}:9092,OUT://{NAME}:9093");
    let found = description(&network, &ordered).await.unwrap();
    assert_eq!(found["Env"], json!([advertised, "WEIR_LISTENERS=IN://:9092,OUT://:9093", "WEIR_WEB_LISTENER="]));
    let with_web = description(&[network[0], "web.listener=first:8081"], &ordered).await.unwrap();
    assert_eq!(with_web["Env"][2], "WEIR_WEB_LISTENER=:9080");
    assert!(found["Healthcheck"].is_null());
    fails(
        description(&network, &[("controller.quorum.voters", "1@[::1]:9093")]).await,
        &["cannot reach the controller"],
    );
}

#[tokio::test]
async fn containers_of_others_are_neither_listed_nor_touched() {
    let setup = docker();
    let provisioner = setup.provisioner();
    let mut own = started(&*provisioner, 5001).await;
    let labels = json!({ "weir.cluster.id": "other", "weir.node.id": "5000" });
    setup.server.state().service.create(NAME, &json!({ "Image": IMAGE, "Labels": labels }));
    setup.server.state().service.create("unlabelled", &json!({ "Image": IMAGE }));
    assert_eq!(provisioner.list().await.unwrap(), [own.clone()]);
    fails(provisioner.start(&order(5000, &[])).await, &["409", "rename it"]);
    for handle in [format!("{:064x}", 2), NAME.to_owned(), "0".to_owned()] {
        own.handle = handle;
        provisioner.remove(&own).await.unwrap();
    }
    assert_eq!(setup.server.state().service.containers.len(), 3);
}

#[tokio::test]
async fn a_stopped_container_starts_again_and_its_failure_is_told() {
    let setup = docker();
    let provisioner = setup.provisioner();
    let instance = started(&*provisioner, 5000).await;
    setup.server.state().service.containers[0].exit_status = Some(137);
    assert!(!provisioner.list().await.unwrap()[0].is_running);
    assert_eq!(started(&*provisioner, 5000).await, instance);
    setup.server.state().service.containers[0].exit_status = Some(1);
    fails(provisioner.start(&order(5000, &[])).await, &["status 1", &format!("docker logs {NAME}")]);
    assert_eq!(provisioner.list().await.unwrap(), [instance]);
}

#[tokio::test]
async fn a_container_that_cannot_start_is_removed_only_if_it_has_never_run() {
    let setup = docker();
    let provisioner = setup.provisioner();
    let with_data = started(&*provisioner, 5000).await;
    setup.server.state().service.containers[0].exit_status = Some(0);
    setup.server.interfere(|_, request| request.path.ends_with("/start").then(|| Reply::failure(404, "no network")));
    for id in [5000, 5001] {
        fails(provisioner.start(&order(id, &[])).await, &["no network", "serverless.docker.network"]);
    }
    let left: Vec<_> = provisioner.list().await.unwrap().into_iter().map(|instance| instance.handle).collect();
    assert_eq!((left, setup.server.state().service.volumes), (vec![with_data.handle], 1));
}

#[tokio::test]
async fn a_stopped_container_keeps_its_volume_when_its_network_is_made_anew() {
    let setup = docker();
    let provisioner = setup.with(&["serverless.docker.network=streams"]).unwrap();
    let instance = started(&*provisioner, 5000).await;
    setup.server.state().service.containers[0].exit_status = Some(0);
    setup.server.state().service.network += 1;
    // The first attempt ends between its two steps.
    setup.server.interfere(|_, request| request.path.ends_with("/connect").then(|| Reply::failure(500, "busy")));
    fails(provisioner.start(&order_again(5000)).await, &["network streams", "busy"]);
    setup.server.interfere(|_, _| None);
    provisioner.start(&order_again(5000)).await.unwrap();
    assert_eq!(provisioner.list().await.unwrap(), [instance]);
}

#[tokio::test]
async fn a_broker_with_replicas_gets_no_new_volume() {
    let setup = docker();
    fails(setup.provisioner().start(&order_again(5000)).await, &[NAME, "is gone", "old volume"]);
    assert_eq!(setup.server.state().service.volumes, 0);
}

#[tokio::test]
async fn a_removal_stops_the_container_first_and_takes_its_volume() {
    let setup = docker();
    setup.server.state().service.oldest_version = "1.44";
    let provisioner = setup.provisioner();
    provisioner.remove(&started(&*provisioner, 5000).await).await.unwrap();
    let state = setup.server.state();
    assert_eq!((state.service.containers.len(), state.service.volumes), (0, 0));
}

#[tokio::test]
async fn the_same_call_of_another_controller_may_come_between_two_requests() {
    let setup = docker();
    let provisioner = setup.provisioner();
    setup.server.interfere(|engine, request| {
        engine.answer(request);
        None
    });
    let instance = started(&*provisioner, 5000).await;
    assert!(instance.is_running);
    provisioner.remove(&instance).await.unwrap();
    assert_eq!(setup.server.state().service.volumes, 0);
}

#[tokio::test]
async fn a_container_that_does_not_stop_is_not_removed() {
    let setup = docker();
    let provisioner = setup.provisioner();
    let instance = started(&*provisioner, 5000).await;
    setup.server.interfere(|_, request| request.path.ends_with("/stop").then(|| Reply::failure(500, "stuck")));
    fails(provisioner.remove(&instance).await, &["stop container", "stuck"]);
    assert!(setup.server.state().requests.iter().all(|request| request.method != "DELETE"));
}

#[tokio::test]
async fn a_missing_image_or_engine_is_told_with_the_remedy() {
    fails(description(&["serverless.docker.image=weir:other"], &[]).await, &["weir:other", "docker/build"]);
    let setup = docker();
    let missing = format!("serverless.docker.socket={}", setup.dir.path().join("missing").display());
    fails(setup.with(&[&missing]).unwrap().list().await, &["cannot reach", "serverless.docker.socket"]);
}
