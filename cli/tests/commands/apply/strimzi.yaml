apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: order-events
  labels:
    strimzi.io/cluster: shop
spec:
  topicName: Order_Events
  partitions: 2
  replicas: 1
  config:
    retention.ms: 7200000
---
apiVersion: v1
kind: List
items:
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaUser
    metadata: {name: alice}
    spec:
      authentication: {type: scram-sha-512}
      quotas: {requestPercentage: 55}
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaUser
    metadata: {name: bob}
    spec:
      authentication: {type: tls}
      authorization:
        type: simple
        acls:
          - resource: {type: topic, name: Order, patternType: prefix}
            operations: [DescribeConfigs]
    status: {username: CN=bob}
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaConnect
