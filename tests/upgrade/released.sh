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
target=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)
name=ottla-${release//./-}
binary=$target/debug/$name
if [ ! -x "$binary" ]; then
  source=$target/$name
  rm -rf "$source"
  mkdir -p "$source/tests"
  if git cat-file -e "$commit^{commit}" 2>/dev/null; then
    git archive "$commit" "${parts[@]}" | tar -x -C "$source"
  else
    python3 -c 'import sys, tarfile; tarfile.open(sys.argv[1]).extractall(sys.argv[2])' "$archive" "$source"
  fi
  # Under names of its own, as it shares what is built of the dependencies with today's package. For that it gets
  # today's profile, and an empty test, which has them built with the features that today's tests have.
  python3 - "$source" "$name" "$release" <<'PYTHON'
import re
import sys
from pathlib import Path

source, name, release = Path(sys.argv[1]), *sys.argv[2:]
manifest = (source / "Cargo.toml").read_text()
manifest = re.sub(r'\[\[bench\]\]\n(?:[a-z].*\n)+', "", manifest)
profile = re.compile(r'^\[profile\.dev.*\n(?:(?!\[).*\n)*', re.MULTILINE)
todays = "".join(profile.findall(Path("Cargo.toml").read_text()))
manifest = profile.sub("", manifest) + "\n" + todays
# A newer compiler finds more than that release knew of.
manifest = manifest.replace('unused_must_use = "deny"', 'unused_must_use = "allow"\ndeprecated = "allow"')
manifest = manifest.replace('name = "ottla"', 'name = "ottla-released"', 1)
manifest = re.sub('^version = .*', f'version = "{release}"', manifest, count=1, flags=re.MULTILINE)
manifest = manifest.replace('default-run = "ottla"', "autobenches = false")
manifest = manifest.replace("[lib]", '[lib]\nname = "ottla"')
manifest = manifest.replace('[[bin]]\nname = "ottla"', f'[[bin]]\nname = "{name}"')
(source / "Cargo.toml").write_text(manifest + "\n[workspace]\n")
lock = (source / "Cargo.lock").read_text()
lock = re.sub('name = "ottla"\nversion = .*', f'name = "ottla-released"\nversion = "{release}"', lock)
(source / "Cargo.lock").write_text(lock)
(source / "tests" / "nothing.rs").write_text("#![allow(missing_docs)]\n")
PYTHON
  # A test runs this, with the variables that Cargo sets for tests. With them ring would be built again, and today's package after it.
  unset "${!CARGO_PKG_@}" "${!CARGO_MANIFEST_@}"
  (cd "$source" && CARGO_TARGET_DIR=$target cargo test --quiet --test nothing --no-run) >&2
fi
echo "$binary"
