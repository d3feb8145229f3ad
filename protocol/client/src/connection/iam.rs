//! The client's message of `AWS_MSK_IAM`: the parameters of a signed URL, as a JSON object.

use std::fmt;

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use weir_protocol::sasl::Secret;
use weir_protocol::sasl::iam::{ACTION, ALGORITHM, SCOPE_END, VERSION, signature};

use crate::timestamp;

/// The life of a signature in seconds, as in Amazon's library.
const LIFETIME_S: &str = "900";
/// The region of a broker whose name has none, unless one is given.
const DEFAULT_REGION: &str = "us-east-1";

/// Keys of AWS.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AwsKeys {
    /// The access key id.
    pub id: String,
    /// The secret access key.
    pub secret: Secret,
    /// The session token of temporary keys.
    pub token: Option<Secret>,
}

/// Gives the keys for each login, so that temporary ones can be renewed.
pub trait AwsKeySource: fmt::Debug + Send + Sync {
    /// The present keys. An error is a cause in words.
    fn keys(&self) -> BoxFuture<'_, Result<AwsKeys, String>>;
}

/// The message for the broker at `host`. The region in a name of MSK wins over `region`.
pub(super) fn message(keys: &AwsKeys, host: &str, region: Option<&str>, now_ms: i64) -> String {
    let date = timestamp::format(now_ms)[.."2026-01-02T03:04:05".len()].replace(['-', ':'], "") + "Z";
    let region = region_of(host).or(region).unwrap_or(DEFAULT_REGION);
    let scope = format!("{}/{region}/{}", &date[.."20260102".len()], SCOPE_END.join("/"));
    let credential = format!("{}/{scope}", keys.id);
    let token = keys.token.as_ref().map(|token| String::from_utf8_lossy(token.expose()));
    let mut parameters = vec![
        ("Action", ACTION),
        ("X-Amz-Algorithm", ALGORITHM),
        ("X-Amz-Credential", &credential),
        ("X-Amz-Date", &date),
        ("X-Amz-Expires", LIFETIME_S),
    ];
    parameters.extend(token.as_deref().map(|token| ("X-Amz-Security-Token", token)));
    parameters.push(("X-Amz-SignedHeaders", "host"));
    let signature = signature(&keys.secret, &scope, host, &date, &parameters);
    let others = [("version", VERSION), ("host", host), ("user-agent", "weir"), ("x-amz-signature", &signature)];
    let fields = parameters.into_iter().chain(others).map(|(name, value)| (name.to_ascii_lowercase(), value.into()));
    Value::Object(Map::from_iter(fields)).to_string()
}

/// The region in a name such as `b-1.demo.abc123.c2.kafka.eu-west-1.amazonaws.com`.
fn region_of(host: &str) -> Option<&str> {
    let host = host.trim_end_matches('.');
    let front = [".amazonaws.com", ".amazonaws.com.cn"].iter().find_map(|end| host.strip_suffix(end))?;
    let (front, region) = front.rsplit_once('.')?;
    front.rsplit('.').next()?.starts_with("kafka").then_some(region)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_region_is_read_from_the_names_of_msk_alone() {
        assert_eq!(region_of("b-1.demo.abc.c2.kafka.eu-west-1.amazonaws.com"), Some("eu-west-1"));
        assert_eq!(region_of("boot-x.c1.kafka-serverless.cn-north-1.amazonaws.com.cn"), Some("cn-north-1"));
        assert_eq!(region_of("lb.elb.eu-west-1.amazonaws.com"), None);
        assert_eq!(region_of("kafka.example.com"), None);
    }

    /// The signature is that of botocore's `SigV4QueryAuth` for the same request.
    #[test]
    fn temporary_keys_sign_their_token_too() {
        let keys = AwsKeys { id: "AKID".into(), secret: Secret::new("secret"), token: Some(Secret::new("to/ken+=")) };
        let message = message(&keys, "b-1.demo.kafka.eu-west-1.amazonaws.com", None, 1_767_323_045_678);
        let message: Value = serde_json::from_str(&message).unwrap();
        assert_eq!(message["x-amz-credential"], "AKID/20260102/eu-west-1/kafka-cluster/aws4_request");
        assert_eq!(message["x-amz-date"], "20260102T030405Z");
        assert_eq!(message["x-amz-security-token"], "to/ken+=");
        assert_eq!(message["x-amz-signature"], "2ec2fd512f8935db29e2c4117e22bdbe69d8e7066ea6cd380919aa556b109d17");
    }
}
