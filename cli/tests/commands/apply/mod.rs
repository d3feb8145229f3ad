//! `weir apply`, `weir export` and `weir serve --apply`.

mod at_start;
mod kinds;
mod losses;
mod prune;

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::broker::Broker;
use crate::commands::CommandOutput;

const EVERYTHING: &str = include_str!("everything.yaml");
const SECRET: &str = "a-secret-that-no-output-shows";

/// A broker that keeps ACLs, and a working directory with the folder `set`.
struct Site {
    broker: Broker,
    home: TempDir,
}

impl Site {
    fn start() -> Self {
        Self::start_with(&[])
    }

    fn start_with(more: &[&str]) -> Self {
        let home = TempDir::new().unwrap();
        fs::create_dir(home.path().join("set")).unwrap();
        let key = home.path().join("key");
        fs::write(&key, format!("{}A=", "weir12".repeat(7))).unwrap();
        let settings = [
            "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
            "sasl.enabled.mechanisms=SCRAM-SHA-512",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "web.listener=127.0.0.1:0",
            "web.security.listener.name=PLAINTEXT",
            "super.users=User:ANONYMOUS",
            "offsets.topic.num.partitions=1",
            &format!("secrets.key.file={}", key.display()),
        ];
        let settings = Vec::from_iter(settings.iter().chain(more).map(ToString::to_string));
        Self { broker: Broker::start_with(&settings), home }
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.home.path().join(name), text).unwrap();
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
        command.args(line.split_whitespace()).current_dir(&self.home);
        command.env("WEIR_BOOTSTRAP", self.broker.address()).env("PASSWORD_ALICE", SECRET);
        command.env("WEIR_REGISTRY", self.broker.web_url());
        command
    }

    fn weir(&self, line: &str) -> CommandOutput {
        let output = CommandOutput::from(self.command(line).output().unwrap());
        assert!(!format!("{output:?}").contains(SECRET), "{output:?}");
        output
    }

    /// Applies the folder of the set `shop`, with `text` in its main file.
    fn apply(&self, text: &str, options: &str) -> CommandOutput {
        self.write("set/main.yaml", &format!("{text}\nset: shop"));
        self.weir(&format!("apply set {options}"))
    }

    fn export(&self) -> String {
        self.weir("export").said(0, &[]).out
    }
}

impl CommandOutput {
    /// Checks the exit code, and that either output has each text.
    #[track_caller]
    fn said(self, code: i32, texts: &[&str]) -> Self {
        assert_eq!(self.code, Some(code), "{self:?}");
        for text in texts {
            assert!(self.out.contains(text) || self.err.contains(text), "{text:?} is not in {self:?}");
        }
        self
    }
}

#[test]
fn an_export_that_is_applied_to_an_empty_cluster_is_exported_unchanged() {
    let site = Site::start();
    site.apply(EVERYTHING, "").said(0, &["create topic orders: partitions 2"]);
    assert_eq!(site.export(), EVERYTHING);
    let claims = || site.weir("consume __weir_apply --from earliest --exit-at-end").said(0, &["created"]).out;
    let before = claims();
    site.apply(EVERYTHING, "--prune").printed("no changes\n");
    assert_eq!(claims(), before);
}

#[test]
fn a_check_changes_nothing_and_tells_of_drift() {
    let site = Site::start();
    let text = "topics: [{name: a, settings: {retention.ms: 1d, min.cleanable.dirty.ratio: 0.40}}]";
    site.apply(text, "--check").said(3, &["create topic a"]);
    site.weir("topic describe __weir_apply").said(1, &[]);
    site.apply(text, "").said(0, &["applied 3 changes"]);
    site.apply(text, "--check").printed("no changes\n");
    site.weir("topic alter a --set retention.ms=2d").said(0, &[]);
    site.apply(text, "--check").said(3, &["(2d) -> 86400000 (1d)", "Records older than"]);
    assert_eq!(site.apply(text, "-o json").json()["changes"][0]["action"], "update");
    site.apply("topics: [{name: a, partitions: 3}]", "").said(0, &["partitions 1 -> 3"]);
    site.apply("topics: [{name: a, partitions: 2}]", "").failed(1, &["main.yaml:1", "has 3 partitions"]);
    site.apply("topics: [{name: a, replicationFactor: 2}]", "").said(1, &["main.yaml:1", "only 1 broker"]);
}

#[test]
fn a_rejected_setting_or_a_missing_secret_leaves_the_cluster_unchanged() {
    let site = Site::start();
    let before = site.export();
    let text = "topics:\n- name: a\n- name: b\n  settings:\n    retention.ms: soon\nusers: [{name: bob-2}]";
    site.apply(text, "").said(1, &["main.yaml:5: retention.ms: cannot create topic b", "PASSWORD_BOB_2"]);
    assert_eq!(site.export(), before);
}
