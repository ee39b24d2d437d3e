# Three Ottla brokers that are their own metadata quorum.
#
#   docker compose up --build        (or docker-compose, 1.29 and later)
#
# The console is at http://localhost:8080, :8081 and :8082: any of them shows the whole cluster.
# From the host the brokers are at localhost:9092, :9093 and :9094; among each other, and for clients in
# other containers, at ottla-1:19092 and so on. Tools inside the containers find them there by
# OTTLA_BOOTSTRAP_SERVER: docker compose exec ottla-1 ottla topics --describe
# Where no image registry is reached: ./scripts/docker-base-images.sh first.

# Each service has a tag of its own: Docker can refuse builds that write one tag at the same time. They share all layers.
x-broker: &broker
  build:
    context: .
    args:
      BUILD_IMAGE: ${OTTLA_BUILD_IMAGE:-rust:1.100-slim-bookworm}
      RUN_IMAGE: ${OTTLA_RUN_IMAGE:-debian:bookworm-slim}
      PROFILE: release # soon there; without this the image is built as for publishing
  restart: "no"
  stop_grace_period: 30s
  healthcheck:
    test: ["CMD", "ottla", "health"]
    interval: 2s
    timeout: 5s
    retries: 30
    start_period: 10s

services:
  ottla-1:
    <<: *broker
    image: ottla:local
    hostname: ottla-1
    environment:
      OTTLA_NODE_ID: "1"
      OTTLA_BOOTSTRAP_SERVER: "ottla-1:19092,ottla-2:19092,ottla-3:19092"
      OTTLA_ADVERTISED_LISTENERS: "INTERNAL://ottla-1:19092,EXTERNAL://localhost:9092"
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8080:8080"]
    volumes: ["ottla-1:/var/lib/ottla"]
  ottla-2:
    <<: *broker
    image: ottla:local-2
    hostname: ottla-2
    environment:
      OTTLA_NODE_ID: "2"
      OTTLA_BOOTSTRAP_SERVER: "ottla-1:19092,ottla-2:19092,ottla-3:19092"
      OTTLA_ADVERTISED_LISTENERS: "INTERNAL://ottla-2:19092,EXTERNAL://localhost:9093"
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:8081:8080"]
    volumes: ["ottla-2:/var/lib/ottla"]
  ottla-3:
    <<: *broker
    image: ottla:local-3
    hostname: ottla-3
    environment:
      OTTLA_NODE_ID: "3"
      OTTLA_BOOTSTRAP_SERVER: "ottla-1:19092,ottla-2:19092,ottla-3:19092"
      OTTLA_ADVERTISED_LISTENERS: "INTERNAL://ottla-3:19092,EXTERNAL://localhost:9094"
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:8082:8080"]
    volumes: ["ottla-3:/var/lib/ottla"]

volumes:
  ottla-1:
  ottla-2:
  ottla-3:
