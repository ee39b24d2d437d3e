#!/usr/bin/env bash
# Runs whole clusters in simulation, one history per seed, and lists the seeds that fail.
#
#   ./scripts/sim.sh --minutes N [--from SEED]  the swarm, on all cores, from a random seed on: each draws its features and
#                                               faults. Ends with the failures by kind, and from 50 seeds on with the coverage
#   ./scripts/sim.sh --swarm N [--from SEED]    N seeds of the swarm
#   ./scripts/sim.sh --seeds N [--from SEED]    N seeds, from SEED (default 1) on
#   ./scripts/sim.sh --scenarios N [--from SEED]  N runs whose faults come in an order that does harm
#   ./scripts/sim.sh --steady N [--from SEED]   N runs of half a minute in which nobody dies: nobody may be fenced
#   ./scripts/sim.sh --slow N [--from SEED]     N runs on slow disks: no election, no fencing, no commit that waits for them
#   ./scripts/sim.sh --kafka N [--from SEED]    N runs that go to Kafka and back twice, with crashes on the way;
#                                               with --every-step, copies of a node crash at every call to the disk
#   ./scripts/sim.sh --mirror N [--from SEED]   N runs that mirror another cluster and promote, with faults on both sides
#   ./scripts/sim.sh --queues N [--from SEED]   N runs of a share group whose workers stall and die, beside the usual faults;
#                                               most have delays, back-off or an order of keys
#   ./scripts/sim.sh --tiering N [--from SEED]  N runs on tiered topics whose object store fails too, beside the usual faults;
#                                               every fourth has unclean elections instead
#   ./scripts/sim.sh --streams N [--from SEED]  N runs of a streams group whose instances come, go, die and freeze, beside the
#                                               usual faults
#   ./scripts/sim.sh --compaction N [--from SEED]  N runs on a compacted topic, whose replicas move, rot and go back in time
#   ./scripts/sim.sh --outages N [--from SEED]  N runs in which brokers have no controller for long; most with unclean elections
#   ./scripts/sim.sh --disasters N [--from SEED]  N restores of a lost cluster, and N failovers with a failback; nodes crash.
#                                               With --every-step, 40 or 120 seeds are one run, with a crash at each step in turn
#   ./scripts/sim.sh [--test NAME] --seed SEED  one seed again, by default one of --seeds; its timeline goes to sim-SEED.txt
#
# With --twice each seed is played again, and has to give the same timeline.
#
# A seed fixes openraft's choices only with `--cfg tokio_unstable`, which .cargo/config.toml sets: RUSTFLAGS in the
# environment would take its place.
#
# A failure prints the seed, the command that plays it again, and the end of its timeline.
set -euo pipefail
cd "$(dirname "$0")/.."

usage() { sed -n '2,31s/^# \{0,1\}//p' "$0" >&2; exit 2; }

number() {
  case "${2:-}" in
    ''|*[!0-9]*) echo "sim.sh: $1 wants a number, not '${2:-}'" >&2; exit 2 ;;
  esac
  if [[ $2 =~ ^0+$ && $1 != --from && $1 != --seed ]]; then
    echo "sim.sh: $1 wants at least 1" >&2; exit 2
  fi
}

test=acknowledged_records_survive
while [ $# -gt 0 ]; do
  case "$1" in
    --seeds) number "$@"; export OTTLA_SIM_SEEDS=$2; shift 2 ;;
    --minutes)
      number "$@"
      export OTTLA_SIM_MINUTES=$2 OTTLA_SIM_FROM=${OTTLA_SIM_FROM:-$((RANDOM * 32768 + RANDOM))}
      test=swarm_keeps; shift 2 ;;
    --swarm) number "$@"; export OTTLA_SIM_SEEDS=$2; test=swarm_keeps; shift 2 ;;
    --test) [ $# -ge 2 ] || usage; test=$2; shift 2 ;;
    --scenarios) number "$@"; export OTTLA_SIM_SEEDS=$2; test=scenarios_break; shift 2 ;;
    --steady) number "$@"; export OTTLA_SIM_SEEDS=$2; test=no_live_broker; shift 2 ;;
    --slow) number "$@"; export OTTLA_SIM_SEEDS=$2; test=slow_disks_cost; shift 2 ;;
    --kafka) number "$@"; export OTTLA_SIM_SEEDS=$2; test=round_trips_to_kafka; shift 2 ;;
    --mirror) number "$@"; export OTTLA_SIM_SEEDS=$2; test=mirrored_topics_keep; shift 2 ;;
    --queues) number "$@"; export OTTLA_SIM_SEEDS=$2; test=queues_settle; shift 2 ;;
    --tiering) number "$@"; export OTTLA_SIM_SEEDS=$2; test=tiered_topics_keep; shift 2 ;;
    --streams) number "$@"; export OTTLA_SIM_SEEDS=$2; test=streams_tasks_have; shift 2 ;;
    --compaction) number "$@"; export OTTLA_SIM_SEEDS=$2; test=compacted_topics_keep; shift 2 ;;
    --outages) number "$@"; export OTTLA_SIM_SEEDS=$2; test=brokers_serve_without; shift 2 ;;
    --disasters) number "$@"; export OTTLA_SIM_SEEDS=$2; test=rule_re; shift 2 ;;
    --every-step) export OTTLA_SIM_EVERY_STEP=1; shift ;;
    --twice) export OTTLA_SIM_TWICE=1; shift ;;
    --from) number "$@"; export OTTLA_SIM_FROM=$2; shift 2 ;;
    --seed) number "$@"; export OTTLA_SIM_SEED=$2 OTTLA_SIM_TIMELINE="$PWD/sim-$2.txt"; shift 2 ;;
    *) usage ;;
  esac
done
[ -n "${OTTLA_SIM_SEEDS:-}${OTTLA_SIM_SEED:-}${OTTLA_SIM_MINUTES:-}" ] || usage
output=$(mktemp)
trap 'rm -f "$output"' EXIT
status=0
cargo test --locked --profile sim -p ottla-sim "$test" -- --nocapture | tee "$output" || status=$?
if grep -qE 'seed [0-9]+: ' "$output"; then
  [ -z "${OTTLA_SIM_TIMELINE:-}" ] || echo "the timeline is in $OTTLA_SIM_TIMELINE"
elif [ "$status" = 0 ]; then
  # cargo succeeds if no test has that name.
  echo "sim.sh: no seed was played: '$test' names no simulation. Copy the command that the failure has printed" >&2
  exit 2
fi
exit "$status"
