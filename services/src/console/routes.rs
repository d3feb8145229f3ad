//! Every view and action, with the right that it needs. `tests/console/test_rights.py` reads this table, and tries each row
//! with and without its right.
//!
//! No word stands where another row has a name: a topic may be called `new`.

use weir_protocol::acl::Operation;

use super::route::{Kind, Route, Rule};

macro_rules! routes {
    ($($kind:ident $path:literal $rule:ident $(($operation:ident))? => $($handler:ident)::+;)*) => {
        pub(super) static ROUTES: &[Route] = &[$(Route {
            kind: Kind::$kind,
            path: $path,
            rule: Rule::$rule $((Operation::$operation))?,
            handler: |visit| Box::pin(async { Ok(super::pages::$($handler)::+(visit).await?.into()) }),
        }),*];
    };
}

routes! {
    // The cluster.

    // Topics.

    // Records.

    // Groups.

    // Queues and transactions.

    // Clients.

    // Schemas.

    // Users, ACLs and quotas.
}
