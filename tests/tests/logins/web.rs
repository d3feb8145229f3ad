//! Passwords at the web listener. Tokens and certificates are tested beside those of Kafka's listeners.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tempfile::TempDir;
use weir_wait::until;

use crate::logins::audit::{events_until, start};
use crate::logins::one_node::Node;
use crate::logins::{AUTHORISER, weir};

#[test]
fn only_the_cluster_id_is_answered_without_a_login_and_a_refusal_tells_nothing_of_the_user() {
    let (node, file) = start();
    let web = node.weir.web();
    for path in ["/", "/subjects", "/topics", "/openapi.json", "/no/such/path"] {
        let answer = web.get(path).unwrap();
        assert_eq!((answer.status, answer.header("www-authenticate")), (401, Some("Basic realm=\"weir\"")), "{path}");
    }
    assert_eq!(web.get("/v1/metadata/id").unwrap().status, 200);
    // With a login, any host name will do.
    assert_eq!(
        web.with_password("alice", "alice-secret").with_header("host", "a.example").get("/").unwrap().status,
        200
    );
    let began = Instant::now();
    let [wrong, unknown] = ["bob", "mallory"].map(|user| web.with_password(user, "guess").get("/").unwrap());
    assert!(began.elapsed() >= Duration::from_millis(200), "each refusal is delayed");
    assert_eq!((wrong.status, wrong.text), (401, unknown.text));

    let fields = |event: &Value| json!(["allowed", "principal", "listener", "via"].map(|key| &event[key]));
    let expected = [
        json!([true, "User:alice", "web.listener", "Basic"]),
        json!([false, "User:bob", "web.listener", "Basic"]),
        json!([false, null, "web.listener", "Basic"]),
    ];
    assert_eq!(events_until(&file, "no such user").iter().map(fields).collect::<Vec<_>>(), expected);
    for header in ["Basic", "Basic !", "Basic Og==", "Bearer a.b.c", "Negotiate x"] {
        assert_eq!(web.with_header("authorization", header).get("/").unwrap().status, 401, "{header}");
    }
}

#[test]
fn each_request_of_a_connection_has_the_rights_of_its_own_header() {
    let node = Node::start(&[AUTHORISER, "super.users=User:alice"]);
    let web = node.weir.web();
    let (alice, bob) = (web.with_password("alice", "alice-secret"), web.with_password("bob", "bob-secret"));
    let mut connection = web.connect().unwrap();
    let answers =
        [&alice, &bob, &web, &alice].map(|it| connection.exchange(&it.request("GET", "/subjects/a/versions", "")));
    assert_eq!(answers.map(|answer| answer.unwrap().status), [404, 403, 401, 404]);
}

#[test]
fn a_scram_user_logs_in_and_its_deletion_ends_the_login_of_an_open_connection() {
    let (node, home) = (Node::start(&["sasl.enabled.mechanisms=SCRAM-SHA-512"]), TempDir::new().unwrap());
    let run = |line: &str| weir(home.path(), &format!("{line} --bootstrap {}", node.weir.bootstrap())).unwrap();
    std::fs::write(home.path().join("password"), "with:colon-and-é").unwrap();
    run("user create carol --new-password-file password");
    let carol = node.weir.web().with_password("carol", "with:colon-and-é");
    let mut connection = carol.connect().unwrap();
    let mut status = || connection.exchange(&carol.request("GET", "/", "")).unwrap().status;
    until("the password is accepted", || status() == 200);
    run("user delete carol --yes");
    until("the login ends with its user", || status() == 401);
}
