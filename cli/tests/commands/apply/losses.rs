//! A plan names what loses or exposes data, and nothing else.

use tempfile::TempDir;

use super::Site;

const TOPIC: &str = "topics: [{name: a}]";

#[test]
fn a_setting_of_the_brokers_is_compared_with_their_effective_value() {
    let site = Site::start_with(&["log.retention.hours=48"]);
    site.apply(TOPIC, "").said(0, &[]);
    for (setting, loses) in [
        ("bucket.backup.all.topics: true", false),
        ("unclean.leader.election.enable: false", false),
        ("unclean.leader.election.enable: true", true),
        ("log.cleanup.policy: delete", false),
        ("log.cleanup.policy: compact", true),
        ("bucket.backup.retention.ms: 365d", false),
        ("log.retention.ms: -1", false),
        ("log.retention.ms: 2d", false),
        ("log.retention.ms: 47h", true),
        ("log.retention.bytes: 1GiB", true),
    ] {
        let plan = site.apply(&format!("settings: {{{setting}}}"), "--check").said(3, &[]).out;
        assert_eq!(plan.contains("may be lost"), loses, "{plan}");
    }
}

#[test]
fn each_end_of_the_backups_of_a_topic_is_named() {
    let bucket = TempDir::new().unwrap();
    let site = Site::start_with(&[&format!("bucket.url={}", bucket.path().display())]);
    let topic = |setting| format!("topics: [{{name: a, settings: {{retention.ms: -1, {setting}}}}}]");
    site.apply(&topic(""), "").said(0, &[]);
    site.apply(&topic("backup.enable: false"), "--check").said(3, &["no longer be backed up"]);
    site.weir("config set brokers bucket.backup.all.topics=false").said(0, &[]);
    for setting in ["cleanup.policy: compact", "backup.enable: true"] {
        site.apply(&topic(setting), "").said(0, &[]);
        site.apply(&topic(""), "--prune").said(1, &["no longer be backed up", "--yes"]);
        site.apply(&topic(""), "--prune --yes").said(0, &[]);
    }
}

#[test]
fn the_last_grant_needs_yes_where_its_deletion_opens_the_resource() {
    for (is_open, code) in [(false, 0), (true, 1)] {
        let site = Site::start_with(&[&format!("allow.everyone.if.no.acl.found={is_open}")]);
        site.apply("acls: [{principal: hr, topic: pay, allow: read}]", "").said(0, &[]);
        site.apply("acls: [{principal: hr, topic: p, prefix: true, allow: read}]", "--prune").said(0, &["delete ACL"]);
        assert_eq!(site.apply(TOPIC, "--prune").said(code, &[]).out.contains("open to every user"), is_open);
    }
}

#[test]
fn a_topic_is_not_pruned_silently_from_under_its_writers() {
    let site = Site::start();
    site.apply("topics: [{name: a}, {name: b}]", "").said(0, &[]);
    for writer in [
        "queues: [{name: a, settings: {errors.deadletterqueue.topic.name: b}}]",
        "deliveries: [{name: a, options: {to-topic: b}}]",
        "deliveries: [{name: a, options: {files: true, dead-letters: b}}]",
    ] {
        site.apply(&format!("{TOPIC}\n{writer}"), "--prune --yes").said(1, &["topic b would not exist"]);
    }
    site.weir("delivery create a --to-topic b --wait 1ms").said(0, &[]);
    site.apply(TOPIC, "--prune").said(1, &["The delivery a writes to b", "--yes"]);
}

#[test]
fn a_renamed_delivery_needs_yes() {
    let site = Site::start();
    let text = |name| {
        format!(
            "topics: [{{name: a}}, {{name: b}}]\ndeliveries: [{{name: {name}, topic: a, options: {{to-topic: b}}}}]"
        )
    };
    site.apply(&text("old"), "").said(0, &[]);
    site.apply(&text("new"), "").said(1, &["of delivery old, so records may be delivered twice", "--yes"]);
}

#[test]
fn a_policy_moves_from_a_topic_to_the_brokers_only_in_two_runs() {
    let site = Site::start();
    let policy = "settings: {log.cleanup.policy: compact}";
    let compacted = "topics: [{name: a, settings: {cleanup.policy: compact}}]";
    site.apply(TOPIC, "").said(0, &[]);
    site.apply(&format!("{policy}\ntopics: [{{name: a, settings: {{retention.ms: 1}}}}]"), "").failed(1, &["two runs"]);
    site.apply(compacted, "").said(0, &[]);
    site.apply(&format!("{policy}\n{TOPIC}"), "--prune --yes").failed(1, &["main.yaml:2", "two runs"]);
    site.apply(&format!("{policy}\n{compacted}"), "").said(1, &["may be lost", "--yes"]);
    site.apply(&format!("{policy}\n{compacted}"), "--yes").said(0, &["applied 1 change"]);
    site.apply(&format!("{policy}\n{TOPIC}"), "--prune").said(0, &["applied 1 change"]);
}
