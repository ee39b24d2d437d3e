# Three nodes that are secured with TLS, SASL and ACLs; docs/installing.md has the steps.
# The host reaches them at localhost:9092, :9093 and :9094, other containers at ottla-1:9092 and so on.
name: ottla-closed

x-node: &node
  image: ${IMAGE:?name the image, as IMAGE=ottla:0.3.0}
  # The owner of the secrets.
  user: ${OWNER:?name the owner of the secrets, as OWNER=1000}
  read_only: true
  restart: unless-stopped
  stop_grace_period: 3m
  healthcheck:
    test: ["CMD", "ottla", "health"]
    interval: 2s

x-listeners: &listeners
  OTTLA_LISTENERS: CLIENT://:9092,CONTROLLER://:9093,HOST://:19092
  OTTLA_LISTENER_SECURITY_PROTOCOL_MAP: CLIENT:SASL_SSL,CONTROLLER:SASL_SSL,HOST:SASL_SSL

x-settings: &settings ./server.properties:/etc/ottla/server.properties:ro
x-secrets: &secrets ${SECRETS:?name the folder with the secrets}:/etc/ottla/secrets:ro

services:
  ottla-1:
    <<: *node
    hostname: ottla-1
    environment:
      <<: *listeners
      OTTLA_NODE_ID: 1
      OTTLA_ADVERTISED_LISTENERS: CLIENT://ottla-1:9092,HOST://localhost:9092
    ports: ["127.0.0.1:9092:19092"]
    volumes: [*settings, *secrets, "ottla-1:/var/lib/ottla"]
  ottla-2:
    <<: *node
    hostname: ottla-2
    environment:
      <<: *listeners
      OTTLA_NODE_ID: 2
      OTTLA_ADVERTISED_LISTENERS: CLIENT://ottla-2:9092,HOST://localhost:9093
    ports: ["127.0.0.1:9093:19092"]
    volumes: [*settings, *secrets, "ottla-2:/var/lib/ottla"]
  ottla-3:
    <<: *node
    hostname: ottla-3
    environment:
      <<: *listeners
      OTTLA_NODE_ID: 3
      OTTLA_ADVERTISED_LISTENERS: CLIENT://ottla-3:9092,HOST://localhost:9094
    ports: ["127.0.0.1:9094:19092"]
    volumes: [*settings, *secrets, "ottla-3:/var/lib/ottla"]

volumes:
  ottla-1:
  ottla-2:
  ottla-3:
