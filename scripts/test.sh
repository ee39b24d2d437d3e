#!/usr/bin/env bash
# Runs the checks and tests of the project, in three sizes.
#
# Needs: a Rust toolchain, a C compiler, make and Python 3.14. The clients' libraries and some tools are fetched into target/.
# System packages (kcat, chromium, tmux, bubblewrap and what goes into the image) are installed only with
# INSTALL_SYSTEM_PACKAGES=1, which .ci/run sets; a JDK, Maven, Go, Node.js and a Docker engine never are. What lacks something
# says so in one line, and is skipped.
#
# A test that fails runs twice more, by itself (scripts/steady.py). If it passes both times the run goes on, and shows
# the test in the end as flaky: fix such a test before anything else.
#
#   ./scripts/test.sh changed    the crates that a change touches (scripts/changed.sh)
#   ./scripts/test.sh            what CI runs: format lint scripts unit exports console kafka java packages cluster clients
#                                tiering schemas deny containers compose
#   ./scripts/test.sh long       what takes hours: seeds planted soak drills takeover mirror docs kubernetes installs modules
#                                kafka_suite
#   ./scripts/test.sh NAME...    only these parts
set -uo pipefail
cd "$(dirname "$0")/.."
. tests/system_packages.sh

export CARGO_TERM_COLOR=${CARGO_TERM_COLOR:-never}
# The quick parts run first, then two lanes beside each other, which take about equally long on two cores.
quick=(format lint scripts)
left_lane=(unit exports console kafka java packages)
right_lane=(cluster clients tiering schemas deny containers compose)
long=(seeds planted soak drills takeover mirror docs kubernetes installs modules kafka_suite)
known=("${quick[@]}" "${left_lane[@]}" "${right_lane[@]}" "${long[@]}")
case ${1:-} in
  changed) shift; exec ./scripts/changed.sh "$@" ;;
  long) parts=("${long[@]}" "${@:2}") ;;
  '') parts=("${quick[@]}" "${left_lane[@]}" "${right_lane[@]}") ;;
  *) parts=("$@") ;;
esac

say() { printf '\n== %s\n' "$*"; }
skip() { printf 'skipped: %s\n' "$*"; return 99; }

format() { cargo fmt --all --check; }

lint() { cargo clippy --locked --all-targets --quiet -- -D warnings; }

# The scripts' linters, what the scripts do when a test fails, and the manual's links.
scripts() {
  command -v python3 >/dev/null || { skip 'scripts: no python3 on this machine'; return; }
  ./scripts/lint-scripts.sh && ./tests/steady_test.py && ./tests/sim_script_test.py && ./tests/docs/check_pages.py
}

# Runs tests; those that fail, twice more.
steady() {
  if command -v python3 >/dev/null; then ./scripts/steady.py "$@"; else "$@"; fi
}

# Everything that `cargo test` knows but the tests that start real processes. The simulation would run four
# times as fast with a little optimisation, and cost more than that to build. So each kind gets one seed here, and the
# longest kinds none: the part `seeds` runs them all.
unit() {
  local longest=(round_trips_to_kafka_lose_nothing no_live_broker_is_fenced slow_disks_cost_no_election)
  # Many tests wait more than they work.
  OTTLA_SIM_SEEDS=1 steady cargo test --locked --lib --test protocol --test sim --test tidy --quiet -- --test-threads=8 "${longest[@]/#/--skip=}"
}

# What `ottla::` exported in the last release.
exports() {
  command -v python3 >/dev/null || { skip 'exports: no python3 on this machine'; return; }
  ./tests/upgrade/exports.py
}

# Real broker processes, with the checks of a debug build. Clusters under load run one at a time; those that wait more
# than they work, beside each other.
cluster() {
  local failed=0 quiet=(bit_rot:: compaction:: configs:: console_groups:: console_tools:: data_path:: dlq:: first_start::
    mirror:: missing_coordinator:: old_data:: open_files:: schemas:: share_tools:: start_errors:: topics:: unsafe_recovery::)
  # Now, beside the other lane's build. Later it would slow down the tests of that lane, while this one waits.
  ./tests/upgrade/released.sh >/dev/null || return
  steady cargo test --locked --test cluster -- --test-threads=3 "${quiet[@]}" || failed=1
  steady cargo test --locked --test cluster -- --test-threads=1 "${quiet[@]/#/--skip=}" || failed=1
  return $failed
}

clients() {
  command -v python3 >/dev/null || { skip 'clients: no python3 on this machine'; return; }
  steady ./tests/clients/run.sh
}

# Tiered topics, with a folder and with an S3 server.
tiering() {
  command -v python3 >/dev/null || { skip 'tiering: no python3 on this machine'; return; }
  steady ./tests/tiering/run.sh
}

# The schema registry's clients for JavaScript and Go; the others are among the parts beside this one.
schemas() { steady ./tests/schemas/run.sh; }

console() {
  command -v python3 >/dev/null || { skip 'console: no python3 on this machine'; return; }
  steady ./tests/console/run.sh
}

# A few of Kafka's own tests for each subject; scripts/kafka-suite.sh runs all.
kafka() { ./scripts/kafka-suite.sh --quick; }

java() { steady ./tests/java/run.sh; }

# The image in the place of Kafka's, without an engine.
containers() {
  command -v python3 >/dev/null || { skip 'containers: no python3 on this machine'; return; }
  steady ./tests/containers/run.sh
}

# Packages of the test binary, and what the Helm chart refuses. tests/packages/run.sh and tests/kubernetes/run.sh can do more.
packages() {
  command -v python3 >/dev/null || { skip 'packages: no python3 on this machine'; return; }
  steady ./tests/packages/run.sh --quick
}

compose() {
  [ "$(grep '^ *image: ' docker-compose.yml | sort -u | wc -l)" -eq 3 ] || { echo 'docker-compose.yml: each service needs a tag of its own'; return 1; }
  # With Windows' line ends the image's scripts would not start.
  grep -qx '\* text=auto eol=lf' .gitattributes || { echo '.gitattributes: every checkout needs LF line ends'; return 1; }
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

# The fixed seeds of every kind, and then seeds that nobody has chosen.
seeds() { cargo test --locked --profile sim -p ottla-sim && ./scripts/sim.sh --minutes "${SIM_MINUTES:-120}"; }

# Those programs of bench.sh that pass or fail.
drills() {
  need_java drills go
  need_package ip drills iproute2 && need_package nft drills nftables || return 99
  local failed=0 drill
  for drill in drill_outage 'drill_outage --kill --cut' drill_firewall drill_queues http_queues drill_streams kafka_tools http_memory; do
    say "$drill"
    # shellcheck disable=SC2086 # a name and its options
    ./scripts/bench.sh $drill || { echo "$drill: FAILED"; failed=1; }
  done
  return $failed
}

planted() { ./scripts/planted.sh; }
soak() { ./tests/soak/run.sh; }
takeover() { ./tests/takeover/run.sh; }
mirror() { ./tests/mirror/run.sh; }
docs() { steady ./tests/docs/run.sh; }
kubernetes() { ./tests/kubernetes/run.sh; }
installs() { ./tests/packages/run.sh; }
modules() { ./tests/containers/real_modules.sh; }
kafka_suite() { ./scripts/kafka-suite.sh; }

for part in "${parts[@]}"; do
  [[ " ${known[*]} " == *" $part "* ]] || { echo "test.sh: no part is called '$part'; there are: ${known[*]}" >&2; exit 2; }
done

results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT

# Prints those of these parts that are to run.
chosen() {
  local part
  for part in "$@"; do [[ " ${parts[*]} " != *" $part "* ]] || echo "$part"; done
}

# Runs the chosen ones of these parts, one after another. Their results go into the folder $results.
run_lane() {
  local part status took TIMEFORMAT='%0R %U %S'
  for part in $(chosen "$@"); do
    say "$part"
    # In a shell of its own, so that the other lane's processor time does not count.
    (time "$part" 2>&1 | tee "$results/$part.log"; exit "${PIPESTATUS[0]}") 2>"$results/$part.time"
    status=$?
    took=$(awk '{ printf "%d s, of which the processor worked %d s", $1, $2 + $3 }' "$results/$part.time")
    case $status in
      0) echo "$part: ok, $took" ;;
      99) ;;
      *) echo "$part: FAILED (exit $status), $took" ;;
    esac
    echo "$status" >"$results/$part"
  done
}

run_lane "${quick[@]}"
if [ -z "$(chosen "${left_lane[@]}")" ]; then
  run_lane "${right_lane[@]}"
else
  # The right lane's output is printed in the end.
  run_lane "${right_lane[@]}" >"$results/right_lane" 2>&1 &
  run_lane "${left_lane[@]}"
  wait
  cat "$results/right_lane"
fi
run_lane "${long[@]}"

passed=0 skipped=0 failures=()
for part in "${parts[@]}"; do
  case $(cat "$results/$part") in
    0) passed=$((passed + 1)) ;;
    99) skipped=$((skipped + 1)) ;;
    *) failures+=("$part") ;;
  esac
done
# Each flaky test has a line, and below it, indented, what it said when it failed.
flaky=$(cat "$results"/*.log | awk '/^FLAKY / { shown = 1; print; next } !/^    / { shown = 0 } shown')
if [ -n "$flaky" ]; then
  say "flaky: these failed, and passed when they ran again; fix them first"
  echo "$flaky"
fi
# Who sees only the end of all this sees what failed.
for part in "${failures[@]}"; do
  say "the end of $part, which failed"
  tail -n 50 "$results/$part.log"
done
[ ${#failures[@]} -eq 0 ] || grep '^FLAKY ' <<<"$flaky"
summary="parts in $SECONDS s"
[ -z "$flaky" ] || summary+="; $(grep -c '^FLAKY ' <<<"$flaky") flaky"
say "$summary${failures[*]:+; failed: ${failures[*]}}"
echo "$passed passed, ${#failures[@]} failed, $skipped skipped"
[ ${#failures[@]} -eq 0 ]
