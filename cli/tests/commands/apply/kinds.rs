//! The promises about single kinds of item.

use std::net::TcpListener;

use super::{SECRET, Site};

#[test]
fn a_password_is_set_at_creation_and_again_on_request() {
    let site = Site::start();
    let text = "users: [{name: bob, password: {file: bob}}]";
    let address = site.broker.listener("SASL_PLAINTEXT");
    let log_in = || site.weir(&format!("topic list --bootstrap {address} --user bob --password-file set/bob"));
    site.write("set/bob", SECRET);
    site.apply(text, "").said(0, &[]);
    log_in().said(0, &[]);
    site.write("set/bob", "another\r\n");
    site.apply(text, "").said(0, &["no changes", "--reset-secrets"]);
    site.apply(text, "--reset-secrets").said(0, &["update user bob"]);
    log_in().said(0, &[]);
}

#[test]
fn the_files_of_strimzi_are_read_as_they_are() {
    let site = Site::start();
    site.write("set/strimzi.yml", include_str!("strimzi.yaml"));
    site.weir("apply set").said(0, &["KafkaConnect is skipped", "no certificate is issued"]).printed(
        "create topic Order_Events: partitions 2, replication factor 1\n\
         create setting retention.ms of topic Order_Events: 7200000 (2h)\n\
         create user alice (SCRAM-SHA-512)\n\
         create ACL allow User:CN=bob describe-configs on topic Order (prefix)\n\
         create quota request_percentage of user alice: 55\n\
         applied 5 changes\n",
    );
    site.weir("apply set --check").printed("no changes\n");
}

#[test]
fn a_queue_needs_its_topic_and_is_never_pruned() {
    let site = Site::start();
    let queue = "queues: [{name: jobs, settings: {share.delivery.count.limit: 3}}]";
    site.apply(&format!("topics: [{{name: jobs}}]\n{queue}"), "").said(0, &[]);
    site.weir("queue describe jobs").said(0, &["dlq.jobs"]);
    site.apply(queue, "--prune").failed(1, &["topic jobs would not exist"]);
    let moved = "topics: [{name: jobs}, {name: b}]\nqueues: [{name: jobs, topics: b}]";
    site.apply(moved, "--check").said(3, &["`weir group delete-offsets jobs --topic jobs`"]);
    for options in ["", "--prune"] {
        site.apply("topics: [{name: jobs}]", options)
            .said(0, &["no changes", "`weir queue delete jobs --keep-topics`"]);
    }
}

#[test]
fn a_delivery_is_altered_exported_without_secrets_and_pruned() {
    let site = Site::start();
    let endpoint = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/{SECRET}", endpoint.local_addr().unwrap());
    let topic = "topics: [{name: a}]";
    let apply = |more: &str| {
        let options = format!("http: '{url}', bearer-token-file: {{env: PASSWORD_ALICE}}, {more}");
        site.apply(&format!("{topic}\ndeliveries: [{{name: a, options: {{{options}}}}}]"), "")
    };
    apply("omit: card").said(0, &["create delivery a"]);
    apply("omit: [card, mail]").printed("update delivery a: omit card -> card mail\napplied 1 change\n");
    apply("omit: [card, mail]").printed("no changes\n");
    apply("omit: card, hash: mail").failed(1, &["no longer omit mail"]);
    apply("omit: card").failed(1, &["no longer mask mail"]);
    apply(r#"omit: [card, mail], filter: '{"value": {"n": [1]}}'"#)
        .said(0, &["applied 1 change", "hides a part of the URL"]);
    apply(r#"omit: [card, mail], filter: '{"value": {"n": [1, 2]}}'"#).said(0, &["data that it holds back now"]);
    apply("omit: [card, mail]").failed(1, &["no longer have a filter"]);

    let other = Site::start();
    other.write("all.yaml", &site.export());
    let applied = other.command("apply all.yaml").env("HTTP_A", &url).env("BEARER_TOKEN_A", SECRET).output();
    assert_eq!(other.export(), site.export(), "{applied:?}");

    site.apply(topic, "--prune").said(1, &["delete delivery a\n  Its position", "--yes"]);
    site.apply(topic, "--prune --yes").said(0, &["applied 1 change"]);
    apply("").said(0, &["create delivery a"]);
    site.weir("delivery delete a").said(0, &[]);
    site.weir(&format!("delivery create a --http {url} --wait 1ms")).said(0, &[]);
    site.apply(topic, "--prune").said(0, &["no changes", "created it again"]);
}

#[test]
fn schemas_follow_their_references_and_are_never_pruned() {
    let site = Site::start();
    let apply = |fields: &str| {
        site.write("set/money.proto", &format!("syntax = 'proto3'; message Money {{ {fields} }}"));
        let bill = "{subject: bill, file: bill.proto, references: [money.proto=money]}";
        site.apply(&format!("schemas: [{bill}, {{subject: money, file: money.proto, compatibility: FULL}}]"), "")
    };
    site.write("set/bill.proto", "syntax = 'proto3'; import 'money.proto'; message Bill { Money sum = 1; }");
    apply("int64 cents = 1;").said(0, &["create schema money: compatibility FULL", "applied 2 changes"]);
    apply("int64 cents = 1; string unit = 2;").said(0, &["update schema bill", "applied 2 changes"]);
    apply("int64 cents = 1; string unit = 2;").printed("no changes\n");
    apply("string cents = 1;").said(1, &["main.yaml:1: subject: cannot update schema money"]);
    site.apply("topics: [{name: a}]", "--prune").said(0, &["`weir schema delete bill", "applied 1 change"]);

    let exported = site.weir("export --schemas").said(0, &["subject: bill"]).out;
    let other = Site::start();
    other.apply(&exported, "").said(0, &[]);
    other.weir("export --schemas").printed(&exported);
}

#[test]
fn a_reference_means_the_declared_version_and_a_rejected_schema_changes_no_level() {
    let site = Site::start();
    let apply = |field: &str, level: &str, more: &str| {
        site.write(
            "set/r.avsc",
            &format!(r#"{{"type":"record","name":"R","fields":[{{"name":"a","type":"{field}"}}]}}"#),
        );
        site.apply(&format!("schemas: [{{subject: r, file: r.avsc, compatibility: {level}}}, {more}]"), "")
    };
    apply("int", "backward", "").said(0, &[]);
    apply("long", "backward", "").said(0, &[]);
    apply("mistyped", "none", "").said(1, &[]);
    let referrer = r#"{subject: o, type: avro, schema: '["R"]', references: [R=r]}"#;
    apply("int", "backward", referrer).said(0, &["applied 1 change"]);
    apply("int", "backward", referrer).printed("no changes\n");
    site.weir("topic create t -c schema.value.subject=r:2").said(0, &[]);
    site.weir("export --schemas").said(0, &["R=r:1", "of topic t names a version"]);
}

#[test]
fn the_output_of_helm_is_read_as_kubernetes_reads_it() {
    let site = Site::start();
    let resource = |kind: &str, spec: &str| {
        let text = format!("apiVersion: kafka.strimzi.io/v1\nkind: {kind}\nmetadata: {{name: a}}\nspec: {{{spec}}}");
        site.write(&format!("set/{kind}.yaml"), &text);
    };
    let config =
        "retention.ms: 6.048e+08, flush.ms: 1_000, preallocate: no, leader.replication.throttled.replicas: '0:1'";
    resource("KafkaTopic", &format!("topicName: __debezium-heartbeat.a, partitions: null, config: {{{config}}}"));
    resource("KafkaUser", "authentication: null, quotas: {producerByteRate: 1.048576e+06}");
    site.write("set/kustomization.yaml", "resources: [KafkaTopic.yaml]");
    site.write("set/other.yaml", "apiVersion: kafka.example.com/v1\nkind: KafkaCluster");
    site.weir("apply set").said(0, &[]);
    site.weir("apply set").printed("no changes\n");
    site.weir("export").said(0, &["__debezium", "ms: 604800000", "ms: 1000", "preallocate: false", "rate: 1048576"]);
}

#[test]
fn files_that_miss_their_purpose_get_a_note_or_a_remedy() {
    let site = Site::start();
    for (text, code, words) in [
        ("acls: [{principal: bob, topic: a, allow: [read, write]}]", 0, "applied 2 changes"),
        ("acls: [{principal: bob, topic: a, allow: read}]", 0, "undeclared ACLs of User:bob stay"),
        ("acls: [{principal: 'ann, bob', topic: a, deny: read}]", 0, "one entry for each principal"),
        ("groups: [{name: g, settings: {errors.deadletterqueue.topic.name: dlq.x}}]", 0, "nor found: topic dlq.x"),
        ("topics: [{name: a, settings: {message.format.version: '2.8'}}]", 1, "obsolete"),
        ("settings: {num.network.threads: 3}", 1, "only at its start"),
        ("settings: {log.retention.hours: 3}", 1, "use log.retention.ms"),
    ] {
        site.write("f.yaml", text);
        site.weir("apply f.yaml").said(code, &[words]);
    }
}

#[test]
fn a_paused_or_mistyped_resource_is_neither_applied_nor_pruned() {
    let site = Site::start();
    let apply = |kind: &str, is_paused: bool, spec: &str| {
        let metadata = format!("name: a, annotations: {{strimzi.io/pause-reconciliation: '{is_paused}'}}");
        let text = format!("apiVersion: kafka.strimzi.io/v1\nkind: {kind}\nmetadata: {{{metadata}}}\nspec: {{{spec}}}");
        site.write("set/a.yaml", &text);
        site.apply("topics: [{name: kept}]", "--prune --yes")
    };
    apply("KafkaTopic", false, "").said(0, &["create topic a"]);
    apply("Topics", false, "").failed(1, &["unknown kind"]);
    apply("KafkaTopic", true, "config: {retention.ms: 1}").printed("no changes\n");
    let rights =
        "authorization: {type: simple, acls: [{resource: {type: cluster, patternType: prefix}, operation: All}]}";
    apply("KafkaUser", true, rights).failed(1, &["a paused user"]);
    apply("KafkaUser", false, rights).printed("create ACL allow User:a all on cluster\napplied 1 change\n");
}
