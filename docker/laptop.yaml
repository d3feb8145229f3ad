# One node for development: docker/build, then docker compose -p weir -f docker/laptop.yaml up -d
#
# Clients on this machine use localhost:9092, those in the network weir:9092. Schemas and records over HTTP are at port 9080.
# The console is at http://localhost:9080.

services:
  weir:
    image: ${WEIR_IMAGE:-weir:latest}
    # The console needs no login, so its port is published on loopback alone.
    environment: {WEIR_CONSOLE_MODE: read-write}
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9080:9080", "127.0.0.1:9644:9644"]
    volumes: ["weir:/var/lib/weir"]

volumes:
  weir: {}
