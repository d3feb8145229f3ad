//! A provisioner with a server of its own. Every address and every file is the test's: no default is used.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use tempfile::TempDir;
use weir_config::{BrokerConfig, Settings};
use weir_node::serverless::provisioner::{self, Customer, Instance, Order, Provisioner};
use weir_protocol::ids::BrokerId;
use weir_tests::certificates::Certificates;
use weir_tests::services::docker::Engine;
use weir_tests::services::http::{Server, Service};
use weir_tests::services::kubernetes::{Cluster, NAMESPACE};
use weir_tests::services::webhook::{Hook, PATH};

pub(super) const TOKEN: &str = "s3cret-t0ken";
pub(super) const CLUSTER: &str = "Ab-c_dEfGhIjKlMnOpQrSt";

pub(super) struct Setup<S> {
    pub(super) server: Server<S>,
    pub(super) dir: TempDir,
    settings: Vec<String>,
}

pub(super) fn docker() -> Setup<Engine> {
    let dir = TempDir::new().unwrap();
    let server = Server::on_socket(Engine::default(), &dir.path().join("engine.sock")).unwrap();
    let settings =
        vec!["serverless.provisioner=docker".into(), format!("serverless.docker.socket={}", server.address())];
    Setup { server, dir, settings }
}

pub(super) fn kubernetes() -> Setup<Cluster> {
    let mut setup = with_tls("kubernetes", Cluster::new(TOKEN), "");
    let file = setup.dir.path().join("namespace");
    fs::write(&file, NAMESPACE).unwrap();
    setup.settings.push(format!("serverless.kubernetes.namespace.file={}", file.display()));
    setup
}

pub(super) fn webhook() -> Setup<Hook> {
    with_tls("webhook", Hook { token: TOKEN.into(), ..Hook::default() }, PATH)
}

fn with_tls<S: Service>(kind: &str, service: S, path: &str) -> Setup<S> {
    let dir = TempDir::new().unwrap();
    let certificates = Certificates::make(dir.path()).unwrap();
    let server = Server::on_loopback(service, Some(&certificates)).unwrap();
    let mut setup = Setup { server, dir, settings: Vec::new() };
    fs::write(setup.token_file(), format!("{TOKEN}\n")).unwrap();
    setup.settings = vec![
        format!("serverless.provisioner={kind}"),
        format!("serverless.{kind}.url={}{path}", setup.server.address()),
        format!("serverless.{kind}.ca.file={}", certificates.authority().display()),
        format!("serverless.{kind}.token.file={}", setup.token_file().display()),
    ];
    setup
}

impl<S> Setup<S> {
    pub(super) fn token_file(&self) -> PathBuf {
        self.dir.path().join("token")
    }

    pub(super) fn provisioner(&self) -> Arc<dyn Provisioner> {
        self.with(&[]).unwrap()
    }

    /// The provisioner with further settings, or their refusal.
    pub(super) fn with(&self, more: &[&str]) -> Result<Arc<dyn Provisioner>, String> {
        let customer = Customer { cluster_id: CLUSTER.into(), first_id: BrokerId(5000) };
        let config = BrokerConfig::new(self.settings_with(more)).unwrap();
        provisioner::named_by(&config, &customer).map_err(|error| error.to_string())
    }

    pub(super) fn settings_with(&self, more: &[&str]) -> Settings {
        let pairs: Vec<_> = self.settings.iter().cloned().chain(more.iter().map(|it| (*it).to_owned())).collect();
        let (settings, warnings) = Settings::load(None, std::iter::empty(), &pairs).unwrap();
        assert_eq!(warnings, []);
        settings
    }
}

pub(super) fn order(id: i32, settings: &[(&str, &str)]) -> Order {
    let settings = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    Order { broker: BrokerId(id), zone: Some("zone-a".into()), has_replicas: false, settings }
}

/// The order for a broker that has replicas.
pub(super) fn order_again(id: i32) -> Order {
    Order { has_replicas: true, ..order(id, &[]) }
}

/// Starts a broker, and returns its instance.
pub(super) async fn started(provisioner: &dyn Provisioner, id: i32) -> Instance {
    provisioner.start(&order(id, &[])).await.unwrap();
    provisioner.list().await.unwrap().into_iter().find(|instance| instance.broker.0 == id).unwrap()
}

/// Checks for an error that has all of `words`, and not the token.
#[track_caller]
pub(super) fn fails<T>(outcome: Result<T, String>, words: &[&str]) {
    let Err(error) = outcome else { panic!("no error with {words:?}") };
    assert!(words.iter().all(|words| error.contains(words)) && !error.contains(TOKEN), "{words:?}: {error}");
    assert!(error.len() < 1000 && !error.contains('\n'), "{error}");
}
