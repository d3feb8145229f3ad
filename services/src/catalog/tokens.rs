//! OAuth's client credentials (RFC 6749), with a user as the client and its password as the secret. Trino and DuckDB cannot
//! send a password with each request.
//!
//! A token never buys another. Java tries that first, and then repeats the request with its password.
//!
//! A token lasts an hour, works only at the catalog, and ends when the password changes.

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::StatusCode;
use hyper::header::{AUTHORIZATION, HeaderValue};
use serde_json::json;

use super::JSON;
use super::failure::Failure;
use crate::host::{Caller, ConsoleSetup, HTTP_CLIENT_ID, Sessions, SignInError};
use crate::web::{self, Body, Guest, Head, Refusal, Response};

/// Tells these tokens from those of an OAuth provider.
const MARK: &str = "weir.";
const LIFE_S: i64 = 3600;
const MAX_FORM_BYTES: usize = 16 << 10;

pub(super) struct Tokens {
    sessions: Arc<dyn Sessions>,
    takes_passwords: bool,
}

impl Tokens {
    pub(super) fn new(console: &ConsoleSetup) -> Self {
        Self { sessions: console.sessions.clone(), takes_passwords: console.takes_passwords }
    }

    /// The sender of `head`, by one of these tokens or by any login of the listener.
    pub(super) async fn log_in(&self, guest: &Guest<'_>, head: &Head) -> Result<Arc<dyn Caller>, Failure> {
        let Some(token) = head.header(AUTHORIZATION).and_then(|it| it.strip_prefix("Bearer ")?.strip_prefix(MARK))
        else {
            return guest.log_in(head, HTTP_CLIENT_ID).await.map_err(|refusal| Failure::no_login(refusal.message));
        };
        let caller = self.sessions.catalog_caller(&guest.peer, token).inspect(|_| guest.note_login());
        caller.ok_or_else(|| Failure::no_login("The token has expired: request a new one"))
    }

    pub(super) async fn grant(&self, guest: &Guest<'_>, head: Head, body: Body) -> Response {
        let (status, answer) = match self.token(guest, head, body).await {
            Ok(token) => {
                let kind = "urn:ietf:params:oauth:token-type:access_token";
                let token = format!("{MARK}{token}");
                let grant = json!({
                    "access_token": token, "token_type": "bearer", "issued_token_type": kind, "expires_in": LIFE_S
                });
                (StatusCode::OK, grant)
            }
            Err(refusal) => {
                let error =
                    if refusal.status() == StatusCode::UNAUTHORIZED { "invalid_client" } else { "invalid_request" };
                (refusal.status(), json!({"error": error, "error_description": refusal.message}))
            }
        };
        let mut response = web::json(JSON, &answer);
        *response.status_mut() = status;
        response
    }

    async fn token(&self, guest: &Guest<'_>, mut head: Head, body: Body) -> Result<String, Refusal> {
        let form = body.read(MAX_FORM_BYTES).await?;
        if !self.takes_passwords {
            return Err(Refusal::new(StatusCode::BAD_REQUEST, "This listener has no passwords: give no credential"));
        }
        let field = |name| form_urlencoded::parse(&form).find(|(key, _)| key == name).map(|(_, value)| value);
        if let Some((user, password)) = field("client_id").zip(field("client_secret")) {
            let basic = format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")));
            head.0.headers.insert(AUTHORIZATION, HeaderValue::try_from(basic).expect("base64 is ASCII"));
        }
        if !head.header(AUTHORIZATION).is_some_and(|header| header.starts_with("Basic ")) {
            return Err(Refusal::new(StatusCode::UNAUTHORIZED, "Give USER:PASSWORD as the credential"));
        }
        let caller = guest.log_in(&head, HTTP_CLIENT_ID).await?;
        self.sessions.catalog_token(&*caller, LIFE_S * 1000).await.map_err(|error| match error {
            SignInError::Refused(reason) => Refusal::new(StatusCode::UNAUTHORIZED, reason),
            SignInError::Unavailable(reason) => Refusal::new(StatusCode::SERVICE_UNAVAILABLE, reason),
        })
    }
}
