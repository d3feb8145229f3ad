//! Finds the SCRAM credential that a login is checked against, and does the slow hashing for PLAIN and for tokens.
//!
//! A user that does not exist gets a made-up credential, which no password fits. Its login then takes the same steps and
//! the same time as one with a wrong password.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use weir_controller::decide::MAX_DELEGATION_TOKENS;
use weir_controller::record::UserScramCredentialRecord;
use weir_protocol::sasl::{ScramCredential, ScramMechanism, Secret, random_bytes, scram};

use super::{Attempt, Refusal};
use crate::security::DelegationTokens;

/// The most results of slow hashing that are kept, of each kind. At that number all are forgotten.
const MAX_KEPT: usize = 2 * MAX_DELEGATION_TOKENS;
/// Processors for each password that may be hashed at one time.
const PROCESSORS_PER_HASH: usize = 4;

/// The state of one node. Random keys are made at the first login, so a node without logins seeds no generator.
#[derive(Debug)]
pub struct Credentials {
    /// `sasl.scram.first.credentials`.
    pub first: Vec<UserScramCredentialRecord>,
    /// The key from which made-up salts follow.
    decoy_key: OnceLock<Secret>,
    /// The key of `right_passwords`, which leaves this process never.
    process_key: OnceLock<Secret>,
    /// By user: a keyed hash of the credential and of the last password that fitted it.
    right_passwords: Mutex<HashMap<String, Secret>>,
    of_tokens: Mutex<HashMap<(String, ScramMechanism), Arc<ScramCredential>>>,
    hashing: Arc<Semaphore>,
}

impl Credentials {
    /// With the same `decoy_key`, all nodes make up the same salt for a name, as they would tell the same real one.
    pub(crate) fn new(first: Vec<UserScramCredentialRecord>, decoy_key: Option<Secret>) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            first,
            decoy_key: decoy_key.map_or_else(OnceLock::new, OnceLock::from),
            process_key: OnceLock::new(),
            right_passwords: Mutex::default(),
            of_tokens: Mutex::default(),
            hashing: Arc::new(Semaphore::new(processors.div_ceil(PROCESSORS_PER_HASH))),
        }
    }

    /// A credential that no password fits.
    pub(super) fn decoy(&self, user: &str, mechanism: ScramMechanism) -> Arc<ScramCredential> {
        let salt = scram::salt_from(mechanism.sign(self.decoy_key.get_or_init(random_key), user.as_bytes()).expose());
        let key = Secret::new(vec![0; mechanism.key_bytes()]);
        let iterations = ScramMechanism::MIN_ITERATIONS;
        Arc::new(ScramCredential { salt, stored_key: key.clone(), server_key: key, iterations })
    }

    /// Whether `credential` was made from `password`. A password that fitted before is recognised without slow hashing.
    pub(super) async fn fits(
        &self,
        (user, password): (&str, &str),
        mechanism: ScramMechanism,
        credential: Arc<ScramCredential>,
    ) -> Result<bool, Refusal> {
        let process_key = self.process_key.get_or_init(random_key);
        let mark = mechanism.sign(process_key, &[credential.stored_key.expose(), password.as_bytes()].concat());
        if self.right_passwords.lock().get(user) == Some(&mark) {
            return Ok(true);
        }
        let password = Secret::new(password);
        let fits = self.hash(move || {
            let ScramCredential { salt, iterations, stored_key, .. } = &*credential;
            mechanism.password_credential(password.expose(), salt, *iterations).stored_key == *stored_key
        });
        let fits = fits.await?;
        if fits {
            keep(&self.right_passwords, user.to_owned(), mark);
        }
        Ok(fits)
    }

    /// The credential of a delegation token.
    pub(super) async fn of_token(
        &self,
        tokens: &DelegationTokens,
        id: &str,
        mechanism: ScramMechanism,
    ) -> Result<Arc<ScramCredential>, Refusal> {
        let key = (id.to_owned(), mechanism);
        if let Some(credential) = self.of_tokens.lock().get(&key) {
            return Ok(credential.clone());
        }
        let (tokens, id) = (tokens.clone(), id.to_owned());
        let credential = Arc::new(self.hash(move || tokens.credential(&id, mechanism)).await?);
        keep(&self.of_tokens, key, credential.clone());
        Ok(credential)
    }

    /// Runs `work` on another thread, when it is its turn.
    async fn hash<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Refusal> {
        let turn = self.hashing.clone().acquire_owned().await;
        let done = tokio::task::spawn_blocking(move || (work(), drop(turn)).0).await;
        done.map_err(|_| Refusal::new("the node is stopping"))
    }
}

fn random_key() -> Secret {
    Secret::new(random_bytes::<32>())
}

fn keep<K: Eq + std::hash::Hash, V>(kept: &Mutex<HashMap<K, V>>, key: K, value: V) {
    let mut kept = kept.lock();
    if kept.len() >= MAX_KEPT {
        kept.clear();
    }
    kept.insert(key, value);
}

impl Attempt<'_> {
    /// The credential of `user`: the one in the metadata, or a first credential that is not stored yet, or the node's own.
    pub(super) fn credential(&self, user: &str, mechanism: ScramMechanism) -> Option<Arc<ScramCredential>> {
        let accounts = self.image.map(|image| image.accounts());
        let first = || {
            accounts.filter(|accounts| !accounts.has_first_credentials())?;
            let found = self.logins.credentials.first.iter().find(|it| *it.name == *user && it.mechanism == mechanism);
            found.map(|it| Arc::new(it.credential.clone()))
        };
        let own = || self.own_credential(user, mechanism).cloned();
        accounts.and_then(|accounts| accounts.credential(user, mechanism)).cloned().or_else(first).or_else(own)
    }

    /// The credential with which this node logs in at others, if it is that of `user`.
    pub(super) fn own_credential(&self, user: &str, mechanism: ScramMechanism) -> Option<&Arc<ScramCredential>> {
        let own = self.listener.own_scram_login.as_ref()?;
        (own.mechanism == mechanism && own.user == user).then_some(&own.credential)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_random_key_is_made_at_its_first_use_and_kept() {
        let credentials = Credentials::new(Vec::new(), None);
        assert!(credentials.decoy_key.get().is_none() && credentials.process_key.get().is_none());
        let salt = || credentials.decoy("nobody", ScramMechanism::ALL[0]).salt.clone();
        assert_eq!(salt(), salt());
    }
}
