//! Asks the authoriser about one operation of one connection, and tells the audit log.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use weir_client::host::{CONSOLE_CLIENT_ID, SCHEMAS_TOPIC};
use weir_controller::image::MetadataImage;
use weir_private::refusals::Standing;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;

use crate::net::{Connection, ConnectionContext, User};
use crate::security::acl_authoriser::denying;
use crate::security::audit::{Event, Kind};
use crate::security::refusals::{Fault, Incident};
use crate::security::reserved::{is_of_deliveries, needed_right};
use crate::security::{Operation, Resource, Security, Session, WithSession};

/// The most bytes of a resource's name in the log.
const MAX_LOGGED_NAME_BYTES: usize = 256;

/// A request that needs rights.
pub struct Access<'a> {
    security: &'a Security,
    connection: &'a ConnectionContext,
    session: &'a Session,
    /// The request's API.
    api: &'a dyn Debug,
    client_id: Option<&'a str>,
}

impl<'a> Access<'a> {
    /// A request of `api` on `connection`.
    pub(crate) fn new(
        security: &'a Security,
        connection: &'a Connection<impl WithSession>,
        api: &'a dyn Debug,
        client_id: Option<&'a str>,
    ) -> Self {
        Self::of_session(security, connection, connection.state.session(), api, client_id)
    }

    /// The same for a connection that no network thread serves.
    pub fn of_session(
        security: &'a Security,
        connection: &'a ConnectionContext,
        session: &'a Session,
        api: &'a dyn Debug,
        client_id: Option<&'a str>,
    ) -> Self {
        Self { security, connection, session, api, client_id }
    }

    /// Asks about the rights of `user`, away from its connection.
    pub fn of_user<T>(security: &Security, user: &User, ask: impl FnOnce(Access<'_>) -> T) -> T {
        let context = ConnectionContext::outside_network("", user.address, user.address);
        let session = Session::of(&context);
        session.act_for(user);
        ask(Access::of_session(security, &context, &session, &(), None))
    }

    /// Decides as [`Access::allows`], and records the decision. The error is Kafka's code for the answer.
    pub fn authorise(
        &self,
        image: impl FnOnce() -> Option<Arc<MetadataImage>>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), ErrorCode> {
        let is_allowed = self.allows(image, operation, resource);
        if is_allowed && !self.can_record(operation) {
            return Err(ErrorCode::PolicyViolation);
        }
        self.note(operation, resource, is_allowed);
        if is_allowed { Ok(()) } else { Err(resource.refusal()) }
    }

    /// False for a change while the audit log has no room for it. `weir health` then names the cause.
    pub(crate) fn can_record(&self, operation: Operation) -> bool {
        // Without ACLs only a super user is allowed.
        let is_super_user = || self.allows(|| None, Operation::Alter, Resource::Cluster);
        Kind::of(operation, true) != Kind::Change
            || self.session.is_node()
            || self.security.audit.admits_changes(is_super_user)
    }

    /// Whether the client may perform `operation` on `resource`. Records nothing. `image` is read only if the
    /// decision depends on it.
    pub fn allows(
        &self,
        image: impl FnOnce() -> Option<Arc<MetadataImage>>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> bool {
        if is_of_deliveries(resource) {
            return self.allows_of_deliveries(image().as_deref(), operation, resource);
        }
        let Some(authoriser) = &self.security.authoriser else { return true };
        if self.session.is_node() {
            return true;
        }
        let (image, asker) = (image(), self.session.asker(self.session.address(self.connection).ip()));
        let allows =
            |operation, resource| authoriser.allows(image.as_ref().map(|it| it.acls()), asker, operation, resource);
        // A right to write to all topics must not include the audit log or the bill.
        match resource {
            Resource::Topic(name) if self.is_topic_of_brokers(name) && !reads(operation) => {
                allows(Operation::ClusterAction, Resource::Cluster)
            }
            // The registry of each node keeps its state there. Users keep their rights, for a registry of their own.
            Resource::Topic(SCHEMAS_TOPIC)
                if reads(operation) || matches!(operation, Operation::Create | Operation::Write) =>
            {
                allows(operation, resource) || allows(Operation::ClusterAction, Resource::Cluster)
            }
            _ => allows(operation, resource),
        }
    }

    #[cold]
    fn allows_of_deliveries(
        &self,
        image: Option<&MetadataImage>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> bool {
        let asker = self.session.asker(self.session.address(self.connection).ip());
        let has = |(operation, resource)| {
            let authoriser = self.security.authoriser.as_ref();
            authoriser.is_none_or(|it| it.allows(image.map(MetadataImage::acls), asker, operation, resource))
        };
        self.session.is_node() || needed_right(image, operation, resource).is_some_and(has)
    }

    /// Decides as [`Access::allows`], and gives the reason.
    pub fn standing(&self, image: &Arc<MetadataImage>, operation: Operation, resource: Resource<'_>) -> Standing {
        let asker = self.session.asker(self.session.address(self.connection).ip());
        match resource {
            _ if self.allows(|| Some(image.clone()), operation, resource) => Standing::Allowed,
            _ if is_of_deliveries(resource)
                && needed_right(Some(image), operation, resource) != Some((operation, resource)) =>
            {
                Standing::Reserved
            }
            Resource::Topic(name) if self.is_topic_of_brokers(name) && !reads(operation) => Standing::Reserved,
            _ => denying(image.acls(), asker, operation, resource).map_or(Standing::Missing, Standing::DeniedBy),
        }
    }

    /// See `Security::is_topic_of_brokers`. A right on the whole cluster does not suffice to change such a topic.
    pub fn is_topic_of_brokers(&self, name: &str) -> bool {
        self.security.is_topic_of_brokers(name)
    }

    /// Records a decision. A denial is logged once for each connection, operation and resource.
    pub(crate) fn note(&self, operation: Operation, resource: Resource<'_>, is_allowed: bool) {
        let kind = self.kind_of(operation, is_allowed);
        if !is_allowed {
            self.security.counters.denials.fetch_add(1, Ordering::Relaxed);
            self.note_refusal(Fault::Acl(operation, resource));
        } else if !self.security.audit.records(kind) {
            return;
        }
        if kind != Kind::Change && !self.session.audited.is_new((operation, resource, is_allowed)) {
            return;
        }
        let (resource_type, name) = (resource.resource_type().name(), resource.name());
        if !is_allowed {
            let (principal, peer) = (self.session.principal().as_str(), self.session.address(self.connection));
            let name = name.map(|name| &name[..name.floor_char_boundary(MAX_LOGGED_NAME_BYTES)]);
            tracing::info!(principal, %peer, api = ?self.api, %operation, resource_type, resource = name, "denied");
        }
        let (operation, resource_type) = (Some(operation.name()), Some(resource_type));
        self.record(kind, Event { is_allowed, operation, resource_type, resource: name, ..Event::default() });
    }

    /// Adds this request to the last refusals.
    #[cold]
    pub(crate) fn note_refusal(&self, fault: Fault<'_>) {
        let (user, host) = (Some(self.session.principal().name()), self.session.address(self.connection).ip());
        let incident = Incident { user, client_id: self.client_id, host, fault };
        self.security.refusals.note(incident, format_args!("{:?}", self.api), now_ms());
    }

    fn kind_of(&self, operation: Operation, is_allowed: bool) -> Kind {
        // Private requests have no client id, and the console is the only service that makes them for a user.
        let is_of_console = self.session.acts_for_user() && self.client_id.is_none_or(|id| id == CONSOLE_CLIENT_ID);
        let uses_records = is_allowed && matches!(operation, Operation::Read | Operation::Write);
        if is_of_console && uses_records && self.security.audit.records(Kind::Console) {
            Kind::Console
        } else {
            Kind::of(operation, is_allowed)
        }
    }

    /// Records the content of a change that was made.
    pub fn note_change(&self, detail: impl FnOnce() -> String) {
        if self.security.audit.records(Kind::Change) {
            self.record(Kind::Change, Event { is_allowed: true, detail: Some(&detail()), ..Event::default() });
        }
    }

    /// Records that a topic was created, on request or by itself.
    pub fn note_created_topic(&self, name: &str) {
        self.note_change(|| format!("created the topic {name}"));
    }

    fn record(&self, kind: Kind, event: Event<'_>) {
        // The node writes the audit log's topic, so each of its events would cause another.
        if self.session.is_node() {
            return;
        }
        let api = format!("{:?}", self.api);
        let event = Event {
            principal: Some(self.session.principal().as_str()),
            client: Some(self.session.address(self.connection)),
            listener: Some(&self.connection.listener),
            client_id: self.client_id,
            via: Some(&api),
            ..event
        };
        self.security.audit.record(kind, &event);
    }
}

fn reads(operation: Operation) -> bool {
    matches!(operation, Operation::Read | Operation::Describe | Operation::DescribeConfigs)
}
