settings:
  min.insync.replicas: 1
topics:
  - name: "010"
    partitions: 1
    replicationFactor: 1
  - name: dlq.jobs
    partitions: 1
    replicationFactor: 1
    settings:
      errors.deadletterqueue.group.enable: true
  - name: orders
    partitions: 2
    replicationFactor: 1
    settings:
      cleanup.policy: "compact,delete"
      retention.ms: 604800000
groups:
  - name: "bücher: #1"
    settings:
      consumer.session.timeout.ms: 50000
users:
  - name: alice
    password: {env: PASSWORD_ALICE}
    mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]
acls:
  - principal: "User:*"
    cluster: true
    host: "127.0.0.2"
    deny: [alter]
  - principal: User:alice
    topic: "no"
    prefix: true
    allow: [read, describe-configs]
quotas:
  - user: alice
    clientId: "*"
    limits:
      producer_byte_rate: 1048576
      request_percentage: 12.5
queues:
  - name: jobs
    topics: ["010", orders]
    settings:
      errors.deadletterqueue.copy.record.enable: true
      errors.deadletterqueue.topic.name: dlq.jobs
      share.auto.offset.reset: earliest
      share.isolation.level: read_committed
