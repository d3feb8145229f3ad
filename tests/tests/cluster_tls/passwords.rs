//! Private keys that a client sets while brokers run, before and after the cluster has a key file.

use std::path::Path;
use std::process::Command;
use std::{fs, io};

use kafka_protocol::messages::{
    AlterConfigsRequest, IncrementalAlterConfigsRequest, alter_configs_request as replace,
    incremental_alter_configs_request as change,
};
use kafka_protocol::protocol::StrBytes;
use rustls::version::TLS13;
use tempfile::TempDir;
use weir_tests::authority::{Authority, Issued};
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::tls_client::TlsClient;
use weir_tests::wire::Wire;
use weir_tests::{paths, ports};
use weir_wait::until;

const BROKER: i8 = 4;

/// Gives a broker's listener SSL this key and certificate, by AlterConfigs or by IncrementalAlterConfigs. Returns the message of
/// a refusal.
fn set_key(node: &NodeOptions, own: &Issued, is_incremental: bool) -> Result<(), String> {
    let (mut wire, id) = (Wire::connect(&node.bootstrap()).unwrap(), StrBytes::from(node.id.to_string()));
    let (key, chain) = own.pem.split_at(own.pem.find("-----BEGIN CERTIFICATE").unwrap());
    let pairs = [("key", key), ("certificate.chain", chain)].map(|(name, value)| {
        (StrBytes::from(format!("listener.name.ssl.ssl.keystore.{name}")), Some(value.to_owned().into()))
    });
    let (error_code, message) = if is_incremental {
        let configs = pairs.map(|(name, value)| change::AlterableConfig::default().with_name(name).with_value(value));
        let resource = change::AlterConfigsResource::default().with_resource_type(BROKER).with_resource_name(id);
        let resources = vec![resource.with_configs(configs.into())];
        let answer = wire.call(&IncrementalAlterConfigsRequest::default().with_resources(resources), 1).unwrap();
        (answer.responses[0].error_code, answer.responses[0].error_message.clone())
    } else {
        let configs = pairs.map(|(name, value)| replace::AlterableConfig::default().with_name(name).with_value(value));
        let resource = replace::AlterConfigsResource::default().with_resource_type(BROKER).with_resource_name(id);
        let resources = vec![resource.with_configs(configs.into())];
        let answer = wire.call(&AlterConfigsRequest::default().with_resources(resources), 1).unwrap();
        (answer.responses[0].error_code, answer.responses[0].error_message.clone())
    };
    if error_code == 0 { Ok(()) } else { Err(message.unwrap_or_default().to_string()) }
}

/// Whether a file below `dir` has the private key of `own`.
fn is_readable(dir: &Path, own: &Issued) -> bool {
    let line = own.pem.lines().nth(2).unwrap();
    fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).any(|path| {
        if path.is_dir() {
            is_readable(&path, own)
        } else {
            String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).contains(line)
        }
    })
}

fn check(cluster: &Cluster) -> String {
    let mut command = Command::new(paths::weir_binary());
    let output = command.args(["security", "check", "--bootstrap", &cluster.bootstrap()]).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn keys_are_rejected_without_a_key_file_and_stored_encrypted_with_one() {
    let (dir, authority) = (TempDir::new().unwrap(), Authority::new("authority").unwrap());
    let (store, key_file) = (dir.path().join("own.pem"), dir.path().join("secrets.key"));
    fs::write(&store, authority.issue("of the file").unwrap().pem).unwrap();
    fs::write(&key_file, format!("{}=", "A".repeat(43))).unwrap();
    let settings = [format!("ssl.keystore.location={}", store.display())];
    let mut nodes = NodeOptions::of(dir.path(), &[Roles::Combined; 3], &settings).unwrap();
    let tls_ports: [u16; 3] = ports::free_ports().unwrap();
    for (node, tls) in nodes.iter_mut().zip(tls_ports) {
        let (port, controller) = (node.port, node.controller_port);
        node.settings.extend([
            format!("listeners=PLAINTEXT://127.0.0.1:{port},SSL://127.0.0.1:{tls},CONTROLLER://127.0.0.1:{controller}"),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT".to_owned(),
        ]);
    }
    let mut cluster = Cluster::of(nodes.clone()).unwrap();
    let client = TlsClient::new(&authority.pem(), None, &TLS13).unwrap().without_resumption();
    let serves = |place: usize, own: &Issued| {
        until("the key is served", || match client.connect(tls_ports[place])?.certificate() {
            Some(shown) if *shown == own.der => Ok(()),
            _ => Err(io::Error::other(format!("the node at place {place} shows another certificate"))),
        });
    };
    let restart = |cluster: &mut Cluster| {
        (0..3).for_each(|place| cluster.node(place).kill().unwrap());
        cluster.start_all().unwrap();
    };
    let keys = ["first", "second", "third"].map(|name| authority.issue(name).unwrap());

    assert!(!check(&cluster).contains("passwords"));
    for is_incremental in [true, false] {
        let refusal = set_key(&nodes[0], &keys[0], is_incremental).unwrap_err();
        assert!(refusal.contains("secrets.key.file") && !refusal.contains("PRIVATE KEY"), "{refusal}");
    }

    for place in 0..3 {
        cluster.node(place).options_mut().settings.push(format!("secrets.key.file={}", key_file.display()));
    }
    restart(&mut cluster);
    (0..3).for_each(|place| set_key(&nodes[place], &keys[place], place != 2).unwrap());
    (0..3).for_each(|place| serves(place, &keys[place]));
    restart(&mut cluster);
    (0..3).for_each(|place| serves(place, &keys[place]));
    assert!(keys.iter().all(|key| !is_readable(dir.path(), key)));
    assert!(!check(&cluster).contains("passwords"));
}
