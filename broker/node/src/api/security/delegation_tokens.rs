//! CreateDelegationToken (38), RenewDelegationToken (39), ExpireDelegationToken (40) and DescribeDelegationToken (41)
//! (KIP-48, KIP-373).
//!
//! Only a client that has proved its identity by other means than a token may use them.

use std::collections::HashSet;
use std::sync::Arc;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use bytes::Bytes;
use tokio::sync::Semaphore;
use uuid::Uuid;
use weir_broker::api::call::Call;
use weir_broker::api::wire::text;
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{DelegationTokens, Operation, Principal, Resource};
use weir_controller::decide::DelegationTokenRequest;
use weir_controller::record::DelegationTokenRecord;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use weir_protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse, ExpireDelegationTokenRequest, ExpireDelegationTokenResponse,
    RenewDelegationTokenRequest, RenewDelegationTokenResponse, StrBytes,
};
use weir_protocol::sasl::Secret;

/// The time in an answer with an error.
const NO_TIME: i64 = -1;
/// First version that names the requester of a token.
const FIRST_VERSION_WITH_REQUESTER: i16 = 3;

/// Lets one thread at a time search for the token of an HMAC.
static SEARCH: Semaphore = Semaphore::const_new(1);

pub(in crate::api) fn create(call: Call<Administration>, request: CreateDelegationTokenRequest) -> Dispatch {
    let requester: Arc<str> = call.principal().as_str().into();
    let owner = match request.owner_principal_name.as_deref() {
        None | Some("") => requester.clone(),
        Some(name) => format!("{}:{name}", request.owner_principal_type.as_deref().unwrap_or_default()).into(),
    };
    let ((owner_type, owner_name), (requester_type, requester_name)) =
        (parts(&owner), requester_parts(&call, &requester));
    let response = CreateDelegationTokenResponse::default()
        .with_principal_type(owner_type)
        .with_principal_name(owner_name)
        .with_token_requester_principal_type(requester_type)
        .with_token_requester_principal_name(requester_name)
        .with_issue_timestamp_ms(NO_TIME)
        .with_expiry_timestamp_ms(NO_TIME)
        .with_max_timestamp_ms(NO_TIME);
    let (token, tokens) = match new_token(&call, &request, owner, requester) {
        Ok((token, tokens)) => (token, tokens.clone()),
        Err(code) => return call.ready(&response.with_error_code(code.code())),
    };
    call.later(async move |call| {
        let sweep_before_ms = token.issue_ms.saturating_sub(tokens.kept_after_expiry_ms);
        if let Err(code) = submit(&call, DelegationTokenRequest::Create { token: token.clone(), sweep_before_ms }).await
        {
            return response.with_error_code(code.code());
        }
        call.access().note_change(|| format!("created the delegation token {} of {}", token.id, token.owner));
        response
            .with_issue_timestamp_ms(token.issue_ms)
            .with_expiry_timestamp_ms(token.expiry_ms)
            .with_max_timestamp_ms(token.max_ms)
            .with_token_id(text(&*token.id))
            .with_hmac(Bytes::copy_from_slice(tokens.hmac(&token.id).expose()))
    })
}

fn new_token<'a>(
    call: &'a Call<Administration>,
    request: &CreateDelegationTokenRequest,
    owner: Arc<str>,
    requester: Arc<str>,
) -> Result<(DelegationTokenRecord, &'a DelegationTokens), ErrorCode> {
    check_client(call)?;
    if owner != requester {
        call.authorise(Operation::CreateTokens, Resource::User(&owner))?;
    }
    // A token logs in as a user. With an owner of another type, the right for that owner would yield a user's token.
    if !owner.starts_with("User:") || request.renewers.iter().any(|renewer| &*renewer.principal_type != "User") {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    let (tokens, issue_ms) = (enabled(call)?, call.now_ms());
    let max_ms = issue_ms.saturating_add(at_most(request.max_lifetime_ms, tokens.max_lifetime_ms));
    let token = DelegationTokenRecord {
        owner,
        requester,
        renewers: request.renewers.iter().map(|it| Principal::user(&it.principal_name).as_str().into()).collect(),
        issue_ms,
        max_ms,
        expiry_ms: max_ms.min(issue_ms.saturating_add(tokens.renew_period_ms)),
        id: BASE64_URL_SAFE_NO_PAD.encode(Uuid::new_v4()).into(),
    };
    Ok((token, tokens))
}

pub(in crate::api) fn renew(call: Call<Administration>, request: RenewDelegationTokenRequest) -> Dispatch {
    call.later(async move |call| {
        let longest_ms = enabled(&call).map_or(0, |tokens| tokens.renew_period_ms);
        let (code, expiry_ms) = extend(&call, &request.hmac, at_most(request.renew_period_ms, longest_ms), true).await;
        RenewDelegationTokenResponse::default().with_error_code(code).with_expiry_timestamp_ms(expiry_ms)
    })
}

pub(in crate::api) fn expire(call: Call<Administration>, request: ExpireDelegationTokenRequest) -> Dispatch {
    call.later(async move |call| {
        let (code, expiry_ms) = extend(&call, &request.hmac, request.expiry_time_period_ms, false).await;
        ExpireDelegationTokenResponse::default().with_error_code(code).with_expiry_timestamp_ms(expiry_ms)
    })
}

/// Moves the expiry of the token with this HMAC. Returns the error code and the time of expiry.
async fn extend(call: &Call<Administration>, hmac: &[u8], period_ms: i64, is_renewal: bool) -> (i16, i64) {
    let extended = async {
        check_client(call)?;
        let (tokens, image, hmac) = (enabled(call)?.clone(), call.image(), Secret::new(hmac));
        // The metadata holds no HMAC, so all are computed: up to some milliseconds.
        let search = move || image.accounts().tokens().find(|it| tokens.hmac(&it.id) == hmac).map(|it| it.id.clone());
        let turn = SEARCH.acquire().await;
        let id = tokio::task::spawn_blocking(move || (search(), drop(turn)).0)
            .await
            .ok()
            .flatten()
            .ok_or(ErrorCode::DelegationTokenNotFound)?;
        let (principal, now_ms) = (call.principal().as_str().into(), call.now_ms());
        let request = DelegationTokenRequest::Extend { id: id.clone(), principal, now_ms, period_ms, is_renewal };
        let expiry_ms = submit(call, request).await?;
        let verb = if is_renewal { "renewed" } else { "expired" };
        call.access().note_change(|| format!("{verb} the delegation token {id}"));
        Ok::<_, ErrorCode>(expiry_ms)
    };
    extended.await.map_or_else(|code| (code.code(), NO_TIME), |expiry_ms| (0, expiry_ms))
}

pub(in crate::api) fn describe(call: Call<Administration>, request: DescribeDelegationTokenRequest) -> Dispatch {
    let tokens = match check_client(&call).and_then(|()| enabled(&call)) {
        Ok(tokens) => tokens,
        Err(code) => return call.ready(&DescribeDelegationTokenResponse::default().with_error_code(code.code())),
    };
    let owners =
        request.owners.map(|it| it.into_iter().map(|it| format!("{}:{}", it.principal_type, it.principal_name)));
    let owners: Option<HashSet<String>> = owners.map(Iterator::collect);
    let (image, sweep_before_ms) = (call.image(), call.now_ms().saturating_sub(tokens.kept_after_expiry_ms));
    let described = image.accounts().tokens().filter(|token| {
        let people = || [&token.owner, &token.requester].into_iter().chain(&token.renewers);
        !token.is_expired(sweep_before_ms)
            && owners.as_ref().is_none_or(|owners| people().any(|it| owners.contains(&**it)))
            && (people().any(|it| **it == *call.principal().as_str())
                || call.may(Operation::Describe, Resource::DelegationToken(&token.id))
                || call.may(Operation::DescribeTokens, Resource::User(&token.owner)))
    });
    let described = described.map(|token| {
        let (owner, requester) = (parts(&token.owner), requester_parts(&call, &token.requester));
        let renewers = token.renewers.iter().map(|renewer| {
            let (kind, name) = parts(renewer);
            DescribedDelegationTokenRenewer::default().with_principal_type(kind).with_principal_name(name)
        });
        DescribedDelegationToken::default()
            .with_principal_type(owner.0)
            .with_principal_name(owner.1)
            .with_token_requester_principal_type(requester.0)
            .with_token_requester_principal_name(requester.1)
            .with_issue_timestamp(token.issue_ms)
            .with_expiry_timestamp(token.expiry_ms)
            .with_max_timestamp(token.max_ms)
            .with_token_id(text(&*token.id))
            .with_hmac(Bytes::copy_from_slice(tokens.hmac(&token.id).expose()))
            .with_renewers(renewers.collect())
    });
    call.ready(&DescribeDelegationTokenResponse::default().with_tokens(described.collect()))
}

fn check_client(call: &Call<Administration>) -> Result<(), ErrorCode> {
    let session = &call.connection.state.session;
    let is_anonymous = !call.connection.security_protocol.uses_sasl() && call.principal() == Principal::ANONYMOUS;
    // A service may have authenticated its user by a token.
    if is_anonymous || session.is_by_delegation_token() || session.acts_for_user() {
        return Err(ErrorCode::DelegationTokenRequestNotAllowed);
    }
    Ok(())
}

fn enabled(call: &Call<Administration>) -> Result<&DelegationTokens, ErrorCode> {
    call.node.security.logins.delegation_tokens.as_ref().ok_or(ErrorCode::DelegationTokenAuthDisabled)
}

async fn submit(call: &Call<Administration>, request: DelegationTokenRequest) -> Result<i64, ErrorCode> {
    call.node.submit(request).await?.map_err(|error| error.code)
}

/// The period that a client asks for, or the longest if it names none.
fn at_most(asked_ms: i64, longest_ms: i64) -> i64 {
    if asked_ms > 0 { asked_ms.min(longest_ms) } else { longest_ms }
}

/// The type and the name of a principal.
fn parts(principal: &str) -> (StrBytes, StrBytes) {
    let (kind, name) = principal.split_once(':').unwrap_or_default();
    (text(kind), text(name))
}

fn requester_parts(call: &Call<Administration>, requester: &str) -> (StrBytes, StrBytes) {
    if call.version() >= FIRST_VERSION_WITH_REQUESTER { parts(requester) } else { Default::default() }
}
