# Three zones on one machine: docker/build, then docker compose -f docker/compose.yaml up -d
#
# Every node is broker and controller. Clients on this machine use localhost:19092, :29092 and :39092; those in the
# network use weir-a:9092, weir-b:9092 and weir-c:9092. Any two of the three keep serving reads and writes.
# The console, schemas and records over HTTP are at localhost:9080, :9081 and :9082, and in the network at port 9080 of each node.

x-node: &node
  image: ${WEIR_IMAGE:-weir:latest}
  restart: unless-stopped
  # Leaders move before the process ends.
  stop_grace_period: 30s

x-environment: &environment
  WEIR_CONTROLLER_QUORUM_VOTERS: 1@weir-a:9093,2@weir-b:9093,3@weir-c:9093
  WEIR_CONTROLLER_LISTENER_NAMES: CONTROLLER
  # One listener for the network, one for this machine, one for controllers.
  WEIR_LISTENERS: PLAINTEXT://:9092,HOST://:19092,CONTROLLER://:9093
  WEIR_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  # The console needs no login, so its port is published on loopback alone.
  WEIR_CONSOLE_MODE: read-write

services:
  weir-a:
    <<: *node
    environment:
      <<: *environment
      WEIR_NODE_ID: 1
      WEIR_BROKER_RACK: zone-a
      WEIR_ADVERTISED_LISTENERS: PLAINTEXT://weir-a:9092,HOST://localhost:19092
    ports: ["127.0.0.1:19092:19092", "127.0.0.1:9080:9080", "127.0.0.1:9644:9644"]
    volumes: ["weir-a:/var/lib/weir"]

  weir-b:
    <<: *node
    environment:
      <<: *environment
      WEIR_NODE_ID: 2
      WEIR_BROKER_RACK: zone-b
      WEIR_ADVERTISED_LISTENERS: PLAINTEXT://weir-b:9092,HOST://localhost:29092
    ports: ["127.0.0.1:29092:19092", "127.0.0.1:9081:9080", "127.0.0.1:9645:9644"]
    volumes: ["weir-b:/var/lib/weir"]

  weir-c:
    <<: *node
    environment:
      <<: *environment
      WEIR_NODE_ID: 3
      WEIR_BROKER_RACK: zone-c
      WEIR_ADVERTISED_LISTENERS: PLAINTEXT://weir-c:9092,HOST://localhost:39092
    ports: ["127.0.0.1:39092:19092", "127.0.0.1:9082:9080", "127.0.0.1:9646:9644"]
    volumes: ["weir-c:/var/lib/weir"]

volumes:
  weir-a: {}
  weir-b: {}
  weir-c: {}
