//! The schema registry at real nodes. Its routes and decisions are tested in the crate `services`.

mod one_node;
mod three_nodes;

use serde_json::{Value, json};
use weir_tests::web::Web;
use weir_tests::weir;
use weir_wait::{matching, until};

const TOPIC: &str = "_schemas";

/// One of many schemas that are all compatible with each other, as the registry prints it.
fn schema(number: usize) -> String {
    format!(r#"{{"type":"record","name":"R","fields":[{{"name":"f{number}","type":"int","default":0}}]}}"#)
}

/// Sends a request, and repeats it after a timeout or without a leader, as clients do.
fn send(web: &Web, method: &str, path: &str, body: &str) -> Value {
    let is_final = |answer: &Value| !matches!(answer["error_code"].as_i64(), Some(50002 | 50004));
    until(&format!("{method} {path}"), || matching(web.send(method, path, body).unwrap().json(), is_final))
}

fn get(web: &Web, path: &str) -> Value {
    send(web, "GET", path, "")
}

fn register(web: &Web, subject: &str, number: usize) -> Value {
    send(web, "POST", &format!("/subjects/{subject}/versions"), &json!({"schema": schema(number)}).to_string())
}

fn run(bootstrap: &str, line: &str) {
    let output = weir::command(bootstrap, line).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
}
