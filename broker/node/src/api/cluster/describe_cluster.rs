//! DescribeCluster (60): the cluster's id, controller and brokers (KIP-700, KIP-919, KIP-1073).
//!
//! `weir health` also asks it for this node's troubles and the age of the newest backup ([`weir_private::troubles`]).

use bytes::Bytes;
use weir_broker::api::call::Call;
use weir_broker::api::operations::NO_OPERATIONS;
use weir_broker::api::table::ListenerKind;
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::image::MetadataImage;
use weir_private::numbers::{BACKUP_AGE_TAG, TROUBLES_TAG};
use weir_private::troubles::FOR_SECURITY_CHECK;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use weir_protocol::messages::{BrokerId, DescribeClusterRequest, DescribeClusterResponse, StrBytes};

/// The endpoint types of a request, each answered on listeners of its own.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

pub(in crate::api) fn handle(call: Call<Administration>, request: DescribeClusterRequest) -> Dispatch {
    if let Some(question) = request.unknown_tagged_fields.get(&TROUBLES_TAG) {
        return troubles(call, question == FOR_SECURITY_CHECK);
    }
    if request.unknown_tagged_fields.contains_key(&BACKUP_AGE_TAG) {
        return backup_age(call);
    }
    // Controllers are for administrators alone.
    if call.listener_kind == ListenerKind::Controller
        && let Err(code) = call.authorise(Operation::Alter, Resource::Cluster)
    {
        return call.ready(&refused(code, code.message().to_owned()));
    }
    // Version 0 has no field for the type, and means brokers.
    let asked = if call.version() >= 1 { request.endpoint_type } else { BROKERS };
    let (told, told_name) = match call.listener_kind {
        ListenerKind::Broker => (BROKERS, "BROKER"),
        ListenerKind::Controller => (CONTROLLERS, "CONTROLLER"),
    };
    if asked != told {
        return call.ready(&wrong_endpoint(asked, told_name));
    }
    let image = call.image();
    let (controller, nodes) = match call.listener_kind {
        ListenerKind::Broker => {
            (call.node.controller_to_name(&image), brokers(&call, &image, request.include_fenced_brokers))
        }
        ListenerKind::Controller => controllers(&call),
    };
    let operations = if request.include_cluster_authorized_operations {
        call.authorised_cluster_operations()
    } else {
        NO_OPERATIONS
    };
    let response = DescribeClusterResponse::default()
        .with_endpoint_type(told)
        .with_cluster_id(image.cluster_id().map_or_else(StrBytes::default, |id| StrBytes::from_string(id.to_string())))
        .with_controller_id(BrokerId(controller))
        .with_brokers(nodes)
        .with_cluster_authorized_operations(operations);
    call.ready(&response)
}

fn backup_age(call: Call<Administration>) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Describe, Resource::Cluster) {
        return call.ready(&refused(code, code.message().to_owned()));
    }
    let mut response = DescribeClusterResponse::default();
    if let Some(cut_ms) = call.node.newest_backup() {
        response.unknown_tagged_fields.insert(BACKUP_AGE_TAG, (now_ms() - cut_ms).to_be_bytes().to_vec().into());
    }
    call.ready(&response)
}

/// A broker also tells those of the nodes that are only controllers.
fn troubles(call: Call<Administration>, with_security: bool) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Describe, Resource::Cluster) {
        return call.ready(&refused(code, code.message().to_owned()));
    }
    call.later(async move |call| {
        let own = call.node.troubles.clone();
        let list = move || if with_security { own.with_security() } else { own.all() };
        let Ok(mut troubles) = tokio::task::spawn_blocking(list).await else {
            return refused(ErrorCode::UnknownServerError, "The broker's checks have failed.".to_owned());
        };
        if call.listener_kind == ListenerKind::Broker {
            let question = if with_security { Bytes::from_static(FOR_SECURITY_CHECK) } else { Bytes::new() };
            troubles.extend(call.node.controller_client.troubles_of_controllers(question).await);
        }
        let field = serde_json::to_vec(&troubles).unwrap_or_default();
        DescribeClusterResponse::default().with_unknown_tagged_field(TROUBLES_TAG, field.into())
    })
}

/// Uses Kafka's wording, from which its clients tell that they were given the wrong addresses.
fn wrong_endpoint(asked: i8, told: &str) -> DescribeClusterResponse {
    let other = match asked {
        BROKERS => Some("BROKER"),
        CONTROLLERS => Some("CONTROLLER"),
        _ => None,
    };
    let (code, message) = match other {
        Some(other) => (
            ErrorCode::MismatchedEndpointType,
            format!("The request was sent to an endpoint of type {told}, but we wanted an endpoint of type {other}"),
        ),
        None => (ErrorCode::UnsupportedEndpointType, format!("Unsupported endpoint type {asked}")),
    };
    refused(code, message)
}

fn refused(code: ErrorCode, message: String) -> DescribeClusterResponse {
    DescribeClusterResponse::default()
        .with_error_code(code.code())
        .with_error_message(Some(StrBytes::from_string(message)))
}

fn brokers(call: &Call<Administration>, image: &MetadataImage, with_fenced: bool) -> Vec<DescribeClusterBroker> {
    let brokers = image.brokers().filter(|broker| with_fenced || !broker.fenced);
    let brokers = brokers.filter_map(|broker| {
        let endpoint = call.endpoint(broker)?;
        let answer = DescribeClusterBroker::default()
            .with_broker_id(BrokerId(broker.id.get()))
            .with_host(StrBytes::from_string(endpoint.host.to_string()))
            .with_port(i32::from(endpoint.port))
            .with_rack(broker.rack.as_ref().map(|rack| StrBytes::from_string(rack.to_string())))
            .with_is_fenced(broker.fenced);
        Some(answer)
    });
    brokers.collect()
}

/// The active controller, and all voters.
fn controllers(call: &Call<Administration>) -> (i32, Vec<DescribeClusterBroker>) {
    let quorum = call.node.controller.describe_quorum();
    let voters = quorum.replicas.iter().filter(|member| member.voter).filter_map(|member| {
        let mut endpoints = member.endpoints.iter();
        let endpoint = endpoints.find(|endpoint| *endpoint.listener == *call.connection.listener)?;
        let answer = DescribeClusterBroker::default()
            .with_broker_id(BrokerId(member.id.node_id.get()))
            .with_host(StrBytes::from_string(endpoint.host.to_string()))
            .with_port(i32::from(endpoint.port));
        Some(answer)
    });
    (quorum.leader.map_or(-1, |leader| leader.node_id.get()), voters.collect())
}
