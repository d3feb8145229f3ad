//! The APIs of settings and quotas.

pub(super) mod alter_configs;
pub(super) mod client_quotas;
pub(super) mod describe_configs;
pub(super) mod list_config_resources;
