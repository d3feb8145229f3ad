//! Notices that the login of an open connection is not valid any more. No request checks that.
//!
//! Each connection that has logged in with SASL waits here until the users, keys or tokens in the metadata change, or until its
//! token expires. `net/admitted.rs` does the same for certificates.
//!
//! A password that is set again has a new salt, so it counts as changed: its clients reconnect. The one connection that sets its
//! own user's password stays, because it knows the new one.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::sleep;
use weir_controller::image::{Accounts, MetadataDelta, MetadataImage};
use weir_protocol::clock::now_ms;
use weir_protocol::sasl::{ScramCredential, ScramMechanism};
use weir_quorum::{Controller, MetadataPublisher};

use super::Session;
use super::sasl::{Identity, StoredLogin};

/// The longest wait between two looks at the system's clock, which may be set meanwhile.
const MAX_WAIT_MS: i64 = 3_600_000;

/// The facts on which a connection's last login depends.
#[derive(Debug, Default)]
pub struct Basis {
    stored: Option<StoredLogin>,
    /// The password that the connection itself has asked to set.
    next: Option<StoredLogin>,
    /// The expiry of its token, in milliseconds since 1970.
    expires_ms: Option<i64>,
}

impl Basis {
    pub(super) fn of(identity: &Identity) -> Self {
        Self { stored: identity.stored.clone(), next: None, expires_ms: identity.expires_ms }
    }

    /// Notes that the connection asks to give its own user this credential.
    pub fn expect_password(&mut self, mechanism: ScramMechanism, credential: &ScramCredential) {
        if self.stored.as_ref().and_then(StoredLogin::mechanism) == Some(mechanism) {
            self.next = Some(StoredLogin::Password(mechanism, Arc::new(credential.clone())));
        }
    }

    /// Whether the password, access key or delegation token of `user` is deleted or replaced.
    pub fn is_revoked(&mut self, image: &MetadataImage, user: &str) -> bool {
        if let Some(next) = self.next.take_if(|next| !next.is_revoked(image, user)) {
            self.stored = Some(next);
        }
        let Some(stored) = &mut self.stored else { return false };
        stored.settle(image, user);
        stored.is_revoked(image, user)
    }

    /// The time until the next check, or the reason why the login has ended. A node that is starting has no `image`.
    fn review(&mut self, image: Option<&MetadataImage>, user: &str, now_ms: i64) -> Result<Duration, &'static str> {
        if image.is_some_and(|image| self.is_revoked(image, user)) {
            return Err("its password, access key or delegation token was deleted or changed");
        }
        let of_stored = self.stored.as_ref().zip(image).and_then(|(stored, image)| stored.expires_ms(image));
        let left_ms = self.expires_ms.into_iter().chain(of_stored).map(|end_ms| end_ms.saturating_sub(now_ms));
        match left_ms.fold(MAX_WAIT_MS, i64::min) {
            ..=0 => Err("its token has expired"),
            left_ms => Ok(Duration::from_millis(left_ms.unsigned_abs())),
        }
    }
}

/// Wakes the connections of one node. It carries no image, which might be older than the one that a login was checked against.
#[derive(Clone, Debug, Default)]
pub struct Revocations(watch::Sender<Weak<Controller>>);

impl Revocations {
    /// Follows the metadata from now on.
    pub fn follow(&self, controller: &Arc<Controller>) {
        self.0.send_replace(Arc::downgrade(controller));
        controller.subscribe(Box::new(Follower { revocations: self.clone(), accounts: Mutex::default() }));
    }

    /// Waits until the login of `session` has ended. Returns the reason.
    pub(super) async fn await_end(&self, session: &Session) -> &'static str {
        let mut changes = self.0.subscribe();
        loop {
            let image = changes.borrow_and_update().upgrade().map(|controller| controller.image());
            let reviewed = session.basis.borrow_mut().review(image.as_deref(), session.login_name(), now_ms());
            drop(image);
            match reviewed {
                Err(reason) => return reason,
                Ok(wait) => tokio::select! {
                    _ = changes.changed() => {}
                    () = session.renewed.notified() => {}
                    () = sleep(wait) => {}
                },
            }
        }
    }
}

struct Follower {
    revocations: Revocations,
    /// Those of the last change. A change of the ACLs wakes no connection.
    accounts: Mutex<Accounts>,
}

impl MetadataPublisher for Follower {
    fn on_delta(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        let mut accounts = self.accounts.lock();
        if delta.access_changed && *accounts != *image.accounts() {
            accounts.clone_from(image.accounts());
            self.revocations.0.send_modify(|_| {});
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_controller::record::{FirstCredentialsRecord, UserScramCredentialRecord};

    use super::*;

    const MECHANISM: ScramMechanism = ScramMechanism::Sha256;

    /// The metadata once the first credentials are stored, and `ann` has a credential with this salt.
    fn image(salt: Option<u8>) -> MetadataImage {
        let mut image = MetadataImage::default();
        image.apply(&FirstCredentialsRecord.into()).unwrap();
        if let Some(salt) = salt {
            let credential = MECHANISM.password_credential(b"secret", &[salt], 1);
            let record = UserScramCredentialRecord { name: "ann".into(), mechanism: MECHANISM, credential };
            image.apply(&record.into()).unwrap();
        }
        image
    }

    #[test]
    fn a_login_by_the_settings_depends_on_the_credential_that_is_stored_next() {
        let ends = |is_own, salts: &[Option<u8>]| {
            let stored = Some(StoredLogin::Pending { mechanism: MECHANISM, is_own });
            let mut basis = Basis { stored, ..Basis::default() };
            assert!(!basis.is_revoked(&MetadataImage::default(), "ann"));
            salts.iter().position(|salt| basis.is_revoked(&image(*salt), "ann"))
        };
        assert_eq!(ends(false, &[None]), Some(0));
        assert_eq!(ends(false, &[Some(1), Some(1), Some(2)]), Some(2));
        assert_eq!(ends(true, &[None, Some(1), None]), Some(2));
    }
}
