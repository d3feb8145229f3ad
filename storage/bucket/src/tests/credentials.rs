//! Each source of credentials, against a stand-in.

use std::fs;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::FutureExt;
use tokio::sync::Semaphore;

use super::stand_in::{Reply, StandIn, answer, ok, open};
use super::{assert_fault, pieces};
use crate::{Authorization, Bucket, CredentialSource, Fault, S3Config, Signer};

const LATE: &str = "2999-01-01T00:00:00Z";
const PAST: &str = "2001-01-01T00:00:00.5+00:00";

fn keys(id: &str, expiration: &str) -> String {
    format!(r#"{{"AccessKeyId":"{id}","SecretAccessKey":"hunter2","Token":"of-{id}","Expiration":"{expiration}"}}"#)
}

fn json(id: &str, expiration: &str) -> Reply {
    ok(keys(id, expiration))
}

fn in_seconds(seconds: i64) -> String {
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() as i64;
    chrono::DateTime::from_timestamp(now_s + seconds, 0).unwrap().to_rfc3339()
}

fn signer_of(agent: &StandIn) -> Signer {
    let credentials = CredentialSource::Container { url: agent.url.clone(), authorization: None };
    Signer::of_node(&S3Config { credentials, ..agent.config() }).unwrap()
}

async fn store_with(credentials: CredentialSource) -> (StandIn, Bucket) {
    let store = StandIn::start(|_, _| ok("")).await;
    let bucket = open(S3Config { credentials, ..store.config() });
    (store, bucket)
}

/// Puts an object, and asserts that the keys named `id` have signed it.
async fn assert_signed_by(id: &str, (store, bucket): &(StandIn, Bucket)) {
    bucket.put("a", pieces("x")).await.unwrap();
    let request = store.requests().pop().unwrap();
    assert!(request.header("authorization").unwrap().contains(&format!("Credential={id}/")));
    assert_eq!(request.header("x-amz-security-token").unwrap(), format!("of-{id}"));
}

#[tokio::test]
async fn a_web_identity_is_exchanged_with_the_present_token_whenever_the_keys_run_out() {
    let sts = StandIn::start(|turn, _| {
        let expiration = if turn == 0 { PAST } else { LATE };
        ok(format!(
            "<Credentials>\n<SessionToken>\n of-K{turn}\n</SessionToken><SecretAccessKey>hunter2</SecretAccessKey>\
             <Expiration>{expiration}</Expiration><AccessKeyId>K{turn}</AccessKeyId></Credentials>"
        ))
    })
    .await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let (token_file, role_arn, session_name) = (file.path().to_owned(), "arn:role/a".into(), "weir".into());
    let store =
        store_with(CredentialSource::WebIdentity { sts: sts.url.clone(), token_file, role_arn, session_name }).await;
    for (token, id) in [("one", "K0"), ("two\n", "K1"), ("three", "K1")] {
        fs::write(file.path(), token).unwrap();
        assert_signed_by(id, &store).await;
    }
    assert_eq!(sts.lines(), ["POST /"; 2]);
    assert_eq!(
        String::from_utf8_lossy(&sts.requests()[1].body),
        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=arn%3Arole%2Fa&RoleSessionName=weir&WebIdentityToken=two"
    );
}

#[tokio::test]
async fn keys_are_renewed_without_a_request_and_the_valid_ones_are_handed_out_meanwhile() {
    let gate = Arc::new(Semaphore::new(0));
    let held = gate.clone();
    let agent = StandIn::start(move |turn, _| match turn {
        0 => json("K0", &in_seconds(8)),
        _ => Reply::Hold(held.clone(), answer(200, "", keys("K1", LATE))),
    })
    .await;
    let signer = signer_of(&agent);
    assert_eq!(signer.keys().await.unwrap().id, "K0");
    agent.until_requests(2).await;
    assert_eq!(signer.keys().now_or_never().expect("no request waits").unwrap().id, "K0");
    gate.add_permits(1);
    while signer.keys().await.unwrap().id != "K1" {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(agent.lines().len(), 2);
}

#[tokio::test]
async fn a_request_that_is_cancelled_does_not_cancel_the_call_to_the_source() {
    let gate = Arc::new(Semaphore::new(0));
    let held = gate.clone();
    let agent =
        StandIn::start(move |turn, _| Reply::Hold(held.clone(), answer(200, "", keys(&format!("K{turn}"), LATE))))
            .await;
    let signer = signer_of(&agent);
    tokio::select! {
        _ = signer.keys() => panic!("the agent has not answered yet"),
        () = agent.until_requests(1) => {}
    }
    gate.add_permits(2);
    assert_eq!(signer.keys().await.unwrap().id, "K0");
}

#[test]
fn renewals_go_on_after_the_end_of_the_runtime_that_has_started_them() {
    let runtime = weir_client::one_thread_runtime().unwrap();
    // The connection closes, so that none of the first runtime is used again.
    let reply = |turn: usize| answer(200, "connection: close\r\n", keys(&format!("K{turn}"), &in_seconds(6)));
    let agent = runtime.block_on(StandIn::start(move |turn, _| Reply::Close(reply(turn))));
    let signer = signer_of(&agent);
    runtime.block_on(async {
        let (sender, answered) = tokio::sync::oneshot::channel();
        let first = std::thread::spawn(move || {
            weir_client::one_thread_runtime().unwrap().block_on(signer.keys()).unwrap();
            sender.send(signer).unwrap();
        });
        let signer = answered.await.unwrap();
        first.join().unwrap();
        signer.keys().await.unwrap();
        agent.until_requests(2).await;
    });
}

#[tokio::test]
async fn the_agent_of_a_container_gets_its_token() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), "of-pod\n").unwrap();
    for (authorization, header) in [
        (None, None),
        (Some(Authorization::Token("Basic x".into())), Some("Basic x")),
        (Some(Authorization::File(file.path().to_owned())), Some("of-pod")),
    ] {
        let agent = StandIn::start(|_, _| json("K", LATE)).await;
        let url = agent.url.join("/v2/credentials").unwrap();
        assert_signed_by("K", &store_with(CredentialSource::Container { url, authorization }).await).await;
        assert_eq!(
            (agent.lines().concat(), agent.requests()[0].header("authorization")),
            ("GET /v2/credentials".into(), header)
        );
    }
}

#[tokio::test]
async fn the_instance_role_is_read_within_a_session() {
    let service = StandIn::start(|turn, _| match turn {
        0 => ok("session"),
        1 => ok("broker\n"),
        _ => json("K", LATE),
    })
    .await;
    assert_signed_by("K", &store_with(CredentialSource::InstanceRole { endpoint: service.url.clone() }).await).await;
    let roles = "GET /latest/meta-data/iam/security-credentials/";
    assert_eq!(service.lines(), ["PUT /latest/api/token", roles, &format!("{roles}broker")]);
    assert_eq!(service.requests()[2].header("x-aws-ec2-metadata-token"), Some("session"));
}

#[tokio::test]
async fn a_source_that_fails_is_named_without_its_token_and_nothing_else_is_asked() {
    for (status, body, words) in [
        (
            403,
            "<Error><Code>Denied</Code><Message>hunter2 is wrong</Message></Error>",
            "(403: Denied: [hidden] is wrong)",
        ),
        (200, "hunter2", "the source container gives no credentials: its answer is not JSON"),
        (200, r#"{"SecretAccessKey":"hunter2"}"#, "no AccessKeyId"),
        (200, r#"{"AccessKeyId":"a\nb","SecretAccessKey":"hunter2"}"#, "holds blanks"),
    ] {
        let agent = StandIn::start(move |_, _| Reply::Send(answer(status, "", body))).await;
        let authorization = Some(Authorization::Token("hunter2".into()));
        let (store, bucket) = store_with(CredentialSource::Container { url: agent.url.clone(), authorization }).await;
        assert_fault(bucket.get("a").await, Fault::NoCredentials, words);
        assert_eq!((agent.lines().len(), store.lines().len()), (1, 0));
    }
}
