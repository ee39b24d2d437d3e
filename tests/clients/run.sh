#!/usr/bin/env bash
# Short programs with the clients that people use, against three brokers of `ottla dev`. Those about security
# start nodes of their own.
# `releases` names those in the folder of that name, which run with the oldest and the newest release of each client.
#
# Sets up a Python environment under target/. kcat is a system package (tests/system_packages.sh). A client that cannot
# be had is named and skipped. OTTLA names a binary to test instead of building one; arguments name the programs to
# run, without their endings.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/system_packages.sh
. tests/three_brokers.sh

use_python tests/clients/requirements.txt aiokafka confluent_kafka cryptography fastavro kafka
has_kcat=yes
need_package kcat "clients: the tests with kcat" || has_kcat=

# The life of a log in seconds: whoever makes rounds over logs makes them often.
export OTTLA_LOG_RETENTION_CHECK_INTERVAL_MS=500 OTTLA_LOG_CLEANER_BACKOFF_MS=500
# Share groups in seconds: short locks are allowed, and members hear of their partitions soon.
export OTTLA_GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS=1000
export OTTLA_GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS=500 OTTLA_GROUP_SHARE_HEARTBEAT_INTERVAL_MS=500
start_brokers

export DATA="$work/data"
run_programs 120 'tests/clients/with_*.py' "$@"
# shellcheck source=tests/clients/releases/run.sh
. tests/clients/releases/run.sh
run_releases "$@"
if [[ " ${*:-with_kcat} " == *" with_kcat "* && -n $has_kcat ]]; then
  attempt with_kcat timeout 120 tests/clients/with_kcat.sh || failed=98
fi
if [[ " ${*:-with_franz_go} " == *" with_franz_go "* ]]; then
  if use_queues; then
    attempt with_franz_go timeout 120 "$queues" modes || failed=98
  else
    echo "skipped: the program with franz-go cannot be built"
  fi
fi
exit "$failed"
