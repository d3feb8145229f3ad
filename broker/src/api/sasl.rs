//! SaslHandshake (17) and SaslAuthenticate (36) on a connection that has no login to make. All others end in `gate`.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};

use super::call::Call;
use super::wire::text;
use crate::cluster::administration::Administration;
use crate::net::Dispatch;

pub(super) fn handshake(call: Call<Administration>, _request: SaslHandshakeRequest) -> Dispatch {
    call.ready(&SaslHandshakeResponse::default().with_error_code(ErrorCode::IllegalSaslState.code()))
}

pub(super) fn authenticate(call: Call<Administration>, _request: SaslAuthenticateRequest) -> Dispatch {
    let response = SaslAuthenticateResponse::default().with_error_code(ErrorCode::IllegalSaslState.code());
    let message = text("SaslAuthenticate request received after successful authentication");
    call.ready(&response.with_error_message(Some(message)))
}
