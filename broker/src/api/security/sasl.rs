//! SaslHandshake (17) and SaslAuthenticate (36) on a connection that has no login to make. All others end in `gate`.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};

use crate::api::call::Call;
use crate::api::wire::text;
use crate::cluster::administration::Administration;
use crate::net::Dispatch;

pub(in crate::api) fn handshake(call: Call<Administration>, _request: SaslHandshakeRequest) -> Dispatch {
    call.ready(&SaslHandshakeResponse::default().with_error_code(ErrorCode::IllegalSaslState.code()))
}

pub(in crate::api) fn authenticate(call: Call<Administration>, _request: SaslAuthenticateRequest) -> Dispatch {
    let response = SaslAuthenticateResponse::default().with_error_code(ErrorCode::IllegalSaslState.code());
    let message = text("SaslAuthenticate request received after successful authentication");
    call.ready(&response.with_error_message(Some(message)))
}
