//! The request by which a broker passes a user on to another broker.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;

use crate::numbers::PrivateApi;
use crate::{MAX_NAME_MESSAGE_BYTES, Message};

/// Names the user for whom all further requests of the connection are made.
#[derive(Serialize, Deserialize)]
pub struct ActFor {
    /// The user's name, without `User:`; `None` for the sender itself.
    pub user: Option<String>,
    /// The address from which the user has reached the service.
    pub address: Option<SocketAddr>,
    /// That of the broker that gets the request.
    pub incarnation_id: u128,
    /// The id of the broker that sends this, which tells its zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<i32>,
}

impl Message for ActFor {
    const API: PrivateApi = PrivateApi::ActFor;
    const MAX_BYTES: usize = MAX_NAME_MESSAGE_BYTES;
    type Response = ErrorCode;
}
