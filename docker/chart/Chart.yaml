apiVersion: v2
name: weir
description: A Kafka-compatible message broker, as a cluster of a fixed size or one that scales by itself
type: application
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">=1.27.0-0"
keywords: [kafka, streaming, serverless]
