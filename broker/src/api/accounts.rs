//! Weir's own API about users, for `weir`: the principal of a connection, the topics that are closed to it, and access keys.

use std::rc::Rc;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_controller::decide::{AccessKeyRequest, ApiError, ControllerResponse};
use weir_controller::record::AccessKeyRecord;
use weir_coordinator::clock::now_ms;
use weir_protocol::accounts::{AccessKeyListing, AccountsRequest, AccountsResponse, VERSION};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::private_api::{PrivateApi, PrivateRequest};
use weir_protocol::sasl::{Secret, random_bytes};
use weir_protocol::usage::USAGE_TOPIC;

use super::call::refuse_private;
use super::connection_state::Connection;
use crate::cluster::administration::Administration;
use crate::net::{Dispatch, Response};
use crate::security::access::Access;
use crate::security::{Operation, Resource};

/// The largest request: a name, with every character escaped.
const MAX_REQUEST_BYTES: usize = 256 * 1024;

pub(super) fn handle(node: Arc<Administration>, connection: Rc<Connection>, request: &PrivateRequest) -> Dispatch {
    let PrivateRequest { version, correlation_id, ref body, .. } = *request;
    let body = Some(body).filter(|body| version == VERSION && body.len() <= MAX_REQUEST_BYTES);
    let Some(request) = body.and_then(|body| serde_json::from_slice(body).ok()) else {
        return refuse_private(&connection);
    };
    Dispatch::Waiting(Box::pin(async move {
        let answer = answer(&node, &connection, request)
            .await
            .unwrap_or_else(|ApiError { code, message }| AccountsResponse::Refused(code, message.unwrap_or_default()));
        serde_json::to_vec(&answer)
            .map_or_else(|_| Response::close(), |body| Response::private(correlation_id, body.into()))
    }))
}

async fn answer(
    node: &Administration,
    connection: &Connection,
    request: AccountsRequest,
) -> Result<AccountsResponse, ApiError> {
    let access = || Access::new(&node.security, connection, &PrivateApi::Accounts, None);
    let authorise = |operation| access().authorise(|| Some(node.image()), operation, Resource::Cluster);
    match request {
        AccountsRequest::Principal => Ok(AccountsResponse::Principal(connection.state.session.principal().to_string())),
        AccountsRequest::GuardedTopics => {
            let allows = |operation, name| access().allows(|| Some(node.image()), operation, Resource::Topic(name));
            let own = node.security.audit.topic().into_iter().chain([USAGE_TOPIC]);
            let guarded = own.filter(|name| allows(Operation::Describe, *name) && !allows(Operation::Write, *name));
            Ok(AccountsResponse::GuardedTopics(guarded.map(str::to_owned).collect()))
        }
        AccountsRequest::ListAccessKeys => {
            authorise(Operation::Describe)?;
            Ok(AccountsResponse::AccessKeys(node.image().accounts().access_keys().map(|key| listing(key)).collect()))
        }
        AccountsRequest::CreateAccessKey { user } => {
            authorise(Operation::Alter)?;
            let (key, secret) = new_key(node, &user)?;
            submit(node, AccessKeyRequest::Create(key.clone())).await?;
            access().note_change(|| format!("created the access key {} of User:{user}", key.id));
            Ok(AccountsResponse::Created(listing(&key), secret))
        }
        AccountsRequest::DeleteAccessKey { id } => {
            authorise(Operation::Alter)?;
            submit(node, AccessKeyRequest::Delete(id.as_str().into())).await?;
            access().note_change(|| format!("deleted the access key {id}"));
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

async fn submit(node: &Administration, request: AccessKeyRequest) -> Result<(), ApiError> {
    match node.submit(request).await? {
        ControllerResponse::AccessKey(outcome) => outcome,
        _ => Err(ErrorCode::UnknownServerError.into()),
    }
}

fn listing(key: &AccessKeyRecord) -> AccessKeyListing {
    AccessKeyListing { id: key.id.to_string(), user: key.user.to_string(), created_ms: key.created_ms }
}
