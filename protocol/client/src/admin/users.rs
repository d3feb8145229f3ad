//! Users: their SCRAM credentials (KIP-554), and the questions that only Weir answers ([`weir_private::accounts`]).

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use weir_private::Message;
use weir_private::accounts::{AccountsRequest, AccountsResponse};
use weir_private::numbers::PrivateApi;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use weir_protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, ApiKey, DescribeUserScramCredentialsRequest,
};
use weir_protocol::ordered::Ordered;
use weir_protocol::sasl::{ScramMechanism, Secret, scram};

use crate::admin::{code_of_change, retry_code, text};
use crate::{Address, Admin, Client, ClientError, PrivateCallError};

/// The mechanisms of each user, with their iterations.
pub type ScramUsers = BTreeMap<String, BTreeMap<ScramMechanism, i32>>;

/// Why a request of one of Weir's own APIs, such as an [`AccountsRequest`], has no answer.
#[derive(Clone, Debug, thiserror::Error)]
pub enum PrivateApiError {
    /// The broker closed the connection, as Apache Kafka does.
    #[error("the broker closed the connection")]
    Closed,
    /// No broker was reached, or it refused.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The answer did not come, or cannot be read.
    #[error("{0}")]
    Unanswered(String),
}

impl From<PrivateCallError> for PrivateApiError {
    fn from(error: PrivateCallError) -> Self {
        match error {
            PrivateCallError::Disconnected(_) => Self::Closed,
            other => Self::Unanswered(other.to_string()),
        }
    }
}

impl Admin {
    /// DescribeUserScramCredentials: all users.
    pub fn scram_users(&self) -> BoxFuture<'_, Result<ScramUsers, ClientError>> {
        Box::pin(async move {
            let (api, request) = (ApiKey::DescribeUserScramCredentials, DescribeUserScramCredentialsRequest::default());
            // No name stands for all too. Kafka never answers a null list from a user who lacks the right.
            let request = request.with_users(Some(Vec::new()));
            let response = self.client().retry(|_| self.client().ask_any(&request)).await?;
            self.check_code(api, "the users", response.error_code, response.error_message.as_ref())?;
            let mut users = ScramUsers::new();
            for user in response.results {
                self.check_code(api, &user.user, user.error_code, user.error_message.as_ref())?;
                let credentials = user.credential_infos.iter();
                let known =
                    credentials.filter_map(|it| Some((ScramMechanism::from_code(it.mechanism)?, it.iterations)));
                users.insert(user.user.to_string(), known.into_map());
            }
            Ok(users)
        })
    }

    /// Sets one credential. Only the salted password leaves this process.
    pub fn set_password<'a>(
        &'a self,
        user: &'a str,
        mechanism: ScramMechanism,
        password: &'a Secret,
        iterations: i32,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let salt = scram::new_salt();
            let salted = mechanism.salt_password(password.expose(), &salt, iterations);
            let upsertion = ScramCredentialUpsertion::default()
                .with_name(text(user))
                .with_mechanism(mechanism.code())
                .with_iterations(iterations)
                .with_salt(salt.into())
                .with_salted_password(Bytes::copy_from_slice(salted.expose()));
            self.alter_credential(user, AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion]))
                .await
        })
    }

    /// Deletes one credential.
    pub fn delete_password<'a>(
        &'a self,
        user: &'a str,
        mechanism: ScramMechanism,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let deletion = ScramCredentialDeletion::default().with_name(text(user));
            let deletions = vec![deletion.with_mechanism(mechanism.code())];
            self.alter_credential(user, AlterUserScramCredentialsRequest::default().with_deletions(deletions)).await
        })
    }

    /// A request may change only one credential of a user.
    async fn alter_credential(&self, user: &str, request: AlterUserScramCredentialsRequest) -> Result<(), ClientError> {
        let api = ApiKey::AlterUserScramCredentials;
        let code = |it: &AlterUserScramCredentialsResponse| retry_code(it.results.iter().map(|it| it.error_code));
        let (response, is_repetition) = self.client().change(&request, code).await?;
        let result = response.results.first().ok_or_else(|| self.missing(api, user))?;
        let code = code_of_change(result.error_code, is_repetition, ErrorCode::ResourceNotFound);
        self.check_code(api, user, code, result.error_message.as_ref())
    }
}

impl Client {
    /// Calls one of Weir's own APIs at any broker, once, on a connection of its own. Returns the broker and its answer.
    pub fn ask_private<'a>(
        &'a self,
        api: PrivateApi,
        version: i16,
        body: &'a [u8],
    ) -> BoxFuture<'a, Result<(Address, Bytes), PrivateApiError>> {
        Box::pin(async move {
            let (connection, _) = self.dedicated().any_connection::<DescribeUserScramCredentialsRequest>().await?;
            let answer = connection.call_private(api, version, body, self.config().request_timeout).await?;
            Ok((connection.address().clone(), answer))
        })
    }

    /// Asks any broker once, on a connection of its own. A refusal names the API of Kafka that needs the same right.
    pub fn ask_accounts<'a>(
        &'a self,
        request: &'a AccountsRequest,
    ) -> BoxFuture<'a, Result<AccountsResponse, PrivateApiError>> {
        Box::pin(async move {
            let unanswered = |error: &dyn std::fmt::Display| PrivateApiError::Unanswered(error.to_string());
            let body = serde_json::to_vec(request).map_err(|error| unanswered(&error))?;
            let (address, answer) = self.ask_private(AccountsRequest::API, AccountsRequest::VERSION, &body).await?;
            // The parser's error could quote a secret.
            match AccountsRequest::decode_response(&answer)
                .map_err(|_| unanswered(&"the broker's answer cannot be read"))?
            {
                AccountsResponse::Refused(code, message) => {
                    let api = match request {
                        AccountsRequest::ListAccessKeys => ApiKey::DescribeUserScramCredentials,
                        _ => ApiKey::AlterUserScramCredentials,
                    };
                    let subject = "the access keys".to_owned();
                    let message = Some(message).filter(|message| !message.is_empty());
                    Err(ClientError::Refused { address, api, subject, code, message }.into())
                }
                response => Ok(response),
            }
        })
    }
}
