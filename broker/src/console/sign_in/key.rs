//! The key that signs the sessions of one user. It is stored nowhere, and a change of any input ends those sessions.
//!
//! | input | purpose |
//! |---|---|
//! | `secrets.key.file`, if the nodes have one | a copy of the metadata does not suffice to sign |
//! | a secret in the metadata | stands in for that file, together with a voucher; a new one ends all sessions |
//! | the cluster's id | clusters may share that file |
//! | the number of its restores | a backup brings former secrets and passwords back, and must not revive their sessions |
//! | the user's credentials | a new password or the user's deletion ends its sessions |

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_controller::decide::{NoteSessionSecretRequest, session_secret};
use weir_private::Refused;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::sasl::{ScramMechanism, Secret, random_bytes};

use crate::cluster::administration::Administration;

/// The subject of a key.
#[derive(Clone, Copy)]
pub struct Owner<'a> {
    /// The Kafka listener whose users the web listener has.
    pub listener: &'a str,
    pub user: &'a str,
    /// A link may have been made with an access key, so those count among the credentials.
    pub is_by_link: bool,
}

/// `None` while the cluster has neither a key file nor a secret.
pub fn current(node: &Administration, Owner { listener, user, is_by_link }: Owner<'_>) -> Option<Secret> {
    let (logins, image) = (&node.security.logins, node.image());
    let (accounts, secret) = (image.accounts(), session_secret(&image));
    let of_file = logins.sealing_key.as_ref().map(|key| key.derived("sessions of the console"));
    let root = of_file.or_else(|| secret.map(Secret::new))?;
    let restores = image.bucket().restores().to_string();
    let names = [secret.unwrap_or_default(), node.controller.cluster_id(), &restores, user].map(str::as_bytes);
    let scram = ScramMechanism::ALL.into_iter().filter_map(|it| Some(&accounts.credential(user, it)?.stored_key));
    let plain = logins.listeners.get(listener).and_then(|it| it.plain_users.get(user));
    let access_keys = is_by_link.then(|| accounts.access_keys()).into_iter().flatten();
    let access_keys = access_keys.filter(|key| *key.user == *user).map(|key| key.id.as_bytes());
    let inputs = names.into_iter().chain(scram.chain(plain).map(Secret::expose)).chain(access_keys);
    Some(inputs.fold(root, |key, input| ScramMechanism::Sha256.sign(&key, input)))
}

/// Like [`current`], and has the first secret recorded if there must be one.
pub async fn obtain(node: &Administration, owner: Owner<'_>) -> Result<Secret, Refused> {
    if let Some(key) = current(node, owner) {
        return Ok(key);
    }
    offer_secret(node, false).await?;
    current(node, owner).ok_or_else(|| unrecorded(ErrorCode::RequestTimedOut))
}

/// Ends every session and every link of the cluster.
pub async fn replace_all(node: &Administration) -> Result<(), Refused> {
    offer_secret(node, true).await
}

async fn offer_secret(node: &Administration, replaces: bool) -> Result<(), Refused> {
    let secret = BASE64_STANDARD.encode(random_bytes::<32>()).into();
    node.submit(NoteSessionSecretRequest { secret, replaces }).await.map(drop).map_err(unrecorded)
}

fn unrecorded(code: ErrorCode) -> Refused {
    let message =
        "The active controller has not recorded the secret of sessions. It is unavailable: see `weir health`.";
    Refused { code, message: message.to_owned() }
}
