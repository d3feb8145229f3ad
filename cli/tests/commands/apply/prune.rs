//! `--prune` deletes what the set has created, and nothing else.

use super::{EVERYTHING, Site};

const KEPT: &str = "topics: [{name: kept}]";
const BOTH: &str = "topics: [{name: kept}, {name: a, settings: {retention.ms: -1}}]";

#[test]
fn records_are_deleted_only_with_prune_and_yes() {
    let site = Site::start();
    site.apply(KEPT, "").said(0, &[]);
    let before = site.export();
    site.apply(EVERYTHING.split_once("queues:").unwrap().0, "").said(0, &[]);
    site.broker.produce("010", b"1\n2\n").said(0, &[]);
    site.apply(KEPT, "").said(0, &["no changes", "only with --prune: topic 010"]);
    site.apply(KEPT, "--prune").said(1, &["delete topic 010\n  Up to 2 records", "--yes"]);
    site.apply(KEPT, "--prune --yes").said(0, &["delete topic 010"]);
    assert_eq!(site.export(), before);
}

#[test]
fn a_pruned_setting_that_loses_records_needs_yes() {
    let site = Site::start();
    site.apply(BOTH, "").said(0, &[]);
    site.apply("topics: [{name: kept}, {name: a}]", "--prune").said(1, &["Records older than", "--yes"]);
}

#[test]
fn an_adopted_topic_stays_with_its_settings() {
    let site = Site::start();
    site.weir("topic create a").said(0, &[]);
    site.apply(BOTH, "").said(0, &[]);
    site.apply(KEPT, "--prune --yes").said(0, &["no changes", "did not create it"]);
}

#[test]
fn a_topic_that_another_client_has_created_again_stays() {
    let site = Site::start();
    for is_applied_between in [false, true] {
        site.apply(BOTH, "").said(0, &["create topic a"]);
        site.weir("topic delete a").said(0, &[]);
        site.weir("topic create a -c retention.ms=-1").said(0, &[]);
        if is_applied_between {
            site.apply(BOTH, "").printed("no changes\n");
        }
        site.apply(KEPT, "--prune --yes").printed("no changes\n");
        site.weir("topic delete a").said(0, &[]);
    }
}

#[test]
fn a_topic_that_has_moved_to_another_set_stays() {
    let site = Site::start();
    site.apply(BOTH, "").said(0, &[]);
    site.write("other.yaml", "set: other\ntopics: [{name: a}]");
    site.weir("apply other.yaml --prune --yes").printed("no changes\n");
    site.apply(KEPT, "--prune --yes").said(0, &["no changes", "the set other has applied it too"]);
}

#[test]
fn a_wrong_path_prunes_nothing() {
    let site = Site::start();
    let prune = |path: &str| site.weir(&format!("apply {path} --prune --yes"));
    prune("set").failed(1, &["no .yaml or .yml file"]);
    site.write("set/more.yaml", "topics: [{name: a}]");
    site.apply(KEPT, "").said(0, &["create topic a"]);
    prune("sett").failed(1, &["cannot read sett"]);
    prune(".").failed(1, &["a subfolder names a set"]);
    prune("set/more.yaml").failed(1, &["name their set"]);
    prune("set/main.yaml").said(0, &["no changes", "only the set's folder"]);
    site.write("set/more.yaml", "topics: [");
    prune("set").failed(1, &["invalid YAML"]);
    site.write("set/more.yaml", "");
    prune("set").failed(1, &["more.yaml is empty"]);
    site.apply("", "--prune --yes").failed(1, &["declare nothing"]);
}

/// The records are written by hand, so this test also fixes their format.
#[test]
fn a_topic_that_was_created_by_hand_after_an_interrupted_run_stays() {
    let site = Site::start();
    let claim = |version: u32| {
        let value = format!(r#"{{"version":{version},"origin":"pending","instance":null,"of_folder":true}}"#);
        site.weir(&format!(r#"produce __weir_apply -k ["shop",{{"topic":"a"}}] -v {value}"#)).said(0, &[]);
    };
    site.apply(KEPT, "").said(0, &[]);
    claim(1);
    site.weir("topic create a").said(0, &[]);
    site.apply(KEPT, "--prune --check").said(0, &["interrupted"]);
    site.apply(BOTH, "").said(0, &[]);
    site.apply(KEPT, "--prune --yes").said(0, &["no changes", "interrupted"]);
    claim(2);
    site.apply(KEPT, "--prune").failed(1, &["not a claim of version 1"]);
}

#[test]
fn the_end_of_a_protection_needs_yes() {
    let site = Site::start();
    for (text, sentence) in [
        ("acls: [{principal: bob, topic: kept, deny: read}]", "Grants that it overrides"),
        ("groups: [{name: g, settings: {errors.deadletterqueue.copy.record.enable: true}}]", "will keep no copy"),
        ("settings: {log.cleaner.min.compaction.lag.ms: 7d}", "may be lost"),
    ] {
        site.apply(&format!("{KEPT}\n{text}"), "").said(0, &[]);
        site.apply(KEPT, "--prune").said(1, &[sentence, "--yes"]);
        site.apply(KEPT, "--prune --yes").said(0, &["applied 1 change"]);
    }
}

#[test]
fn a_setting_or_a_quota_is_pruned_only_with_the_value_that_the_set_has_applied() {
    let site = Site::start();
    let text = |value: u32| {
        format!(
            "topics: [{{name: kept, settings: {{max.message.bytes: {value}, flush.ms: {value}}}}}]\n\
             quotas: [{{user: bob, limits: {{producer_byte_rate: {value}, consumer_byte_rate: {value}}}}}]"
        )
    };
    site.apply(&text(5000), "").said(0, &[]);
    site.apply(&text(6000), "").said(0, &["applied 4 changes"]);
    site.weir("topic alter kept --set flush.ms=7000").said(0, &[]);
    site.write("unnamed.yaml", "quotas: [{user: bob, limits: {producer_byte_rate: 7000}}]");
    site.weir("apply unnamed.yaml").said(0, &[]);
    site.apply(KEPT, "--prune").said(0, &["applied 2 changes", "differs from what this set has last applied"]);
    site.weir("export").said(0, &["flush.ms: 7000", "producer_byte_rate: 7000"]);
}

#[test]
fn a_file_prunes_nothing_of_another_file_of_its_set() {
    let site = Site::start();
    for name in ["a", "b"] {
        site.write(&format!("{name}.yaml"), &format!("set: shop\ntopics: [{{name: {name}}}]"));
        site.weir(&format!("apply {name}.yaml --prune")).said(0, &["applied 1 change"]);
    }
    std::fs::remove_file(site.home.path().join("a.yaml")).unwrap();
    site.weir("apply b.yaml --prune").printed("delete topic a\napplied 1 change\n");
}

#[test]
fn a_user_who_cannot_see_a_topic_leaves_its_claim() {
    let site = Site::start();
    site.apply(BOTH, "").said(0, &[]);
    let acls = ["kept", "__weir_apply"].map(|topic| format!("{{principal: alice, topic: {topic}, allow: all}}"));
    site.write("user.yaml", &format!("users: [{{name: alice}}]\nacls: [{}]", acls.join(", ")));
    site.weir("apply user.yaml").said(0, &[]);
    site.write("password", super::SECRET);
    let login = format!("--bootstrap {} --user alice --password-file password", site.broker.listener("SASL_PLAINTEXT"));
    site.apply(KEPT, &login).said(1, &["cannot find the topics of the set"]);
    site.apply(KEPT, "--prune").said(0, &["delete topic a"]);
}

#[test]
fn an_acl_that_another_client_has_created_again_stays() {
    let site = Site::start();
    let text = "acls: [{principal: bob, topic: a, allow: read}]";
    for (is_applied_between, reason) in [(false, "created it again"), (true, "did not create it")] {
        site.apply(text, "").said(0, &["create ACL"]);
        site.weir("acl delete bob --topic a").said(0, &[]);
        site.weir("acl allow bob --topic a --operation read").said(0, &[]);
        if is_applied_between {
            site.apply(text, "").printed("no changes\n");
        }
        site.apply(KEPT, "--prune --yes").said(0, &[reason]);
        site.weir("acl delete bob --topic a").said(0, &["deleted: allow User:bob"]);
    }
}

/// A broker that tells no ids leaves such a claim.
#[test]
fn an_acl_whose_claim_has_no_id_is_pruned() {
    let site = Site::start();
    site.apply("acls: [{principal: bob, topic: a, allow: read}]", "").said(0, &[]);
    let keys = site.weir("consume __weir_apply --from earliest --exit-at-end -o json").said(0, &["acl_id"]).out;
    let record: serde_json::Value = serde_json::from_str(keys.lines().next().unwrap()).unwrap();
    let value = r#"{"version":1,"origin":"created","instance":null,"of_folder":true}"#;
    site.weir(&format!("produce __weir_apply -k {} -v {value}", record["key"].as_str().unwrap())).said(0, &[]);
    site.apply(KEPT, "--prune").said(0, &["delete ACL"]);
}

#[test]
fn a_plan_claims_no_more_about_users_and_queues_than_is_known() {
    let site = Site::start();
    site.weir("queue create jobs").said(0, &[]);
    site.apply("users: [{name: alice}]\nqueues: [{name: jobs}]", "").said(0, &[]);
    site.apply(KEPT, "--prune").said(0, &["users are pruned by name", "stays: this set did not create it"]);
}

#[test]
fn each_of_many_acls_is_known_by_its_id() {
    let site = Site::start();
    let acls =
        String::from_iter((0..12_000).map(|index| format!("\n- {{principal: b, topic: t{index}, allow: read}}")));
    site.apply(&format!("{KEPT}\nacls:{acls}"), "").said(0, &[]);
    site.weir("acl delete b --topic t777").said(0, &[]);
    site.weir("acl allow b --topic t777 --operation read").said(0, &[]);
    let plan = site.apply(KEPT, "--prune --check").said(3, &["t777 is no longer declared, and stays"]);
    assert_eq!(plan.out.lines().count(), 11_999);
}
