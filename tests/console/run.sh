#!/usr/bin/env bash
# The web console in headless Chromium, the API and the metrics behind it, and `ottla watch` in tmux, against
# three brokers of `ottla dev`. Sets up a Python environment under target/. chromium and tmux are system packages
# (tests/system_packages.sh): without chromium all this is skipped, without tmux `ottla watch`. OTTLA names a binary
# to test instead of building one; arguments name the programs to run, without their endings.
set -euo pipefail
cd "$(dirname "$0")/../.."

. tests/system_packages.sh
need_package chromium console || exit 99
need_package tmux 'console: ottla watch' || true
. tests/three_brokers.sh

use_python tests/console/requirements.txt confluent_kafka cryptography jsonschema ocsf_json_schema playwright schemathesis prometheus_client
# A provider for single sign-on.
oidc=$target/console-oidc
install_provider() {
  cmp -s tests/console/oidc/package.json "$oidc/fetched.json" && return
  mkdir -p "$oidc" && cp tests/console/oidc/package.json "$oidc" &&
    npm install --prefix "$oidc" --silent --no-audit --no-fund --no-package-lock --ignore-scripts &&
    cp "$oidc/package.json" "$oidc/fetched.json"
}
if command -v npm >/dev/null && install_provider; then export OIDC_PROVIDER=$oidc/node_modules; fi
start_brokers

export DEV_LOG="$work/dev.log" BOOTSTRAP="${BOOTSTRAP%%,*}" WORK="$work"
CONSOLE=$(sed -n 's/^console: *//p' "$work/dev.log")
export CONSOLE
# The last ones leave a broker dead.
programs='tests/console/metrics_under_load.py tests/console/watch_in_a_terminal.py
  tests/console/*_in_a_browser.py tests/console/api_as_described.py'
# The picture for the README is only made when it is asked for.
if [ "${1-}" = picture ]; then programs=tests/console/picture.py; fi
run_programs 600 "$programs" "$@"
exit "$failed"
