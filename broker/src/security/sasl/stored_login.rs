//! The entry of the metadata on which a login depends.

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::sasl::{ScramCredential, ScramMechanism};

/// A login with a password of the JAAS line, or with an OAuth token, has none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoredLogin {
    Password(ScramMechanism, Arc<ScramCredential>),
    /// A password of this node's settings that the metadata lack: a first credential, or the node's own login. Each node
    /// salts it differently, so the credential that is stored next stands for it.
    Pending {
        mechanism: ScramMechanism,
        /// Whether it is the node's own login, which needs no entry.
        is_own: bool,
    },
    AccessKey(Arc<str>),
    DelegationToken(Arc<str>),
}

impl StoredLogin {
    /// Whether the entry of `user` is deleted or replaced.
    pub fn is_revoked(&self, image: &MetadataImage, user: &str) -> bool {
        let accounts = image.accounts();
        match self {
            Self::Password(mechanism, credential) => accounts.credential(user, *mechanism) != Some(credential),
            Self::Pending { mechanism, is_own } => {
                !is_own && accounts.has_first_credentials() && accounts.credential(user, *mechanism).is_none()
            }
            Self::AccessKey(id) => accounts.access_key(id).is_none(),
            Self::DelegationToken(id) => accounts.token(id).is_none(),
        }
    }

    /// Binds a pending login to its credential, once the metadata have one.
    pub(crate) fn settle(&mut self, image: &MetadataImage, user: &str) {
        if let Self::Pending { mechanism, .. } = *self
            && let Some(credential) = image.accounts().credential(user, mechanism)
        {
            *self = Self::Password(mechanism, credential.clone());
        }
    }

    /// The expiry of a delegation token, which its owner can bring forward, in milliseconds since 1970.
    pub(crate) fn expires_ms(&self, image: &MetadataImage) -> Option<i64> {
        let Self::DelegationToken(id) = self else { return None };
        image.accounts().token(id).map(|token| token.expiry_ms.min(token.max_ms))
    }

    /// The mechanism of a password.
    pub(crate) fn mechanism(&self) -> Option<ScramMechanism> {
        match self {
            Self::Password(mechanism, _) | Self::Pending { mechanism, .. } => Some(*mechanism),
            Self::AccessKey(_) | Self::DelegationToken(_) => None,
        }
    }
}
