//! Serverless mode: the shell around [`weir_controller::autoscale`].
//!
//! | file | runs on | owns |
//! |---|---|---|
//! | `sensor` | each broker | the measurement of its load |
//! | `exchange` | each node | the figures that ride on heartbeats; the active controller's explanation |
//! | `driver` | each controller, while it is the active one | the loop that asks the core and does what it says |
//! | `orders`, `provisioner` | the same | the settings of an added broker; its start and its removal |
//! | `troubles` | each controller | the troubles of scaling that `weir health` shows |
//! | `published_ports` | a node in a container | the limit that added processes without published ports put on the size |

mod driver;
mod orders;
pub mod provisioner;
pub(crate) mod published_ports;
mod sensor;
mod troubles;
pub(crate) mod usage;

use std::sync::Arc;

use weir_controller::autoscale::Fleet;
use weir_protocol::ids::BrokerId;

use crate::cluster::administration::Administration;
use crate::config::serverless::ENABLE;
use crate::config::{BrokerConfig, key};
use crate::process::StartError;
use crate::process::runtime_thread::RuntimeThread;
use driver::Driver;
use provisioner::{Customer, Provisioner};
pub(crate) use sensor::Sensor;
use troubles::ModeReminder;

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
