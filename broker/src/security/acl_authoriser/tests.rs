//! Kafka's rules, one by one, and the index and the cache against a search through all ACLs.

use proptest::prelude::*;
use proptest::sample::select;
use uuid::Uuid;
use weir_controller::image::MetadataImage;
use weir_controller::record::{AccessControlEntryRecord, RemoveAccessControlEntryRecord};

use super::Operation::{All, AlterConfigs, Describe, DescribeConfigs, Read, Write};
use super::PatternType::{Literal, Prefixed};
use super::Permission::{Allow, Deny};
use super::*;
use crate::security::decisions::Decisions;

fn acl(permission: Permission, operation: Operation, pattern_type: PatternType, name: &str) -> Acl {
    let (resource_type, principal, host) = (ResourceType::Topic, "User:alice".into(), WILDCARD.into());
    Acl { resource_type, pattern_type, name: name.into(), principal, host, operation, permission }
}

/// A cluster with one connection of `alice`.
#[derive(Default)]
struct World {
    authoriser: AclAuthoriser,
    image: MetadataImage,
    decisions: Decisions,
}

impl World {
    fn with(acls: impl IntoIterator<Item = Acl>) -> Self {
        let mut world = Self::default();
        acls.into_iter().for_each(|acl| world.toggle(acl));
        world
    }

    /// Adds the ACL, or removes it if it exists.
    fn toggle(&mut self, acl: Acl) {
        let record = match self.image.acls().iter().find(|stored| stored.acl == acl) {
            Some(stored) => RemoveAccessControlEntryRecord { id: stored.id }.into(),
            None => AccessControlEntryRecord { id: Uuid::new_v4(), acl }.into(),
        };
        self.image.apply(&record).unwrap();
    }

    fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        let (principal, host) = (&Principal::user("alice"), "::ffff:10.0.0.7".parse().unwrap());
        let asker = Asker { principal, host, decisions: Some(&self.decisions) };
        self.authoriser.allows(Some(self.image.acls()), asker, operation, resource)
    }
}

const ORDERS: Resource<'_> = Resource::Topic("orders");

#[test]
fn a_denial_beats_every_permission_but_not_a_super_user() {
    let mut world = World::with([acl(Allow, Read, Literal, "orders"), acl(Deny, All, Prefixed, "o")]);
    assert!(!world.allows(Read, ORDERS));
    world.authoriser.super_users.insert("User:alice".into());
    assert!(world.allows(Write, ORDERS));
}

#[test]
fn a_permission_implies_describing_and_a_denial_does_not() {
    let allowed = [acl(Allow, Write, Literal, "*"), acl(Allow, AlterConfigs, Literal, "*")];
    let world = World::with(allowed.into_iter().chain([acl(Deny, Write, Literal, "orders")]));
    let outcomes = [Describe, DescribeConfigs, Write, Read].map(|operation| world.allows(operation, ORDERS));
    assert_eq!(outcomes, [true, true, false, false]);
    assert!(!world.allows(Describe, Resource::Group("orders")));
}

#[test]
fn the_acl_of_another_user_closes_a_resource_that_was_open_to_everyone() {
    let mut world = World::default();
    world.authoriser.allows_without_acl = true;
    assert!(world.allows(Read, ORDERS));
    world.toggle(Acl { principal: "User:bob".into(), ..acl(Allow, Write, Prefixed, "ord") });
    assert!(!world.allows(Read, ORDERS) && world.allows(Read, Resource::Topic("or")));
}

#[test]
fn an_acl_holds_for_its_host_alone() {
    let from = |host: &str| World::with([Acl { host: host.into(), ..acl(Allow, Read, Literal, "orders") }]);
    assert!(from("10.0.0.7").allows(Read, ORDERS));
    assert!(!from("10.0.0.70").allows(Read, ORDERS) && !from("localhost").allows(Read, ORDERS));
}

#[test]
fn a_range_allows_and_denies_the_addresses_in_it() {
    let from = |permission, host: &str| Acl { host: host.into(), ..acl(permission, Write, Literal, "orders") };
    for (range, has_client) in [("10.0.0.0/29", true), ("10.0.0.8/29", false), ("::/0", false), ("10/8", false)] {
        for resource in [ORDERS, Resource::AnyTopic] {
            assert_eq!(World::with([from(Allow, range)]).allows(Write, resource), has_client, "{range}");
            let denying = World::with([from(Allow, "10.0.0.7"), from(Deny, range)]);
            assert_eq!(denying.allows(Write, resource), !has_client, "{range}");
        }
    }
}

#[test]
fn two_normal_forms_of_a_name_are_two_names() {
    let world = World::with([Acl { resource_type: ResourceType::Group, ..acl(Allow, Read, Literal, "caf\u{e9}") }]);
    assert!(world.allows(Read, Resource::Group("caf\u{e9}")) && !world.allows(Read, Resource::Group("cafe\u{301}")));
}

#[test]
fn only_super_users_act_before_the_metadata_is_read() {
    let authoriser = AclAuthoriser { super_users: ["User:node".to_owned()].into(), allows_without_acl: true };
    let allows = |name| {
        let asker = Asker { principal: &Principal::user(name), host: [127, 0, 0, 1].into(), decisions: None };
        authoriser.allows(None, asker, Operation::ClusterAction, Resource::Cluster)
    };
    assert!(allows("node") && !allows("alice"));
}

#[test]
fn some_topic_may_be_written_unless_a_denial_covers_all_that_is_allowed() {
    let may = |(allowed, allowed_name), (denied, denied_name)| {
        let acls = [acl(Allow, Write, allowed, allowed_name), acl(Deny, Write, denied, denied_name)];
        World::with(acls).allows(Write, Resource::AnyTopic)
    };
    assert!(may((Prefixed, "ab"), (Literal, "ab")) && may((Prefixed, "ab"), (Prefixed, "abc")));
    assert!(may((Literal, "*"), (Prefixed, "h")));
    assert!(!may((Literal, "ab"), (Literal, "ab")) && !may((Prefixed, "ab"), (Prefixed, "a")));
    assert!(!may((Prefixed, "ab"), (Literal, "*")) && !may((Literal, "*"), (Literal, "*")));
}

fn any_acl() -> impl Strategy<Value = Acl> {
    let who = select(&["User:alice", "User:alic", "User:*"][..]);
    let what = (select(Permission::VALUES), select(&[All, Read, Write][..]));
    (what, select(PatternType::VALUES), "[aéè*]{1,3}", who).prop_map(|((permission, operation), pattern, name, who)| {
        Acl { principal: who.into(), ..acl(permission, operation, pattern, &name) }
    })
}

proptest! {
    #[test]
    fn the_index_and_the_cache_decide_as_a_search_through_all_acls(
        changes in prop::collection::vec(any_acl(), 1..24),
        names in prop::collection::vec("[aéè*]{0,4}", 6),
    ) {
        let mut world = World::default();
        // Each ACL is added, and later removed.
        for change in changes.iter().chain(&changes) {
            world.toggle(change.clone());
            for name in &names {
                let acls = world.image.acls().iter().map(|stored| &stored.acl);
                let concerned = acls.filter(|acl| acl.covers(name) && &*acl.principal != "User:alic" && acl.operation != Write);
                let permissions: HashSet<_> = concerned.map(|acl| acl.permission).collect();
                prop_assert_eq!(world.allows(Read, Resource::Topic(name)), permissions == [Allow].into());
            }
        }
        prop_assert_eq!(world.image, MetadataImage::default());
    }
}
