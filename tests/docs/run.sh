#!/usr/bin/env bash
# Follows the steps of docs/security.md, operations.md, troubleshooting.md and metrics.md with real nodes. Commands and settings
# are taken from the pages, and a page fails if it has one that nothing follows.
#
# Needs openssl. The alerts are tried with Prometheus' promtool, if that is on the PATH. OTTLA names a binary to test instead
# of building one; arguments name the programs to run, without their endings: follow_security, for example.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/three_brokers.sh

use_python tests/docs/requirements.txt confluent_kafka
work=$(mktemp -d)
trap 'tail -n 100 "$work"/*.failed 2>/dev/null || true; rm -rf "$work"' EXIT
run_programs 300 'tests/docs/follow_*.py' "$@"
exit "$failed"
