#!/usr/bin/env bash
# Runs every check and test of the project, and sets up what they need.
#
# Needs: a Rust toolchain, a C compiler, make and Python 3. What else a part needs (kcat, the Python
# clients, a browser, a JDK, a Docker engine) is set up where that can be done without asking; a part whose needs
# cannot be met says so in one line and counts as skipped.
#
# A test that fails runs twice more, by itself (scripts/steady.py). If it passes both times the run goes on, and shows
# the test in the end as unsteady: mend such a test before anything else.
#
#   ./scripts/test.sh            everything
#   ./scripts/test.sh NAME...    only these parts: format lint scripts unit cluster console kafka clients java schemas deny compose
set -uo pipefail
cd "$(dirname "$0")/.."

export CARGO_TERM_COLOR=${CARGO_TERM_COLOR:-never}
# After the quick ones, those that take longest come first.
known=(format lint scripts unit cluster console kafka clients java schemas deny compose)
parts=("$@")
[ ${#parts[@]} -gt 0 ] || parts=("${known[@]}")

say() { printf '\n== %s\n' "$*"; }
skip() { printf 'skipped: %s\n' "$*"; return 99; }

format() { cargo fmt --check; }

lint() { cargo clippy --locked --all-targets --quiet -- -D warnings; }

# What the scripts do when a test fails.
scripts() {
  command -v python3 >/dev/null || { skip 'scripts: no python3 on this machine'; return; }
  ./tests/steady_test.py
}

# Runs tests; those that fail, twice more.
steady() {
  if command -v python3 >/dev/null; then ./scripts/steady.py "$@"; else "$@"; fi
}

# Everything that `cargo test` knows but the tests that start real processes. The simulation would run four
# times as fast with a little optimisation, and cost more than that to build.
unit() {
  local targets=(--lib) test
  for test in tests/*.rs tests/*/main.rs; do
    [ -e "$test" ] || continue
    test=${test%/main.rs}; test=$(basename "${test%.rs}")
    [ "$test" = cluster ] || targets+=(--test "$test")
  done
  # Many tests wait more than they work.
  steady cargo test --locked "${targets[@]}" --quiet -- --test-threads=8
}

# Real broker processes, with the checks of a debug build. Clusters under load run one at a time; those that wait more
# than they work, beside each other.
cluster() {
  local failed=0 quiet=(bit_rot:: compaction:: configs:: console_groups:: console_tools:: data_path:: first_start::
    old_data:: open_files:: schemas:: start_errors:: topics:: unsafe_recovery::)
  steady cargo test --locked --test cluster -- --test-threads=3 "${quiet[@]}" || failed=1
  steady cargo test --locked --test cluster -- --test-threads=1 "${quiet[@]/#/--skip=}" || failed=1
  return $failed
}

clients() {
  command -v python3 >/dev/null || { skip 'clients: no python3 on this machine'; return; }
  steady ./tests/clients/run.sh
}

# The schema registry's clients for JavaScript and Go; the others are among the parts beside this one.
schemas() { steady ./tests/schemas/run.sh; }

console() {
  command -v python3 >/dev/null || { skip 'console: no python3 on this machine'; return; }
  steady ./tests/console/run.sh
}

# A few of Kafka's own tests for each room; scripts/kafka-suite.sh runs all.
kafka() { ./scripts/kafka-suite.sh --quick; }

java() { steady ./tests/java/run.sh; }

# Finds a program, or fetches it from conda-forge where micromamba can.
fetch() {
  local built=${CARGO_TARGET_DIR:-$PWD/target}/$1
  PATH=$PATH:$built/bin
  if ! command -v "$1" >/dev/null && command -v micromamba >/dev/null; then
    timeout 300 micromamba create --yes --quiet --prefix "$built" --channel conda-forge "$1" >/dev/null 2>&1
  fi
  command -v "$1" >/dev/null
}

compose() {
  if ! docker info >/dev/null 2>&1; then
    ./tests/compose/build_stages.py || return
    if fetch docker-compose; then
      [[ $(docker-compose config) == *'PROFILE: release'* ]] || { echo 'docker-compose.yml cannot be read, or builds slowly'; return 1; }
      echo "docker-compose.yml can be read"
    fi
    skip 'compose: no Docker engine answers on this machine'
    return
  fi
  steady ./tests/compose/run.sh
}

deny() {
  fetch cargo-deny || { skip 'deny: cargo-deny is not installed (cargo install cargo-deny)'; return; }
  cargo deny check licenses bans sources || return
  if cargo deny fetch db 2>/dev/null; then
    cargo deny check advisories
  else
    echo "not checked: advisories, whose database cannot be reached"
  fi
}

for part in "${parts[@]}"; do
  [[ " ${known[*]} " == *" $part "* ]] || { echo "test.sh: no part is called '$part'; there are: ${known[*]}" >&2; exit 2; }
done

# Puts into `used` the processor time, in seconds, of all that this shell has run and waited for.
measure() {
  local file="$results/times.$BASHPID"
  times >"$file" # A pipe or $(...) would be a shell of its own, which has run nothing.
  used=$(awk -F '[ms ]+' 'NR == 2 { printf "%d", $1 * 60 + $2 + $3 * 60 + $4 }' "$file")
}

# Runs parts one after another. Their results go into the folder $results.
run_parts() {
  local part started status used before took
  for part in "$@"; do
    say "$part"
    started=$SECONDS
    measure
    before=$used
    "$part" 2>&1 | tee "$results/$part.log"
    status=${PIPESTATUS[0]}
    measure
    took="$((SECONDS - started)) s, of which the processor worked $((used - before)) s"
    case $status in
      0) echo "$part: ok, $took" ;;
      99) ;;
      *) echo "$part: FAILED (exit $status), $took" ;;
    esac
    echo "$status" >"$results/$part"
  done
}

first=() rest=()
for part in "${known[@]}"; do
  [[ " ${parts[*]} " == *" $part "* ]] || continue
  case $part in
    format | lint | scripts) first+=("$part") ;;
    *) rest+=("$part") ;;
  esac
done
results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT

# Runs the parts that nobody else has begun. The unit tests keep every core busy; what runs after them waits often
# enough that one more part can run beside it.
take_parts() {
  local part
  for part in "${rest[@]}"; do
    mkdir "$results/$part.begun" 2>/dev/null || continue
    run_parts "$part"
    [ "$part" != unit ] || take_parts_in_two after-unit
  done
}

# The output of the parts beside the others is printed in the end.
take_parts_in_two() {
  take_parts >"$results/beside.$1" 2>&1 &
  (take_parts) # A shell of its own, in whose processor time the parts beside it do not count.
  wait
}

run_parts "${first[@]}"
take_parts_in_two from-the-start
cat "$results"/beside.*

passed=0 skipped=0 failures=()
for part in "${parts[@]}"; do
  case $(cat "$results/$part") in
    0) passed=$((passed + 1)) ;;
    99) skipped=$((skipped + 1)) ;;
    *) failures+=("$part") ;;
  esac
done
# Each unsteady test has a line, and below it, indented, what it said when it failed.
unsteady=$(cat "$results"/*.log | awk '/^UNSTEADY / { shown = 1; print; next } !/^    / { shown = 0 } shown')
if [ -n "$unsteady" ]; then
  say "unsteady: these failed, and passed when they ran again; mend them first"
  echo "$unsteady"
fi
# Who sees only the end of all this sees what failed.
for part in "${failures[@]}"; do
  say "the end of $part, which failed"
  tail -n 50 "$results/$part.log"
done
summary="parts in $SECONDS s"
[ -z "$unsteady" ] || summary+="; $(grep -c '^UNSTEADY ' <<<"$unsteady") unsteady"
say "$summary${failures[*]:+; failed: ${failures[*]}}"
echo "$passed passed, ${#failures[@]} failed, $skipped skipped"
[ ${#failures[@]} -eq 0 ]
