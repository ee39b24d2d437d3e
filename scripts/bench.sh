#!/usr/bin/env bash
# Runs a benchmark or a drill. docs/benchmarks.md has the figures.
#
#   ./scripts/bench.sh                  lists them
#   ./scripts/bench.sh NAME --help      says what one does, needs and takes
#   ./scripts/bench.sh NAME [ARGS]      runs it
#
# All get the profile `release`. For those in benches/scripts, OTTLA may name another binary.
set -euo pipefail
shopt -s nullglob
cd "$(dirname "$0")/.."
files=(benches/*.rs benches/*/main.rs benches/micro/*.rs benches/scripts/*.{sh,py})
shopt -u nullglob

name_of() {
  local path=${1%/main.rs}
  path=${path##*/}
  echo "${path%.*}"
}

# The comment with which a file begins.
about() {
  case $1 in
    *.rs) sed -n '/^\/\/!/!q; s|^//! \{0,1\}||p' "$1" ;;
    *.sh) sed -n '/^# shellcheck/d; /^#/!q; s/^# \{0,1\}//p' "$1" ;;
    *.py) sed -n '/^"""$/q; s/^"""//; p' "$1" ;;
  esac
}

if [[ ${1:---help} == --help ]]; then
  for file in "${files[@]}"; do
    printf '%-18s %s\n' "$(name_of "$file")" "$(about "$file" | tr '\n' ' ' | sed -E 's/\. .*//; s/: ...scripts.bench.*//; s/^(.{90}[^ ]*) .*/\1 .../')"
  done | sort
  exit
fi

name=$1 found=
shift
for file in "${files[@]}"; do
  if [ "$(name_of "$file")" = "$name" ]; then found=$file; fi
done
[ -n "$found" ] || { echo "Error: no benchmark is called '$name'; ./scripts/bench.sh lists them" >&2; exit 2; }
if [ "${1:-}" = --help ]; then about "$found"; exit; fi
[[ $found != *.rs ]] || exec cargo bench --locked --profile release --bench "$name" -- "$@"

if [ -z "${OTTLA:-}" ]; then
  cargo build --locked --quiet --release
  OTTLA=${CARGO_TARGET_DIR:-target}/release/ottla
fi
# shellcheck source=tests/three_brokers.sh
. tests/three_brokers.sh
case $found in
  *.py) PYTHONPATH+=:benches/scripts/shared exec python3 -B "$found" "$@" ;;
  *)
    # shellcheck source=/dev/null
    . "$found"
    ;;
esac
