//! UpdateFeatures (KIP-584). A broker tells the levels in force in its answer to ApiVersions.

use futures_util::future::BoxFuture;
use weir_protocol::messages::update_features_request::FeatureUpdateKey;
use weir_protocol::messages::{ApiKey, UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::admin::{retry_code, text};
use crate::{Admin, ClientError};

/// The direction in which a feature's level may change, with its number in requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeatureChange {
    /// Up.
    Upgrade = 1,
    /// Down, unless metadata would be lost.
    SafeDowngrade = 2,
    /// Down, even if metadata are lost.
    UnsafeDowngrade = 3,
}

impl Admin {
    /// Finalizes these levels of features; level 0 turns one off. With `validate_only` nothing is changed.
    pub fn update_features<'a>(
        &'a self,
        levels: impl IntoIterator<Item = (&'a str, i16)>,
        change: FeatureChange,
        validate_only: bool,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        let updates = levels.into_iter().map(|(name, level)| {
            FeatureUpdateKey::default()
                .with_feature(text(name))
                .with_max_version_level(level)
                .with_upgrade_type(change as i8)
        });
        let request = UpdateFeaturesRequest::default()
            .with_timeout_ms(self.timeout_ms())
            .with_feature_updates(updates.collect())
            .with_validate_only(validate_only);
        Box::pin(async move {
            let code = |response: &UpdateFeaturesResponse| retry_code([response.error_code]);
            let response = self.client().ask_controller(&request, code).await?;
            let api = ApiKey::UpdateFeatures;
            self.check_code(api, "the features", response.error_code, response.error_message.as_ref())?;
            // Before version 2 each feature has a result of its own.
            response
                .results
                .iter()
                .try_for_each(|it| self.check_code(api, &it.feature, it.error_code, it.error_message.as_ref()))
        })
    }
}
