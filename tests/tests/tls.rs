//! A node's TLS listener as an operator sets it up: stores, clients' certificates, and files that change while it runs.

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustls::version::{TLS12, TLS13};
use tempfile::TempDir;
use weir_tests::authority::{Authority, Issued};
use weir_tests::cluster::{Node, NodeOptions, Roles};
use weir_tests::tls_client::TlsClient;
use weir_tests::tls_traffic::TlsTraffic;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{NewTopic, Wire};
use weir_tests::{paths, ports};
use weir_wait::{PATIENCE, matching, until};

const DAY: Duration = Duration::from_secs(24 * 3600);
/// Stores that keytool and OpenSSL have made.
const STORES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../protocol/client/tests/client/key_stores");

/// A broker that requires certificates, with its files in a volume as Kubernetes mounts it: each file is a link into
/// `..data`, which is a link to the present version of all.
struct Broker {
    weir: Weir,
    port: u16,
    authority: Authority,
    dir: TempDir,
}

impl Broker {
    fn start(settings: &[&str]) -> Self {
        let (dir, authority) = (TempDir::new().unwrap(), Authority::new("own authority").unwrap());
        fs::create_dir(dir.path().join("..1")).unwrap();
        symlink("..1", dir.path().join("..data")).unwrap();
        let own = authority.issue("broker").unwrap().pem;
        let files = [("keystore", own), ("truststore", authority.pem()), ("crl", authority.revoke(&[]).unwrap())];
        let [port] = ports::free_ports().unwrap();
        let mut options = WeirOptions::new(&dir.path().join("weir")).unwrap();
        for (name, content) in files {
            fs::write(dir.path().join("..1").join(name), content).unwrap();
            symlink(Path::new("..data").join(name), dir.path().join(name)).unwrap();
            options.settings.push(format!("ssl.{name}.location={}", dir.path().join(name).display()));
        }
        options.settings.push(format!("listeners=PLAINTEXT://127.0.0.1:{},SSL://127.0.0.1:{port}", options.port));
        options.settings.extend(["ssl.client.auth=required"].iter().chain(settings).map(|it| (*it).to_owned()));
        Self { weir: Weir::start_ready(options).unwrap(), port, authority, dir }
    }

    fn client(&self, own: &Issued) -> TlsClient {
        TlsClient::new(&self.authority.pem(), Some(&own.pem), &TLS13).unwrap()
    }

    fn log(&self) -> String {
        fs::read_to_string(self.dir.path().join("weir/weir.log")).unwrap()
    }

    #[track_caller]
    fn wait_for_log(&self, words: &str) {
        until(words, || if self.log().contains(words) { Ok(()) } else { Err(std::io::Error::other(self.log())) });
    }

    #[track_caller]
    fn wait_for_metric(&self, name: &str, value: f64) {
        until(name, || matching(self.weir.metric(name)?, |found| *found == value));
    }

    /// Writes a file in place, and waits until the broker has loaded it.
    fn rewrite(&self, name: &str, content: &str) {
        let reloads = || self.log().matches("certificates reloaded").count();
        let before = reloads();
        fs::write(self.dir.path().join(name), content).unwrap();
        until("a reload", || if reloads() > before { Ok(()) } else { Err(std::io::Error::other(self.log())) });
    }
}

#[track_caller]
fn assert_refused(client: &TlsClient, port: u16, alert: &str) {
    let error = client.connect(port).unwrap_err().to_string();
    assert!(error.contains(alert), "{error}");
}

fn stored(name: &str) -> PathBuf {
    Path::new(STORES).join(name)
}

#[test]
fn the_web_listener_has_the_certificates_the_principals_and_the_revocations_of_its_kafka_listener() {
    let broker = Broker::start(&[
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/",
        "super.users=User:alice",
    ]);
    let [alice, bob] = ["alice", "bob"].map(|name| broker.authority.issue(name).unwrap());
    let status = |client| broker.weir.web().with_tls(client).get("/subjects/a/versions").map(|it| it.status).ok();
    let nameless = TlsClient::new(&broker.authority.pem(), None, &TLS13).unwrap();
    assert_eq!([broker.client(&alice), broker.client(&bob), nameless].map(status), [Some(404), Some(403), None]);
    assert!(broker.weir.web().get("/").unwrap().text.contains("use https://"));
    let request = broker.weir.web().request("GET", "/subjects", "");
    let [mut of_alice, mut of_bob] = [&alice, &bob].map(|own| {
        let mut connection = broker.weir.web().with_tls(broker.client(own)).connect().unwrap();
        connection.exchange(&request).unwrap();
        connection
    });
    broker.rewrite("crl", &broker.authority.revoke(&[&alice.serial_number]).unwrap());
    assert_eq!(status(broker.client(&alice)), None);
    assert!(of_alice.exchange(&request).is_err() && of_bob.exchange(&request).is_ok());
}

#[test]
fn a_swapped_volume_gives_new_connections_the_new_certificate_and_keeps_the_old_ones() {
    let broker = Broker::start(&[]);
    let client = broker.client(&broker.authority.issue("client").unwrap());
    let mut idle = client.connect(broker.port).unwrap();
    let topic = NewTopic { name: "orders".to_owned(), partitions: 1, configs: &[] };
    Wire::connect(&broker.weir.bootstrap()).unwrap().create_topics(&[topic]).unwrap();
    let traffic = TlsTraffic::begin(&client, broker.port, "orders", 2).unwrap();
    let (dir, renewed) = (broker.dir.path(), broker.authority.issue("renewed").unwrap());
    fs::create_dir(dir.join("..2")).unwrap();
    fs::write(dir.join("..2/keystore"), &renewed.pem).unwrap();
    for name in ["truststore", "crl"] {
        fs::copy(dir.join(name), dir.join("..2").join(name)).unwrap();
    }
    symlink("..2", dir.join("..next")).unwrap();
    fs::rename(dir.join("..next"), dir.join("..data")).unwrap();
    fs::remove_dir_all(dir.join("..1")).unwrap();
    until("the new certificate", || client.connect(broker.port).unwrap().certificate() == Some(&renewed.der));
    idle.ask().unwrap();
    let dropped = traffic.end();
    assert!(dropped.is_empty(), "{dropped:?}");
}

#[test]
fn a_key_and_its_chain_in_two_files_are_followed_by_their_own_keys_and_through_a_config_provider() {
    let by_keys = ["ssl.key.location=@/tls.key", "ssl.certificate.location=@/tls.crt"];
    let by_provider = [
        "config.providers=dir",
        "config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider",
        "ssl.keystore.key=${dir:@:tls.key}",
        "ssl.keystore.certificate.chain=${dir:@:tls.crt}",
    ];
    for lines in [&by_keys[..], &by_provider[..]] {
        let (secret, authority) = (TempDir::new().unwrap(), Authority::new("of the secret").unwrap());
        let write = |name: &str, own: &Issued| {
            let (key, chain) = own.pem.split_at(own.pem.find("-----BEGIN CERTIFICATE").unwrap());
            fs::write(secret.path().join(name), if name == "tls.key" { key } else { chain }).unwrap();
        };
        let [first, renewed] = ["first", "renewed"].map(|name| authority.issue(name).unwrap());
        ["tls.key", "tls.crt"].into_iter().for_each(|name| write(name, &first));
        let lines: Vec<_> = lines.iter().map(|line| line.replace('@', secret.path().to_str().unwrap())).collect();
        let broker = Broker::start(&Vec::from_iter(lines.iter().map(|it| &**it).chain(["ssl.client.auth=none"])));
        let client = TlsClient::new(&authority.pem(), None, &TLS13).unwrap().without_resumption();
        let shows = |own: &Issued| client.connect(broker.port).unwrap().certificate() == Some(&own.der);
        write("tls.key", &renewed);
        broker.wait_for_log("does not belong to the first certificate");
        fs::remove_file(secret.path().join("tls.crt")).unwrap();
        broker.wait_for_log("No such file");
        assert!(shows(&first));
        write("tls.crt", &renewed);
        until("the new certificate", || shows(&renewed));
    }
}

#[test]
fn a_broken_or_expired_new_file_keeps_the_old_certificate_and_is_logged_once() {
    let broker = Broker::start(&[]);
    let client = broker.client(&broker.authority.issue("client").unwrap()).without_resumption();
    let certificate = || client.connect(broker.port).unwrap().certificate().cloned();
    let (old, renewed) = (certificate(), broker.authority.issue("renewed").unwrap());
    let expired = broker.authority.issue_until("late", SystemTime::now() - DAY).unwrap();
    for (content, reason) in [(&renewed.pem[..100], "the text is truncated"), (&expired.pem, "CN=late is expired")] {
        fs::write(broker.dir.path().join("keystore"), content).unwrap();
        broker.wait_for_log(reason);
        assert_eq!(certificate(), old);
    }
    broker.wait_for_metric("weir_tls_reload_failed", 1.0);
    // The broker looks at its files twice meanwhile.
    std::thread::sleep(Duration::from_millis(1300));
    broker.rewrite("keystore", &renewed.pem);
    assert_eq!(certificate(), Some(renewed.der));
    broker.wait_for_metric("weir_tls_reload_failed", 0.0);
    assert_eq!(broker.log().matches("CN=late is expired").count(), 1, "{}", broker.log());
}

#[test]
fn a_revoked_or_no_longer_trusted_client_loses_its_connections_and_cannot_resume_its_session() {
    let broker = Broker::start(&[]);
    let (root, branch) = (&broker.authority, broker.authority.below("branch").unwrap());
    let (revoked, of_branch, kept) = (root.issue("a").unwrap(), branch.issue("b").unwrap(), root.issue("c").unwrap());
    let with_sessions = |own: &Issued| {
        [&TLS13, &TLS12].map(|version| {
            let client = TlsClient::new(&root.pem(), Some(&own.pem), version).unwrap();
            client.connect(broker.port).unwrap();
            assert!(client.connect(broker.port).unwrap().is_resumed());
            client
        })
    };
    let clients = [with_sessions(&revoked), with_sessions(&of_branch)];
    let mut open = [&revoked, &of_branch, &kept].map(|own| broker.client(own).connect(broker.port).unwrap());
    broker.rewrite("crl", &root.revoke(&[&revoked.serial_number, branch.serial_number()]).unwrap());
    for client in clients.iter().flatten() {
        assert_refused(client, broker.port, "CertificateRevoked");
    }
    until("two connections end", || open.each_mut().map(|it| it.ask().is_ok()) == [false, false, true]);
    let clients = with_sessions(&kept);
    broker.rewrite("truststore", &Authority::new("successor").unwrap().pem());
    for client in &clients {
        assert_refused(client, broker.port, "UnknownCA");
    }
    until("the third ends", || open[2].ask().is_err());
}

#[test]
fn no_session_and_no_connection_outlives_its_certificate() {
    let broker = Broker::start(&[]);
    let client = broker.client(&broker.authority.issue_until("a", SystemTime::now() + Duration::from_secs(8)).unwrap());
    let mut open = client.connect(broker.port).unwrap();
    let is_refused = || client.connect(broker.port).inspect(|connection| assert!(connection.is_resumed())).is_err();
    until("a refusal", is_refused);
    broker.wait_for_log("certificate expired");
    until("the open connection ends", || open.ask().is_err());
}

#[test]
fn expired_and_strange_certificates_are_refused_unless_they_are_in_the_trust_store_themselves() {
    let broker = Broker::start(&[]);
    let expired = broker.authority.issue_until("late", SystemTime::now() - DAY).unwrap();
    assert_refused(&broker.client(&expired), broker.port, "CertificateExpired");
    let self_signed = rcgen::generate_simple_self_signed(Vec::new()).unwrap();
    let self_signed = self_signed.signing_key.serialize_pem() + &self_signed.cert.pem();
    let stranger = TlsClient::new(&broker.authority.pem(), Some(&self_signed), &TLS13).unwrap();
    assert_refused(&stranger, broker.port, "UnknownCA");
    broker.wait_for_metric("weir_tls_handshake_failures_total", 2.0);
    // The JDK does not look at the dates of a certificate that it finds in the trust store.
    broker.rewrite("truststore", &(self_signed + &expired.pem));
    stranger.connect(broker.port).unwrap();
    broker.client(&expired).connect(broker.port).unwrap();
    broker.rewrite("crl", &broker.authority.revoke(&[&expired.serial_number]).unwrap());
    assert_refused(&broker.client(&expired), broker.port, "CertificateRevoked");
}

#[test]
fn a_name_that_no_rule_of_the_listener_matches_closes_the_connection() {
    let own = "listener.name.ssl.ssl.principal.mapping.rules=RULE:^CN=(?!guest)(.*)$/$1/L";
    let broker = Broker::start(&["ssl.principal.mapping.rules=DEFAULT", own]);
    broker.client(&broker.authority.issue("app-Billing").unwrap()).connect(broker.port).unwrap();
    broker.client(&broker.authority.issue("guest").unwrap()).connect(broker.port).unwrap_err();
    broker.wait_for_log("no rule of ssl.principal.mapping.rules matches the client's name \"CN=guest\"");
}

#[test]
fn a_rule_that_cannot_be_used_stops_only_a_node_with_acls() {
    let broker = Broker::start(&["ssl.principal.mapping.rules=RULE:^CN=(\\p{L}+)$/$1/"]);
    broker.wait_for_log("the rules are ignored");
    broker.client(&broker.authority.issue("client").unwrap()).connect(broker.port).unwrap();
    let options = broker.weir.stop().unwrap().with_setting("super.users=User:ANONYMOUS");
    let options = options.with_setting("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let (status, said) = options.start_refused().unwrap();
    assert!(!status.success() && said.contains("ssl.principal.mapping.rules"), "{said}");
}

#[test]
fn on_a_sasl_listener_only_its_own_key_asks_for_certificates_and_no_rule_applies() {
    let sasl =
        ["listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512"];
    let nameless = |broker: &Broker| TlsClient::new(&broker.authority.pem(), None, &TLS13).unwrap();
    let broker = Broker::start(&sasl);
    nameless(&broker).connect(broker.port).unwrap();
    let own = ["listener.name.ssl.ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:other/other/"];
    let broker = Broker::start(&[sasl, own].concat());
    assert_refused(&nameless(&broker), broker.port, "CertificateRequired");
    broker.client(&broker.authority.issue("client").unwrap()).connect(broker.port).unwrap();
}

#[test]
fn a_certificate_that_expires_soon_shows_in_the_metrics_and_the_log() {
    let broker = Broker::start(&["ssl.client.auth=none"]);
    let end = SystemTime::now() + 10 * DAY + DAY / 2;
    broker.rewrite("keystore", &broker.authority.issue_until("soon", end).unwrap().pem);
    broker.wait_for_log("the certificate CN=soon expires in 10 days");
    let expiry = broker.weir.metric("weir_tls_certificate_expiry_timestamp_seconds").unwrap();
    assert_eq!(expiry, end.duration_since(UNIX_EPOCH).unwrap().as_secs() as f64);
}

#[test]
fn a_client_with_the_wrong_protocol_is_refused_and_the_log_says_why() {
    let broker = Broker::start(&["ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1"]);
    let own = broker.authority.issue("client").unwrap();
    Wire::connect(&format!("127.0.0.1:{}", broker.port)).unwrap().api_versions().unwrap_err();
    broker.wait_for_log("plaintext on a TLS port");
    broker.client(&own).connect(broker.weir.options().port).unwrap_err();
    broker.wait_for_log("TLS on a plaintext port");
    // A handshake that is cut off within its first record.
    TcpStream::connect(("127.0.0.1", broker.port)).unwrap().write_all(b"\x16\x03\x01\x02\x00\x01\x00").unwrap();
    broker.client(&own).connect(broker.port).unwrap_err();
    TlsClient::new(&broker.authority.pem(), Some(&own.pem), &TLS12).unwrap().connect(broker.port).unwrap();
}

#[test]
fn stores_of_keytool_serve_a_broker_and_the_command_line() {
    let line = |key: &str, name: &str| format!("ssl.{key}.location={}", stored(name).display());
    let passwords = ["ssl.keystore.password=store-secret", "ssl.truststore.password=store-secret"];
    let stores = [line("keystore", "jdk8.jks"), line("truststore", "jdk17-trust.p12")];
    let broker = Broker::start(&[&stores[0], &stores[1], passwords[0], passwords[1], "ssl.key.password=key-secret"]);
    let file = broker.dir.path().join("client.properties");
    let list_topics = |own: &str, protocol: &str| {
        let lines = [line("keystore", own), line("truststore", "jdk8-trust.jks"), passwords.join("\n")];
        fs::write(&file, format!("{}\nssl.enabled.protocols={protocol}\n", lines.join("\n"))).unwrap();
        let mut command = Command::new(paths::weir_binary());
        command.args(["topic", "list", "--bootstrap", &format!("127.0.0.1:{}", broker.port), "--tls-config"]);
        command.arg(&file).output().unwrap()
    };
    for own in ["jdk17.p12", "version-1.pem"] {
        for protocol in ["TLSv1.2", "TLSv1.3"] {
            let output = list_topics(own, protocol);
            assert!(output.status.success(), "{own}, {protocol}: {output:?}");
        }
    }
    broker.rewrite("crl", &fs::read_to_string(stored("revoked.pem")).unwrap());
    assert!(!list_topics("version-1.pem", "TLSv1.2").status.success());
    assert!(!broker.log().contains("-secret"));
}

#[test]
fn a_dialled_broker_must_have_the_dialled_name_and_not_be_revoked() {
    let broker = Broker::start(&["ssl.client.auth=none"]);
    let (dir, own) = (broker.dir.path(), broker.authority.issue("broker").unwrap());
    broker.rewrite("keystore", &own.pem);
    fs::write(dir.join("revoked"), broker.authority.revoke(&[&own.serial_number]).unwrap()).unwrap();
    let complaint = |host: &str, line: &str| {
        fs::write(dir.join("client.properties"), format!("ssl.truststore.location=truststore\n{line}\n")).unwrap();
        let mut command = Command::new(paths::weir_binary());
        command.args(["topic", "list", "--tls-config", "client.properties", "--bootstrap"]);
        let output = command.arg(format!("{host}:{}", broker.port)).current_dir(dir).output().unwrap();
        (!output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).into_owned())
    };
    assert_eq!(complaint("127.0.0.1", ""), None);
    assert!(complaint("localhost", "").unwrap().contains("not valid for name \"localhost\""));
    assert_eq!(complaint("localhost", "ssl.endpoint.identification.algorithm="), None);
    assert!(complaint("localhost", "ssl.endpoint.identification.algorithm=none").unwrap().contains("not valid for"));
    assert!(complaint("127.0.0.1", "ssl.crl.location=revoked").unwrap().contains("Revoked"));
}

#[test]
fn a_node_that_is_only_a_controller_reloads_its_certificate_and_one_without_tls_has_no_thread_for_it() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("authority").unwrap());
    let (key_store, trust_store) = (dir.path().join("own.pem"), dir.path().join("ca.pem"));
    fs::write(&key_store, authority.issue("controller").unwrap().pem).unwrap();
    fs::write(&trust_store, authority.pem()).unwrap();
    let settings = [
        "listener.security.protocol.map=CONTROLLER:SSL".to_owned(),
        format!("ssl.keystore.location={}", key_store.display()),
        format!("ssl.truststore.location={}", trust_store.display()),
    ];
    let mut node = Node::new(NodeOptions::of(dir.path(), &[Roles::Controller], &settings).unwrap().remove(0));
    node.start(PATIENCE).unwrap();
    let renewed = authority.issue("renewed").unwrap();
    fs::write(&key_store, &renewed.pem).unwrap();
    let (client, port) = (TlsClient::new(&authority.pem(), None, &TLS13).unwrap(), node.options().controller_port);
    until("the new certificate", || client.connect(port).unwrap().certificate() == Some(&renewed.der));
    assert_eq!(node.metric("weir_tls_reload_failed").unwrap(), 0.0);

    let watches = |pid: u32| {
        let mut threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten();
        threads.any(|thread| fs::read_to_string(thread.path().join("comm")).is_ok_and(|name| name == "weir-tls\n"))
    };
    let mut plain = Weir::start_ready(WeirOptions::new(&dir.path().join("plain")).unwrap()).unwrap();
    assert!(watches(node.pid().unwrap()) && !watches(plain.process().pid()));
}
