#!/usr/bin/env bash
# Checks that Ottla compiles for macOS, on any machine. Run it before a release, and when you change what depends on the
# operating system.
#
# Elsewhere than on a Mac it takes micromamba and Python 3, and sets up under target/ what it needs (2.6 GB): Rust with the
# standard library for macOS, and zig for the parts in C. Nothing is linked: that needs Apple's frameworks.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ "$(uname)" = Darwin ]; then
  exec cargo check --locked --all-targets
fi
command -v micromamba >/dev/null || { echo "check-macos.sh: micromamba is not on this machine" >&2; exit 1; }
mkdir -p "${CARGO_TARGET_DIR:-target}"
tools=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)/macos
if [ ! -e "$tools/ready" ]; then
  rm -rf "$tools"
  micromamba create --yes --quiet --prefix "$tools" --channel conda-forge rust rust-std-aarch64-apple-darwin zig
  python3 -m venv "$tools/zigbuild"
  "$tools/zigbuild/bin/pip" install --quiet --no-deps cargo-zigbuild
  # What mimalloc takes from Apple's headers, which nobody may pass on.
  mkdir -p "$tools/headers/CommonCrypto"
  touch "$tools/headers/CommonCrypto/CommonCryptoError.h"
  cat >"$tools/headers/CommonCrypto/CommonRandom.h" <<'HEADER'
#include <stddef.h>
enum { kCCSuccess };
int CCRandomGenerateBytes(void *bytes, size_t count);
HEADER
  touch "$tools/ready"
fi
export PATH=$tools/bin:$tools/zigbuild/bin:$PATH CARGO_TARGET_DIR=$tools/built
export CFLAGS_aarch64_apple_darwin=-I$tools/headers
exec cargo-zigbuild check --locked --target aarch64-apple-darwin --bin ottla
