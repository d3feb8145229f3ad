//! The names of the internal topics and groups that Weir has beside Kafka's.

/// The topic to which brokers in serverless mode write their usage.
pub const USAGE_TOPIC: &str = "__weir_usage";
/// The compacted topic with the state of deliveries. Only nodes create and write it.
pub const DELIVERIES_TOPIC: &str = "__weir_deliveries";
/// The compacted topic in which `weir apply` notes the items that each set of files has created.
pub const APPLY_TOPIC: &str = "__weir_apply";
/// The compacted topic with the console's saved queries.
pub const QUERIES_TOPIC: &str = "__weir_queries";
/// The id of a delivery's group is this and the delivery's name. Users may only describe such a group.
pub const DELIVERY_GROUP_PREFIX: &str = "__weir_delivery.";
