//! The choice of a registry, and the credentials that it gets.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;

use super::other_registry::{OtherRegistry, error};
use super::{Shell, start};
use crate::broker::Broker;

#[test]
fn a_registry_gets_its_own_login_or_that_of_the_cluster_that_it_belongs_to() {
    let registry = OtherRegistry::start(|_| Some((200, json!([]))));
    let (url, shell) = (&registry.url, Shell::with(&[("WEIR_PASSWORD", "kafka")]));
    shell.write("client", format!("schema.registry.url={url}\nbasic.auth.user.info=own:file\n"));
    shell.write("token", "abc\n");
    // With a named registry, `weir schema` connects to no broker.
    shell.prepare(&[
        "context set far --bootstrap kafka.invalid:9092 --user alice",
        &format!("context set tied --bootstrap kafka.invalid:9092 --user alice --registry {url}"),
        "context use far",
    ]);
    let basic = |pair: &str| Some(format!("Basic {}", BASE64_STANDARD.encode(pair)));
    for (options, expected) in [
        (format!("--registry {url}"), None),
        (format!("--registry {url} --bootstrap kafka.invalid:9092 --user bob"), None),
        (format!("--registry {url} --user bob"), basic("bob:kafka")),
        (format!("--registry {}", url.replace("//", "//own:u%2Frl@")), basic("own:u/rl")),
        ("--registry-config client".to_owned(), basic("own:file")),
        ("--sasl-config client".to_owned(), basic("own:file")),
        ("--context tied".to_owned(), basic("alice:kafka")),
        ("--context tied --token-file token".to_owned(), Some("Bearer abc".to_owned())),
        ("--context tied --tls-insecure".to_owned(), None),
    ] {
        shell.prepare(&[&format!("schema list {options}")]);
        assert_eq!(registry.requests.try_recv().unwrap().authorization, expected, "{options}");
    }
}

#[test]
fn a_password_in_a_url_is_neither_shown_nor_stored() {
    let registry = OtherRegistry::start(|_| error(401, 401));
    let url = registry.url.replace("//", "//alice:hun/ter2@");
    for url in [url.clone(), url.replace("http", "htp"), url.replace("http://", ""), format!("{url},{url}?")] {
        let shell = Shell::with(&[("WEIR_REGISTRY", &url)]);
        shell.write("client", format!("schema.registry.url={url}"));
        let lines = [
            "schema list",
            "schema list --registry-config client",
            "schema list --registry URL",
            "schema import URL",
            "context set a --registry URL",
        ];
        for line in lines {
            let output = shell.weir(&line.replace("URL", &url));
            assert!(output.code != Some(0) && !format!("{output:?}").contains("ter2"), "{line}: {output:?}");
        }
    }
}

#[test]
fn the_next_url_is_asked_if_one_fails() {
    let (busy, ready) = (OtherRegistry::start(|_| error(503, 50003)), OtherRegistry::start(|_| Some((200, json!([])))));
    Shell::with(&[]).weir(&format!("schema list -o json --registry {},{}", busy.url, ready.url)).printed("[]\n");
}

/// Each kind of command that uses schemas, for a cluster with the topic `t`.
const USES: [&str; 6] = [
    "schema list",
    "schema delete t-value --permanent --yes",
    r#"produce t --schema 1.avsc -v '{"id":1}'"#,
    "consume t --from earliest -e --decode",
    "export --schemas",
    "apply schemas.yaml",
];

#[track_caller]
fn assert_every_use_fails(shell: &Shell, options: &str, words: &[&str]) {
    shell.write("schemas.yaml", "schemas: [{subject: new-value, type: avro, schema: '\"int\"'}]");
    // A record with the schema id 1.
    shell.write("record", b"\0\0\0\0\x01\x02\n");
    shell.prepare(&[&format!("produce t --create --file record {options}")]);
    for line in USES {
        shell.weir(&format!("{line} {options}")).failed(1, words);
    }
}

#[test]
fn a_cluster_without_a_registry_gets_no_other_and_files_need_none() {
    let broker = Broker::start();
    let shell = Shell::with(&[("WEIR_BOOTSTRAP", broker.address())]);
    assert_every_use_fails(&shell, "", &["no web listener", "--registry"]);
    shell.prepare(&["schema diff t-value 1.avsc 2.avsc"]);
}

#[test]
fn the_registry_in_the_environment_is_not_used_for_another_cluster() {
    let ((first, _), (second, _)) = (start(), start());
    let shell = Shell::with(&[("WEIR_BOOTSTRAP", first.address()), ("WEIR_REGISTRY", first.web_url())]);
    shell.prepare(&["schema register t-value 1.avsc"]);
    let other = format!("--bootstrap {}", second.address());
    assert_eq!(shell.weir(&format!("schema list -o json {other}")).json(), json!([]));
    let alone = Shell::with(&[("WEIR_REGISTRY", first.web_url())]);
    assert_every_use_fails(&alone, &other, &["is the registry of cluster", "--registry"]);
    shell.prepare(&[&format!("context set a --bootstrap {} --registry {}", first.address(), first.web_url())]);
    assert_eq!(shell.weir(&format!("schema list -o json --context a {other}")).json(), json!([]));
    let by_another_name = first.address().replace("127.0.0.1", "localhost");
    let listed = shell.weir(&format!("schema list -o json --bootstrap {by_another_name}")).json();
    assert!(listed.to_string().contains("t-value") && listed.as_array().unwrap().len() == 1, "{listed}");
}

#[test]
fn a_context_that_gets_other_brokers_does_not_keep_its_registry() {
    let ((first, _), (second, _)) = (start(), start());
    let shell = Shell::with(&[]);
    shell.prepare(&[
        &format!("context set a --bootstrap {} --registry {}", first.address(), first.web_url()),
        "schema register t-value 1.avsc --context a",
        &format!("context set a --bootstrap {},kafka.invalid:9092", first.address()),
    ]);
    assert!(shell.weir("context show a -o json").json().get("registry").is_some());
    shell.prepare(&[&format!("context set a --bootstrap {}", second.address())]);
    assert_eq!(shell.weir("schema list -o json --context a").json(), json!([]));
}
