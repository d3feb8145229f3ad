//! Serverless mode: the shell around [`weir_controller::autoscale`].
//!
//! | file | runs on | owns |
//! |---|---|---|
//! | `sensor` | each broker | the measurement of its load, also for the balancer |
//! | `binding_limits` | each broker | the notes on limits that hold clients back |
//! | `stray_logs` | each broker | the count of its logs that the metadata do not know |
//! | `driver` | each controller, while it is the active one | the loop that asks the core and does what it says |
//! | `orders`, `provisioner` | the same | the settings of an added broker; its start and its removal |
//! | `earlier_topics` | the same | the tiering of topics that are older than the bucket |
//! | `troubles` | each controller | the troubles of scaling that `weir health` shows |
//! | `replayed` | no node | the cluster on which a recorded load is replayed |
//!
//! # Scaling
//!
//! 1. `sensor.rs` measures each broker's load once a second, and the next heartbeat carries it to the active controller
//!    (`broker/peers/load_exchange.rs`).
//! 2. There `driver.rs` asks the core for the next steps, each second and after each change of the metadata.
//! 3. A new target becomes a change of the fleet in the metadata: the added brokers, each serving, leaving or retired.
//! 4. A provisioner starts the brokers that should serve and do not run. The balancer plans their share, or empties
//!    those that leave, and the moves are ordinary reassignments.
//! 5. An empty broker is retired. Then the provisioner removes it with its disk, and it is unregistered. Nothing else
//!    releases a disk, and a broker with replicas is not started on a new one. A provisioner keeps a disk that it finds
//!    to be ahead of the metadata, as after a restore. No broker is retired while it reports stray logs, or while
//!    deletions are on hold.

mod binding_limits;
mod driver;
mod earlier_topics;
mod orders;
pub mod provisioner;
pub mod replayed;
pub(crate) mod sensor;
mod stray_logs;
mod troubles;
pub(crate) mod usage;

use std::sync::Arc;

use weir_config::serverless::ENABLE;
use weir_config::{BrokerConfig, key};
use weir_controller::autoscale::Fleet;
use weir_protocol::ids::BrokerId;

use driver::Driver;
use provisioner::{Customer, Provisioner};
use troubles::ModeReminder;
use weir_broker::cluster::administration::Administration;
use weir_broker::cluster::published_ports;
use weir_broker::process::StartError;
use weir_broker::process::runtime_thread::RuntimeThread;

/// The part of a controller that scales the cluster. Dropping it stops the brokers that cannot outlive this node.
pub(crate) struct Scaling {
    thread: Option<RuntimeThread>,
    provisioner: Arc<dyn Provisioner>,
}

impl Scaling {
    /// Starts to scale whenever this node is the active controller; `None` on a node that never does.
    pub(crate) fn start(config: &BrokerConfig, node: &Arc<Administration>) -> Result<Option<Self>, StartError> {
        if !config.roles.controller {
            return Ok(None);
        }
        if !config.settings.flag(ENABLE) {
            if !Fleet::of(&node.image()).0.is_empty() {
                node.controller.subscribe(Box::new(ModeReminder(node.troubles.clone())));
            }
            return Ok(None);
        }
        let first_id = BrokerId(config.settings.get::<i32>(key!("serverless.broker.id.base")));
        let customer = Customer { cluster_id: node.controller.cluster_id().clone(), first_id };
        let provisioner = provisioner::named_by(config, &customer)?;
        published_ports::warn(config, &node.client_addresses);
        let thread = RuntimeThread::spawn("weir-scale").map_err(StartError::Thread)?;
        let driver = Driver { config: config.clone(), node: node.clone(), provisioner: provisioner.clone() };
        thread.handle().spawn(driver.run());
        Ok(Some(Self { thread: Some(thread), provisioner }))
    }
}

impl Drop for Scaling {
    fn drop(&mut self) {
        // First, or it would start the brokers again.
        drop(self.thread.take());
        self.provisioner.close();
    }
}
