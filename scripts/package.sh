#!/usr/bin/env bash
# Makes what people install, into target/packages. `--help` lists the formats; the code is in deploy/packages.
#
#   ./scripts/package.sh deb rpm tar image wheel npm
set -euo pipefail
command -v python3 >/dev/null || { echo "Error: this needs Python 3.14 or later" >&2; exit 1; }
exec python3 -B "$(dirname "$0")/../deploy/packages/main.py" "$@"
