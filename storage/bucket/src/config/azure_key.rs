//! The key of a storage account, or a shared access signature (SAS), as users copy them from Azure.

use std::fmt;
use std::sync::Arc;

use object_store::azure::{AzureAccessKey, AzureCredential, split_sas};

/// An account key or a SAS. `Debug` shows neither.
#[derive(Clone)]
pub struct AzureKey(pub(crate) Arc<AzureCredential>);

impl AzureKey {
    /// A SAS becomes part of each URL, whose length is limited.
    const MAX_BYTES: usize = 4096;

    /// Reads either kind. An error is a cause in words, and holds no part of `text`.
    pub fn parse(text: &str) -> Result<Self, String> {
        // `az` prints quotes unless it is told not to.
        let text = text.trim_start_matches('\u{feff}').trim().trim_matches('"');
        // These also name an endpoint, which must not be ignored.
        if text.contains(';') || text.contains("://") {
            return Err("it is a connection string or a URL: give only its account key or its SAS token".into());
        }
        let credential = if text.is_empty() || text.len() > Self::MAX_BYTES {
            None
        } else if text.contains('&') {
            let pairs = split_sas(text).ok().filter(|pairs| pairs.iter().any(|(name, _)| name == "sig"));
            pairs.map(AzureCredential::SASToken)
        } else {
            AzureAccessKey::try_new(text).ok().map(AzureCredential::AccessKey)
        };
        let credential = credential.ok_or("it is neither an account key in Base64 nor a SAS token: copy it again")?;
        Ok(Self(Arc::new(credential)))
    }
}

impl fmt::Debug for AzureKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AzureKey").finish_non_exhaustive()
    }
}
