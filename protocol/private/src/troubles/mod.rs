//! Problems that only a node itself knows, for `weir health`: a tagged field of DescribeCluster.
//!
//! If the request has the field, empty, the answer has it too, with a JSON list of [`Trouble`]s. The caller needs Describe on
//! the cluster. Other brokers skip the field. If it holds [`FOR_SECURITY_CHECK`], the list also says what is not encrypted.

pub mod sentences;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::BrokerId;

/// The content of the field in a request of `weir security check`. Earlier releases ignore it.
pub const FOR_SECURITY_CHECK: &[u8] = b"security";

/// A problem of a node that lasts until its cause is removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Received")]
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
        let what = sentences::of_controller(&self.what, id);
        Self { facts: Facts { node: Some(id), ..self.facts }, what, ..self }
    }
}

/// A [`Trouble`] on the wire. Earlier releases send no facts, and drop those of a controller when they pass it on.
#[derive(Deserialize)]
struct Received {
    facts: Option<Facts>,
    severity: Severity,
    what: String,
    effect: String,
    next: String,
}

impl From<Received> for Trouble {
    fn from(Received { facts, severity, what, effect, next }: Received) -> Self {
        let facts = facts.unwrap_or_else(|| sentences::facts_of_earlier_release(&what));
        Self { facts, severity, what, effect, next }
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

    fn received(what: &str, facts: Option<serde_json::Value>) -> Trouble {
        let mut sent = json!({"severity": "Note", "what": what, "effect": "E.", "next": "wait"});
        sent.as_object_mut().unwrap().extend(facts.map(|facts| ("facts".to_owned(), facts)));
        serde_json::from_str(&sent.to_string()).unwrap()
    }

    #[test]
    fn the_sentence_of_an_earlier_release_gives_the_same_trouble_as_the_facts() {
        for (what, facts) in [
            ("TLS settings of A do not let nodes connect", Facts::of(Kind::Tls)),
            ("no master key", Facts::of(Kind::WithoutMasterKey)),
            ("in the clear: 5 bytes on disk", Facts::at(Kind::InTheClear, "5 bytes on disk")),
            ("under a former master key: the bucket", Facts::at(Kind::UnderFormerKey, "the bucket")),
            ("a disk on controller 3 is full", Facts::default()),
        ] {
            let own = received(what, None);
            assert_eq!(own.facts, facts);
            let passed_on = own.of_controller(BrokerId(3));
            assert_eq!(passed_on.facts, Facts { node: Some(BrokerId(3)), ..facts });
            assert_eq!(passed_on, received(&format!("{what} on controller 3, reported by"), None));
            assert_eq!(serde_json::from_str::<Trouble>(&json!(passed_on).to_string()).unwrap(), passed_on);
        }
    }

    #[test]
    fn facts_win_over_the_sentence_and_an_unknown_kind_is_no_error() {
        let reworded = received("not encrypted", Some(json!({"kind": "InTheClear", "place": "logs", "later": 1})));
        assert_eq!(reworded.facts, Facts::at(Kind::InTheClear, "logs"));
        assert_eq!(received("no master key", Some(json!({"kind": "OfLaterRelease"}))).facts, Facts::default());
    }
}
