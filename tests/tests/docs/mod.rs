//! The manual against the repository: its links, and its page of HTTP routes.

mod links;
mod routes;
