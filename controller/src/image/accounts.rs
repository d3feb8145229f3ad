//! The means by which users log in: SCRAM credentials, delegation tokens and access keys.

use std::sync::Arc;

use imbl::OrdMap;
use weir_protocol::sasl::{ScramCredential, ScramMechanism};

use crate::record::{
    AccessKeyRecord, DelegationTokenRecord, FirstCredentialsRecord, MetadataRecord, UserScramCredentialRecord,
};

/// All credentials, tokens and keys.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Accounts {
    sha256: OrdMap<Arc<str>, Arc<ScramCredential>>,
    sha512: OrdMap<Arc<str>, Arc<ScramCredential>>,
    pub(super) has_first_credentials: bool,
    pub(super) tokens: OrdMap<Arc<str>, Arc<DelegationTokenRecord>>,
    pub(super) access_keys: OrdMap<Arc<str>, Arc<AccessKeyRecord>>,
}

impl Accounts {
    /// A user's credential.
    pub fn credential(&self, user: &str, mechanism: ScramMechanism) -> Option<&Arc<ScramCredential>> {
        self.credentials_of(mechanism).get(user)
    }

    /// Every credential of a mechanism, by user.
    pub fn credentials(&self, mechanism: ScramMechanism) -> impl Iterator<Item = (&Arc<str>, &Arc<ScramCredential>)> {
        self.credentials_of(mechanism).iter()
    }

    /// Whether the first credentials of the nodes' files have been stored.
    pub fn has_first_credentials(&self) -> bool {
        self.has_first_credentials
    }

    /// A delegation token, expired or not.
    pub fn token(&self, id: &str) -> Option<&Arc<DelegationTokenRecord>> {
        self.tokens.get(id)
    }

    /// Every delegation token, expired or not, by id.
    pub fn tokens(&self) -> impl ExactSizeIterator<Item = &Arc<DelegationTokenRecord>> {
        self.tokens.values()
    }

    /// An access key.
    pub fn access_key(&self, id: &str) -> Option<&Arc<AccessKeyRecord>> {
        self.access_keys.get(id)
    }

    /// Every access key, by id.
    pub fn access_keys(&self) -> impl ExactSizeIterator<Item = &Arc<AccessKeyRecord>> {
        self.access_keys.values()
    }

    fn credentials_of(&self, mechanism: ScramMechanism) -> &OrdMap<Arc<str>, Arc<ScramCredential>> {
        match mechanism {
            ScramMechanism::Sha256 => &self.sha256,
            ScramMechanism::Sha512 => &self.sha512,
        }
    }

    pub(super) fn credentials_mut(&mut self, mechanism: ScramMechanism) -> &mut OrdMap<Arc<str>, Arc<ScramCredential>> {
        match mechanism {
            ScramMechanism::Sha256 => &mut self.sha256,
            ScramMechanism::Sha512 => &mut self.sha512,
        }
    }

    /// Every credential of every mechanism.
    pub fn credential_records(&self) -> impl Iterator<Item = UserScramCredentialRecord> {
        ScramMechanism::ALL.into_iter().flat_map(move |mechanism| {
            self.credentials(mechanism).map(move |(name, credential)| UserScramCredentialRecord {
                name: name.clone(),
                mechanism,
                credential: (**credential).clone(),
            })
        })
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        self.credential_records()
            .map(MetadataRecord::from)
            .chain(self.has_first_credentials.then_some(FirstCredentialsRecord.into()))
            .chain(self.tokens().map(|token| (**token).clone().into()))
            .chain(self.access_keys().map(|key| (**key).clone().into()))
    }
}
