//! Tests of the controller's public interface, in one executable, because each executable is compiled and linked anew.

mod autoscale;
mod balance;
mod balancer;
mod decide;
mod image;
mod liveness;
mod moves;
mod record;
