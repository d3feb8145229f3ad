//! The `console.*` keys of signing in and of SQL, and `web.public.url`.

use std::path::Path;
use std::time::Duration;

use weir_client::host::{ConsoleMode, SqlSetup};
use weir_client::http::{Url, http_url};
use weir_protocol::sasl::Secret;

use super::{ConfigError, Key, Settings, Text, key, secrets};

/// The key that turns the sign-in with an identity provider on.
pub const CLIENT_ID: Key<Text> = key!("console.oauth.client.id");
const AUTHORIZATION_URL: Key<Text> = key!("console.oauth.authorization.endpoint.url");
const TOKEN_URL: Key<Text> = key!("console.oauth.token.endpoint.url");
const DUCKDB: Key<Text> = key!("console.sql.duckdb");
const PUBLIC_URL: Key<Text> = key!("web.public.url");

/// The console as a client of an OAuth provider.
#[derive(Clone, Debug)]
pub struct OAuthConfig {
    /// `console.oauth.client.id`.
    pub client_id: String,
    /// `console.oauth.client.secret`.
    pub client_secret: Option<Secret>,
    /// The endpoint with `client_id` and `scope`.
    pub authorization_url: Url,
    /// The provider's endpoint that exchanges a code for a token.
    pub token_url: Url,
}

impl OAuthConfig {
    pub(super) fn read(settings: &Settings) -> Result<Option<Self>, ConfigError> {
        let text = |key| Some(settings.text(key).trim()).filter(|text| !text.is_empty());
        if [CLIENT_ID, AUTHORIZATION_URL, TOKEN_URL].into_iter().all(|key| text(key).is_none()) {
            return Ok(None);
        }
        let url = |key| {
            let reason = "Single sign-on needs this URL. The provider's /.well-known/openid-configuration names it";
            text(key).and_then(http_url).ok_or_else(|| wrong(settings, key, reason))
        };
        let reason = "Single sign-on needs the id under which the provider knows the console";
        let client_id = text(CLIENT_ID).ok_or_else(|| wrong(settings, CLIENT_ID, reason))?.to_owned();
        let mut authorization_url = url(AUTHORIZATION_URL)?;
        let scope = text(key!("console.oauth.scope")).map(|scope| ("scope", scope));
        authorization_url.query_pairs_mut().append_pair("client_id", &client_id).extend_pairs(scope);
        let client_secret = text(key!("console.oauth.client.secret")).map(Secret::new);
        Ok(Some(Self { client_id, client_secret, authorization_url, token_url: url(TOKEN_URL)? }))
    }
}

/// The listener `is_open` if other machines reach it without a login.
pub fn mode(settings: &Settings, is_open: bool) -> ConsoleMode {
    match settings.text(key!("console.mode")).trim() {
        "off" => ConsoleMode::Off,
        "read-only" => ConsoleMode::ReadOnly,
        "auto" if is_open => ConsoleMode::Withheld,
        _ => ConsoleMode::ReadWrite,
    }
}

pub(super) fn sql(settings: &Settings) -> Result<Option<SqlSetup>, ConfigError> {
    let program = Path::new(settings.text(DUCKDB).trim());
    if program.as_os_str().is_empty() {
        return Ok(None);
    }
    if !program.is_absolute() {
        return Err(wrong(settings, DUCKDB, "Give the absolute path of the program, such as /usr/local/bin/duckdb"));
    }
    Ok(Some(SqlSetup {
        program: program.to_owned(),
        timeout: Duration::from_millis(settings.get(key!("console.sql.timeout.ms"))),
        memory_bytes: settings.get(key!("console.sql.memory.bytes")),
        max_rows: settings.get(key!("console.sql.max.rows")),
        max_queries: settings.get(key!("console.sql.max.queries")),
    }))
}

pub(super) fn public_url(settings: &Settings) -> Result<Option<Url>, ConfigError> {
    let text = settings.text(PUBLIC_URL).trim();
    if text.is_empty() {
        return Ok(None);
    }
    // Proxies differ in what they make of any other path.
    let is_plain =
        |path: &str| !path.contains("//") && path.chars().all(|it| it.is_ascii_alphanumeric() || "/-_.:~".contains(it));
    let url = http_url(text).filter(|url| !text.contains(['@', '?', '#']) && is_plain(url.path()));
    let reason = "Write scheme, host and the proxy's path prefix, as in https://tools.example/kafka";
    url.map(Some).ok_or_else(|| wrong(settings, PUBLIC_URL, reason))
}

/// The error for the value of `key`. It shows no password of a URL.
pub fn wrong(settings: &Settings, key: Key<Text>, reason: &str) -> ConfigError {
    let value = secrets::shown_url(settings.text(key)).to_owned();
    ConfigError { key: key.name().to_owned(), value, reason: reason.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_listener_has_a_console_only_if_the_operator_asks_for_it() {
        assert_eq!(mode(&Settings::default(), false), ConsoleMode::ReadWrite);
        assert_eq!(mode(&Settings::default(), true), ConsoleMode::Withheld);
        let asked = Settings::load(None, std::iter::empty(), &["console.mode=read-write".to_owned()]).unwrap().0;
        assert_eq!(mode(&asked, true), ConsoleMode::ReadWrite);
    }
}
