//! The web listener: HTTP/1.1 for all services. It knows none of their routes.
//!
//! | file | owns |
//! |---|---|
//! | `server` | the loop that accepts connections, and its stop |
//! | `places` | the limit of connections |
//! | `connection` | one connection: TLS, the rules for each request, a handler's panic |
//! | `guest` | the login of each request |
//! | `watched` | the end of a client that does not read |
//! | `browsers` | the rules that keep pages of other sites out |
//! | `cors` | the exception for the origins that an operator allows |
//! | `request`, `body`, `response` | what handlers get and give |
//! | `gzip`, `number` | compressed bodies; numbers in quotes |

mod body;
mod browsers;
mod connection;
mod cors;
mod guest;
mod gzip;
pub(crate) mod number;
mod places;
mod request;
mod response;
mod server;
#[cfg(test)]
mod tests;
mod watched;

pub(crate) use body::{BYTE_ORDER_MARK, MAX_BODY_BYTES};
pub use body::{Body, Memory};
pub(crate) use connection::Routes;
pub use guest::Guest;
pub use request::{Head, Request};
pub use response::{Refusal, Response, breakable_stream, empty, whole};
pub(crate) use response::{json, stream};
pub(crate) use server::Server;
