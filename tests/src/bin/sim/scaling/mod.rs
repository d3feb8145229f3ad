//! A world for serverless mode: the real autoscaler over the real decisions of the controller, with modelled brokers and
//! a provisioner that cannot be trusted.
//!
//! One seed decides everything. The load follows a day, comes in steps or jumps each second, and reports lie. Brokers
//! are killed, lost with their disks, unregistered and added by hand; disks fill; topics are created, moved and deleted;
//! floor and ceiling change. The active controller is replaced, and may go on for a moment long afterwards. Calls of the
//! provisioner fail, hang and land late; it starts too many brokers and lies in its lists. [`rules`] has what must hold
//! after every step, and [`healed`] what must hold once the faults have ended.
//!
//! A log is a number of bytes here, and metadata reach every broker at once: the other worlds prove replication.

mod brokers;
mod driver;
mod faults;
pub(crate) mod fixed;
mod healed;
mod load;
mod metadata;
mod provisioner;
mod rules;
mod world;

pub(crate) use world::{Outcome, run, trace};
