#!/usr/bin/env bash
# Installs the packages as people do, and renders the Helm chart.
#
#   tests/packages/run.sh [--quick] [NAME...]
#
# Without --quick it also boots a fresh Debian with systemd (as root), and runs the image and the binary for the other processor.
# PACKAGES names the folder that scripts/package.sh has filled; otherwise the test binary is packed. What lacks something says so.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(uname)" = Linux ] || { echo "skipped: packages: these tests need Linux"; exit 99; }
PATH=$PATH:/usr/sbin:/sbin
. tests/system_packages.sh
needs=(rpmbuild:rpm systemd-analyze:systemd)
[ "${1:-}" = --quick ] ||
  needs+=(debootstrap:debootstrap systemd-nspawn:systemd-container mmdebstrap:mmdebstrap umoci:umoci skopeo:skopeo
    bwrap:bubblewrap qemu-aarch64-static:qemu-user-static)
for need in "${needs[@]}"; do need_package "${need%:*}" "a test of packages" "${need#*:}" || true; done
fetch helm kubernetes-helm || true

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if [ -z "${PACKAGES:-}" ]; then
  . tests/three_brokers.sh
  strip -o "$work/ottla" "$OTTLA"
  formats=(tar wheel npm)
  command -v dpkg-deb >/dev/null && formats+=(deb)
  command -v rpmbuild >/dev/null && formats+=(rpm)
  [ "${1:-}" != --quick ] && command -v mmdebstrap umoci >/dev/null && formats+=(image)
  export PACKAGES=$work/packages
  OTTLA=$work/ottla ./scripts/package.sh --out "$PACKAGES" "${formats[@]}"
fi
PYTHONPATH=tests/clients python3 tests/packages/main.py "$@"
