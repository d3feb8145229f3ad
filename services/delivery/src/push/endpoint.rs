//! The address and the login of a target that is called.

use bytes::Bytes;
use weir_client::http::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use weir_client::http::{Limits, Method, Request, Url};

use crate::halt::Halt;
use crate::job::Node;
use crate::outbound::{self, Login, Outbound, aws_host, aws_region};
use crate::settings::{CallSettings, LambdaSettings, SearchLogin, SearchSettings, Settings, Target};

/// The longest answer that Lambda gives.
const MAX_ANSWER_BYTES: usize = 6 << 20;
/// Leaves out of the answer the parts that are not read, which are most.
const BULK_PATH: &str = "_bulk?filter_path=items.*.status%2Citems.*.error%2Cerror.type";

pub(super) struct Endpoint {
    pub(super) url: Url,
    /// The part of `url` that may be shown.
    pub(super) origin: String,
    pub(super) client: Outbound,
    pub(super) calls: CallSettings,
}

impl Endpoint {
    pub(super) fn new(node: &Node, settings: &Settings) -> Result<Self, Halt> {
        let ((url, login), calls) = match &settings.target {
            Target::Http(http) => {
                let login = http.token.as_ref().map_or(Ok(Login::None), |token| Login::bearer(token.expose()))?;
                ((outbound::url(http.url.expose())?, login), &http.calls)
            }
            Target::Lambda(lambda) => (of_lambda(node, lambda)?, &lambda.calls),
            Target::Search(search) => (of_search(node, search)?, &search.calls),
            Target::Table(_) | Target::Files(_) | Target::Topic(_) => unreachable!("this target is not called"),
        };
        let limits = Limits { max_body_bytes: MAX_ANSWER_BYTES, timeout: calls.call_timeout };
        let client = Outbound::new(node, settings.ca_pem.as_deref(), login, limits)?;
        Ok(Self { origin: outbound::origin(&url), url, client, calls: calls.clone() })
    }

    pub(super) fn post(&self, content_type: &'static str, body: Bytes) -> Request {
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static(content_type))]);
        Request { method: Method::POST, url: self.url.clone(), headers, body: Some(body) }
    }
}

fn of_lambda(node: &Node, LambdaSettings { function, aws, .. }: &LambdaSettings) -> Result<(Url, Login), Halt> {
    let base = match &aws.endpoint {
        Some(endpoint) => endpoint.expose().to_owned(),
        None => format!("https://{}", aws_host("lambda", aws_region(node, aws)?)),
    };
    // The other signs of a name need no escape.
    let function = function.replace(':', "%3A").replace('$', "%24");
    let url = outbound::url(&format!("{base}/2015-03-31/functions/{function}/invocations"))?;
    Login::aws(node, &url, "lambda", aws).map(|login| (url, login))
}

fn of_search(node: &Node, search: &SearchSettings) -> Result<(Url, Login), Halt> {
    let url = outbound::url(&format!("{}/{BULK_PATH}", search.url.expose()))?;
    let login = match &search.login {
        None => Login::None,
        Some(SearchLogin::Basic { user, password }) => Login::basic(user, password.expose())?,
        Some(SearchLogin::ApiKey(key)) => Login::api_key(key.expose())?,
        Some(SearchLogin::SigV4(service)) => Login::aws(node, &url, service, &search.aws)?,
    };
    Ok((url, login))
}
