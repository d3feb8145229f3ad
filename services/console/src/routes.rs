//! Every view and action, with the right that it needs. `tests/console/test_rights.py` reads this table, and tries each row
//! with and without its right.
//!
//! No word stands where another row has a name: a topic may be called `new`.

use weir_protocol::acl::Operation;

use super::route::{Kind, Route, Rule};

/// The last segments of the actions that delete something. A page's heading offers them in a menu.
pub(super) const DESTRUCTIVE: &[&str] = &["abort", "delete", "discard", "trim"];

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
    View "" Filtered => cluster::overview::show;
    View "search" Filtered => search::show;
    View "brokers" Cluster(Describe) => cluster::brokers::list;
    View "brokers/{broker}" Cluster(Describe) => cluster::broker::show;
    View "brokers/{broker}/settings" Cluster(DescribeConfigs) => cluster::broker::settings;
    View "moves" Cluster(Describe) => cluster::moves::list;
    Action "moves/{topic}/{partition}/cancel" Cluster(Alter) => cluster::cancel_move::form;
    View "cost" Cluster(Describe) => cluster::cost::show;

    // Links.
    View "links" Cluster(DescribeConfigs) => links::list::show;
    View "links/{link}" Cluster(DescribeConfigs) => links::overview::show;

    // Topics.
    View "topics" Filtered => topics::list::show;
    View "topics/{topic}" Topic(Describe) => topics::overview::show;
    View "topics/{topic}/partitions" Topic(Describe) => topics::partitions::show;
    View "topics/{topic}/settings" Topic(DescribeConfigs) => topics::settings::show;
    Action "new-topic" Named => topics::create::form;
    Action "topics/{topic}/change" Topic(AlterConfigs) => topics::change::form;
    Action "topics/{topic}/grow" Topic(Alter) => topics::grow::form;
    Action "topics/{topic}/replicas" Cluster(Alter) => topics::replicas::form;
    Action "topics/{topic}/trim" Topic(Delete) => topics::trim::form;
    Action "topics/{topic}/delete" Topic(Delete) => topics::delete::form;

    // Records.
    View "topics/{topic}/records" Topic(Read) => records::list::show;
    View "topics/{topic}/records/{partition}/{offset}" Topic(Read) => records::record::show;
    View "topics/{topic}/export" Topic(Read) => records::export::download;
    Action "topics/{topic}/write" Topic(Write) => records::write::new;
    // The form names the target, and its leader authorises the write.
    Action "topics/{topic}/records/{partition}/{offset}/again" Topic(Read) => records::write::again;

    // Groups.
    View "groups" Filtered => groups::list::show;
    View "groups/{group}" Group(Describe) => groups::overview::show;
    View "groups/{group}/rebalances" Group(Describe) => groups::rebalances::show;
    Action "groups/{group}/reset" Group(Read) => groups::reset::form;
    Action "groups/{group}/delete" Group(Delete) => groups::delete::form;

    // Queues and transactions.
    View "queues" Filtered => queues::list::show;
    View "queues/{group}" Group(Describe) => queues::overview::show;
    View "queues/{group}/rebalances" Group(Describe) => groups::rebalances::show;
    Action "queues/{group}/reset" Group(Read) => groups::reset::form;
    Action "queues/{group}/delete" Group(Delete) => groups::delete::form;
    View "queues/{group}/dead-letters" Group(Describe) => queues::letters::of_queue;
    Action "queues/{group}/redrive" Group(Describe) => queues::redrive::of_queue;
    View "topics/{topic}/dead-letters" Topic(Read) => queues::letters::in_topic;
    View "topics/{topic}/dead-letters/{partition}/{offset}" Topic(Read) => queues::letter::show;
    Action "topics/{topic}/dead-letters/{partition}/{offset}/retry" Topic(Read) => queues::letter::retry;
    Action "topics/{topic}/dead-letters/{partition}/{offset}/discard" Topic(Read) => queues::letter::discard;
    Action "topics/{topic}/redrive" Topic(Read) => queues::redrive::in_topic;
    View "transactions" Filtered => transactions::list::show;
    View "transactions/{transaction}" Transaction(Describe) => transactions::overview::show;
    Action "transactions/{transaction}/abort" Transaction(Write) => transactions::abort::form;

    // Undo. The broker lists only the changes that the user may undo.
    View "undo" Filtered => undo::show;
    Action "undo/{change}" Cluster(Alter) => undo::form;

    // Deliveries. The node that takes a command also checks the rights on the delivery's topic.
    View "deliveries" Filtered => deliveries::list::show;
    View "deliveries/{delivery}" Filtered => deliveries::overview::show;
    Action "new-delivery" Cluster(Alter) => deliveries::define::create;
    Action "deliveries/{delivery}/alter" Cluster(Alter) => deliveries::define::alter;
    Action "deliveries/{delivery}/pause" Cluster(Alter) => deliveries::control::pause;
    Action "deliveries/{delivery}/resume" Cluster(Alter) => deliveries::control::resume;
    Action "deliveries/{delivery}/redrive" Cluster(Alter) => deliveries::control::redrive;
    Action "deliveries/{delivery}/delete" Cluster(Alter) => deliveries::control::delete;

    // Clients.
    View "clients" Filtered => clients::list::show;
    View "clients/refusals" Filtered => clients::refusals::show;
    View "clients/{user}/{client}" Filtered => clients::one::show;

    // Schemas.
    View "schemas" Filtered => schemas::list::show;
    View "schemas/{subject}" Subject(Read) => schemas::subject::show;
    View "schemas/{subject}/difference" Subject(Read) => schemas::difference::show;
    Action "new-schema" Named => schemas::register::form;
    Action "compatibility" Cluster(AlterConfigs) => schemas::compatibility::of_registry;
    Action "schemas/{subject}/compatibility" Subject(AlterConfigs) => schemas::compatibility::of_subject;
    Action "schemas/{subject}/delete" Subject(Delete) => schemas::delete::form;

    // SQL. A query reads only what its user may read.
    View "sql" Filtered => queries::editor::show;
    Action "sql/save" Queries(Write) => queries::forms::save;
    Action "sql/delete" Queries(Write) => queries::forms::delete;
    View "dashboards" Queries(Read) => queries::dashboards::list;
    View "dashboards/{dashboard}" Queries(Read) => queries::dashboards::show;

    // Users, ACLs and quotas.
    View "users" Cluster(Describe) => access::users::show;
    Action "new-user" Cluster(Alter) => access::user_forms::create;
    Action "users/{user}/password" Cluster(Alter) => access::user_forms::password;
    Action "users/{user}/delete" Cluster(Alter) => access::user_forms::delete;
    View "acls" Cluster(Describe) => access::acls::show;
    View "topics/{topic}/acls" Cluster(Describe) => access::acls::of_topic;
    Action "new-acl" Cluster(Alter) => access::acl_forms::create;
    Action "acls/delete" Cluster(Alter) => access::acl_forms::delete;
    View "quotas" Cluster(DescribeConfigs) => access::quotas::show;
    Action "new-quota" Cluster(AlterConfigs) => access::quota_forms::set;
    Action "quotas/delete" Cluster(AlterConfigs) => access::quota_forms::delete;
}
