//! ACLs and logins apply to each route.

use serde_json::json;

use super::site::{Events, Site, acknowledge, assert_refused, ok, receive, until_status, v3_path, write};

#[test]
fn each_route_needs_its_rights_and_a_stream_ends_with_them() {
    let users = ["ann", "bob"].map(|name| format!("SCRAM-SHA-512=[name={name},password={name}-secret]")).join(";");
    let (site, web) = Site::with_logins(&users);
    let [ann, bob] = ["ann", "bob"].map(|name| web.with_password(name, &format!("{name}-secret")));
    site.weir("queue create jobs");
    site.weir("acl allow ann --producer --consumer --topic jobs --group jobs");
    until_status(200, || ann.get("/topics/jobs"));
    write(&ann, "jobs", 0, [1]);
    let (held, body) = (receive(&ann, 1), json!({ "records": [{}] }));

    assert_eq!(web.get("/topics").unwrap().status, 401);
    assert_eq!(ok(bob.get("/topics")), json!([]));
    for route in ["", "/events", "/partitions", "/partitions/0/offsets", "/partitions/0/records"] {
        for topic in ["jobs", "missing"] {
            assert_refused(bob.get(&format!("/topics/{topic}{route}")), 40301, "");
        }
    }
    for path in ["/topics/jobs", "/topics/jobs?async=true", &v3_path(&bob, "jobs")] {
        assert_refused(bob.post(path, &body), 40301, "needs Write");
    }
    site.weir("acl allow bob --operation write --topic missing");
    assert_refused(bob.post("/topics/missing", &body), 40301, "");

    // A receipt needs both rights.
    site.weir("acl allow bob --operation read --topic jobs");
    until_status(200, || bob.get("/topics/jobs"));
    assert_refused(bob.send("POST", "/queues/jobs/receive", ""), 40301, "GROUP_AUTHORIZATION_FAILED");
    assert_refused(acknowledge(&bob, "accept", &held), 40301, "GROUP_AUTHORIZATION_FAILED");
    let mut of_bob = Events::open(&bob, "/topics/jobs/events");
    site.weir("acl allow bob --operation read --group jobs");
    site.weir("acl deny bob --operation read --topic jobs");
    until_status(403, || bob.get("/topics/jobs/partitions/0/records"));
    assert_refused(acknowledge(&bob, "accept", &held), 40301, "TOPIC_AUTHORIZATION_FAILED");
    ok(acknowledge(&ann, "accept", &held));
    write(&ann, "jobs", 0, [2]);
    assert_eq!(of_bob.data()["error_code"], 40301);

    let mut of_ann = Events::open(&ann, "/topics/jobs/events");
    site.weir("user delete ann");
    assert_eq!(of_ann.data()["error_code"], 401);
    assert!(of_ann.data().is_null());
}
