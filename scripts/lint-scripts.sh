#!/usr/bin/env bash
# Runs ruff and shellcheck on the scripts, and mypy on those that are no tests. scripts/not-linted.txt lists the exceptions.
set -euo pipefail
cd "$(dirname "$0")/.."

tools=${CARGO_TARGET_DIR:-target}/lint-venv
if ! cmp --silent scripts/linters.txt "$tools/linters.txt"; then
  python3 -m venv "$tools"
  "$tools/bin/pip" install --quiet --disable-pip-version-check -r scripts/linters.txt
  cp scripts/linters.txt "$tools"
fi

linted() { git ls-files --cached --others --exclude-standard "$@" | { grep -vxFf scripts/not-linted.txt || true; }; }

linted '*.sh' | xargs -r "$tools/bin/shellcheck" --external-sources
linted '*.py' | xargs -r "$tools/bin/ruff" check --quiet --no-cache
# As scripts/bench.sh sets Python's path.
export MYPYPATH=tests/clients:benches/scripts/shared
linted '*.py' ':!tests' | xargs -r -n 1 "$tools/bin/mypy" --strict --follow-imports silent --no-error-summary --cache-dir "$tools/cache"
