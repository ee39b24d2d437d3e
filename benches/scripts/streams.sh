# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# A streams group on Ottla and on Kafka 4.4. Three brokers each, one after the other on the same machine: the time from
# a killed instance to the first record that another processes, and the longest pause of a task with much state when an instance
# is added. Needs a JDK (25 or later) and Maven, which fetches Kafka.
#
#   ./scripts/bench.sh streams [-rounds 5] [-records 1000000] [-session-ms 6000] [-heartbeat-ms 1000] [-on ottla,kafka]
#
# The records, of 100 bytes, are the state of four tasks.
. benches/scripts/shared/streams.sh
run_streams StreamsBench ottla,kafka '-rounds -records -session-ms -heartbeat-ms' "$@"
