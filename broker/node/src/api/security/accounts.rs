//! Weir's own API about users, for `weir`: the principal of a connection, the topics that are closed to it, and access keys.

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::{AccessKeyRequest, ApiError, Undoable};
use weir_controller::record::AccessKeyRecord;
use weir_private::accounts::{AccessKeyListing, AccountsRequest, AccountsResponse};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::own_topics::{DELIVERIES_TOPIC, USAGE_TOPIC};
use weir_protocol::sasl::{Secret, random_bytes};

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(request) = call.question() else { return refuse_private(&call.connection) };
    Dispatch::Waiting(Box::pin(async move {
        let refused = |ApiError { code, message }| AccountsResponse::Refused(code, message.unwrap_or_default());
        call.reply(&answer(&call, request).await.unwrap_or_else(refused))
    }))
}

async fn answer(call: &PrivateCall, request: AccountsRequest) -> Result<AccountsResponse, ApiError> {
    let PrivateCall { node, connection, .. } = call;
    match request {
        AccountsRequest::Principal => Ok(AccountsResponse::Principal(connection.state.session.principal().to_string())),
        AccountsRequest::GuardedTopics => {
            let allows =
                |operation, name| call.access().allows(|| Some(node.image()), operation, Resource::Topic(name));
            let own = node.security.audit.topic().into_iter().chain([USAGE_TOPIC, DELIVERIES_TOPIC]);
            let guarded = own.filter(|name| allows(Operation::Describe, *name) && !allows(Operation::Write, *name));
            Ok(AccountsResponse::GuardedTopics(guarded.map(str::to_owned).collect()))
        }
        AccountsRequest::ListAccessKeys => {
            call.authorise(Operation::Describe)?;
            Ok(AccountsResponse::AccessKeys(node.image().accounts().access_keys().map(|key| listing(key)).collect()))
        }
        AccountsRequest::CreateAccessKey { user } => {
            call.authorise(Operation::Alter)?;
            let (key, secret) = new_key(node, &user)?;
            node.submit(AccessKeyRequest::Create(key.clone())).await??;
            call.access().note_change(|| format!("created the access key {} of User:{user}", key.id));
            Ok(AccountsResponse::Created(listing(&key), secret))
        }
        AccountsRequest::DeleteAccessKey { id } => {
            call.authorise(Operation::Alter)?;
            node.submit(Undoable(node.stamp(call.actor()), AccessKeyRequest::Delete(id.as_str().into()))).await??;
            call.access().note_change(|| format!("deleted the access key {id}"));
            Ok(AccountsResponse::Deleted)
        }
    }
}

/// A key in the shape of Amazon's: an id of 20 capitals and digits, and a secret of 40 characters.
fn new_key(node: &Administration, user: &str) -> Result<(AccessKeyRecord, Secret), ApiError> {
    const LETTERS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    let letters = random_bytes::<16>().map(|byte| char::from(LETTERS[usize::from(byte) % LETTERS.len()]));
    let id: String = "WEIR".chars().chain(letters).collect();
    let secret = Secret::new(BASE64_STANDARD.encode(random_bytes::<30>()));
    let sealed_secret = node.security.logins.sealing_key.as_ref().and_then(|key| key.seal(&secret, &id, user));
    let message = "Access keys need secrets.key.file on every node. `weir security init` makes the file.";
    let sealed_secret = sealed_secret.ok_or_else(|| ApiError::new(ErrorCode::SecurityDisabled, message))?;
    Ok((AccessKeyRecord { id: id.into(), user: user.into(), sealed_secret, created_ms: now_ms() }, secret))
}

fn listing(key: &AccessKeyRecord) -> AccessKeyListing {
    AccessKeyListing { id: key.id.to_string(), user: key.user.to_string(), created_ms: key.created_ms }
}
