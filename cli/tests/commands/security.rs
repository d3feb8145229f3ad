//! Logins, `weir user`, `weir acl`, refusals, and `weir security` on one node.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::json;
use tempfile::TempDir;
use weir_wait::until;

use crate::broker::Broker;
use crate::commands::CommandOutput;
use crate::commands::kafka_tools::script;

/// The node that `weir security init` makes, on ports that the kernel chooses, and the home of its administrator.
struct Secured {
    broker: Broker,
    home: TempDir,
}

fn weir_in(home: &Path, line: &str, variables: &[(&str, &str)]) -> CommandOutput {
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.args(line.split(' ')).current_dir(home).env_clear().env("HOME", home).envs(variables.iter().copied());
    command.stdin(Stdio::null()).output().expect("weir runs").into()
}

impl Secured {
    fn start() -> Self {
        Self::start_with(&[])
    }

    fn start_with(more: &[&str]) -> Self {
        let home = TempDir::new().unwrap();
        weir_in(home.path(), "security init --nodes 1 --encrypt -o json", &[]).json();
        let file = fs::read_to_string(home.path().join("secured/node-1/server.properties")).unwrap();
        let is_kept = |line: &&str| {
            ["ssl.", "sasl.", "secrets.", "authorizer.", "super.", "audit.", "encryption."]
                .iter()
                .any(|it| line.starts_with(it))
        };
        let mut settings: Vec<String> = file.lines().filter(is_kept).map(str::to_owned).collect();
        settings.extend(["listeners=SASL_SSL://127.0.0.1:0", "group.initial.rebalance.delay.ms=0"].map(str::to_owned));
        settings.extend(more.iter().map(|setting| (*setting).to_owned()));
        let secured = Self { broker: Broker::start_with(&settings), home };
        secured.admin(&format!("context set secured --bootstrap {} -o json", secured.address())).json();
        secured.admin("context use secured -o json").json();
        secured
    }

    fn address(&self) -> &str {
        self.broker.listener("SASL_SSL")
    }

    fn admin(&self, line: &str) -> CommandOutput {
        weir_in(self.home.path(), line, &[])
    }

    /// Creates the user alice, with her password in the file `alice`.
    fn with_alice(self) -> Self {
        fs::write(self.home.path().join("alice"), self.admin("user create alice").out).unwrap();
        self
    }

    fn alice(&self, line: &str) -> CommandOutput {
        self.admin(&format!("{line} --user alice --password-file alice"))
    }

    /// Runs a command of alice, and after each refusal the line that the refusal suggests. Returns those lines.
    fn allow_as_told(&self, line: &str) -> Vec<String> {
        let mut told = Vec::new();
        loop {
            let output = self.alice(line);
            if output.code == Some(0) {
                return told;
            }
            let allow = output.err.split('`').find_map(|quoted| quoted.strip_prefix("weir acl allow User:alice "));
            let allow =
                allow.filter(|allow| !told.iter().any(|it| it == allow)).unwrap_or_else(|| panic!("{output:?}"));
            self.admin(&format!("acl allow User:alice {allow} -o json")).json();
            told.push(allow.to_owned());
        }
    }
}

#[test]
fn a_login_that_is_missing_or_wrong_is_told_at_once() {
    let secured = Secured::start().with_alice();
    let bare = format!("topic list --bootstrap {} --tls-ca secured/clients/ca.pem", secured.address());
    secured.admin(&bare).failed(1, &["needs a login, with SCRAM-SHA-512", "--user NAME"]);
    assert!(secured.admin("client refusals -o json").out.contains("the client names no mechanism"));
    secured.admin("topic list --user alice").failed(1, &["no password for alice", "WEIR_PASSWORD"]);
    secured.alice("topic list --mechanism plain").failed(1, &["offers only SCRAM-SHA-512"]);
    secured.alice("topic list --mechanism scram-sha-256 -o json").json();
    let password = fs::read_to_string(secured.home.path().join("alice")).unwrap();
    let with = |password| {
        weir_in(secured.home.path(), "topic list -o json", &[("WEIR_USER", "alice"), ("WEIR_PASSWORD", password)])
    };
    with(password.trim()).json();
    with("hunter2").failed(1, &["login at", "invalid credentials"]);

    let file = secured.home.path().join("secured/clients/client.properties");
    let list = format!("--bootstrap-server {0},{0} --command-config {1} --list", secured.address(), file.display());
    script("kafka-topics", &list, b"").printed("\n");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("password=\"", "password=\"x")).unwrap();
    let refused = script("kafka-topics", &list, b"");
    assert!(refused.code == Some(1) && !refused.err.contains("trying again"), "{refused:?}");
}

#[test]
fn a_refusal_names_the_line_that_allows_the_command() {
    let secured = Secured::start().with_alice();
    secured.alice("user list").failed(1, &["User:alice lacks the right Describe on the cluster"]);
    assert_eq!(secured.allow_as_told("topic create a-1"), ["--topic a-1 --operation create"]);
    let told = secured.allow_as_told("produce a-1 -v hello");
    assert_eq!(told.last().unwrap(), "--topic a-1 --operation write");
    let told = secured.allow_as_told("consume a-1 --group app --from earliest --max 1");
    assert_eq!(told[1..], ["--group app --operation read", "--topic a-1 --operation read"]);
    let told = secured.allow_as_told("topic alter a-1 --set retention.ms=1d");
    assert_eq!(told.last().unwrap(), "--topic a-1 --operation alter-configs");
    let told = secured.allow_as_told("group reset other --topic a-1 --to earliest --execute");
    assert_eq!(told, ["--group other --operation describe", "--group other --operation read"]);
}

#[test]
fn a_refused_write_to_the_audit_topic_names_the_right_of_nodes() {
    let secured = Secured::start_with(&["audit.log.topic=audit"]).with_alice();
    secured.admin("acl allow alice --producer --topic * -o json").json();

    // The broker creates the topic for its first event.
    until("the audit topic", || secured.admin("topic describe audit").code == Some(0));
    secured.alice("produce audit -v hello").failed(1, &["topic audit belongs to the brokers"]);
    assert_eq!(secured.allow_as_told("produce audit -v hello"), ["--cluster --operation cluster-action"]);
}

#[test]
fn acls_are_listed_by_what_they_cover_and_deleted_by_what_they_say() {
    let secured = Secured::start().with_alice();
    secured.admin("topic create shop.orders -o json").json();
    secured
        .admin("acl allow alice --producer --topic shop. --prefix")
        .printed("set: allow User:alice write on topic shop. (prefix)\n");
    assert_eq!(secured.alice("produce shop.orders -v hello").code, Some(0));
    secured.admin("acl deny alice --producer --topic shop.orders --host 127.0.0.1 -o json").json();
    secured.alice("produce shop.orders -v hello").failed(1, &["TOPIC_AUTHORIZATION_FAILED"]);
    assert_eq!(secured.admin("acl list --topic shop.orders -o json").json().as_array().unwrap().len(), 2);
    secured
        .admin("acl delete alice --topic shop.orders")
        .printed("deleted: deny User:alice write on topic shop.orders from 127.0.0.1\n");
    secured.admin("acl delete alice --topic shop.orders").failed(1, &["no such ACL", "--prefix"]);
    secured.admin("acl delete --producer").failed(2, &["name the principal or the resource"]);
    let left = json!([{ "principal": "User:alice", "permission": "allow", "operation": "write", "resource_type": "topic",
                        "name": "shop.", "prefix": true, "host": "*" }]);
    assert_eq!(secured.admin("acl list -o json").json(), left);

    secured.admin("security check").printed("nothing is open: 1 broker, 1 ACL\n");
    secured.admin("acl allow * --consumer --topic * -o json").json();
    let open = secured.admin("security check");
    assert!(open.code == Some(1) && open.out.contains("rights for every client: User:* read on topic *"), "{open:?}");

    secured.admin("acl deny alice --consumer --topic pay --prefix -o json").json();
    let set = secured.admin("acl allow alice --consumer --topic payments");
    assert!(set.err.contains("this ACL wins: deny User:alice read on topic pay (prefix)"), "{set:?}");
    let deleted = secured.admin("acl delete alice --topic payments");
    assert!(deleted.err.contains("still applies: allow User:* read on topic *"), "{deleted:?}");
}

#[test]
fn a_new_password_replaces_the_old_one_and_a_deleted_user_loses_its_keys() {
    let secured = Secured::start().with_alice();
    secured.admin("user create alice").failed(1, &["exists already", "`weir user password alice`"]);
    let new = secured.admin("user password alice -o json").json();
    for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-512"] {
        secured.alice(&format!("topic list --mechanism {mechanism}")).failed(1, &["login at"]);
    }
    fs::write(secured.home.path().join("alice"), new["password"].as_str().unwrap()).unwrap();
    secured.alice("topic list -o json").json();

    let variables = secured.admin("user key create alice").out;
    assert!(
        variables.starts_with("AWS_ACCESS_KEY_ID=WEIR") && variables.contains("\nAWS_SECRET_ACCESS_KEY="),
        "{variables}"
    );
    let id = secured.admin("user key list alice -o json").json()[0]["id"].as_str().unwrap().to_owned();
    let deleted = secured.admin("user delete alice");
    assert!(deleted.out == "deleted user alice\n" && deleted.err.contains(&id), "{deleted:?}");
    assert_eq!(secured.admin("user key list -o json").json(), json!([]));
    secured.admin(&format!("user key delete {id} --if-exists")).printed(&format!("there was no access key {id}\n"));
    secured.alice("topic list").failed(1, &["login at"]);
}

#[test]
fn init_keeps_secrets_to_their_owner_and_replaces_nothing() {
    let home = TempDir::new().unwrap();
    let weir = |line| weir_in(home.path(), line, &[]);
    let made = weir("security init --hosts one,two,three --install-dir /srv/weir --encrypt -o json").json();
    let added = weir("security add-node four -o json").json();
    let password = fs::read_to_string(home.path().join("secured/clients/admin.password")).unwrap();
    for path in [&made, &added].into_iter().flat_map(|it| it["files"].as_array().unwrap()) {
        let path = home.path().join(path.as_str().unwrap());
        assert!(path.ends_with("ca.pem") || fs::metadata(&path).unwrap().permissions().mode() & 0o077 == 0, "{path:?}");
        let has_password = fs::read_to_string(&path).unwrap().contains(password.trim());
        assert!(!has_password || path.parent().unwrap().ends_with("clients"), "{path:?}");
    }
    assert!(!weir("context show secured").out.contains(password.trim()));
    let fourth = fs::read_to_string(home.path().join("secured/node-4/server.properties")).unwrap();
    assert!(fourth.contains("process.roles=broker\n") && fourth.contains("=/srv/weir/node-4/node.pem\n"), "{fourth}");
    assert!(fourth.contains("encryption.key.file=/srv/weir/node-4/master.key\n"), "{fourth}");
    let master_key = |folder| fs::read(home.path().join(format!("secured/{folder}/master.key"))).unwrap();
    assert!(["node-1", "node-4"].map(master_key).iter().all(|key| *key == master_key("authority")));

    weir("security init").failed(1, &["exists already"]);
    weir("security init --dir other/secured").failed(1, &["the context secured exists already"]);
    weir("security add-node five --node-id 4").failed(1, &["exists already"]);
    assert_eq!(fs::read_to_string(home.path().join("secured/clients/admin.password")).unwrap(), password);
}

#[test]
fn init_gives_each_node_a_web_listener_and_tells_clients_the_urls() {
    for (options, host, urls, added) in [
        ("--nodes 2", "127.0.0.1", "https://127.0.0.1:9080,https://127.0.0.1:9081", "https://127.0.0.1:9082"),
        ("--nodes 1 --first-port 7000", "127.0.0.1", "https://127.0.0.1:7004", "https://127.0.0.1:7008"),
        ("--hosts one,two", "three", "https://one:9080,https://two:9080", "https://three:9080"),
    ] {
        let home = TempDir::new().unwrap();
        let weir = |line: &str| weir_in(home.path(), line, &[]);
        let made = weir(&format!("security init {options}"));
        assert!(urls.split(',').all(|url| made.out.contains(url)), "{made:?}");
        assert!(weir("context show secured").out.contains(urls));
        let java = fs::read_to_string(home.path().join("secured/clients/client.properties")).unwrap();
        assert!(java.contains(&format!("\nschema.registry.url={urls}\n")));
        assert_eq!(weir(&format!("security add-node {host} -o json")).json()["registry"], added);
    }
}

#[test]
fn a_running_node_takes_a_renewed_certificate_which_the_old_and_the_new_authority_vouch_for() {
    let secured = Secured::start();
    let path = |name: &str| secured.home.path().join("secured").join(name);
    let read = |name| fs::read_to_string(path(name)).unwrap();
    let (old, old_authority) = (read("node-1/node.pem"), read("clients/ca.pem"));
    fs::write(path("old.pem"), &old_authority).unwrap();
    secured.admin("security renew --node-id 2").failed(1, &["node-2 has no configuration file"]);
    assert_eq!(secured.admin("security renew -o json").json()["files"].as_array().unwrap().len(), 4);
    assert!(read("node-1/node.pem") != old && read("clients/ca.pem") != old_authority);
    assert_eq!(fs::metadata(path("node-1/node.pem")).unwrap().permissions().mode() & 0o777, 0o600);
    // A trust store with the node's own certificate alone accepts no other.
    until("the new certificate", || {
        secured.admin("topic list -o json --tls-ca secured/node-1/node.pem").out.starts_with('[')
    });
    secured.admin("topic list -o json").json();
    secured.admin("topic list -o json --tls-ca secured/old.pem").json();
}

#[test]
fn a_plaintext_broker_is_open_to_every_program_of_its_machine() {
    let check = Broker::start().weir("security check");
    assert!(check.code == Some(1) && check.out.starts_with("2 problems: 1 broker\n"), "{check:?}");
    assert!(
        check.out.contains("Every program on a broker's machine may read, write and delete everything."),
        "{check:?}"
    );
}

#[test]
fn the_registry_is_reached_with_the_tls_and_the_login_of_the_context() {
    let secured = Secured::start_with(&["web.listener=127.0.0.1:0"]).with_alice();
    fs::write(secured.home.path().join("text.avsc"), r#""string""#).unwrap();
    let register = format!("schema register t-value text.avsc --registry {}", secured.broker.web_url());
    secured.alice(&register).failed(1, &["weir acl"]);
    secured.admin(&format!("{register} --password-file alice")).failed(1, &["rejects the login"]);
    secured.admin(&register).printed("registered version 1 of t-value with id 1\n");
}
