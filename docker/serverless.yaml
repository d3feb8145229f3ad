# Serverless mode with a container for each broker. After docker/build:
#
#   DOCKER_GID=$(stat -c %g /var/run/docker.sock) docker compose -f docker/serverless.yaml up -d
#
# Clients in the network `weir` use weir:9092. Those on this machine cannot reach added brokers: see docs/reference/provisioners.md.
# Schemas and records over HTTP are at http://weir:9080 in that network. WEIR_CONSOLE_MODE switches the console on there.
# Added containers are not part of this project: `down` leaves them and their data, and after `up` they serve again.

services:
  weir:
    image: ${WEIR_IMAGE:-weir:latest}
    command: serve --mode serverless --provisioner docker
    # Added containers remember this name.
    hostname: weir
    restart: unless-stopped
    stop_grace_period: 30s
    # A start as root would drop the group.
    user: "1000:0"
    group_add: ["${DOCKER_GID:?set it to the group of the engine's socket}"]
    environment:
      WEIR_SERVERLESS_DOCKER_IMAGE: ${WEIR_IMAGE:-weir:latest}
      WEIR_SERVERLESS_DOCKER_NETWORK: weir
    volumes: ["weir:/var/lib/weir", "${DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock"]

networks:
  default:
    name: weir

volumes:
  weir: {}
