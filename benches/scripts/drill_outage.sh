# shellcheck shell=bash
# Java and librdkafka clients while all controllers are dead.
# Three controllers and three brokers. Each library has an idempotent producer for each partition of two topics, with two and
# three replicas, a transactional producer, and a group that commits. Prints the errors and the longest pause of each. Fails at
# an error or a long pause, and if a record or a committed offset is lost, duplicated or taken back.
# Needs Linux with user namespaces, iproute2, nftables, a JDK (25 or later) and Maven, which fetches Kafka's client.
#
#   ./scripts/bench.sh drill_outage [--seconds 300] [--max-pause-seconds 3] [--kill] [--cut]
#
# After a third of the outage, --kill kills a broker, and --cut cuts one off from all nodes, but not from clients. It stays away
# until the controllers have fenced it. Only what has a replica there may stop, which includes the coordinators. With both
# options there are four brokers, so that a partition is spared.
. benches/scripts/shared/outages.sh
use_kafka
run_in_namespace quorum_drill "$@"
