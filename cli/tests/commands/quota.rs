//! `weir quota`.

use serde_json::json;

use crate::broker::Broker;

#[test]
fn quotas_are_set_listed_and_deleted() {
    let broker = Broker::start();
    let set =
        broker.weir("quota set --for-user alice --for-client-id * producer_byte_rate=1MiB request_percentage=0.5");
    set.printed("set producer_byte_rate, request_percentage of user alice with the default client id\n");
    broker.weir("quota set --for-ip 127.0.0.2 connection_creation_rate=20 -o json").json();
    let entity = json!({"user": "alice", "client-id": null});
    let quotas = json!({"producer_byte_rate": 1_048_576.0, "request_percentage": 0.5});
    assert_eq!(
        broker.weir("quota list --for-user alice -o json").json(),
        json!([{"entity": entity, "quotas": quotas}])
    );
    broker.weir("quota delete --for-user alice").failed(1, &["user alice has no quota", "`weir quota list`"]);
    broker.weir("quota delete --for-user alice --for-client-id * request_percentage -o json").json();
    broker.weir("quota delete --for-ip 127.0.0.2").printed("deleted connection_creation_rate of address 127.0.0.2\n");
    let table = broker.weir("quota list").out;
    let rows: Vec<_> = table.lines().skip(1).map(|row| row.split_whitespace().take(4).collect::<Vec<_>>()).collect();
    assert_eq!(rows, [["alice", "*", "-", "producer_byte_rate"]]);

    broker.weir("quota set producer_byte_rate=1").failed(2, &["--for-user"]);
    broker.weir("quota set --for-user alice connection_creation_rate=1").failed(2, &["needs --for-ip"]);
    broker.weir("quota set --for-user alice rate=1").failed(2, &["consumer_byte_rate"]);
    broker.weir("quota set --for-user alice request_percentage=0").failed(2, &["above 0"]);
    broker.weir("quota set --for-ip 1.2.3 connection_creation_rate=1").failed(1, &["1.2.3 is not a valid IP"]);
}
