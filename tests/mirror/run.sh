#!/usr/bin/env bash
# Ottla mirrors running clusters of Apache Kafka 3.9 and 4.4, and their clients move over. cases.py lists the cases.
# The cases `standby-*` fail over from one Ottla to another, and back.
# Needs a JDK (25 or later) and Maven, which fetches Kafka; without them it says so, and ends with 99.
# OTTLA names a binary to test instead of building one. These are for the cases `move-*`:
#   TOPICS     default 50, at least 7
#   MEGABYTES  default 50: what the producers write at full speed
#   REPLICAS   default 3, or 2; the disk needs 2 * REPLICAS * MEGABYTES, and a third more for what is compacted or deleted later
#   SEED       chooses the nodes that are killed; a run prints its own
#
#   tests/mirror/run.sh [PART_OF_A_NAME...]
set -euo pipefail
cd "$(dirname "$0")/../.."

. tests/system_packages.sh
need_java mirror keytool
. tests/three_brokers.sh
PYTHONPATH+=:tests/takeover exec python3 -B tests/mirror/cases.py "$@"
