//! The table of routes. `openapi.json` describes the same ones.

use hyper::Method;
use hyper::header::{ALLOW, HeaderValue};
use weir_protocol::ids::PartitionIndex;

use super::formats::JSON;
use crate::web::{Refusal, Response};

/// The meaning of a route; its `operationId`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Describe,
    ListTopics,
    GetTopic,
    ListPartitions,
    GetPartition,
    GetOffsets,
    ListClusters,
    GetCluster,
    Produce,
    ProduceToPartition,
    ProduceStream,
    Read,
    FollowTopic,
    FollowPartition,
    Receive,
    Acknowledge,
}

const ROUTES: &[(&str, &str, Action)] = &[
    ("GET", "/openapi.json", Action::Describe),
    ("GET", "/topics", Action::ListTopics),
    ("GET", "/topics/{topic}", Action::GetTopic),
    ("POST", "/topics/{topic}", Action::Produce),
    ("GET", "/topics/{topic}/events", Action::FollowTopic),
    ("GET", "/topics/{topic}/partitions", Action::ListPartitions),
    ("GET", "/topics/{topic}/partitions/{partition}", Action::GetPartition),
    ("POST", "/topics/{topic}/partitions/{partition}", Action::ProduceToPartition),
    ("GET", "/topics/{topic}/partitions/{partition}/offsets", Action::GetOffsets),
    ("GET", "/topics/{topic}/partitions/{partition}/records", Action::Read),
    ("GET", "/topics/{topic}/partitions/{partition}/events", Action::FollowPartition),
    ("GET", "/v3/clusters", Action::ListClusters),
    ("GET", "/v3/clusters/{cluster}", Action::GetCluster),
    ("POST", "/v3/clusters/{cluster}/topics/{topic}/records", Action::ProduceStream),
    ("POST", "/queues/{group}/receive", Action::Receive),
    ("POST", "/queues/{group}/acknowledge", Action::Acknowledge),
];

/// The variables of a path. Those that its route lacks are empty.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Names<'a> {
    pub(super) cluster: Option<&'a str>,
    pub(super) topic: &'a str,
    pub(super) partition: Option<PartitionIndex>,
    pub(super) group: &'a str,
}

pub(super) fn find<'a>(method: &Method, path: &[&'a str]) -> Option<(Action, Names<'a>)> {
    let mut routes = ROUTES.iter().filter(|route| method == route.0);
    routes.find_map(|&(_, pattern, action)| Some((action, names(pattern, path)?)))
}

/// The answer to a request without a route.
pub(super) fn refuse(path: &[&str]) -> Response {
    let methods: Vec<_> = ROUTES.iter().filter(|route| names(route.1, path).is_some()).map(|route| route.0).collect();
    if methods.is_empty() {
        return Refusal::coded(404, "No route has this path: GET /openapi.json lists them").response(JSON);
    }
    let mut response = Refusal::coded(405, format!("This path accepts {}", methods.join(" or "))).response(JSON);
    response.headers_mut().insert(ALLOW, HeaderValue::try_from(methods.join(", ")).expect("methods are ASCII"));
    response
}

fn names<'a>(pattern: &str, path: &[&'a str]) -> Option<Names<'a>> {
    let (mut names, mut expected) = (Names::default(), pattern.split('/').skip(1));
    for &segment in path {
        match expected.next()? {
            "{cluster}" => names.cluster = Some(segment),
            "{topic}" => names.topic = segment,
            "{partition}" => names.partition = Some(PartitionIndex(segment.parse().ok()?)),
            "{group}" => names.group = segment,
            word if word == segment => {}
            _ => return None,
        }
    }
    expected.next().is_none().then_some(names)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::Value;

    use super::*;
    use crate::rest::{OPENAPI, Rest};

    #[test]
    fn the_document_describes_exactly_the_routes_with_the_variables_of_their_paths() {
        let document: Value = serde_json::from_str(OPENAPI).unwrap();
        let mut described = BTreeSet::new();
        for (path, operations) in document["paths"].as_object().unwrap() {
            assert!(Rest::serves(path.split('/').nth(1).unwrap()));
            for (method, operation) in operations.as_object().unwrap() {
                let id = operation["operationId"].as_str().unwrap();
                described.insert(format!("{} {path} {id}", method.to_uppercase()));
                for variable in path.split(['{', '}']).skip(1).step_by(2) {
                    assert!(operation["parameters"].to_string().contains(&format!("/{variable}\"")), "{id}");
                }
            }
        }
        assert_eq!(
            described,
            ROUTES.iter().map(|(method, path, action)| format!("{method} {path} {action:?}")).collect()
        );
        for reference in OPENAPI.split('"').filter_map(|text| text.strip_prefix('#')) {
            assert!(document.pointer(reference).is_some(), "{reference}");
        }
    }

    #[test]
    fn a_wrong_method_is_told_the_right_one() {
        let path = ["queues", "jobs", "receive"];
        assert!(find(&Method::GET, &path).is_none());
        assert_eq!(refuse(&path).headers()[ALLOW], "POST");
        assert_eq!(refuse(&["topics", "t", "partitions", "first"]).status(), 404);
    }
}
