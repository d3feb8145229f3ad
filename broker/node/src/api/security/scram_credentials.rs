//! DescribeUserScramCredentials (50) and AlterUserScramCredentials (51) (KIP-554).
//!
//! A salted password suffices to log in, so it goes no further than this node: the controller gets the keys that follow
//! from it.
//!
//! A link of another cluster asks for those keys ([`CREDENTIALS_TAG`]). They let their holder guess passwords offline. So they
//! go only over TLS, and only to a login with ClusterAction, which could read them in the metadata log too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_broker::api::call::Call;
use weir_broker::api::wire::{error_fields, owned, text};
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_config::Roles;
use weir_controller::decide::{AlterScramCredentialsRequest, ApiError, CredentialChange, Undoable};
use weir_controller::image::Accounts;
use weir_controller::record::UserScramCredentialRecord;
use weir_private::numbers::CREDENTIALS_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::link::Extra;
use weir_protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use weir_protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use weir_protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
};
use weir_protocol::ordered::Ordered;
use weir_protocol::sasl::{ScramMechanism, Secret};

use crate::api::copies::origins;

pub(in crate::api) fn describe(call: Call<Administration>, request: DescribeUserScramCredentialsRequest) -> Dispatch {
    let (image, named) = (call.image(), request.users.unwrap_or_default());
    let mut response = DescribeUserScramCredentialsResponse::default();
    if let Err(code) = call.authorise(Operation::Describe, Resource::Cluster) {
        let results = named.iter().map(|user| result(&user.name, Err(code.into())));
        let response = response.with_error_code(code.code()).with_error_message(Some(text(code.message())));
        return call.ready(&response.with_results(results.collect()));
    }
    response.unknown_tagged_fields = origins::fields(&image, &request.unknown_tagged_fields, Extra::Users);
    if request.unknown_tagged_fields.contains_key(&CREDENTIALS_TAG) {
        let json = serde_json::to_vec(&export(&call, image.accounts())).expect("it has no map");
        response.unknown_tagged_fields.insert(CREDENTIALS_TAG, json.into());
    }
    // Each user, and whether it is named twice.
    let mut users: BTreeMap<&str, bool> = BTreeMap::new();
    for user in &named {
        users.entry(&user.name).and_modify(|is_repeated| *is_repeated = true).or_default();
    }
    if named.is_empty() {
        let all = ScramMechanism::ALL.into_iter().flat_map(|mechanism| image.accounts().credentials(mechanism));
        users.extend(all.map(|(user, _)| (&**user, false)));
    }
    let results =
        users.into_iter().map(|(user, is_repeated)| result(user, credentials(image.accounts(), user, is_repeated)));
    call.ready(&response.with_results(results.collect()))
}

/// All credentials for a link, or the reason why it does not get them.
fn export(call: &Call<Administration>, accounts: &Accounts) -> Result<Vec<UserScramCredentialRecord>, &'static str> {
    if call.node.security.authoriser.is_none() {
        return Err("it has no authorizer, so any of its clients could ask for them");
    }
    call.authorise(Operation::ClusterAction, Resource::Cluster)
        .map_err(|_| "the link's login lacks ClusterAction there")?;
    if !call.connection.security_protocol.uses_tls() {
        return Err("the link's connection has no TLS");
    }
    Ok(accounts.credential_records().collect())
}

fn credentials(accounts: &Accounts, user: &str, is_repeated: bool) -> Result<Vec<CredentialInfo>, ApiError> {
    if is_repeated {
        let message = format!("Cannot describe SCRAM credentials for the same user twice in a single request: {user}");
        return Err(ApiError::new(ErrorCode::DuplicateResource, message));
    }
    let found = ScramMechanism::ALL.into_iter().filter_map(|mechanism| {
        let iterations = accounts.credential(user, mechanism)?.iterations;
        Some(CredentialInfo::default().with_mechanism(mechanism.code()).with_iterations(iterations))
    });
    let missing = || {
        ApiError::new(
            ErrorCode::ResourceNotFound,
            format!("Attempt to describe a user credential that does not exist: {user}"),
        )
    };
    Some(found.collect::<Vec<_>>()).filter(|found| !found.is_empty()).ok_or_else(missing)
}

fn result(user: &str, outcome: Result<Vec<CredentialInfo>, ApiError>) -> DescribeUserScramCredentialsResult {
    let (code, message) = error_fields(&outcome);
    DescribeUserScramCredentialsResult::default()
        .with_user(text(user))
        .with_error_code(code)
        .with_error_message(message)
        .with_credential_infos(outcome.unwrap_or_default())
}

const USER_OF_NODES: &str = "The nodes log in to each other as this user, with the password of their JAAS line. Create a second user, \
                             and restart all nodes with it.";

/// The users among `changes` with which nodes log in to each other. A new password would cut all their connections for good,
/// and a deleted user would still log in.
fn users_of_nodes(call: &Call<Administration>, changes: &[CredentialChange]) -> BTreeSet<Arc<str>> {
    let mut users = BTreeSet::new();
    let roles = Roles::of(&call.node.settings);
    if call.image().broker_count() > 1 || !roles.broker || !roles.controller {
        for change in changes {
            if !users.contains(&change.user) && call.node.security.logins.contradicts_own_login(change) {
                users.insert(change.user.clone());
            }
        }
    }
    users
}

pub(in crate::api) fn alter(call: Call<Administration>, request: AlterUserScramCredentialsRequest) -> Dispatch {
    let allowed = call.authorise(Operation::Alter, Resource::Cluster);
    let deletions = request.deletions.iter().map(|deletion| CredentialChange {
        user: owned(&deletion.name),
        mechanism: ScramMechanism::from_code(deletion.mechanism),
        credential: None,
    });
    let upsertions = request.upsertions.iter().map(|new| {
        let mechanism = ScramMechanism::from_code(new.mechanism).filter(|_| allowed.is_ok());
        let credential =
            mechanism.map(|it| it.credential(&Secret::new(&new.salted_password), &new.salt, new.iterations));
        CredentialChange { user: owned(&new.name), mechanism, credential }
    });
    let mut changes: Vec<_> = deletions.chain(upsertions).collect();
    let node_users = if allowed.is_ok() { users_of_nodes(&call, &changes) } else { BTreeSet::new() };
    changes.retain(|change| !node_users.contains(&change.user));
    let session = &call.connection.state.session;
    for change in changes.iter().filter(|change| !session.is_internal() && *change.user == *session.login_name()) {
        if let Some((mechanism, credential)) = change.mechanism.zip(change.credential.as_ref()) {
            session.basis.borrow_mut().expect_password(mechanism, credential);
        }
    }
    call.later(async move |call| {
        let submitted = match allowed {
            Ok(()) => {
                call.node
                    .submit(Undoable(call.stamp(), AlterScramCredentialsRequest { changes: changes.clone() }))
                    .await
            }
            Err(code) => Err(code),
        };
        let mut outcomes = match submitted {
            Ok(outcomes) => outcomes.into_iter().into_map(),
            Err(code) => {
                let error = ApiError::from(code);
                let users = changes.iter().map(|change| change.user.clone()).into_set();
                users.into_iter().map(|user| (user, Err(error.clone()))).into_map()
            }
        };
        let refusal = ApiError::new(ErrorCode::UnacceptableCredential, USER_OF_NODES);
        outcomes.extend(node_users.into_iter().map(|user| (user, Err(refusal.clone()))));
        for change in changes.iter().filter(|change| outcomes.get(&change.user) == Some(&Ok(()))) {
            let (verb, mechanism) = (if change.credential.is_some() { "set" } else { "deleted" }, change.mechanism);
            let mechanism = mechanism.map_or("", ScramMechanism::name);
            call.access().note_change(|| format!("{verb} the {mechanism} credential of User:{}", change.user));
        }
        let results = outcomes.iter().map(|(user, outcome)| {
            let (code, message) = error_fields(outcome);
            AlterUserScramCredentialsResult::default()
                .with_user(text(&**user))
                .with_error_code(code)
                .with_error_message(message)
        });
        AlterUserScramCredentialsResponse::default().with_results(results.collect())
    })
}
