//! Requests of pages of other origins (CORS).

use serde_json::json;

use super::site::{Site, assert_refused};

const ALLOWED: &str = "https://app.example";

#[test]
fn only_a_listed_origin_uses_records_and_schemas_and_none_uses_the_console() {
    let (_site, web) = Site::start(1, &[&format!("web.cors.allowed.origins={ALLOWED}")]);
    let page = |origin| web.with_header("origin", origin).with_header("sec-fetch-site", "cross-site");
    let preflight = |origin, path| {
        let page = page(origin).with_header("access-control-request-method", "POST");
        page.with_header("access-control-request-headers", "authorization").send("OPTIONS", path, "").unwrap()
    };
    let body = json!({ "records": [{ "value": 1 }] });

    let asked = preflight(ALLOWED, "/topics/t");
    assert_eq!((asked.status, asked.header("access-control-allow-headers")), (204, Some("authorization")));
    let written = page(ALLOWED).post("/topics/t", &body).unwrap();
    assert_eq!(written.status, 200);
    for answer in [asked, written, page(ALLOWED).get("/subjects/none/versions").unwrap()] {
        assert_eq!(answer.header("access-control-allow-origin"), Some(ALLOWED), "{answer:?}");
    }

    assert_refused(page("https://other.example").post("/topics/t", &body), 403, "web.cors.allowed.origins");
    for (origin, path) in [
        ("https://app.example.other.example", "/topics"),
        ("http://app.example", "/topics"),
        (ALLOWED, "/console/topics"),
        (ALLOWED, "//%63onsole/topics"),
        (ALLOWED, "/iceberg/v1/config"),
    ] {
        assert_eq!(preflight(origin, path).status, 403, "{origin} {path}");
        assert_eq!(page(origin).get(path).unwrap().header("access-control-allow-origin"), None, "{origin} {path}");
    }
}
