#!/usr/bin/env bash
# Tiered topics on three brokers, read by Java and librdkafka: with a folder, and with SeaweedFS as their S3 server.
# micromamba fetches SeaweedFS into target/. Without it, or without a JDK and Maven, what needs them says so and is skipped.
# OTTLA names a binary to test instead of building one; LIB_TESTS then names the program with the unit tests.
#
#   tests/tiering/run.sh [restore_refusals] [restore_beside_the_living] [restore_twice] [folder] [s3] [restore] [wrong_store] [contract]
set -euo pipefail
cd "$(dirname "$0")/../.."

[ -n "${OTTLA:-}" ] || LIB_TESTS="cargo test --locked --quiet -p ottla-features -p ottla-remote-store --lib"
export LIB_TESTS=${LIB_TESTS:-}
. tests/tiering/prepare.sh
exec "${python[@]}" tests/tiering/cases.py "$@"
