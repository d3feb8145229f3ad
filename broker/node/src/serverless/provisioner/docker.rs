//! The `docker` provisioner: a container for each broker, through the Engine API on a Unix socket.
//!
//! Sees only containers with this cluster's label. A broker's disk is its container's anonymous volume. The handle is
//! the container's id, which the engine never gives twice; a name serves only to refuse a second container for one
//! broker. The engine restarts nothing, and containers outlive this node. A broker with replicas never gets a new
//! container, whose volume would be empty.

mod limits;

use std::collections::BTreeMap;
use std::net::IpAddr;

use hyper::{Method, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use weir_config::definition::list;
use weir_config::settings::environment_variable;
use weir_config::{ConfigError, Key, Settings, Text, key};
use weir_private::troubles::Trouble;
use weir_protocol::ids::BrokerId;

use super::json_api::{Answer, JsonApi, escaped, wrong};
use super::strangers::Strangers;
use super::{Call, Customer, Instance, Order, Provisioner, Roster};
use limits::{CPU, Limits, MEMORY};
use weir_json::tree::Tree;

const IMAGE: Key<Text> = key!("serverless.docker.image");
const MOUNTS: Key<Text> = key!("serverless.docker.mounts");
const NETWORK: Key<Text> = key!("serverless.docker.network");
const CLUSTER_LABEL: &str = "weir.cluster.id";
const NODE_LABEL: &str = "weir.node.id";
/// The version of the API that is asked for, unless the engine has dropped it: that of Docker 20.10.
const API_VERSION: (u16, u16) = (1, 41);
/// Time for an orderly stop, before the engine kills the broker. It ends within the time limit of a call.
const STOP_SECONDS: u32 = 20;
/// Port of the first listener of a container with a network of its own. Further listeners take the next ones.
const FIRST_PORT: u16 = 9092;
/// `web.listener` of such a container.
const WEB_LISTENER: &str = ":9080";
/// Letters of the cluster's id in a container's name.
const NAME_LETTERS: usize = 8;

/// A Docker engine, and the form of this cluster's containers.
pub(super) struct Docker {
    api: JsonApi,
    customer: Customer,
    image: String,
    network: String,
    /// `HostConfig.Mounts`.
    mounts: Vec<Value>,
    limits: Limits,
    /// Whether this node's web listener takes clients of other containers.
    shares_web: bool,
    strangers: Strangers,
}

/// The engine, for the requests of one call.
struct Engine<'a> {
    api: &'a JsonApi,
    version: (u16, u16),
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Container {
    id: ContainerId,
    labels: Option<BTreeMap<String, String>>,
    state: String,
    /// A text such as `Exited (1) 2 seconds ago`.
    #[serde(default)]
    status: String,
}

/// A full id. The engine would take any other text for a name or for the start of an id.
#[derive(Deserialize)]
#[serde(try_from = "String")]
struct ContainerId(String);

impl TryFrom<String> for ContainerId {
    type Error = &'static str;

    fn try_from(id: String) -> Result<Self, Self::Error> {
        (id.len() == 64 && id.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(Self(id)).ok_or("not an id")
    }
}

impl Container {
    /// A paused container counts, because a start does not help it.
    fn is_running(&self) -> bool {
        matches!(self.state.as_str(), "running" | "restarting" | "paused")
    }

    /// The status with which the broker gave up. Statuses from 128 up are those of signals.
    fn failure(&self) -> Option<u8> {
        let status = self.status.strip_prefix("Exited (")?.split_once(')')?.0.parse().ok()?;
        (1..128).contains(&status).then_some(status)
    }
}

impl Engine<'_> {
    async fn send(&self, method: Method, path: &str, body: Option<Value>) -> Result<Answer<'_>, String> {
        let (major, minor) = self.version;
        self.api.send(method, &format!("/v{major}.{minor}/containers/{path}"), body).await
    }

    /// The engine's default log driver; `None` if it is not told, as by a proxy that passes only requests about containers.
    async fn log_driver(&self) -> Result<Option<String>, String> {
        let (major, minor) = self.version;
        let answer = self.api.send(Method::GET, &format!("/v{major}.{minor}/info"), None).await?;
        let info: Tree = answer.read("report its log driver").unwrap_or_default();
        Ok(info["LoggingDriver"].as_str().map(str::to_owned))
    }

    /// Starts a container, unless it runs.
    async fn start(&self, id: &str, name: &str) -> Result<(), String> {
        let answer = self.send(Method::POST, &format!("{id}/start"), None).await?;
        match answer.status {
            StatusCode::NOT_MODIFIED => Ok(()),
            _ => answer.check(&format!("start container {name}")),
        }
    }

    /// Attaches a stopped container to the network that has this name now. A container remembers the id of its network,
    /// and `docker compose down` and `up` make one with another id.
    async fn attach_again(&self, id: &str, name: &str, network: &str) -> Result<(), String> {
        let (major, minor) = self.version;
        let path = |verb| format!("/v{major}.{minor}/networks/{}/{verb}", escaped(network));
        // This is refused if an earlier call has detached it already.
        self.api.send(Method::POST, &path("disconnect"), Some(json!({ "Container": id, "Force": true }))).await?;
        let answer = self.api.send(Method::POST, &path("connect"), Some(json!({ "Container": id }))).await?;
        answer.check(&format!("attach container {name} to network {network}"))
    }
}

impl Docker {
    pub(super) fn new(settings: &Settings, customer: &Customer) -> Result<Self, ConfigError> {
        let api = JsonApi::on_socket("the Docker engine", settings, key!("serverless.docker.socket"))?;
        let (image, network) = (settings.text(IMAGE).to_owned(), settings.text(NETWORK).to_owned());
        if image.is_empty() {
            return Err(wrong(settings, &IMAGE, "It must name an image of Weir"));
        }
        if matches!(network.as_str(), "" | "bridge" | "default" | "none") || network.contains(':') {
            let reason = "It must be host, or a network of your own: only there do containers find each other by name";
            return Err(wrong(settings, &NETWORK, reason));
        }
        let mounts = list(settings.text(MOUNTS)).map(mount).collect::<Option<_>>();
        let reason = "Each must be /path or /path:/path/in/container; all are mounted read-only";
        let mounts = mounts.ok_or_else(|| wrong(settings, &MOUNTS, reason))?;
        let limits = Limits::of(settings);
        let web = settings.text(key!("web.listener"));
        let shares_web = !web.is_empty() && !is_loopback(web);
        let (customer, strangers) = (customer.clone(), Strangers::default());
        Ok(Self { api, customer, image, network, mounts, limits, shares_web, strangers })
    }

    async fn engine(&self) -> Result<Engine<'_>, String> {
        let answer: Tree = self.api.send(Method::GET, "/version", None).await?.read("report its version")?;
        let oldest = answer["MinAPIVersion"].as_str().and_then(|version| {
            let (major, minor) = version.split_once('.')?;
            Some((major.parse().ok()?, minor.parse().ok()?))
        });
        Ok(Engine { api: &self.api, version: oldest.unwrap_or_default().max(API_VERSION) })
    }

    /// This cluster's containers, running or not.
    async fn containers(&self, engine: &Engine<'_>) -> Result<Vec<(BrokerId, Container)>, String> {
        let cluster = &*self.customer.cluster_id;
        let filters = json!({ "label": [format!("{CLUSTER_LABEL}={cluster}")] });
        let path = format!("json?all=true&filters={}", escaped(&filters.to_string()));
        let containers: Vec<Container> = engine.send(Method::GET, &path, None).await?.read("list containers")?;
        // A proxy before the engine may ignore the filter.
        let broker = |container: &Container| {
            let labels =
                container.labels.as_ref().filter(|it| it.get(CLUSTER_LABEL).is_some_and(|id| id == cluster))?;
            labels.get(NODE_LABEL)?.parse().ok().map(BrokerId).filter(|id| *id >= self.customer.first_id)
        };
        Ok(containers.into_iter().filter_map(|container| Some((broker(&container)?, container))).collect())
    }

    async fn container(&self, engine: &Engine<'_>, broker: BrokerId) -> Result<Option<Container>, String> {
        Ok(self.containers(engine).await?.into_iter().find(|(id, _)| *id == broker).map(|(_, container)| container))
    }

    /// The name of a broker's container, which is also a name of a host.
    fn name(&self, broker: BrokerId) -> String {
        let letters = self.customer.cluster_id.chars().filter(char::is_ascii_alphanumeric).take(NAME_LETTERS);
        format!("weir-{}-{broker}", letters.collect::<String>().to_ascii_lowercase())
    }

    async fn create(&self, engine: &Engine<'_>, order: &Order) -> Result<ContainerId, String> {
        #[derive(Deserialize)]
        struct Created {
            #[serde(rename = "Id")]
            id: ContainerId,
        }
        let (name, image) = (self.name(order.broker), &self.image);
        let log_driver = engine.log_driver().await?;
        let description = self.description(order, log_driver.as_deref())?;
        let answer = engine.send(Method::POST, &format!("create?name={name}"), Some(description)).await?;
        let remedy = match answer.status {
            StatusCode::NOT_FOUND => format!("; build {image} with docker/build or pull it, or set {IMAGE}"),
            StatusCode::BAD_REQUEST => format!("; check {MOUNTS}, {IMAGE}, {MEMORY} and {CPU}"),
            StatusCode::CONFLICT => match self.container(engine, order.broker).await? {
                // An earlier call, perhaps of another controller, has made it meanwhile.
                Some(container) => return Ok(container.id),
                None => "; if that container is not this cluster's, rename it".to_owned(),
            },
            _ => String::new(),
        };
        let created = answer.read(&format!("create container {name}")).map_err(|error| error + &remedy);
        created.map(|Created { id }| id)
    }

    /// Starts a container that does not run, and removes what keeps it from starting if that costs no data.
    async fn run(&self, engine: &Engine<'_>, order: &Order, id: &str) -> Result<(), String> {
        let name = self.name(order.broker);
        let Err(error) = engine.start(id, &name).await else { return Ok(()) };
        let container = self.container(engine, order.broker).await?;
        match container.filter(|it| it.id.0 == id).as_ref().map(|it| it.state.as_str()) {
            // A container that has never run has no data, and would keep the settings that stop it.
            Some("created") if !order.has_replicas => {
                engine.send(Method::DELETE, &format!("{id}?v=true"), None).await?;
                Err(error)
            }
            Some("exited") if self.network != "host" => {
                engine.attach_again(id, &name, &self.network).await?;
                engine.start(id, &name).await
            }
            _ => Err(error),
        }
    }

    /// The body of the request that creates a broker's container.
    fn description(&self, order: &Order, log_driver: Option<&str>) -> Result<Value, String> {
        let mut settings = order.settings.clone();
        // The image's own directory lies in its volume.
        settings.retain(|key, _| !matches!(key.as_str(), "log.dir" | "log.dirs" | "metadata.log.dir"));
        match self.network.as_str() {
            "host" => fit_for_host(&mut settings),
            _ => fit_for_network(&mut settings, &self.name(order.broker), self.shares_web)?,
        }
        let variables = settings.iter().map(|(key, value)| format!("{}={value}", environment_variable(key)));
        let mut description = json!({
            "Image": self.image,
            "Env": variables.collect::<Vec<_>>(),
            "Labels": { CLUSTER_LABEL: self.customer.cluster_id, NODE_LABEL: order.broker.to_string() },
            "HostConfig": { "NetworkMode": self.network, "Mounts": self.mounts },
        });
        self.limits.add_to(&mut description["HostConfig"], log_driver);
        if self.network == "host" {
            // The image's check asks a fixed port, which belongs to another node there.
            description["Healthcheck"] = json!({ "Test": ["NONE"] });
        }
        Ok(description)
    }
}

impl Provisioner for Docker {
    fn list(&self) -> Call<'_, Vec<Instance>> {
        Box::pin(async move {
            let instance = |(broker, it): (_, Container)| Instance {
                broker,
                is_running: it.is_running(),
                is_outdated: false,
                handle: it.id.0,
            };
            let containers = self.containers(&self.engine().await?).await?;
            // A container that has never run has no records.
            let (unused, used): (Vec<_>, Vec<_>) = containers.into_iter().partition(|(_, it)| it.state == "created");
            let mut instances = self.strangers.leave_out(used.into_iter().map(instance).collect());
            instances.extend(unused.into_iter().map(instance));
            Ok(instances)
        })
    }

    fn start<'a>(&'a self, order: &'a Order) -> Call<'a, ()> {
        Box::pin(async move {
            let (engine, name) = (self.engine().await?, self.name(order.broker));
            let (failure, ContainerId(id)) = match self.container(&engine, order.broker).await? {
                Some(container) if container.is_running() => return Ok(()),
                Some(container) => (container.failure(), container.id),
                None if order.has_replicas => {
                    return Err(format!(
                        "it has replicas, and its container {name} is gone, so a new one would have an empty volume; check \
                         that serverless.docker.socket is that of its engine, or start it on its old volume as \
                         docs/reference/provisioners.md says"
                    ));
                }
                None => (None, self.create(&engine, order).await?),
            };
            self.run(&engine, order, &id).await.map_err(|error| format!("{error}; check {NETWORK} and {MOUNTS}"))?;
            failure.map_or(Ok(()), |status| {
                Err(format!(
                    "container {name} ended with status {status} and was started again; `docker logs {name}` shows \
                     why. Files that settings name must be in {MOUNTS}, and new settings reach only new containers"
                ))
            })
        })
    }

    fn remove<'a>(&'a self, instance: &'a Instance) -> Call<'a, ()> {
        Box::pin(async move {
            let (engine, name, id) = (self.engine().await?, self.name(instance.broker), &instance.handle);
            if !self.containers(&engine).await?.iter().any(|(broker, it)| *broker == instance.broker && it.id.0 == *id)
            {
                return Ok(());
            }
            let stopped = engine.send(Method::POST, &format!("{id}/stop?t={STOP_SECONDS}"), None).await?;
            if !matches!(stopped.status, StatusCode::NOT_MODIFIED | StatusCode::NOT_FOUND) {
                stopped.check(&format!("stop container {name}"))?;
            }
            let removed = engine.send(Method::DELETE, &format!("{id}?v=true"), None).await?;
            match removed.status {
                StatusCode::NOT_FOUND => Ok(()),
                _ => removed.check(&format!("remove container {name}")),
            }
        })
    }

    fn follow(&self, roster: Roster) {
        self.strangers.follow(roster);
    }

    fn warning(&self) -> Option<Trouble> {
        self.strangers.warning()
    }

    fn adds_disks(&self) -> bool {
        false
    }
}

/// A bind mount. It is read-only, because all added brokers share it.
fn mount(text: &str) -> Option<Value> {
    let text = text.strip_suffix(":ro").unwrap_or(text);
    let (source, target) = text.split_once(':').unwrap_or((text, text));
    let is_valid = source.starts_with('/') && target.starts_with('/') && !target.contains(':');
    is_valid.then(|| json!({ "Type": "bind", "Source": source, "Target": target, "ReadOnly": true }))
}

/// Undoes the image's defaults that are meant for a container with a network of its own.
fn fit_for_host(settings: &mut BTreeMap<String, String>) {
    settings.entry("http.listener".to_owned()).or_default();
    settings.entry("advertised.address.per.client".to_owned()).or_insert_with(|| "false".to_owned());
}

/// Puts the listeners on all addresses of the container, and advertises them under its `name`.
fn fit_for_network(settings: &mut BTreeMap<String, String>, name: &str, shares_web: bool) -> Result<(), String> {
    let controllers = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];
    let controllers = controllers.iter().filter_map(|key| settings.get(*key));
    if let Some(address) = controllers.flat_map(|value| list(value)).find(|address| is_loopback(address)) {
        return Err(format!(
            "containers in the network of {NETWORK} cannot reach the controller at {address}; give it a listener on \
             all addresses, as in docker/serverless.yaml"
        ));
    }
    let listeners = settings.get("listeners").cloned().unwrap_or_default();
    let at = |host: &str| {
        let names = list(&listeners).filter_map(|listener| Some(listener.split_once("://")?.0));
        names.zip(FIRST_PORT..).map(|(name, port)| format!("{name}://{host}:{port}")).collect::<Vec<_>>().join(",")
    };
    settings.insert("listeners".to_owned(), at(""));
    settings.insert("advertised.listeners".to_owned(), at(name));
    settings.insert("web.listener".to_owned(), if shares_web { WEB_LISTENER } else { "" }.to_owned());
    // The image's own is the one that its health check asks.
    settings.remove("http.listener");
    Ok(())
}

/// Whether `host:port` or `id@host:port` names the machine of the reader.
fn is_loopback(address: &str) -> bool {
    let address = address.split_once('@').map_or(address, |(_, address)| address);
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|host| host.is_loopback())
}
