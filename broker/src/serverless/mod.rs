//! Serverless mode: the shell around [`weir_controller::autoscale`].

pub mod exchange;
pub mod provisioner;
