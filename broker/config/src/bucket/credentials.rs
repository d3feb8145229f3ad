//! Chooses the one source of the bucket's credentials. A source that is set in part is an error, never a reason to try the
//! next one, and the instance role is used only if `bucket.credentials` names it.

use std::net::IpAddr;
use std::sync::Arc;

use weir_bucket::{Authorization, CredentialSource, KeyLookup, Keys};
use weir_client::http::{Url, http_url};

use super::{Given, Sources, of_amazon};
use crate::{ConfigError, Key, Settings, Text, key};

pub(super) const SOURCE: Key<Text> = key!("bucket.credentials");
pub(super) const KEY_ID: Key<Text> = key!("bucket.access.key.id");
pub(super) const SECRET: Key<Text> = key!("bucket.secret.access.key");
pub(super) const TOKEN: Key<Text> = key!("bucket.session.token");
pub(super) const ENDPOINT: Key<Text> = key!("bucket.credentials.endpoint");

const ECS_AGENT: &str = "http://169.254.170.2";
const INSTANCE_METADATA: &str = "http://169.254.169.254";
/// The agents of ECS and of EKS Pod Identity, as hosts of a URL.
const AGENTS: [&str; 3] = ["169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"];

/// A source, if anything of it is set.
type Found = Result<Option<CredentialSource>, ConfigError>;

pub(super) fn choose(sources: Sources<'_>, region: &str) -> Result<CredentialSource, ConfigError> {
    let (found, needs) = match sources.settings.text(SOURCE) {
        "keys" => (keys(sources)?, "Set bucket.access.key.id and bucket.secret.access.key"),
        "web-identity" => (web_identity(sources, region)?, "Set AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN"),
        "container" => {
            (container(sources)?, "Set AWS_CONTAINER_CREDENTIALS_RELATIVE_URI or AWS_CONTAINER_CREDENTIALS_FULL_URI")
        }
        "instance-role" => (instance_role(sources)?, "AWS_EC2_METADATA_DISABLED forbids it: remove that variable"),
        _ => (
            first_that_is_set(sources, region)?,
            "The bucket has no credentials: set bucket.access.key.id and bucket.secret.access.key, or the variables of \
             AWS for keys, a web identity or a container; on EC2, set bucket.credentials=instance-role",
        ),
    };
    found.ok_or_else(|| incomplete(sources, needs))
}

fn first_that_is_set(sources: Sources<'_>, region: &str) -> Found {
    if let Some(keys) = keys(sources)? {
        return Ok(Some(keys));
    }
    web_identity(sources, region)?.map_or_else(|| container(sources), |source| Ok(Some(source)))
}

/// All keys come from the settings, or all from the variables.
fn keys(sources: Sources<'_>) -> Found {
    let mut names = [KEY_ID, SECRET, TOKEN].map(Key::name);
    let mut values = [KEY_ID, SECRET, TOKEN].map(|key| sources.get(key, &[]));
    let mut lookup = lookup(sources.settings);
    if values.iter().all(Option::is_none) {
        lookup = None;
        names = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
        values = names.map(|name| sources.variable(name));
    }
    match values.map(|given| given.map(|given| given.value)) {
        [None, None, None] => Ok(None),
        [Some(id), Some(secret), token] => {
            Ok(Some(lookup.map_or(CredentialSource::Keys(Keys { id, secret, token }), CredentialSource::Lookup)))
        }
        _ => Err(incomplete(sources, &format!("The keys are incomplete: set both {} and {}", names[0], names[1]))),
    }
}

/// Parses the secret that is `given`, and again at each call if a config provider supplies it.
pub(super) fn secret_lookup<K: Clone + Send + Sync + 'static>(
    sources: Sources<'_>,
    given: &Given,
    parse: fn(&str) -> Result<K, String>,
) -> Result<KeyLookup<K>, ConfigError> {
    let settings = sources.settings;
    let key = parse(&given.value).map_err(|cause| given.unusable(&cause))?;
    let reference = settings.passed_on(given.name).filter(|written| Some(*written) != settings.set(given.name));
    let Some(reference) = reference.map(str::to_owned) else { return Ok(KeyLookup::fixed(key)) };
    let providers = settings.providers().clone();
    Ok(KeyLookup(Arc::new(move || parse(&providers.resolve(&reference).map_err(|error| format!("a key {error}"))?))))
}

/// Resolves the keys again at each call; `None` unless a config provider supplies one of them.
fn lookup(settings: &Settings) -> Option<KeyLookup> {
    let keys = [KEY_ID, SECRET, TOKEN];
    if keys.iter().all(|key| settings.passed_on(key) == settings.set(key)) {
        return None;
    }
    let written = keys.map(|key| settings.passed_on(&key).unwrap_or_default().to_owned());
    let providers = settings.providers().clone();
    Some(KeyLookup(Arc::new(move || {
        let [id, secret, token] = written.each_ref().map(|text| match providers.resolve(text) {
            Ok(value) => Ok(value.trim().to_owned()),
            Err(error) => Err(format!("a key {error}")),
        });
        Ok(Keys { id: id?, secret: secret?, token: Some(token?).filter(|token| !token.is_empty()) })
    })))
}

fn web_identity(sources: Sources<'_>, region: &str) -> Found {
    let (token_file, role) = match ["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"].map(|name| sources.variable(name)) {
        [None, None] => return Ok(None),
        [Some(token_file), Some(role)] => (token_file, role),
        _ => {
            let reason = "The web identity is incomplete: set both AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN";
            return Err(incomplete(sources, reason));
        }
    };
    let own_sts = sources.get(ENDPOINT, &["AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"]);
    Ok(Some(CredentialSource::WebIdentity {
        sts: own_sts.as_ref().map_or_else(|| Ok(of_amazon("sts", region)), private_address)?,
        token_file: token_file.value.into(),
        role_arn: role.value,
        session_name: sources.variable("AWS_ROLE_SESSION_NAME").map_or_else(|| "weir".to_owned(), |name| name.value),
    }))
}

fn container(sources: Sources<'_>) -> Found {
    let relative = sources.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    let url = match (relative, sources.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")) {
        (Some(path), _) => {
            let agent = sources.get(ENDPOINT, &[]).as_ref().map(private_address).transpose()?;
            let agent = agent.map_or_else(|| ECS_AGENT.to_owned(), |agent| agent.origin().ascii_serialization());
            let url = http_url(&format!("{agent}{}", path.value)).filter(|_| path.value.starts_with('/'));
            url.ok_or_else(|| path.wrong("It must be a path that begins with a slash"))?
        }
        (None, Some(full)) => private(&full, http_url(&full.value).ok_or_else(|| full.wrong("It must be a URL"))?)?,
        (None, None) => return Ok(None),
    };
    let file =
        sources.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE").map(|it| Authorization::File(it.value.into()));
    let token = || sources.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN").map(|it| Authorization::Token(it.value));
    Ok(Some(CredentialSource::Container { url, authorization: file.or_else(token) }))
}

fn instance_role(sources: Sources<'_>) -> Found {
    if sources.variable("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it.value.eq_ignore_ascii_case("true")) {
        return Ok(None);
    }
    let endpoint = metadata_service(sources, &["AWS_EC2_METADATA_SERVICE_ENDPOINT"])?;
    Ok(Some(CredentialSource::InstanceRole { endpoint }))
}

/// The only way to the address of the metadata service, which all three clouds share.
pub(super) fn metadata_service(sources: Sources<'_>, variables: &[&'static str]) -> Result<Url, ConfigError> {
    let usual = || Given { name: ENDPOINT.name(), value: INSTANCE_METADATA.to_owned() };
    sources.get(ENDPOINT, variables).unwrap_or_else(usual).address()
}

pub(super) fn private_address(given: &Given) -> Result<Url, ConfigError> {
    private(given, given.address()?)
}

/// `url`, unless tokens and keys would cross a network in the clear.
pub(super) fn private(given: &Given, url: Url) -> Result<Url, ConfigError> {
    let host = url.host_str().unwrap_or_default();
    let is_loopback =
        host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    if url.scheme() == "https" || is_loopback || AGENTS.contains(&host) {
        Ok(url)
    } else {
        Err(given.wrong("Credentials from another machine need https"))
    }
}

pub(super) fn incomplete(sources: Sources<'_>, reason: &str) -> ConfigError {
    ConfigError { key: SOURCE.to_string(), value: sources.settings.text(SOURCE).to_owned(), reason: reason.to_owned() }
}
