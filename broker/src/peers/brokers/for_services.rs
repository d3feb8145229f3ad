//! Opens the sockets by which this node's services reach other brokers.
//!
//! Each logs in as the node. For a user, its first request passes the user on (`api::security::act_for` answers it). A
//! broker that is frozen closes no connection, so each socket fails as soon as its broker is fenced.

use std::io;
use std::sync::Arc;

use weir_client::{Address, ClientError, SerialConnection, Socket};
use weir_controller::record::BrokerEndpoint;
use weir_private::Message;
use weir_private::act_for::ActFor;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_quorum::Controller;

use super::{Peers, Purpose};
use crate::net::InProcessClient;
use crate::peers::{other_metadata_than, usable_until};

impl Peers {
    /// Opens a socket to the broker at `address`, for `client` or else for this node's principal. No other address
    /// than that of a broker in service gets the node's credentials.
    pub async fn open(
        &self,
        controller: Arc<Controller>,
        address: &Address,
        purpose: Purpose,
        client: Option<&InProcessClient>,
    ) -> Result<Socket, ClientError> {
        let failed = |source| ClientError::Connect { address: address.clone(), source: Arc::new(source) };
        // A client tries again only after an error of the system. It takes any other for a host name that is wrong.
        let absent = || failed(rustix::io::Errno::CONNREFUSED.into());
        let is_there = |it: &BrokerEndpoint| *it.host == *address.host && it.port == address.port;
        let found = {
            let image = controller.image();
            let mut in_service = image.brokers().filter(|broker| !broker.fenced);
            in_service
                .find(|broker| broker.endpoint(&self.listener.name).is_some_and(is_there))
                .map(|it| (it.id, it.incarnation_id))
        };
        let (broker, incarnation_id) = found.ok_or_else(absent)?;
        let open = async {
            let mut connection = SerialConnection::open(address, &self.config(purpose)).await?;
            if let Some(client) = client {
                let (user, address) = match client {
                    InProcessClient::User(user) => (Some(user.name.clone()), Some(user.address)),
                    InProcessClient::Node => (None, None),
                };
                let request =
                    ActFor { user, address, incarnation_id: incarnation_id.as_u128(), sender: Some(self.id.get()) };
                pass_on(&mut connection, &request).await.map_err(failed)?;
            }
            Ok::<_, ClientError>(connection.into_socket())
        };
        let mut fenced = Box::pin(until_fenced(controller, broker));
        let socket = tokio::select! {
            socket = open => socket?,
            () = &mut fenced => return Err(absent()),
        };
        Ok(usable_until(socket, fenced, "no broker is in service at this address"))
    }
}

async fn pass_on(connection: &mut SerialConnection, request: &ActFor) -> io::Result<()> {
    let answer = connection.call_private(ActFor::API, ActFor::VERSION, &serde_json::to_vec(request)?).await;
    let answer = answer.map_err(|error| io::Error::other(format!("the user was not passed on ({error})")))?;
    match ActFor::decode_response(&answer)? {
        ErrorCode::None => Ok(()),
        code => Err(io::Error::other(format!(
            "the user was not passed on ({}): this node's principal needs ClusterAction",
            code.name()
        ))),
    }
}

async fn until_fenced(controller: Arc<Controller>, broker: BrokerId) {
    loop {
        let image = controller.image();
        if image.broker(broker).is_none_or(|broker| broker.fenced) {
            return;
        }
        other_metadata_than(&controller, &image).await;
    }
}
