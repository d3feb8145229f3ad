//! Every metric with its type, name, labels and help text. `docs/reference/metrics.md` is generated from this table.
//!
//! The comment on a metric is its help text, so it must have no double quote or backslash. The comment on a section
//! appears only in the page.

use prometheus_client::metrics::MetricType;

use super::metric::Metric;

macro_rules! metrics {
    ($($(#[doc = $note:literal])* $title:literal {
        $($(#[doc = $help:literal])+ $id:ident = $kind:ident $name:literal $([$($label:ident),+])?;)+
    })+) => {
        $($(pub(super) const $id: Metric<{ <[&str]>::len(&[$($(stringify!($label)),+)?]) }> = Metric {
            name: $name,
            kind: MetricType::$kind,
            labels: [$($(stringify!($label)),+)?],
            help: concat!($($help),+).trim_ascii(),
        };)+)+

        #[cfg(test)]
        pub(super) fn sections() -> Vec<super::reference::Section> {
            vec![$(super::reference::Section { title: $title, note: &[$($note),*], rows: vec![$($id.row()),+] }),+]
        }
    };
}

metrics! {
    /// Every node exports these metrics.
    "Node and metadata quorum" {
        /// Always 1. The label has the version of Weir.
        BUILD_INFO = Gauge "weir_build_info" [version];
        /// CPU time of the process.
        PROCESS_CPU = Counter "process_cpu_seconds_total";
        /// Resident memory of the process.
        PROCESS_RESIDENT_MEMORY = Gauge "process_resident_memory_bytes";
        /// Log lines dropped by the rate limit. One place in the code may log 100 lines at once, then one every 10 s.
        LOG_LINES_LEFT_OUT = Counter "weir_log_lines_left_out_total";
        /// Topics in the cluster.
        TOPICS = Gauge "weir_topics";
        /// 1 if this node is the active controller.
        CONTROLLER_ACTIVE = Gauge "weir_controller_active";
        /// 1 if this node is in contact with the active controller, or is the active controller and has a majority of
        /// the voters. At 0 it cannot change metadata, and its gauges about the cluster are stale.
        CONTROLLER_REACHABLE = Gauge "weir_controller_reachable";
        /// Voters in the metadata quorum.
        QUORUM_VOTERS = Gauge "weir_quorum_voters";
        /// Voters that have not answered the active controller for 3 s. 0 on every other node.
        QUORUM_VOTERS_AWAY = Gauge "weir_quorum_voters_away";
        /// How far a broker's clock is ahead of the active controller's. Only on the active controller.
        BROKER_CLOCK_AHEAD = Gauge "weir_broker_clock_ahead_seconds" [broker];
        /// 1 while metadata changes wait for free space on the disk of the metadata log.
        METADATA_LOG_DISK_FULL = Gauge "weir_metadata_log_disk_full";
        /// Committed metadata changes that this node has not applied yet.
        METADATA_LAG_ENTRIES = Gauge "weir_metadata_lag_entries";
    }

    /// Every node exports these metrics.
    "Requests" {
        /// Requests received.
        REQUESTS = Counter "weir_requests_total" [api];
        /// Time from the arrival of a request until its response is ready. For Fetch, it includes the wait for records.
        REQUEST_TIME = Histogram "weir_request_seconds" [api];
        /// Time that this node worked on a request, without waits for replicas, records or a flush.
        REQUEST_WORK_TIME = Histogram "weir_request_work_seconds" [api];
        /// Requests that could not be decoded.
        REQUESTS_REFUSED = Counter "weir_requests_refused_total";
    }

    /// Every node exports these metrics.
    "Security" {
        /// Logins with SASL or a certificate.
        LOGINS = Counter "weir_logins_total";
        /// SASL logins that were rejected.
        LOGIN_FAILURES = Counter "weir_login_failures_total";
        /// Operations that the authoriser denied.
        DENIALS = Counter "weir_denials_total";
        /// ACLs in the cluster.
        ACLS = Gauge "weir_acls";
        /// Events that were dropped instead of being written to the audit log.
        AUDIT_EVENTS_DROPPED = Counter "weir_audit_events_dropped_total";
        /// Unix time at which the first certificate of the `keystore` or `truststore` expires. CA certificates that had
        /// already expired when the store was loaded count only if no other is left.
        TLS_CERTIFICATE_EXPIRY = Gauge "weir_tls_certificate_expiry_timestamp_seconds" [listener, store];
        /// 1 while older certificates stay in use, because the new ones cannot be loaded or nodes would reject them.
        TLS_RELOAD_FAILED = Gauge "weir_tls_reload_failed" [listener];
    }

    "Network" {
        /// Bytes received.
        NETWORK_RECEIVED = Counter "weir_network_received_bytes_total";
        /// Bytes sent.
        NETWORK_SENT = Counter "weir_network_sent_bytes_total";
        /// Open connections.
        CONNECTIONS = Gauge "weir_connections" [listener];
        /// TLS handshakes that failed.
        TLS_HANDSHAKE_FAILURES = Counter "weir_tls_handshake_failures_total" [listener];
        /// Time that a network thread was busy. These threads also handle the requests.
        NETWORK_THREAD_BUSY = Counter "weir_network_thread_busy_seconds_total" [thread];
        /// Incremental fetch sessions.
        FETCH_SESSIONS = Gauge "weir_fetch_sessions";
        /// Sessions of share group members. The limit is `group.share.max.share.sessions`.
        SHARE_SESSIONS = Gauge "weir_share_sessions";
        /// Partitions watched by waiting requests and by connections that fetch.
        PURGATORY_WATCHED = Gauge "weir_purgatory_watched";
    }

    "Partitions and replication" {
        /// Registered brokers that are fenced, and so out of service.
        BROKERS_FENCED = Gauge "weir_brokers_fenced";
        /// Partitions in the cluster that have no leader in service.
        PARTITIONS_OFFLINE = Gauge "weir_partitions_offline";
        /// Partitions with a replica on this broker.
        PARTITIONS = Gauge "weir_partitions";
        /// Partitions that this broker leads.
        PARTITIONS_LED = Gauge "weir_partitions_led";
        /// Partitions led by this broker that have replicas out of sync.
        PARTITIONS_UNDER_REPLICATED = Gauge "weir_partitions_under_replicated";
        /// Partitions led by this broker that have too few in-sync replicas for `acks=all`, or that are cut off from
        /// their followers and the controller.
        PARTITIONS_UNDER_MIN_ISR = Gauge "weir_partitions_under_min_isr";
        /// Partitions led by this broker that the loss of one zone (`broker.rack`) would leave with no replica, or with
        /// too few for `acks=all`. 0 in a cluster with one zone.
        PARTITIONS_AT_ZONE_RISK = Gauge "weir_partitions_at_zone_risk";
        /// Partitions led by this broker that are being reassigned.
        PARTITIONS_REASSIGNING = Gauge "weir_partitions_reassigning";
        /// Times that the ISR of a partition led by this broker lost a replica.
        ISR_SHRINKS = Counter "weir_isr_shrinks_total";
        /// Times that the ISR of a partition led by this broker gained a replica.
        ISR_EXPANDS = Counter "weir_isr_expands_total";
        /// ISR changes that the controller rejected.
        ISR_REFUSALS = Counter "weir_isr_refusals_total";
        /// Bytes of records fetched from leaders.
        REPLICA_FETCHED = Counter "weir_replica_fetched_bytes_total";
        /// Fetch requests sent to leaders.
        REPLICA_FETCHES = Counter "weir_replica_fetches_total";
        /// Fetch requests to leaders that failed as a whole.
        REPLICA_FETCH_FAILURES = Counter "weir_replica_fetch_failures_total";
        /// Truncations of logs that had diverged from the leader's log.
        REPLICA_TRUNCATIONS = Counter "weir_replica_truncations_total";
        /// Bytes of throttled replicas sent to followers.
        REPLICA_THROTTLED_SENT = Counter "weir_replica_throttled_sent_bytes_total";
        /// Bytes of throttled replicas fetched from leaders.
        REPLICA_THROTTLED_FETCHED = Counter "weir_replica_throttled_fetched_bytes_total";
    }

    "Disks and compaction" {
        /// Size of all logs in the log directory.
        LOG_SIZE = Gauge "weir_log_size_bytes" [dir];
        /// 1 if the log directory has failed or does not respond.
        LOG_DIR_OFFLINE = Gauge "weir_log_dir_offline" [dir];
        /// 1 while writes are rejected for lack of free space.
        LOG_DIR_FULL = Gauge "weir_log_dir_full" [dir];
        /// Time until writes are rejected for lack of free space, at the current rate. 86400 means a day or more.
        LOG_DIR_FULL_IN = Gauge "weir_log_dir_full_in_seconds" [dir];
        /// Bytes that can still be written to the disk of the log directory. Absent while the disk does not respond.
        LOG_DIR_FREE = Gauge "weir_log_dir_free_bytes" [dir];
        /// Compacted partitions of which a part cannot be cleaned.
        LOG_UNCLEANABLE_PARTITIONS = Gauge "weir_log_uncleanable_partitions" [dir];
        /// Segments that the log cleaner could not read. They stay unchanged.
        LOG_UNREADABLE_SEGMENTS = Gauge "weir_log_unreadable_segments";
        /// Passes of the log cleaner over a log.
        CLEANER_PASSES = Counter "weir_log_cleaner_passes_total";
        /// Passes of the log cleaner that failed.
        CLEANER_FAILURES = Counter "weir_log_cleaner_failures_total";
        /// Bytes that the log cleaner read.
        CLEANER_READ = Counter "weir_log_cleaner_read_bytes_total";
        /// Bytes that the log cleaner wrote.
        CLEANER_WRITTEN = Counter "weir_log_cleaner_written_bytes_total";
        /// Bytes that the log cleaner removed.
        CLEANER_SAVED = Counter "weir_log_cleaner_saved_bytes_total";
        /// Records that the log cleaner removed.
        CLEANER_REMOVED_RECORDS = Counter "weir_log_cleaner_removed_records_total";
        /// Highest dirty ratio of any compacted log: the share of its bytes written since its last pass.
        CLEANER_HIGHEST_DIRTY_RATIO = Gauge "weir_log_cleaner_highest_dirty_ratio";
        /// Time since the log cleaner should have looked for work. It grows while all cleaner threads are busy.
        CLEANER_OVERDUE = Gauge "weir_log_cleaner_overdue_seconds";
        /// Bytes of logs that the scrub read in its search for corruption.
        SCRUB_DISK_READ = Counter "weir_scrub_disk_read_bytes_total";
        /// Completed rounds of the scrub over all logs.
        SCRUB_DISK_ROUNDS = Counter "weir_scrub_disk_rounds_total";
        /// Corrupted segments that were repaired by fetching their batches again.
        SCRUB_MENDED_SEGMENTS = Counter "weir_scrub_mended_segments_total";
        /// Corrupted segments that are not repaired yet.
        SCRUB_DAMAGED_SEGMENTS = Gauge "weir_scrub_damaged_segments";
    }

    "Coordinators" {
        /// Unfinished transactions that this broker coordinates. They block `read_committed` consumers, and
        /// `weir transaction list` shows them.
        TRANSACTIONS_UNFINISHED = Gauge "weir_transactions_unfinished";
        /// Age of the oldest unfinished transaction that this broker coordinates.
        TRANSACTION_OLDEST_AGE = Gauge "weir_transaction_oldest_age_seconds";
        /// Unreadable records of `__transaction_state` that were skipped when it was loaded.
        TRANSACTION_RECORDS_SET_ASIDE = Counter "weir_transaction_records_set_aside_total";
        /// Unreadable records of `__consumer_offsets` that were skipped when it was loaded. The log has each offset.
        GROUP_RECORDS_SET_ASIDE = Counter "weir_group_records_set_aside_total";
    }

    /// These metrics need the [level of detail](#level-of-detail) `topic` or `group`.
    "Topics" {
        /// Records written to the partitions that this broker leads.
        TOPIC_PRODUCED_RECORDS = Counter "weir_topic_produced_records_total" [topic];
        /// Size on disk of the records written to the partitions that this broker leads.
        TOPIC_PRODUCED_BYTES = Counter "weir_topic_produced_bytes_total" [topic];
        /// Records sent to consumers. It is an estimate while a consumer has more to read than one fetch returns.
        TOPIC_CONSUMED_RECORDS = Counter "weir_topic_consumed_records_total" [topic];
        /// Bytes of records sent to consumers.
        TOPIC_CONSUMED_BYTES = Counter "weir_topic_consumed_bytes_total" [topic];
        /// Size of the cleaned part of a compacted topic's logs on this broker.
        TOPIC_CLEAN = Gauge "weir_topic_clean_bytes" [topic];
        /// Bytes written to a compacted topic's logs on this broker since they were last cleaned.
        TOPIC_DIRTY = Gauge "weir_topic_dirty_bytes" [topic];
        /// Bytes that the last pass of the log cleaner removed, summed over the topic's logs.
        TOPIC_CLEANING_SAVED = Gauge "weir_topic_cleaning_saved_bytes" [topic];
        /// Logs that wait for a cleaner thread.
        TOPIC_CLEANING_DUE = Gauge "weir_topic_cleaning_due" [topic];
        /// Logs that cannot be cleaned until an operator acts.
        TOPIC_CLEANING_BLOCKED = Gauge "weir_topic_cleaning_blocked" [topic];
        /// Unix time at which the last pass over any of the topic's logs ended. Absent before the first pass.
        TOPIC_CLEANED_TIMESTAMP = Gauge "weir_topic_cleaned_timestamp_seconds" [topic];
        /// Topics (`topic`), compacted topics (`cleaned`) or pairs of group and topic (`group`) that exceed the limit
        /// of a scrape and are omitted.
        LABEL_SETS_LEFT_OUT = Gauge "weir_label_sets_left_out" [detail];
    }

    /// These metrics need the [level of detail](#level-of-detail) `group`. The coordinator of a group exports them.
    /// [Consumer lag](#consumer-lag) and [Queues](#queues) say how they are computed.
    "Groups" {
        /// Lag of the group in records. For a share group, its unfinished records.
        GROUP_LAG_RECORDS = Gauge "weir_group_lag_records" [group, topic];
        /// Age of the oldest record that counts as lag and is not delayed.
        GROUP_LAG_SECONDS = Gauge "weir_group_lag_seconds" [group, topic];
        /// Records that members of the share group have acquired.
        QUEUE_HELD_RECORDS = Gauge "weir_queue_held_records" [group, topic];
        /// Records that wait for their delivery time, for a backoff, or for an earlier record with the same key.
        QUEUE_DELAYED_RECORDS = Gauge "weir_queue_delayed_records" [group, topic];
        /// Records that were given up and are not in the dead-letter topic yet.
        QUEUE_DYING_RECORDS = Gauge "weir_queue_dying_records" [group, topic];
        /// Records that were rejected or reached the delivery limit. The count is stored with the group, and returns to
        /// 0 when its offsets are reset.
        QUEUE_GIVEN_UP_RECORDS = Counter "weir_queue_given_up_records_total" [group, topic];
        /// Offsets that retention or a trim deleted before the share group had finished them. Stored like the count above.
        QUEUE_MISSED_OFFSETS = Counter "weir_queue_missed_offsets_total" [group, topic];
        /// Records that were not delayed, because their not-before header held no time. Stored like the count above.
        QUEUE_UNREADABLE_DUE_TIMES = Counter "weir_queue_unreadable_due_times_total" [group, topic];
    }

    /// An account tracks the usage of the clients that share a [quota](../guides/quotas.md).
    "Quotas" {
        /// Times that a quota throttled a client or rejected a connection.
        QUOTA_THROTTLES = Counter "weir_quota_throttles_total" [quota];
        /// Time for which a quota throttled clients.
        QUOTA_THROTTLE_TIME = Counter "weir_quota_throttle_seconds_total" [quota];
        /// Throttle time of the 100 accounts that were throttled longest. `client` is a client id or an address.
        QUOTA_ACCOUNT_THROTTLE_TIME = Counter "weir_quota_account_throttle_seconds_total" [quota, user, client];
        /// Quota accounts that this broker tracks.
        QUOTA_ACCOUNTS = Gauge "weir_quota_accounts";
        /// Times that a client got a shared account, because there were too many accounts.
        QUOTA_OVERFLOWS = Counter "weir_quota_overflows_total";
    }

    /// These metrics exist once the cluster has had a topic with `replication.path=bucket`. The sender counts the bytes.
    /// The hop is `follower`, from the leader, or `producer`, from the broker in the producer's zone to the leader.
    "Relay" {
        /// Bytes of records offered to another zone through the bucket. If a follower fails to download them, they count again when they are sent directly.
        RELAY_BYTES = Counter "weir_relay_bytes_total" [hop];
        /// Bytes of records sent directly instead. The reason is `small`, `behind`, `late`, `failed`, or `forwarded` if they reached the leader directly.
        RELAY_DIRECT_BYTES = Counter "weir_relay_direct_bytes_total" [hop, reason];
        /// The relay's share of the requests to the bucket. The kind is `put` or `get`.
        RELAY_REQUESTS = Counter "weir_relay_requests_total" [kind];
        /// Requests of the relay that failed or timed out.
        RELAY_ERRORS = Counter "weir_relay_errors_total" [kind];
        /// 1 while this broker sends all records directly: it has no zone or no bucket, or the bucket has failed or is not this cluster's.
        RELAY_FALLBACK = Gauge "weir_relay_fallback";
        /// Size of the batches that wait for the bucket before their leaders append them.
        RELAY_QUEUED = Gauge "weir_relay_queued_bytes";
    }

    /// These metrics exist only with `bucket.url`. Those named `weir_topic_*` need the
    /// [level of detail](#level-of-detail) `topic` or `group`, and cover the 1,000 topics with the most to upload.
    "Bucket and backups" {
        /// Requests to the bucket. The kind is `put`, `get`, `list` or `delete`.
        BUCKET_REQUESTS = Counter "weir_bucket_requests_total" [kind];
        /// Requests to the bucket that failed.
        BUCKET_ERRORS = Counter "weir_bucket_errors_total" [kind];
        /// Bytes written to the bucket.
        BUCKET_WRITTEN = Counter "weir_bucket_written_bytes_total";
        /// Bytes read from the bucket.
        BUCKET_READ = Counter "weir_bucket_read_bytes_total";
        /// Size of the cache for reads from the bucket.
        BUCKET_CACHE = Gauge "weir_bucket_cache_bytes";
        /// Replicas that started after the records in the bucket instead of copying them.
        BUCKET_REPLICA_STARTS = Counter "weir_bucket_replica_starts_total";
        /// Bytes of records copied into new objects, to free space or to merge small parts.
        BUCKET_REWRITTEN = Counter "weir_bucket_rewritten_bytes_total";
        /// Size of the records in the bucket, for the partitions that this broker leads.
        BUCKET_SIZE = Gauge "weir_bucket_size_bytes";
        /// Size of the records that wait for upload, in the partitions that this broker leads.
        BUCKET_PENDING_BYTES = Gauge "weir_bucket_pending_bytes";
        /// Records that wait for upload, in the partitions that this broker leads.
        BUCKET_PENDING_RECORDS = Gauge "weir_bucket_pending_records";
        /// Size of the topic's records in the bucket, for the partitions that this broker leads.
        TOPIC_BUCKET_SIZE = Gauge "weir_topic_bucket_size_bytes" [topic];
        /// Size of the topic's records that wait for upload, in the partitions that this broker leads.
        TOPIC_BUCKET_PENDING_BYTES = Gauge "weir_topic_bucket_pending_bytes" [topic];
        /// Records of the topic that wait for upload, in the partitions that this broker leads.
        TOPIC_BUCKET_PENDING_RECORDS = Gauge "weir_topic_bucket_pending_records" [topic];
        /// Size of all objects with records of tiered topics and of backups, at the last sweep. Only on the broker that sweeps the bucket.
        BUCKET_STORED = Gauge "weir_bucket_stored_bytes";
        /// Size of the unexpired records of tiered topics and of the newest backup, at the last sweep. Only on the broker that sweeps.
        BUCKET_LIVE = Gauge "weir_bucket_live_bytes";
        /// Size of the objects that only retained backups need, at the last sweep. Only on the broker that sweeps.
        BUCKET_KEPT = Gauge "weir_bucket_kept_bytes";
        /// Size of the backups' metadata at the last sweep. Only on the broker that sweeps.
        BUCKET_BACKUP = Gauge "weir_bucket_backup_bytes";
        /// Unix time before which the newest complete backup has every write. Absent without a backup.
        BACKUP_TIMESTAMP = Gauge "weir_backup_timestamp_seconds";
        /// Age of the newest complete backup. Absent without a backup.
        BACKUP_AGE = Gauge "weir_backup_age_seconds";
        /// Bytes of objects that the scrub read in its search for corruption.
        SCRUB_BUCKET_READ = Counter "weir_scrub_bucket_read_bytes_total";
        /// Completed rounds of the scrub over the bucket.
        SCRUB_BUCKET_ROUNDS = Counter "weir_scrub_bucket_rounds_total";
        /// Objects that this broker has found corrupted or missing.
        SCRUB_DAMAGED_OBJECTS = Gauge "weir_scrub_damaged_objects";
    }

    /// Only on brokers with `broker.rack`. [Zone costs](../guides/zone-costs.md) says which bytes count.
    "Zones" {
        /// Bytes of batches to and from other zones. The cause is `replication`, `producers`, `consumers` or `services`.
        CROSS_ZONE = Counter "weir_cross_zone_bytes_total" [cause];
        /// Bytes of batches to and from clients and brokers whose zone is unknown.
        UNKNOWN_ZONE = Counter "weir_unknown_zone_bytes_total" [cause];
    }

    "Schema validation" {
        /// Invalid records that were rejected.
        VALIDATION_REFUSED_RECORDS = Counter "weir_validation_refused_records_total";
        /// Invalid records that the mode `count` accepted.
        VALIDATION_COUNTED_RECORDS = Counter "weir_validation_counted_records_total";
        /// Records that the mode `count` did not check, because it fell behind or could not read `_schemas`.
        VALIDATION_UNCHECKED_RECORDS = Counter "weir_validation_unchecked_records_total";
        /// Batches that could not be checked. Their producer must retry.
        VALIDATION_UNDECIDED_BATCHES = Counter "weir_validation_undecided_batches_total";
        /// Invalid records, for the 1,000 latest pairs of topic and outcome (`refused` or `written`). The fault is `id`
        /// or `payload`. Absent with `metrics.detail=broker`.
        TOPIC_INVALID_RECORDS = Counter "weir_topic_invalid_records_total" [topic, outcome, fault];
    }

    /// Each broker reports its own share of a [delivery](../guides/deliveries.md), so sum over the brokers.
    "Deliveries" {
        /// Records delivered.
        DELIVERY_RECORDS = Counter "weir_delivery_records_total" [delivery, topic];
        /// Bytes of the records delivered.
        DELIVERY_BYTES = Counter "weir_delivery_bytes_total" [delivery, topic];
        /// Records that became dead letters.
        DELIVERY_DEAD_LETTERS = Counter "weir_delivery_dead_letters_total" [delivery, topic];
        /// Offsets that were deleted before they were delivered.
        DELIVERY_GAP_OFFSETS = Counter "weir_delivery_gap_offsets_total" [delivery, topic];
        /// Attempts that failed.
        DELIVERY_ERRORS = Counter "weir_delivery_errors_total" [delivery, topic];
        /// Offsets in this broker's partitions that are not delivered yet.
        DELIVERY_LAG = Gauge "weir_delivery_lag" [delivery, topic];
        /// Time since a position last advanced on this broker. It also grows while the topic is idle.
        DELIVERY_LAST_COMMIT_AGE = Gauge "weir_delivery_last_commit_age_seconds" [delivery, topic];
        /// 1 for the current state on this broker: `running`, `waiting`, `paused` or `stopped`.
        DELIVERY_STATE = Gauge "weir_delivery_state" [delivery, topic, state];
    }

    /// Only the active broker with the lowest id exports the gauges of [links](links.md).
    "Links" {
        /// Bytes that this broker has copied.
        LINK_BYTES = Counter "weir_link_bytes_total" [link];
        /// Offsets that are not copied yet.
        LINK_LAG = Gauge "weir_link_lag" [link, topic];
        /// 1 for the current state: `copying`, `paused`, `unreachable`, `troubled` or `promoted`.
        LINK_STATE = Gauge "weir_link_state" [link, state];
        /// Problems that `weir link describe` lists.
        LINK_PROBLEMS = Gauge "weir_link_problems" [link];
        /// Partitions whose copy has stopped until an operator acts.
        LINK_STOPPED_PARTITIONS = Gauge "weir_link_stopped_partitions" [link];
        /// Time since the source cluster last responded. Absent until it has responded to this broker.
        LINK_LAST_CONTACT_AGE = Gauge "weir_link_last_contact_age_seconds" [link];
    }

    /// Only the active controller of a [serverless cluster](../guides/serverless.md) exports these metrics.
    "Serverless scaling" {
        /// Brokers that the cluster should have.
        SCALING_TARGET_BROKERS = Gauge "weir_scaling_target_brokers";
        /// Brokers in service.
        SCALING_BROKERS = Gauge "weir_scaling_brokers";
        /// Maximum number of brokers.
        SCALING_CEILING_BROKERS = Gauge "weir_scaling_ceiling_brokers";
        /// Problems that `weir cluster autoscale` lists, such as a failing provisioner.
        SCALING_PROBLEMS = Gauge "weir_scaling_problems";
        /// Load of a broker, as a share of its capacity.
        SCALING_BROKER_LOAD = Gauge "weir_scaling_broker_load_ratio" [broker];
    }

    /// These metrics exist only in serverless mode. Those with the label `topic` need the
    /// [level of detail](#level-of-detail) `topic` or `group`, and cover the 5,000 largest topics or pairs.
    "Serverless limits and usage" {
        /// Value of a limit. The label has the name of its setting.
        LIMIT = Gauge "weir_limit" [limit];
        /// Use of a limit on this broker in the last second. A limit per partition shows the busiest partition. The
        /// limit on the number of partitions shows the whole cluster.
        LIMIT_USE = Gauge "weir_limit_use" [limit];
        /// Times that a limit or a tenant's quota throttled or rejected a client.
        LIMIT_THROTTLES = Counter "weir_limit_throttles_total" [limit];
        /// Time for which a limit on bytes or requests throttled clients.
        LIMIT_THROTTLE_TIME = Counter "weir_limit_throttle_seconds_total" [limit];
        /// Throttle time of the 100 pairs of limit and principal that were throttled longest.
        LIMIT_PRINCIPAL_THROTTLE_TIME = Counter "weir_limit_principal_throttle_seconds_total" [limit, principal];
        /// Bytes of batches that a principal wrote to a topic.
        USAGE_IN = Counter "weir_usage_in_bytes_total" [principal, topic];
        /// Bytes of batches that a principal read from a topic.
        USAGE_OUT = Counter "weir_usage_out_bytes_total" [principal, topic];
        /// Size of the topic's logs that this broker leads.
        USAGE_STORED = Gauge "weir_usage_stored_bytes" [topic];
        /// Time for which this broker led the topic's partitions, summed over the partitions.
        USAGE_PARTITION_TIME = Counter "weir_usage_partition_seconds_total" [topic];
        /// Time since the last usage interval ended. It exceeds `serverless.usage.interval.ms` while `__weir_usage`
        /// accepts no records.
        USAGE_INTERVAL_AGE = Gauge "weir_usage_interval_age_seconds";
    }

    /// The [metrics that clients push](#metrics-of-clients) appear beside these, as `weir_client_*`.
    "Client telemetry" {
        /// Metrics pushes from clients.
        TELEMETRY_PUSHES = Counter "weir_telemetry_pushes_total";
        /// Metrics pushes that were rejected with an error.
        TELEMETRY_REFUSED_PUSHES = Counter "weir_telemetry_refused_pushes_total";
        /// Pushed series that exceeded a limit and were dropped, counted at each push.
        TELEMETRY_DROPPED_SERIES = Counter "weir_telemetry_dropped_series_total";
        /// 1 for each client whose metrics are exported. Its attributes, such as its group, are further labels.
        TELEMETRY_CLIENT_INFO =
            Gauge "weir_telemetry_client_info" [client_id, client_instance_id, software_name, software_version, user];
    }
}
