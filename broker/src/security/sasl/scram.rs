//! SASL/SCRAM (RFC 5802; Kafka's `ScramSaslServer`), also with delegation tokens.
//!
//! ```text
//! client   n,[a=authorisation id],n=user,r=client nonce[,tokenauth=true]
//! broker   r=client nonce + broker nonce,s=salt,i=iterations
//! client   c=base64 of the first message's start,r=both nonces,p=proof
//! broker   v=signature
//! ```
//!
//! Kafka refuses an unknown user at the first message. Here it is challenged too, and refused at the second.

use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use weir_protocol::sasl::{ScramCredential, ScramMechanism, scram};

use super::{Attempt, Identity, Refusal, Step, StoredLogin};

/// An exchange between its two messages.
#[derive(Debug)]
pub(super) struct Challenge {
    mechanism: ScramMechanism,
    credential: Arc<ScramCredential>,
    /// The identity that a right proof gives, or the reason why none can be right.
    outcome: Result<Identity, Refusal>,
    /// The start of the client's first message, which its second must repeat.
    header: String,
    /// The rest of that message.
    client_first: String,
    client_nonce: String,
    server_first: String,
    nonce: String,
}

/// The client's first message.
struct First<'a> {
    header: &'a str,
    acts_as: Option<String>,
    bare: &'a str,
    user: String,
    nonce: &'a str,
    is_token: bool,
}

impl<'a> First<'a> {
    fn parse(message: &'a str) -> Option<Self> {
        // `y`: the client could bind the channel, and sees that this broker cannot.
        let rest = message.strip_prefix("n,").or_else(|| message.strip_prefix("y,"))?;
        let (acts_as, bare) = rest.split_once(',')?;
        let acts_as = match acts_as {
            "" => None,
            named => Some(scram::unescape_name(named.strip_prefix("a=")?)?),
        };
        let mut fields = bare.split(',');
        let user = scram::unescape_name(fields.next()?.strip_prefix("n=")?)?;
        let is_nonce = |nonce: &&str| !nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic());
        let nonce = fields.next()?.strip_prefix("r=").filter(is_nonce)?;
        let is_token = fields.any(|it| it.strip_prefix("tokenauth=").is_some_and(|it| it.eq_ignore_ascii_case("true")));
        Some(Self { header: &message[..message.len() - bare.len()], acts_as, bare, user, nonce, is_token })
    }
}

impl Challenge {
    /// Takes the client's first message.
    pub(super) async fn begin(
        attempt: &Attempt<'_>,
        mechanism: ScramMechanism,
        message: &str,
    ) -> Result<Self, Refusal> {
        let first = First::parse(message).ok_or_else(|| Refusal::new("the first message is not one of SCRAM"))?;
        if first.acts_as.is_some_and(|other| other != first.user) {
            return Err(Refusal::other_identity());
        }
        let found = if first.is_token {
            token(attempt, mechanism, &first.user).await
        } else {
            attempt
                .credential(&first.user, mechanism)
                .map(|it| (it, Identity::by_password(attempt, &first.user, mechanism)))
                .ok_or_else(|| Refusal::new("no such user, or it has no credential of this mechanism"))
        };
        let (credential, outcome) = match found {
            Ok((credential, identity)) => (credential, Ok(identity)),
            Err(refusal) => (attempt.logins.credentials.decoy(&first.user, mechanism), Err(refusal)),
        };
        let nonce = format!("{}{}", first.nonce, scram::new_nonce());
        let server_first =
            format!("r={nonce},s={},i={}", BASE64_STANDARD.encode(&credential.salt), credential.iterations);
        let (header, client_first, client_nonce) = (first.header.into(), first.bare.into(), first.nonce.into());
        Ok(Self { mechanism, credential, outcome, header, client_first, client_nonce, server_first, nonce })
    }

    /// The broker's first message.
    pub(super) fn message(&self) -> Vec<u8> {
        self.server_first.clone().into_bytes()
    }

    /// Takes the client's second message.
    pub(super) fn finish(self, message: &str) -> Result<Step, Refusal> {
        let malformed = || Refusal::new("the second message is not one of SCRAM");
        let (without_proof, proof) = message.rsplit_once(",p=").ok_or_else(malformed)?;
        let proof = BASE64_STANDARD.decode(proof).map_err(|_| malformed())?;
        let mut fields = without_proof.split(',');
        let mut field = |name| fields.next().and_then(|field| field.strip_prefix(name)).ok_or_else(malformed);
        let (binding, nonce) = (field("c=")?, field("r=")?);
        // librdkafka before 2.6.1 writes its own nonce twice. The broker's part makes the proof as fresh as ever.
        if nonce != self.nonce && nonce.strip_prefix(&self.client_nonce) != Some(&self.nonce) {
            return Err(Refusal::new("the nonce is not that of this exchange"));
        }
        // franz-go leaves the authorisation id out here. It can only have been the user's own name.
        if ![&*self.header, &format!("{},,", &self.header[..1])].iter().any(|it| binding == BASE64_STANDARD.encode(it))
        {
            return Err(Refusal::new("the second message does not repeat the start of the first"));
        }
        let signed = format!("{},{},{without_proof}", self.client_first, self.server_first);
        let is_right = self.mechanism.is_proof(&proof, &self.credential, &signed);
        let identity = self.outcome?;
        if is_right {
            Ok(Step::Done(self.mechanism.server_final_message(&self.credential, &signed).into(), identity))
        } else {
            Err(Refusal::new("wrong password").of_user(&identity.user))
        }
    }
}

async fn token(
    attempt: &Attempt<'_>,
    mechanism: ScramMechanism,
    id: &str,
) -> Result<(Arc<ScramCredential>, Identity), Refusal> {
    let tokens = attempt.logins.delegation_tokens.as_ref();
    let tokens = tokens.ok_or_else(|| Refusal::new("delegation.token.secret.key is not set"))?;
    let token = attempt.image.and_then(|image| image.accounts().token(id));
    let token = token.ok_or_else(|| Refusal::new("no such delegation token"))?;
    let user = token.owner.split_once(':').map_or(&*token.owner, |(_, name)| name);
    if token.is_expired(attempt.now_ms) {
        return Err(Refusal::new("the delegation token has expired").of_user(user));
    }
    let stored = Some(StoredLogin::DelegationToken(token.id.clone()));
    let identity =
        Identity { expires_ms: Some(token.expiry_ms), is_by_delegation_token: true, stored, user: user.into() };
    Ok((attempt.logins.credentials.of_token(tokens, id, mechanism).await?, identity))
}
