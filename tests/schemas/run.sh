#!/usr/bin/env bash
# Clients of schema registries that are written in JavaScript and Go, against three brokers of `ottla dev`.
# Their libraries are installed under target/. A client that cannot be had is named and skipped; without any, this
# ends with 99. OTTLA names a binary to test instead of building one; arguments name the clients to run: js go
set -euo pipefail
cd "$(dirname "$0")/../.."

wanted=${*:-js go}
if ! command -v node >/dev/null && ! command -v go >/dev/null; then
  echo "skipped: schemas: neither node nor go is on this machine"
  exit 99
fi
. tests/three_brokers.sh
built=$target/schemas
mkdir -p "$built/js"

install_js() {
  if ! cmp -s tests/schemas/js/package.json "$built/js/fetched.json"; then
    cp tests/schemas/js/package.json "$built/js"
    npm install --prefix "$built/js" --silent --no-audit --no-fund --no-package-lock --ignore-scripts || return
    cp tests/schemas/js/package.json "$built/js/fetched.json"
  fi
}
run_js() { NODE_PATH=$built/js/node_modules timeout 60 node tests/schemas/js/registry.js; }

install_go() { GOMODCACHE=$built/go/modules go build -C tests/schemas/go -modcacherw -o "$built/go/registry" .; }
run_go() { timeout 60 "$built/go/registry"; }

ready=()
for client in $wanted; do
  if "install_$client"; then ready+=("$client"); else echo "skipped: schemas: the libraries for $client cannot be had"; fi
done
[ ${#ready[@]} -gt 0 ] || exit 99

start_brokers
for client in "${ready[@]}"; do
  attempt "$client" "run_$client" || failed=98
done
exit "$failed"
