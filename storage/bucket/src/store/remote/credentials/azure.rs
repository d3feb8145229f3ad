//! The requests by which each source of Azure gives a credential.

use std::sync::Arc;

use async_trait::async_trait;
use object_store::azure::AzureCredential;
use weir_client::http::{HttpClient, Method, Url};

use super::requests::{AccessToken, form, read_token, request, send};
use super::{CredentialIssuer, LOOKUP_INTERVAL_S, Lease, Origin};
use crate::config::{Authorization, AzureSource};

const RESOURCE: &str = "https://storage.azure.com/";
const SCOPE: &str = "https://storage.azure.com/.default";
const ASSERTION_TYPE: &str = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer";

#[async_trait]
impl CredentialIssuer for AzureSource {
    type Credential = AzureCredential;

    fn label(&self) -> &'static str {
        self.name()
    }

    fn origin(&self) -> Origin<'_> {
        match self {
            Self::Key(_) => Origin::Lookup { interval_s: LOOKUP_INTERVAL_S },
            Self::Application { token_url, .. } => Origin::Service(token_url),
            Self::Machine { endpoint, .. } => Origin::Agent(endpoint),
        }
    }

    async fn ask(&self, client: &HttpClient) -> Result<Lease<AzureCredential>, String> {
        let answer = match self {
            Self::Key(lookup) => return Ok(Lease { credential: (lookup.0)()?.0, expires_s: None }),
            Self::Application { token_url, client_id, proof } => sign_in(client, token_url, client_id, proof).await?,
            Self::Machine { endpoint, client_id } => of_machine(client, endpoint, client_id.as_deref()).await?,
        };
        let AccessToken { bearer, expires_s } = AccessToken::of_oauth(&answer)?;
        Ok(Lease { credential: Arc::new(AzureCredential::BearerToken(bearer)), expires_s: Some(expires_s) })
    }
}

async fn sign_in(client: &HttpClient, url: &Url, client_id: &str, proof: &Authorization) -> Result<String, String> {
    let (name, secret, kind) = match proof {
        Authorization::Token(secret) => ("client_secret", secret.clone(), None),
        Authorization::File(path) => {
            ("client_assertion", read_token(path)?, Some(("client_assertion_type", ASSERTION_TYPE)))
        }
    };
    let mut fields =
        vec![("grant_type", "client_credentials"), ("scope", SCOPE), ("client_id", client_id), (name, secret.as_str())];
    fields.extend(kind);
    send(client, &form(url, &fields, "application/json")?, &secret).await
}

async fn of_machine(client: &HttpClient, endpoint: &Url, client_id: Option<&str>) -> Result<String, String> {
    let mut url = endpoint.clone();
    url.set_path("/metadata/identity/oauth2/token");
    url.query_pairs_mut()
        .extend_pairs([("api-version", "2018-02-01"), ("resource", RESOURCE)])
        .extend_pairs(client_id.map(|id| ("client_id", id)));
    send(client, &request(Method::GET, url, &[("metadata", "true")])?, "").await
}
