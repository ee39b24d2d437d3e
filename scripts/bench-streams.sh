#!/usr/bin/env bash
# Measures a streams group on Ottla and on Kafka 4.4, three brokers each, one after the other on the same machine: the time from
# a killed instance to the first record that another processes, and the longest pause of a task with much state when an instance
# is added. Needs a JDK (17 or later) and Maven, which fetches Kafka.
#
#   ./scripts/bench-streams.sh [-rounds 5] [-records 1000000] [-session-ms 6000] [-heartbeat-ms 1000] [-on ottla,kafka]
#
# The records, of 100 bytes, are the state of four tasks. OTTLA names a binary to measure instead of building one.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/bench_setup.sh
. tests/java/streams.sh
run_streams StreamsBench ottla,kafka '-rounds -records -session-ms -heartbeat-ms' "$@"
