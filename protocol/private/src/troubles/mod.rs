//! Problems that only a node itself knows, for `weir health`: a tagged field of DescribeCluster.
//!
//! If the request has the field, empty, the answer has it too, with a JSON list of [`Trouble`]s. The caller needs Describe on
//! the cluster. Other brokers skip the field. If it holds [`FOR_SECURITY_CHECK`], the list also says what is not encrypted.

use serde::{Deserialize, Serialize};
use weir_protocol::ids::BrokerId;

/// The content of the field in a request of `weir security check`.
pub const FOR_SECURITY_CHECK: &[u8] = b"security";

/// A problem of a node that lasts until its cause is removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trouble {
    /// Its kind and its node. Programs read these, and never the sentences.
    pub facts: Facts,
    /// Whether something must be done.
    pub severity: Severity,
    /// The problem in one line, without the node's id and without a full stop.
    pub what: String,
    /// The consequence, in whole sentences.
    pub effect: String,
    /// The next step for the operator, without a capital letter at the start and without a full stop.
    pub next: String,
}

impl Trouble {
    /// The trouble of a node that is only a controller, as a broker passes it on.
    pub fn of_controller(self, id: BrokerId) -> Self {
        // `weir health` continues the sentence with the brokers that have passed the trouble on.
        let what = format!("{} on controller {id}, reported by", self.what);
        Self { facts: Facts { node: Some(id), ..self.facts }, what, ..self }
    }
}

/// The part of a [`Trouble`] that is data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Facts {
    /// The kind of the trouble.
    pub kind: Kind,
    /// The affected data, such as `the bucket`. Empty unless the kind has a place.
    pub place: String,
    /// The controller that has the trouble; `None` if the answering node has it.
    pub node: Option<BrokerId>,
}

impl Facts {
    /// A trouble of this node, of a kind without a place.
    pub fn of(kind: Kind) -> Self {
        Self { kind, ..Self::default() }
    }

    /// A trouble of this node with the data in `place`.
    pub fn at(kind: Kind, place: &str) -> Self {
        Self { kind, place: place.to_owned(), node: None }
    }
}

/// The kinds of troubles that commands tell apart. The names go over the wire.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// Certificates, trust stores or revocation lists are rejected.
    Tls,
    /// The node encrypts nothing.
    WithoutMasterKey,
    /// An encrypted node still has unencrypted data in a place.
    InTheClear,
    /// The current master key may not open a place.
    UnderFormerKey,
    /// Any other trouble, or a kind of a later release.
    #[default]
    #[serde(other)]
    Other,
}

/// Whether something must be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Severity {
    /// Something is broken, or will soon be. `weir health` fails.
    Problem,
    /// All works, but the operator should know.
    Note,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_unknown_field_or_kind_is_no_error() {
        let received = |facts: serde_json::Value| serde_json::from_str::<Facts>(&facts.to_string()).unwrap();
        let known = json!({"kind": "InTheClear", "place": "logs", "later": 1});
        assert_eq!(received(known), Facts::at(Kind::InTheClear, "logs"));
        assert_eq!(received(json!({"kind": "OfLaterRelease"})), Facts::default());
    }
}
