#!/usr/bin/env bash
# Passes records through a share group on three brokers, while its workers are killed and frozen at random, and its
# leaders and coordinators are killed. Fails if a record comes again after its acceptance was confirmed, if one is lost,
# or if what a dead worker held does not come again within the lock's time. Needs Go.
#
#   ./scripts/drill-queues.sh [-records 1000000] [-seconds 150] [-seed N]
#   ./scripts/drill-queues.sh -on kafka      the same with Kafka 4.4; needs a JDK (17 or later) and Maven, which fetches it
#
# OTTLA names a binary to test instead of building one.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/bench_setup.sh
. tests/queues/build.sh
build_queues
[[ $* != *kafka* ]] || use_kafka
KAFKA_JARS=${jars:-} exec "$queues" drill "$@"
