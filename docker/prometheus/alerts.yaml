# Alert rules for Prometheus. Each cluster is a job of its own: scrape all its nodes, and nothing else, under one name
# that contains "weir". docs/guides/monitoring.md shows a scrape configuration.
#
# severity critical: clients are refused, or soon will be; wake somebody. severity warning: look at it today.

groups:
  - name: weir
    rules:
      - alert: WeirNodeDown
        expr: up{job=~".*weir.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "The node is down, or Prometheus cannot reach its http.listener. The others serve its partitions if these have more replicas."

      - alert: WeirNoActiveController
        expr: sum by (job) (weir_controller_active) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has no active controller"
          description: "No topic, setting or leader can be changed. Start the controllers that are down: more than half of the voters must reach each other."

      - alert: WeirControllerNotHeard
        expr: weir_controller_reachable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the active controller"
          description: "Look at the network between this node and the controllers. Until it reaches one, its other figures about the cluster are outdated."

      - alert: WeirPartitionsOffline
        expr: max by (job) (weir_partitions_offline) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader"
          description: "They are neither read nor written. Start the brokers that hold their replicas; `weir topic describe` names them."

      - alert: WeirPartitionsUnderMinIsr
        expr: sum by (job) (weir_partitions_under_min_isr) > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} reject writes with acks=all"
          description: "Fewer replicas than min.insync.replicas are in sync. Start the brokers that are down, or find out why they are slow."

      - alert: WeirPartitionsUnderReplicated
        expr: sum by (job) (weir_partitions_under_replicated) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} lack a replica that is in sync"
          description: "One more loss can stop writes. A broker is down, or does not keep up with its leaders."

      - alert: WeirVoterAway
        expr: max by (job) (weir_quorum_voters_away) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} controllers of {{ $labels.job }} do not answer"
          description: "With three voters, one more loss stops all changes of the metadata."

      - alert: WeirLogDirOffline
        expr: weir_log_dir_offline == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has failed or does not answer"
          description: "Other brokers lead its partitions. Replace the disk; docs/guides/recover.md says how."

      - alert: WeirLogDirFull
        expr: weir_log_dir_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is full"
          description: "Writes are rejected for partitions that have no replica in sync on another disk with room. Free or add space, or lower the retention of the largest topics. Writes resume automatically once there is room."

      - alert: WeirMetadataLogDiskFull
        expr: weir_metadata_log_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of the metadata log on {{ $labels.instance }} is full"
          description: "This controller is stalled until there is room."

      - alert: WeirLogDirFillsUp
        expr: weir_log_dir_full_in_seconds < 24 * 3600 and weir_log_dir_full == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is full in {{ $value | humanizeDuration }} at the present rate"
          description: "Add space, or lower the retention of the largest topics; `weir cluster dirs --replicas` shows them."

      - alert: WeirTopicNotCompacted
        expr: weir_topic_cleaning_due > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "For an hour, partitions of topic {{ $labels.topic }} have been waiting for the log cleaner of {{ $labels.instance }}"
          description: "They grow meanwhile. Raise log.cleaner.threads or log.cleaner.io.max.bytes.per.second, unless the log of the broker reports failed passes."

      - alert: WeirCompactionBlocked
        expr: weir_topic_cleaning_blocked > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot compact {{ $value }} partitions of topic {{ $labels.topic }}"
          description: "`weir topic describe` names what blocks it, usually an offline replica: start its broker, or give the partition another replica."

      - alert: WeirConsumerLagGrows
        expr: |
          max by (job, group, topic) (weir_group_lag_seconds{group!~".+[.]redrive"}) > 300
            and max by (job, group, topic) (deriv(weir_group_lag_records[10m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}, and falls further behind"
          description: "Its consumers are down, stuck or too few. If the group is no longer needed, delete it."

      # The age leaves out records that wait for their time. Only share groups have weir_queue_held_records.
      # NAME.redrive is the bookmark of `weir queue redrive`, and has no consumers.
      - alert: WeirQueueOld
        expr: |
          max by (job, group, topic) (weir_group_lag_seconds{group!~".+[.]redrive"}) > 3600
            and max by (job, group, topic) (weir_queue_held_records)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A record of {{ $labels.topic }} has been waiting for group {{ $labels.group }} for {{ $value | humanizeDuration }}"
          description: "Its consumers are down or too few, or one keeps renewing a lock. `weir queue describe` shows the waiting and the held records. Raise this rule's threshold if jobs take longer."

      - alert: WeirDeadLettersWait
        expr: min by (job, group, topic) (min_over_time(weir_queue_dying_records[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} records of {{ $labels.topic }} wait for the dead-letter topic of group {{ $labels.group }}"
          description: "The topic is missing or rejects them. They are not lost meanwhile. `weir health` names the cause."

      - alert: WeirRecordsGivenUp
        expr: max by (job, group, topic) (increase(weir_queue_given_up_records_total[15m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} fails to process records of {{ $labels.topic }}"
          description: "Its consumers reject them, or fail at every delivery. Without a dead-letter topic they are dropped; with one, `weir queue redrive` retries them."

      - alert: WeirQueueMissedRecords
        expr: max by (job, group, topic) (increase(weir_queue_missed_offsets_total[15m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Records of {{ $labels.topic }} were deleted before group {{ $labels.group }} had finished them"
          description: "Retention or a trim has deleted them. Add consumers, or raise the retention with `weir queue create --retention`."

      - alert: WeirQueueUnreadableDueTimes
        expr: max by (job, group, topic) (increase(weir_queue_unreadable_due_times_total[15m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} cannot read the due times of records in {{ $labels.topic }}"
          description: "They are delivered at once. Their producer must write ISO 8601, or seconds or milliseconds since 1970."

      - alert: WeirProduceSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(weir_request_seconds_bucket{api="Produce"}[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One in a hundred writes on {{ $labels.instance }} takes over {{ $value | humanizeDuration }}"
          description: "If weir_request_work_seconds is high too, this broker's disk or processor is slow; if not, its followers are."

      - alert: WeirNetworkThreadsBusy
        expr: avg by (job, instance) (rate(weir_network_thread_busy_seconds_total[5m])) > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The network threads of {{ $labels.instance }} are {{ $value | humanizePercentage }} busy"
          description: "Requests wait for each other. Raise num.network.threads if there are idle cores, or move leaderships to other brokers."

      - alert: WeirClockDiffers
        expr: abs(weir_broker_clock_ahead_seconds) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of broker {{ $labels.broker }} differs by {{ $value | humanizeDuration }} from the active controller's"
          description: "The broker writes wrong timestamps, and deletes records too early or too late. Look at the time service on both machines."

      - alert: WeirBucketFails
        expr: |
          sum by (job, instance) (rate(weir_bucket_errors_total[5m]))
            / sum by (job, instance) (rate(weir_bucket_requests_total[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Most requests of {{ $labels.instance }} to the bucket fail"
          description: "Records stay on disk until they are uploaded, and readers of old records wait. `weir health` and `weir bucket check` name the cause."

      - alert: WeirUploadsFallBehind
        expr: min_over_time(weir_bucket_pending_bytes[15m]) > 1e9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize1024 }}B on {{ $labels.instance }} keep waiting for their upload"
          description: "They exist only on the disks, which fill up. `weir topic describe` shows the partitions, and `weir health` the cause. Leave this rule out if topics delay or disable their uploads on purpose."

      - alert: WeirBackupOld
        expr: min by (job) (weir_backup_age_seconds) > 15 * 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The newest backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old"
          description: "A restore would lack all later writes. `weir health` names the cause. If bucket.upload.interval.ms is above 7 minutes, raise this rule's threshold to twice that."

      - alert: WeirNoBackup
        expr: count by (job) (weir_bucket_cache_bytes) unless count by (job) (weir_backup_age_seconds)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has a bucket, and no backup in it"
          description: "The cluster cannot be restored. `weir health` names the cause, and `weir bucket check` tests the store."

      - alert: WeirSegmentDamaged
        expr: weir_scrub_damaged_segments > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} segments on {{ $labels.instance }} are damaged and cannot be repaired"
          description: "Consumers cannot get past the damage on this broker. `weir health` names the offsets, the reason and the remedy."

      - alert: WeirSegmentMended
        expr: increase(weir_scrub_mended_segments_total[6h]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has fetched damaged records again"
          description: "Nothing was lost, but its disk or memory may be failing. Look for their errors in the kernel's log."

      - alert: WeirObjectDamaged
        expr: weir_scrub_damaged_objects > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} objects in the bucket of {{ $labels.job }} are damaged or missing"
          description: "Restore them from an earlier version or a copy of the bucket. `weir health` names them, with their topics and offsets."

      - alert: WeirRecordsRefused
        expr: rate(weir_validation_refused_records_total[5m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} rejects records that do not fit their schemas"
          description: "Their whole batches are not written. The broker's log names the topic and a reason: fix the producer, or register its schema."

      - alert: WeirRecordsNotChecked
        expr: rate(weir_validation_undecided_batches_total[2m]) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot check records against their schemas"
          description: "Producers retry, and their error has the cause. See in `weir health` whether the topic _schemas has a leader."

      # The metrics of the following rules exist only in serverless mode.

      - alert: WeirScalingProblem
        expr: max by (job) (weir_scaling_problems) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The scaling of {{ $labels.job }} has {{ $value }} problems"
          description: "Brokers may be neither added nor removed. `weir cluster autoscale` names each problem and its remedy."

      - alert: WeirBrokersMissing
        expr: max by (job) (weir_scaling_target_brokers) - max by (job) (weir_scaling_brokers) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} brokers fewer in service than it wants"
          description: "The others carry their load. `weir cluster autoscale` shows the brokers that do not serve: read the log of their process, container or pod."

      - alert: WeirCeilingReached
        expr: |
          avg by (job) (avg_over_time(weir_scaling_broker_load_ratio[5m])) > 0.9
            and max by (job) (weir_scaling_brokers) >= max by (job) (weir_scaling_ceiling_brokers)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} may add no broker, and uses {{ $value | humanizePercentage }} of its capacity"
          description: "More load will slow clients down. Raise serverless.brokers.max; `weir cluster usage` shows the principals that bring the load."

      - alert: WeirBrokerOverloaded
        expr: |
          max by (job, broker) (avg_over_time(weir_scaling_broker_load_ratio[5m])) > 1
            and on (job) max by (job) (weir_scaling_brokers) < max by (job) (weir_scaling_ceiling_brokers)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Broker {{ $labels.broker }} of {{ $labels.job }} stays at {{ $value | humanizePercentage }} of its capacity"
          description: "The cluster may grow, but cannot spread this load. Give the busiest topics more partitions; `weir cluster autoscale` shows any other cause."

      # The quotas of tenants are left out: they are meant to hold one tenant back.
      - alert: WeirLimitHoldsClientsBack
        expr: sum by (job, limit) (rate(weir_limit_throttles_total{limit=~"serverless.limit.*"}[5m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.limit }} keeps throttling or rejecting clients of {{ $labels.job }}"
          description: "`weir cluster usage` names them. Raise the limit with `weir config set brokers`; for a limit of one partition, more partitions help too."

      - alert: WeirDeliveryStopped
        expr: max by (job, delivery) (weir_delivery_state{state="stopped"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The delivery {{ $labels.delivery }} of {{ $labels.job }} has stopped"
          description: "It resumes only after a command. `weir delivery describe {{ $labels.delivery }}` has the cause and the remedy."

      - alert: WeirDeliveryWaits
        expr: max by (job, delivery) (weir_delivery_state{state="waiting"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The delivery {{ $labels.delivery }} of {{ $labels.job }} keeps retrying"
          description: "A service is unavailable or rejects requests. `weir delivery describe {{ $labels.delivery }}` names it. Retention waits for it until a disk is nearly full."

      - alert: WeirDeliveryFallsBehind
        expr: |
          sum by (job, delivery) (min_over_time(weir_delivery_lag[1h]))
            > sum by (job, delivery) (min_over_time(weir_delivery_lag[2h])) + 100000
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The delivery {{ $labels.delivery }} of {{ $labels.job }} falls behind"
          description: "Records come faster than its target accepts them. `weir delivery describe {{ $labels.delivery }}` shows the partitions that lag."

      - alert: WeirDeliveryDeadLetters
        expr: sum by (job, delivery) (increase(weir_delivery_dead_letters_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "The delivery {{ $labels.delivery }} of {{ $labels.job }} writes dead letters"
          description: "`weir delivery describe {{ $labels.delivery }}` names the topic that has them, with their causes. `weir delivery redrive` retries them."

      - alert: WeirDeliveryGap
        expr: sum by (job, delivery) (increase(weir_delivery_gap_offsets_total[1h])) > 0
        labels: { severity: critical }
        annotations:
          summary: "The delivery {{ $labels.delivery }} of {{ $labels.job }} has missed records"
          description: "They were deleted before it read them: by a trim, on a nearly full disk, or after delivery.retention.hold.ms."

      - alert: WeirLinkHasProblems
        expr: max by (job, link) (weir_link_problems) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The link {{ $labels.link }} of {{ $labels.job }} does not copy everything"
          description: "Its source is unreachable, or a topic is blocked. `weir link describe {{ $labels.link }}` has the cause and the remedy."

      - alert: WeirRelayFallsBack
        expr: |
          sum by (job) (rate(weir_relay_direct_bytes_total{reason=~"late|failed"}[10m]))
            > 0.1 * sum by (job) (rate(weir_relay_bytes_total[10m]))
            or max by (job) (weir_relay_fallback) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Relayed topics of {{ $labels.job }} fall back to direct replication"
          description: "The bucket is slow or fails, or a broker lacks a setting. No record is at risk, but traffic between zones costs more. `weir health` has the cause."
