//! A node around its broker: the start and the stop, the administrative APIs, metrics, and serverless mode.
//!
//! A room imports only rooms before it in this list: `api`, `observe`, `serverless`, `server`.
//!
//! No record passes this crate, so a release build does not optimise it. Work for each request of a producer or a consumer,
//! or for each batch, belongs in [`weir_broker`].

mod api;
pub mod observe;
pub mod server;
pub mod serverless;
