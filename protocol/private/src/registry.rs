//! The address of a broker's schema registry.

use serde::{Deserialize, Serialize};

use crate::Question;
use crate::numbers::PrivateApi;

/// Asks for the URL at which the caller finds this broker's registry.
#[derive(Debug, Serialize, Deserialize)]
pub struct FindRegistry {}

impl Question for FindRegistry {
    const API: PrivateApi = PrivateApi::FindRegistry;
    type Answer = Registry;
}

/// A broker's registry.
#[derive(Debug, Serialize, Deserialize)]
pub struct Registry {
    /// The URL of its web listener.
    pub url: String,
}
