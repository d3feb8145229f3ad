//! Links: copies of another cluster's topics, with the same batches at the same offsets.
//!
//! | file | owns |
//! |---|---|
//! | `source` | the client of the source, and the credentials for it |
//! | `copy` | on every broker: fetches the partitions that it leads |
//! | `steps` | the requests between brokers: reports, seals, and commands that are passed on |
//! | `driver` | on one broker: topics, offsets of groups, ACLs and quotas; the description; the promotion |
//! | `commands` | the operator's requests |
//!
//! # The life of a topic
//!
//! 1. The driver, which is the active broker with the lowest id, finds the topic at the source. The controller creates it
//!    with leader epochs far above the source's (`controller/decide/links`). It refuses writes.
//! 2. Each leader compares the end of its log with the source's by leader epochs (KIP-320) and by its last batch. Then it
//!    fetches, and appends the batches unchanged (`broker/partition/copy.rs`). Followers replicate them like any others.
//! 3. The driver copies the offsets of groups, up to the high watermarks here.
//! 4. A promotion waits until the source is quiet and nothing lags. The controller then seals the topic: the leaders stop
//!    copying, abort the open transactions, and report their ends once all is replicated.
//! 5. The controller records those ends, and the topic takes writes.
//! 6. After a drill, a rewind makes it a copy again, and its leaders drop the records beyond those ends.
//!
//! The definition and the stages are in the metadata, and each position is the end of a log. Nothing else is stored, so
//! a new leader or driver goes on by looking again, and finds a stopped partition stopped for the same reason.
//!
//! # Invariants
//!
//! - A copy accepts batches from its link or from clients, never from both. Clients write only after every leader has
//!   stopped copying and replicated its end.
//! - A link follows the source's trims. It drops or skips other records only when an operator confirms that, and only
//!   the records that it has named.
//! - Copied group offsets are within the copy, and never replace an offset that was committed here.

mod commands;
mod copy;
mod driver;
mod source;
mod steps;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::SetOnce;
use uuid::Uuid;
use weir_client::{Client, ClientConfig, NodeCredentials};
use weir_controller::decide::{ApiError, LinkChange, LinkChangeRequest};
use weir_controller::image::MetadataImage;
use weir_controller::record::Link;
use weir_private::Refused;
use weir_private::links::{LinkAnswer, LinkDescription, LinkRequest};
use weir_private::troubles::Trouble;
use weir_protocol::error_code::ErrorCode;

use copy::Copier;
use driver::Driver;
use weir_broker::cluster::administration::Administration;
use weir_broker::cluster::stored_secrets::StoredSecrets;
use weir_broker::deliveries::Deliveries;
use weir_broker::durability::tiering::Tiering;
use weir_broker::partition::PartitionTable;
use weir_broker::peers::{Peers, other_metadata_than};
use weir_broker::process::lazy_thread::LazyHandle;

pub use steps::Call;

/// The links of one broker.
pub struct Links {
    parts: LinkParts,
    credentials: OnceLock<NodeCredentials>,
    /// By the ids of their links.
    copiers: Mutex<BTreeMap<Uuid, Arc<Copier>>>,
    drivers: Mutex<BTreeMap<Uuid, Arc<Driver>>>,
}

/// The parts of a broker that links use.
pub struct LinkParts {
    pub node: Arc<Administration>,
    pub partitions: Arc<PartitionTable>,
    pub peers: Arc<Peers>,
    pub tiering: Option<Arc<Tiering>>,
    pub secrets: Arc<StoredSecrets>,
    pub deliveries: Arc<SetOnce<Deliveries>>,
    /// The settings of a client of this cluster that has every right.
    pub client: ClientConfig,
    /// Runs everything but the fetchers.
    pub thread: LazyHandle,
}

/// A link by its name and id.
#[derive(Clone, Debug)]
struct LinkName {
    name: Arc<str>,
    id: Uuid,
}

impl LinkName {
    /// The link, unless it has been deleted.
    fn find(&self, image: &MetadataImage) -> Option<Arc<Link>> {
        image.links().get(&self.name).filter(|link| link.id == self.id).cloned()
    }

    fn of(image: &MetadataImage, name: &str) -> Result<(Self, Arc<Link>), Refused> {
        let link = image.links().get(name).ok_or_else(|| Refused {
            code: ErrorCode::ResourceNotFound,
            message: format!("there is no link {name}: `weir link list` shows those that exist"),
        })?;
        Ok((Self { name: name.into(), id: link.id }, link.clone()))
    }
}

impl Links {
    pub fn new(parts: LinkParts) -> Arc<Self> {
        Arc::new(Self { parts, credentials: OnceLock::new(), copiers: Mutex::default(), drivers: Mutex::default() })
    }

    /// Starts the work for each link that the metadata have. That work ends by itself.
    pub async fn run(self: Arc<Self>) {
        loop {
            let image = self.image();
            for (name, link) in image.links().iter() {
                let name = LinkName { name: name.clone(), id: link.id };
                self.copiers.lock().entry(link.id).or_insert_with(|| Copier::start(self.clone(), name.clone()));
                // Two drivers at once do no harm: the controller and the coordinators judge each change.
                if image.driving_broker() == Some(self.parts.node.id) {
                    self.driver(&name);
                }
            }
            other_metadata_than(&self.parts.node.controller, &image).await;
        }
    }

    /// Answers a request of a client.
    pub async fn answer(self: &Arc<Self>, request: LinkRequest) -> Result<LinkAnswer, Refused> {
        if matches!(request, LinkRequest::List) && self.image().links().iter().next().is_none() {
            // Without the thread.
            return Ok(LinkAnswer::Links(Vec::new()));
        }
        self.on_thread(commands::answer(self.clone(), request)).await
    }

    /// Takes a step for another broker. Returns the JSON of its outcome.
    pub async fn take_step(self: &Arc<Self>, call: Call) -> Result<Vec<u8>, Refused> {
        let links = self.clone();
        self.on_thread(async move { serde_json::to_vec(&steps::take(&links, call).await).map_err(refused) }).await
    }

    async fn on_thread<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, Refused>> + Send + 'static,
    ) -> Result<T, Refused> {
        let stops = || refused("the broker stops, or cannot start a thread: try again");
        self.parts.thread.start().ok_or_else(stops)?.spawn(work).await.map_err(|_| stops())?
    }

    /// The links that this broker drives, as they were last seen.
    pub fn driven(&self) -> Vec<LinkDescription> {
        let (image, drivers) = (self.image(), Vec::from_iter(self.drivers.lock().values().cloned()));
        drivers.iter().filter_map(|driver| driver.describe(&image)).collect()
    }

    /// The problems of those links, for `weir health`.
    pub fn troubles(&self) -> Vec<Trouble> {
        let (image, drivers) = (self.image(), Vec::from_iter(self.drivers.lock().values().cloned()));
        drivers.iter().filter_map(|driver| driver.trouble(&image)).collect()
    }

    /// The bytes that this broker has copied for each link.
    pub fn copied_bytes(&self) -> Vec<(Arc<str>, u64)> {
        self.copiers.lock().values().map(|copier| (copier.name().clone(), copier.copied_bytes())).collect()
    }

    /// The driver of a link on this broker, which is started if need be.
    fn driver(self: &Arc<Self>, name: &LinkName) -> Arc<Driver> {
        self.drivers.lock().entry(name.id).or_insert_with(|| Driver::start(self.clone(), name.clone())).clone()
    }

    /// A new client of this cluster.
    fn own_client(&self) -> Client {
        Client::new(source::impatient(self.parts.client.clone()))
    }

    fn image(&self) -> Arc<MetadataImage> {
        self.parts.node.image()
    }

    /// Has the controller change a link. Returns the parts that it has refused.
    async fn change(&self, link: &LinkName, change: LinkChange) -> Result<Vec<(String, ApiError)>, Refused> {
        let request = LinkChangeRequest { name: link.name.clone(), id: link.id, change };
        match self.parts.node.submit(request).await {
            Ok(outcome) => outcome.map_err(of_controller),
            Err(code) => {
                Err(Refused { code, message: format!("the controller gave no answer ({code}): see `weir health`") })
            }
        }
    }
}

fn refused(message: impl ToString) -> Refused {
    Refused { code: ErrorCode::InvalidRequest, message: message.to_string() }
}

fn of_controller(ApiError { code, message }: ApiError) -> Refused {
    Refused { code, message: message.unwrap_or_else(|| code.message().to_owned()) }
}
