//! The rules that keep a page of another site from using its visitor's access to this listener.

use hyper::StatusCode;
use hyper::header::{ACCESS_CONTROL_REQUEST_METHOD, HOST, ORIGIN};
use hyper::http::request::Parts;
use weir_client::host::foreign_host;

use super::response::Refusal;

/// Refuses a change that a page of another origin asks for. Programs send neither header, and pass.
pub(super) fn check_origin(head: &Parts, public_origin: Option<&str>) -> Result<(), Refusal> {
    let is_own = || match (head.headers.get("sec-fetch-site"), head.headers.get(ORIGIN)) {
        (Some(site), _) => site == "same-origin" || site == "none",
        // A proxy may have replaced `Host`.
        (None, Some(origin)) if public_origin.is_some_and(|public| origin == public) => true,
        (None, Some(origin)) => {
            let authority = origin.to_str().ok().and_then(|origin| Some(origin.split_once("://")?.1));
            authority.zip(head.headers.get(HOST)).is_some_and(|(authority, host)| host == authority)
        }
        (None, None) => true,
    };
    let is_preflight = head.headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    if (head.method.is_safe() && !is_preflight) || is_own() {
        return Ok(());
    }
    Err(Refusal::new(
        StatusCode::FORBIDDEN,
        "A page of another site may change nothing here: send the request from a server. \
         For records and schemas, web.cors.allowed.origins can allow the page's origin",
    ))
}

/// Refuses a request for a foreign host name.
pub(super) fn check_host(head: &Parts, own_names: &[String]) -> Result<(), Refusal> {
    let Some(name) = foreign_host(&head.headers, own_names) else { return Ok(()) };
    let message = format!("Without a login, this node answers only to its own names: add {name} to its web.host.names");
    Err(Refusal::new(StatusCode::FORBIDDEN, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head(method: &str, headers: &[(&str, &str)]) -> Parts {
        let request = hyper::Request::builder().method(method);
        headers
            .iter()
            .fold(request, |request, (name, value)| request.header(*name, *value))
            .body(())
            .unwrap()
            .into_parts()
            .0
    }

    #[test]
    fn only_programs_and_pages_of_the_same_origin_change_anything() {
        for (header, passes) in [
            (("user-agent", "curl"), true),
            (("sec-fetch-site", "same-origin"), true),
            (("sec-fetch-site", "none"), true),
            (("sec-fetch-site", "same-site"), false),
            (("sec-fetch-site", "cross-site"), false),
            (("origin", "http://localhost:9080"), true),
            (("origin", "http://localhost:3000"), false),
            (("origin", "https://proxy"), true),
            (("origin", "http://proxy"), false),
            (("origin", "null"), false),
        ] {
            let check = |method| {
                check_origin(&head(method, &[("host", "localhost:9080"), header]), Some("https://proxy")).is_ok()
            };
            assert_eq!(["GET", "POST", "PUT", "DELETE"].map(check), [true, passes, passes, passes], "{header:?}");
        }
    }

    #[test]
    fn only_addresses_and_own_names_are_answered() {
        let check = |host, own: &str| check_host(&head("GET", &[("host", host)]), &[own.to_owned()]).is_ok();
        for host in ["localhost", "LOCALHOST.:1", "127.0.0.1:9080", "[::1]:9080", "Kafka:9080"] {
            assert!(check(host, "kafka"), "{host}");
        }
        for host in ["site.example", "localhost.site.example:9080", "127.0.0.1.site.example", "[kafka", ""] {
            assert!(!check(host, "kafka") && check(host, "*"), "{host}");
        }
    }
}
