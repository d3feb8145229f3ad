//! The service of deliveries, as the APIs and the metrics of a broker reach it.

use std::sync::Arc;

use weir_client::host::{Caller, DeliveryService};

use crate::net::{ConnectionContext, User};

/// Makes the caller for a user on a connection. Unlike the connection, it may leave the network thread.
pub type CallerSource = Box<dyn Fn(&ConnectionContext, User) -> Arc<dyn Caller> + Send + Sync>;

/// The service, once it is installed.
pub struct Deliveries {
    pub service: Arc<dyn DeliveryService>,
    pub caller: CallerSource,
}
