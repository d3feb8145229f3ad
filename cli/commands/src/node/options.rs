//! The options of commands that run on a node itself: where its configuration comes from.

use std::path::PathBuf;

use clap::Args;
use weir_config::kafka_images::{DEFAULTS_VARIABLE, KAFKA_OPTS, is_image_variable};
use weir_config::{ENVIRONMENT_PREFIX, Settings, SettingsWarning};

/// The sources of a node's configuration.
#[derive(Debug, Args)]
pub(crate) struct NodeOptions {
    /// A Kafka server.properties file; keys that do not apply are reported and ignored.
    #[arg(long, short, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Set a configuration key, over the file and the WEIR_* variables; may be given many times.
    #[arg(long = "override", short = 'o', value_name = "KEY=VALUE")]
    overrides: Vec<String>,
}

impl NodeOptions {
    /// The options `--config` and `--override` with these values.
    pub(crate) fn new(config: Option<PathBuf>, overrides: Vec<String>) -> Self {
        Self { config, overrides }
    }

    /// The settings, and the warnings about them.
    pub(crate) fn settings(&self) -> Result<(Settings, Vec<SettingsWarning>), String> {
        self.settings_with(&[])
    }

    /// The same, with further overrides in the form `KEY=VALUE`.
    pub(crate) fn settings_with(&self, more: &[String]) -> Result<(Settings, Vec<SettingsWarning>), String> {
        let loaded = Settings::load(self.config.as_deref(), environment()?, &[&self.overrides, more].concat());
        loaded.map_err(|error| error.to_string())
    }
}

/// The environment variables that may be settings. Other variables need not be UTF-8.
fn environment() -> Result<impl Iterator<Item = (String, String)>, String> {
    let in_image = std::env::var_os(DEFAULTS_VARIABLE).is_some();
    let named = std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value)));
    let ours = named.filter(|(name, _)| name.starts_with(ENVIRONMENT_PREFIX) || (in_image && is_image_variable(name)));
    let text = ours.map(|(name, value)| match value.into_string() {
        Ok(value) => Ok((name, value)),
        Err(_) => Err(format!("the value of the environment variable {name} is not in UTF-8")),
    });
    // Outside the image, `KAFKA_OPTS` is passed on so that the settings can warn that it has no effect.
    let options = std::env::var_os(KAFKA_OPTS).filter(|_| !in_image);
    let options = options.map(|text| (KAFKA_OPTS.to_owned(), text.to_string_lossy().into_owned()));
    Ok(text.collect::<Result<Vec<_>, _>>()?.into_iter().chain(options))
}
