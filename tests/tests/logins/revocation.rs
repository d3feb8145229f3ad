//! Open connections whose password, access key or delegation token goes. OAuth tokens are in `tokens`, certificates in `tls`.

use std::fs;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use kafka_protocol::messages::{CreateDelegationTokenRequest, ExpireDelegationTokenRequest};
use serde_json::Value;
use tempfile::TempDir;
use weir_client::{Admin, AwsKeys, Client, ClientConfig, ClientError, Connection, Login};
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_protocol::sasl::ScramMechanism::{Sha256, Sha512};
use weir_protocol::sasl::Secret;
use weir_tests::wire::{FETCH, NewTopic, PRODUCE, Wire, fetch_request, produce_request};
use weir_wait::{until, until_async};

use crate::logins::one_node::Node;
use crate::logins::{assert_fails, is_closed, log_in, weir};

const TOPIC: &str = "salaries";

/// A node with the stored users `ann` and `ben`, and a topic.
struct Site {
    node: Node,
    home: TempDir,
}

impl Site {
    fn start() -> Self {
        let home = TempDir::new().unwrap();
        let key_file = home.path().join("secrets.key");
        fs::write(&key_file, BASE64_STANDARD.encode([7; 32])).unwrap();
        let node = Node::start(&[
            "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,AWS_MSK_IAM",
            "delegation.token.secret.key=a",
            &format!("secrets.key.file={}", key_file.display()),
        ]);
        let site = Self { node, home };
        for user in ["ann", "ben"] {
            fs::write(site.home.path().join(user), format!("{user}-secret")).unwrap();
            site.run(&format!("user create {user} --new-password-file {user}"));
        }
        site.open_wire().create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).unwrap();
        until("the topic is served", || site.open_wire().fetch(TOPIC, 0, 0, 1).is_ok_and(|it| it.error_code == 0));
        site
    }

    /// Runs a command at the listener without logins.
    fn run(&self, line: &str) -> String {
        weir(self.home.path(), &format!("{line} --bootstrap {}", self.node.weir.bootstrap())).unwrap()
    }

    fn open_wire(&self) -> Wire {
        Wire::connect(&self.node.weir.bootstrap()).unwrap()
    }

    fn wire_of(&self, user: &str) -> Wire {
        let mut wire = self.node.connect();
        assert_eq!(log_in(&mut wire, user).unwrap().error_code, 0);
        wire
    }

    fn config(&self, login: Login) -> ClientConfig {
        ClientConfig { login: Some(login), ..ClientConfig::new(vec![self.node.address.parse().unwrap()]) }
    }

    async fn connect(&self, login: Login) -> Result<Connection, ClientError> {
        Connection::connect_with(self.node.address.parse().unwrap(), &self.config(login)).await
    }

    /// A new delegation token of `user`: its HMAC, and a login with it.
    fn token_of(&self, user: &str) -> (Bytes, Login) {
        let token = self.wire_of(user).call(&CreateDelegationTokenRequest::default(), 2).unwrap();
        let login = Login::delegation_token(Sha512, &*token.token_id, Secret::new(BASE64_STANDARD.encode(&token.hmac)));
        (token.hmac, login)
    }
}

fn batch() -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(weir_protocol::clock::now_ms(), None, Some(b"value"), &[]).unwrap();
    builder.build().unwrap().freeze()
}

async fn await_end(connection: &Connection) {
    until_async("the connection ends", async || connection.is_closed()).await;
}

async fn assert_answers(connection: &Connection) {
    connection.negotiate().await.unwrap();
}

#[test]
fn a_waiting_fetch_gets_no_record_after_its_user_is_deleted_or_has_another_password() {
    let site = Site::start();
    let mut of_other = site.wire_of("alice");
    for (offset, (user, change)) in (0..).zip([("ann", "user delete ann --yes"), ("ben", "user password ben")]) {
        let (mut waiting, mut idle) = (site.wire_of(user), site.wire_of(user));
        waiting
            .send(&fetch_request(TOPIC, 0, offset, 1000).with_max_wait_ms(3_600_000).with_min_bytes(1), FETCH)
            .unwrap();
        site.run(change);
        assert_eq!(of_other.produce(TOPIC, 0, batch()).unwrap().error_code, 0);
        assert!(is_closed(&mut waiting) && is_closed(&mut idle), "{change}");
    }
}

#[test]
fn a_producer_whose_password_is_set_again_learns_of_every_write_and_logs_in_again() {
    let site = Site::start();
    let (mut wire, request) = (site.wire_of("ann"), produce_request(TOPIC, 0, batch()));
    let answers = std::thread::scope(|scope| {
        scope.spawn(|| site.run("user password ann --new-password-file ann"));
        let mut answers = 0;
        for _ in 0..5 {
            wire.send(&request, PRODUCE).unwrap();
        }
        until("the connection ends", || {
            (0..100).any(|_| {
                let is_answered = wire.read_answer().is_ok();
                answers += i64::from(is_answered);
                drop(wire.send(&request, PRODUCE));
                !is_answered
            })
        });
        answers
    });
    assert_eq!(site.wire_of("ann").produce(TOPIC, 0, batch()).unwrap().base_offset, answers);
}

#[tokio::test]
async fn the_connection_that_sets_its_own_password_stays_until_another_sets_one() {
    let site = Site::start();
    let login = Login::scram(Sha256, "ann", Secret::new("ann-secret"));
    let other = site.connect(login.clone()).await.unwrap();
    let admin = Admin::new(Client::connect(site.config(login)).await.unwrap());
    for (mechanism, password) in [(Sha256, "second"), (Sha512, "second"), (Sha256, "third")] {
        admin.set_password("ann", mechanism, &Secret::new(password), 4096).await.unwrap();
        await_end(&other).await;
    }
    admin.scram_users().await.unwrap();
    site.run("user password ann");
    until_async("the login ends", async || admin.scram_users().await.is_err()).await;
}

#[test]
fn a_command_changes_and_deletes_its_own_user_with_either_mechanism() {
    let site = Site::start();
    fs::write(site.home.path().join("new"), "another-secret").unwrap();
    for (user, mechanism) in [("ann", "SCRAM-SHA-256"), ("ben", "SCRAM-SHA-512")] {
        let run = |line: &str, file: &str| {
            let login = format!("--user {user} --password-file {file} --mechanism {mechanism}");
            weir(site.home.path(), &format!("{line} --bootstrap {} {login}", site.node.address))
        };
        run(&format!("user password {user} --new-password-file new"), user).unwrap();
        assert_fails(run("user list", user), "login at");
        run(&format!("user delete {user} --yes"), "new").unwrap();
        assert!(!site.run("user list").contains(user));
    }
}

#[test]
fn a_command_deletes_its_own_user_after_the_others() {
    let site = Site::start();
    let line = format!("user delete ann ben --yes --bootstrap {} --user ann --password-file ann", site.node.address);
    weir(site.home.path(), &line).unwrap();
    let users = site.run("user list");
    assert!(!users.contains("ann") && !users.contains("ben"), "{users}");
}

#[tokio::test]
async fn a_deleted_access_key_ends_only_its_own_connections() {
    let site = Site::start();
    let mut connections = Vec::new();
    for _ in 0..2 {
        let key: Value = serde_json::from_str(&site.run("user key create ann -o json")).unwrap();
        let [id, secret] = ["id", "secret"].map(|field| key[field].as_str().unwrap().to_owned());
        let keys = AwsKeys { id: id.clone(), secret: Secret::new(secret), token: None };
        connections.push((id, site.connect(Login::iam(keys, Some("eu-west-1".into()))).await.unwrap()));
    }
    site.run(&format!("user key delete {} --yes", connections[0].0));
    await_end(&connections[0].1).await;
    assert_answers(&connections[1].1).await;
}

#[tokio::test]
async fn a_delegation_token_ends_its_connections_when_it_is_removed_or_expires_or_its_owner_is_deleted() {
    let site = Site::start();
    let (_, lasting) = site.token_of("ann");
    let kept = site.connect(lasting.clone()).await.unwrap();
    for period_ms in [-1, 500] {
        let (hmac, login) = site.token_of("ann");
        let connection = site.connect(login).await.unwrap();
        let request = ExpireDelegationTokenRequest::default().with_hmac(hmac).with_expiry_time_period_ms(period_ms);
        assert_eq!(site.wire_of("ann").call(&request, 2).unwrap().error_code, 0);
        await_end(&connection).await;
    }
    site.run("user password ann");
    site.run("user delete ben --yes");
    assert_answers(&kept).await;
    site.run("user delete ann --yes");
    await_end(&kept).await;
    assert!(matches!(site.connect(lasting).await, Err(ClientError::Login { .. })));
}
