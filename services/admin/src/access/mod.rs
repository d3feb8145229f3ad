//! Users, ACLs and quotas as people name them.
//!
//! | file | owns |
//! |---|---|
//! | `users` | names of users; their access keys |
//! | `acls` | the ACLs that resources, operations and hosts stand for |
//! | `overlaps` | the other ACLs that keep a change from taking effect |
//! | `quotas` | the owners and the values of quotas |

pub mod acls;
pub mod overlaps;
pub mod quotas;
pub mod users;
