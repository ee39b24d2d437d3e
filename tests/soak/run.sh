#!/usr/bin/env bash
# An hour of churn on three nodes, after which nothing may still grow. Draws the curves into target/soak.svg.
# OTTLA names a binary to test instead of building one.
#
#   tests/soak/run.sh [--minutes 60]
set -euo pipefail
cd "$(dirname "$0")/../.."

. tests/three_brokers.sh
use_python tests/clients/requirements.txt confluent_kafka
exec "$venv/bin/python" -B tests/soak/soak.py --curves "$target/soak.svg" "$@"
