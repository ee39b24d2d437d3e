#!/usr/bin/env bash
# Builds the last release, as its users run it but without optimisation, and prints where its binary is. It is
# built once, from the repository's history, or from the archive beside this script where the history is short.
#
#   released.sh            the binary
#   released.sh --archive  writes the archive anew
set -euo pipefail
cd "$(dirname "$0")/../.."
release=0.3.0
commit=c4268777
archive=$PWD/tests/upgrade/$release.tar.xz
# What the binary needs.
parts=(Cargo.toml Cargo.lock src ':(exclude,glob)src/**/tests/**' ':(exclude,glob)src/**/*tests.rs')

if [ "${1:-}" = --archive ]; then
  git archive "$commit" "${parts[@]}" | xz -9e > "$archive"
  exit
fi

mkdir -p "${CARGO_TARGET_DIR:-target}"
folder=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)/released-$release
binary=$folder/debug/ottla
if [ ! -x "$binary" ]; then
  source=$folder/source
  rm -rf "$source"
  mkdir -p "$source"
  if git cat-file -e "$commit^{commit}" 2>/dev/null; then
    git archive "$commit" "${parts[@]}" | tar -x -C "$source"
  else
    python3 -c 'import sys, tarfile; tarfile.open(sys.argv[1]).extractall(sys.argv[2])' "$archive" "$source"
  fi
  python3 - "$source" "$release" <<'PYTHON'
import re
import sys
from pathlib import Path

source, release = Path(sys.argv[1]), sys.argv[2]
manifest = (source / "Cargo.toml").read_text()
manifest = re.sub(r'\[\[bench\]\]\n(?:[a-z].*\n)+', "", manifest)
# A newer compiler finds more than that release knew of.
manifest = manifest.replace('unused_must_use = "deny"', 'unused_must_use = "allow"\ndeprecated = "allow"')
(source / "Cargo.toml").write_text(manifest + "\n[workspace]\n")
for file in (source / "Cargo.toml", source / "Cargo.lock"):
    file.write_text(file.read_text().replace(f'version = "{release}-dev"', f'version = "{release}"'))
PYTHON
  # Its libraries are older than today's, so nothing can be shared. In a folder of its own it does not hold up other builds.
  export CARGO_BUILD_BUILD_DIR=${CARGO_BUILD_BUILD_DIR:-$folder}/released-$release
  # A test runs this, with the variables that Cargo sets for tests. With them ring would be built again.
  unset "${!CARGO_PKG_@}" "${!CARGO_MANIFEST_@}"
  (cd "$source" && CARGO_TARGET_DIR=$folder cargo build --locked --quiet --bin ottla) >&2
fi
echo "$binary"
