//! The settings of a node in typed form, from which the server is built.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use weir_bucket::KeyWrap;
use weir_controller::record::UserScramCredentialRecord;
use weir_protocol::ids::BrokerId;
use weir_storage::encryption::MasterKeys;
use weir_storage::manager::CleanerConfig;

use super::bucket::BucketSettings;
use super::cleaner::cleaner_config;
use super::definition::{ConfigError, list};
use super::effective::Layers;
use super::encryption::{Encryption, is_declined, key_wrap};
use super::key;
use super::listener::{ListenerConfig, Listeners, listeners};
use super::listener_zones::listener_zones;
use super::quorum::QuorumConfig;
use super::restore::{OVERLAY_FOLDER, RestoreOptions};
use super::roles::Roles;
use super::serverless;
use super::settings::Settings;
use super::web::WebConfig;

/// The most network threads. All are started at once, so a far larger number would exhaust the memory before any error.
const MAX_NETWORK_THREADS: usize = 1024;

/// The configuration that a node is started with.
#[derive(Clone, Debug)]
pub struct BrokerConfig {
    /// `node.id`.
    pub node_id: BrokerId,
    /// `cluster.id`.
    pub cluster_id: Option<String>,
    /// `process.roles`.
    pub roles: Roles,
    /// The metadata quorum; none for a node that is a cluster of its own.
    pub quorum: Option<QuorumConfig>,
    /// The node's zone (`broker.rack`).
    pub rack: Option<String>,
    /// `log.dirs`, or `log.dir`.
    pub log_dirs: Vec<PathBuf>,
    /// The directory of the metadata log.
    pub metadata_log_dir: PathBuf,
    /// The listeners for clients.
    pub listeners: Vec<ListenerConfig>,
    /// The zone of the clients of some listeners.
    pub listener_zones: BTreeMap<String, String>,
    /// The name of the listener that brokers use among themselves.
    pub inter_broker_listener: String,
    /// The address that serves metrics and health, as host:port.
    pub http_listener: Option<String>,
    /// The listener of the schema registry and of records over HTTP.
    pub web: Option<WebConfig>,
    /// Number of threads that serve connections.
    pub network_threads: usize,
    /// The largest accepted frame.
    pub max_request_bytes: usize,
    /// Time after which an idle connection is closed.
    pub connections_max_idle: Option<Duration>,
    /// The settings of the log cleaner, until they are changed at run time.
    pub cleaner: CleanerConfig,
    /// The bucket, if `bucket.url` names one.
    pub bucket: Option<BucketSettings>,
    /// The source of the master keys, if the node encrypts what it stores.
    encryption: Option<Arc<Encryption>>,
    /// `restore` and its options.
    pub restore: Option<RestoreOptions>,
    /// The users that `kafka-storage format` has left for the first start.
    pub formatted_users: Vec<UserScramCredentialRecord>,
    /// Everything else, by key.
    pub settings: Settings,
}

impl BrokerConfig {
    /// The listeners for clients and brokers, and then those for controllers.
    pub fn all_listeners(&self) -> impl Iterator<Item = &ListenerConfig> {
        self.listeners.iter().chain(self.quorum.iter().flat_map(|quorum| &quorum.listeners))
    }

    /// Converts checked settings to their typed form.
    pub fn new(settings: Settings) -> Result<Self, ConfigError> {
        let log_dirs: Vec<PathBuf> = list(settings.value("log.dirs").unwrap_or_else(|| settings.text(key!("log.dir"))))
            .map(PathBuf::from)
            .collect();
        let Some(first_dir) = log_dirs.first() else {
            let reason = "At least one log directory is needed".to_owned();
            return Err(ConfigError { key: "log.dirs".into(), value: settings.text(key!("log.dirs")).into(), reason });
        };
        let idle_ms = settings.number(key!("connections.max.idle.ms"));
        let http_listener = settings.text(key!("http.listener")).trim();
        let (node_id, roles) = (node_id(&settings)?, Roles::of(&settings));
        let Listeners { broker, controller, inter_broker } = listeners(&settings, roles)?;
        let quorum = QuorumConfig::new(&settings, node_id, roles, &controller)?;
        if settings.flag(serverless::ENABLE) {
            serverless::check(&settings, roles)?;
        }
        let metadata_log_dir = settings.value("metadata.log.dir").map_or_else(|| first_dir.clone(), PathBuf::from);
        let mut bucket = BucketSettings::new(&settings)?;
        if let Some(own) = bucket.as_mut().filter(|_| settings.flag(key!("restore.read.only"))) {
            own.bucket = own.bucket.clone().read_only(metadata_log_dir.join(OVERLAY_FOLDER));
        }
        Ok(Self {
            node_id,
            cluster_id: settings.value("cluster.id").filter(|id| !id.is_empty()).map(str::to_owned),
            roles,
            quorum,
            rack: settings.value("broker.rack").map(str::to_owned),
            metadata_log_dir,
            log_dirs,
            web: WebConfig::new(&settings, &broker, &inter_broker)?,
            listener_zones: listener_zones(&settings, &broker)?,
            listeners: broker,
            inter_broker_listener: inter_broker,
            http_listener: (!http_listener.is_empty()).then(|| http_listener.to_owned()),
            network_threads: settings.get::<usize>(key!("num.network.threads")).min(MAX_NETWORK_THREADS),
            max_request_bytes: settings.get(key!("socket.request.max.bytes")),
            connections_max_idle: u64::try_from(idle_ms).ok().map(Duration::from_millis),
            cleaner: cleaner_config(Layers::of_settings(&settings))?,
            bucket,
            encryption: Encryption::of(&settings)?.map(Arc::new),
            restore: RestoreOptions::new(&settings)?,
            formatted_users: Vec::new(),
            settings,
        })
    }

    /// Whether the node has a source of master keys.
    pub fn is_encrypted(&self) -> bool {
        self.encryption.is_some()
    }

    /// Whether the node has no master key on purpose: `encryption.key=none`.
    pub fn declines_encryption(&self) -> bool {
        is_declined(&self.settings)
    }

    /// The master keys, if the node has any. The first call on this configuration or a clone of it reads the file, or
    /// waits for the command.
    pub fn master_keys(&self) -> Result<Option<Arc<MasterKeys>>, ConfigError> {
        self.encryption.as_ref().map(|encryption| encryption.keys()).transpose()
    }

    /// [`Self::master_keys`], for the objects in a bucket.
    pub fn key_wrap(&self) -> Result<Option<Arc<dyn KeyWrap>>, ConfigError> {
        Ok(self.master_keys()?.map(key_wrap))
    }

    /// The directories that this node uses: those of its partitions, and that of the metadata log.
    pub fn directories(&self) -> Vec<PathBuf> {
        let mut dirs = if self.roles.is_controller_only() { Vec::new() } else { self.log_dirs.clone() };
        if !dirs.contains(&self.metadata_log_dir) {
            dirs.push(self.metadata_log_dir.clone());
        }
        dirs
    }

    /// The whole paths of these directories, with commas between.
    pub fn data_dirs(&self) -> String {
        let whole = self.directories().into_iter().map(|dir| std::path::absolute(&dir).unwrap_or(dir));
        whole.map(|dir| dir.display().to_string()).collect::<Vec<_>>().join(",")
    }
}

/// `node.id` and `broker.id` are two names of one setting. Either one sets the other; both may be given if they agree.
fn node_id(settings: &Settings) -> Result<BrokerId, ConfigError> {
    let (id, older) = (settings.number(key!("node.id")), settings.number(key!("broker.id")));
    if older >= 0 && older != id {
        let reason = format!("broker.id is {older}; the two name the same thing and must agree");
        return Err(ConfigError { key: "node.id".into(), value: id.to_string(), reason });
    }
    Ok(BrokerId(id as i32))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(pairs: &[&str]) -> Result<BrokerConfig, ConfigError> {
        let pairs: Vec<_> = pairs.iter().map(|s| (*s).to_owned()).collect();
        BrokerConfig::new(Settings::load(None, std::iter::empty(), &pairs).unwrap().0)
    }

    #[test]
    fn no_setting_at_all_is_a_working_node() {
        let config = config(&[]).unwrap();
        assert_eq!(config.log_dirs, [PathBuf::from("./weir-data")]);
        assert_eq!(config.node_id, BrokerId(1));
    }

    #[test]
    fn the_data_lies_in_every_directory_that_the_roles_need() {
        let dirs = ["log.dirs=/a,/b", "metadata.log.dir=/c"];
        assert_eq!(config(&dirs).unwrap().data_dirs(), "/a,/b,/c");
        assert_eq!(config(&["log.dirs=/a,/b", "metadata.log.dir=/b"]).unwrap().data_dirs(), "/a,/b");
        let controller = [
            "process.roles=controller",
            "controller.quorum.voters=1@localhost:9093",
            "controller.listener.names=CONTROLLER",
            "listeners=CONTROLLER://:9093",
        ];
        assert_eq!(config(&[&dirs[..], &controller].concat()).unwrap().data_dirs(), "/c");
    }

    #[test]
    fn more_threads_than_are_started_are_accepted() {
        assert_eq!(config(&["num.network.threads=2000"]).unwrap().network_threads, MAX_NETWORK_THREADS);
        assert!(config(&["log.cleaner.threads=2000", "log.cleaner.dedupe.buffer.size=4294967296"]).is_ok());
    }

    #[test]
    fn a_listener_that_exists_has_one_zone() {
        assert_eq!(config(&["listener.zone.map=plaintext: a"]).unwrap().listener_zones["PLAINTEXT"], "a");
        for (map, reason) in [("PLAINTEXT:", "form"), ("PLAIN:a", "named PLAIN"), ("PLAINTEXT:a,PLAINTEXT:b", "twice")]
        {
            assert!(config(&[&format!("listener.zone.map={map}")]).unwrap_err().reason.contains(reason), "{map}");
        }
    }

    #[test]
    fn broker_id_is_the_older_name_of_node_id() {
        assert_eq!(config(&["broker.id=4"]).unwrap().node_id, BrokerId(4));
        assert!(config(&["broker.id=4", "node.id=5"]).unwrap_err().reason.contains("must agree"));
    }
}
