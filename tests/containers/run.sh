#!/usr/bin/env bash
# The image in the place of Kafka's: people's environments, the start of each Testcontainers module, health checks and tools.
# Needs no engine: the containers are folders (folder_engine.py). Where user namespaces or Debian's packages cannot be had,
# it says so, and ends with 99. OTTLA names a binary to test instead of building one; arguments name the tests to run.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/containers/sandbox.sh
in_sandbox python3 tests/containers/main.py "$@"
