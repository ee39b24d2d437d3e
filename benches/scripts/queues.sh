# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# A share group on Ottla and on Kafka 4.4. Three brokers each, one after the other on the same machine:
# 1, 10 and 100 workers of franz-go accept a backlog of records of 100 bytes, in 12 partitions with three replicas.
# Needs Linux, Go, a JDK (25 or later) and Maven, which fetches Kafka.
#
#   ./scripts/bench.sh queues [-records 5000000] [-seconds 12] [-warm-up 90] [-on ottla,kafka] [-workers 1,10,100]
#
# A figure is taken over so many seconds, or until four fifths of the backlog are gone. Kafka's JVMs first work for the
# seconds of the warm-up: while their JIT still takes much of the CPU, it was too short. The logs are in TMPDIR.
use_queues
use_kafka
KAFKA_JARS=$jars exec "$queues" bench "$@"
