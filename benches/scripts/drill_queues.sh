# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# A share group while its workers, leaders and coordinators are killed.
# Passes records through a share group on three brokers, while its workers are killed and frozen at random, and its
# leaders and coordinators are killed. Fails if a record comes again after its acceptance was confirmed, if one is lost,
# or if what a dead worker held does not come again within the lock's time. Needs Go.
#
#   ./scripts/bench.sh drill_queues [-records 1000000] [-seconds 150] [-seed N]
#   ./scripts/bench.sh drill_queues -on kafka      the same with Kafka 4.4; needs a JDK (25 or later) and Maven, which fetches it
use_queues
[[ $* != *kafka* ]] || use_kafka
KAFKA_JARS=${jars:-} exec "$queues" drill "$@"
