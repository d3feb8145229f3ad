//! The rules that all three provisioners keep.

use std::fs;

use serde_json::json;
use weir_tests::certificates::Certificates;
use weir_tests::services::http::{Reply, Server, Service};
use weir_tests::services::webhook::Hook;
use weir_wait::until_async;

use super::setup::{Setup, TOKEN, docker, fails, kubernetes, order, started, webhook};

/// Calls a generic function with each of the three.
macro_rules! with_each {
    ($check:ident) => {{
        $check(docker()).await;
        $check(kubernetes()).await;
        $check(webhook()).await;
    }};
}

#[tokio::test]
async fn calls_may_be_repeated_and_a_late_removal_spares_the_next_instance() {
    async fn check<S>(setup: Setup<S>) {
        let provisioner = setup.provisioner();
        let first = started(&*provisioner, 5000).await;
        assert!(first.is_running);
        assert_eq!(started(&*provisioner, 5000).await, first);
        for _ in 0..2 {
            provisioner.remove(&first).await.unwrap();
            assert_eq!(provisioner.list().await.unwrap(), []);
        }
        let second = started(&*provisioner, 5000).await;
        provisioner.remove(&first).await.unwrap();
        assert_eq!(provisioner.list().await.unwrap(), [second]);
    }
    with_each!(check);
}

#[tokio::test]
async fn a_bad_answer_fails_every_call_with_a_short_sentence() {
    async fn check<S: Service>(setup: Setup<S>) {
        let provisioner = setup.provisioner();
        let instance = started(&*provisioner, 5000).await;
        let raw = |text: &str| Reply::Raw(text.to_owned());
        for (reply, words) in [
            (Reply::failure(500, &"out of\nmachines ".repeat(999)), "500 Internal Server Error (out of machines"),
            (Reply::failure(404, "nothing here"), "404"),
            (Reply::failure(409, "busy"), "409"),
            (raw("HTTP/1.1 502 Bad Gateway\r\nContent-Length: 6\r\n\r\n<html>"), "502"),
            (raw("SSH-2.0-OpenSSH\r\n"), "no usable answer"),
            (raw(""), "no usable answer"),
            (raw("HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n[]"), "is incomplete"),
        ] {
            setup.server.interfere(move |_, _| Some(reply.clone()));
            fails(provisioner.list().await, &[words]);
            fails(provisioner.start(&order(5001, &[])).await, &[words]);
            fails(provisioner.remove(&instance).await, &[words]);
        }
        // None of these may pass for an empty list.
        for body in [json!(null), json!({}), json!(TOKEN), json!([{}]), json!({ "instances": TOKEN })] {
            setup.server.interfere(move |_, _| Some(Reply::Json(200, body.clone())));
            fails(provisioner.list().await, &["JSON of its protocol"]);
        }
        setup.server.interfere(|_, _| Some(Reply::Endless));
        fails(provisioner.list().await, &["longer than"]);
        setup.server.interfere(|_, _| None);
        assert_eq!(provisioner.list().await.unwrap(), [instance]);
    }
    with_each!(check);
}

#[tokio::test]
async fn a_call_that_hangs_closes_its_connection_when_it_is_dropped() {
    async fn check<S: Service>(setup: Setup<S>) {
        let provisioner = setup.provisioner();
        setup.server.interfere(|_, _| Some(Reply::Hang));
        let has_arrived = || !setup.server.state().requests.is_empty();
        tokio::select! {
            outcome = provisioner.list() => panic!("{outcome:?}"),
            () = until_async("the request arrives", async || has_arrived()) => {}
        }
        until_async("the connection is closed", async || setup.server.state().hang_ups == 1).await;
    }
    with_each!(check);
}

#[tokio::test]
async fn a_redirection_is_not_followed() {
    let (setup, other) = (webhook(), Server::on_loopback(Hook::default(), None).unwrap());
    let moved = format!("HTTP/1.1 307 \r\nLocation: {}\r\nContent-Length: 0\r\n\r\n", other.address());
    setup.server.interfere(move |_, _| Some(Reply::Raw(moved.clone())));
    fails(setup.provisioner().list().await, &["307", "serverless.webhook.url"]);
    assert!(other.state().requests.is_empty());
}

#[tokio::test]
async fn the_token_is_read_for_each_call_and_never_shown() {
    let setup = kubernetes();
    let provisioner = setup.provisioner();
    setup.server.state().service.token = "next".into();
    fails(provisioner.list().await, &["401", "serverless.kubernetes.token.file"]);
    fs::write(setup.token_file(), "next").unwrap();
    provisioner.list().await.unwrap();

    fs::write(setup.token_file(), TOKEN).unwrap();
    setup.server.interfere(|_, request| Some(Reply::failure(400, &format!("{:?} is bad", request.token))));
    fails(provisioner.list().await, &["[hidden]"]);
    fs::write(setup.token_file(), format!("{TOKEN}\r\nX-Other: 1")).unwrap();
    fails(provisioner.list().await, &["one word"]);
    fs::remove_file(setup.token_file()).unwrap();
    fails(provisioner.list().await, &["serverless.kubernetes.token.file", "cannot be read"]);
    fails(setup.with(&[]), &["serverless.kubernetes.token.file", "cannot be read"]);
}

#[tokio::test]
async fn a_server_of_another_authority_gets_no_request() {
    let setup = webhook();
    let other = Certificates::make(&setup.dir.path().join("other")).unwrap();
    let provisioner = setup.with(&[&format!("serverless.webhook.ca.file={}", other.authority().display())]).unwrap();
    fails(provisioner.list().await, &["no TLS connection", "serverless.webhook.ca.file"]);
    assert!(setup.server.state().requests.is_empty());
}

#[test]
fn settings_that_cannot_work_are_refused_at_the_start() {
    fn check<S>(setup: &Setup<S>, family: &str, pairs: &[&str]) {
        for pair in pairs {
            let pair = format!("serverless.{family}.{pair}");
            fails(setup.with(&[&pair]), &[pair.split_once('=').unwrap().0]);
        }
    }
    let mounts = ["mounts=keys", "mounts=/a:b", "mounts=/a:/b:rw"];
    check(
        &docker(),
        "docker",
        &[&mounts[..], &["socket=", "socket=tcp://127.0.0.1:1", "image=", "network=bridge"]].concat(),
    );
    check(&kubernetes(), "kubernetes", &["namespace=../x", "statefulset=a/b", "statefulset=", "namespace.file="]);
    let secrets = [format!("url=https://me:{TOKEN}@127.0.0.1/"), format!("url=https://127.0.0.1/?key={TOKEN}")];
    let setup = webhook();
    check(&setup, "webhook", &["url=", "url=127.0.0.1:1", "url=http://127.0.0.1:99999", &secrets[0], &secrets[1]]);
    check(&setup, "webhook", &[&format!("ca.file={}", setup.token_file().display())]);
}
