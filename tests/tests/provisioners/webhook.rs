//! The rules of the `webhook` provisioner.

use serde_json::json;
use weir_tests::services::http::{Reply, Server};
use weir_tests::services::webhook::Hook;

use super::setup::{CLUSTER, fails, order, order_again, webhook};

#[tokio::test]
async fn a_start_names_secret_settings_and_does_not_send_them() {
    let setup = webhook();
    let jaas = "listener.name.inner.plain.sasl.jaas.config";
    let settings = [("node.id", "5000"), ("ssl.keystore.password", "secret"), (jaas, "secret")];
    setup.provisioner().start(&order(5000, &settings)).await.unwrap();
    let expected = json!({
        "action": "start",
        "cluster_id": CLUSTER,
        "node_id": 5000,
        "zone": "zone-a",
        "settings": { "node.id": "5000" },
        "withheld": [jaas, "ssl.keystore.password"],
    });
    assert_eq!(setup.server.state().requests[0].body, expected);
    setup.provisioner().start(&order_again(5000)).await.unwrap();
    assert_eq!(setup.server.state().requests[1].body["has_replicas"], true);
}

#[tokio::test]
async fn a_list_with_an_impossible_instance_is_refused() {
    let setup = webhook();
    let instance = |id: i32, handle: &str| json!({ "node_id": id, "handle": handle, "running": true });
    for (instances, words) in [
        (vec![instance(1, "a")], "only added brokers"),
        (vec![instance(5000, "")], "wrong handle"),
        (vec![instance(5000, &"a".repeat(257))], "wrong handle"),
        (vec![instance(5000, "a"); 5000], "over 4096"),
    ] {
        setup.server.interfere(move |_, _| Some(Reply::Json(200, json!({ "instances": instances }))));
        fails(setup.provisioner().list().await, &[words]);
    }
}

#[tokio::test]
async fn a_webhook_may_have_neither_tls_nor_token() {
    let plain = Server::on_loopback(Hook::default(), None).unwrap();
    let url = format!("serverless.webhook.url={}", plain.address());
    let provisioner = webhook().with(&[&url, "serverless.webhook.token.file="]).unwrap();
    fails(provisioner.list().await, &["401", "no token was sent"]);
    assert_eq!(plain.state().requests[0].path, "/");
}
