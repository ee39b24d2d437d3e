#!/usr/bin/env bash
# Apache Kafka 3.3, 3.9 and 4.4 fill clusters; Ottla takes their disks over, and gives them back. cases.py has the cases.
# Needs a JDK (25 or later), a C compiler and Maven, which fetches Kafka; without them it says so, and ends with 99.
# OTTLA names a binary to test instead of building one. KILLS is the number of steps at which each command is killed, or `all`.
#
#   tests/takeover/run.sh [PART_OF_A_NAME...]
set -euo pipefail
cd "$(dirname "$0")/../.."

. tests/system_packages.sh
need_java takeover cc
. tests/three_brokers.sh
exec python3 -B tests/takeover/cases.py "$@"
