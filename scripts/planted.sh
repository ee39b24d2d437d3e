#!/usr/bin/env bash
# Plants bugs into a copy of the product, one at a time, and tells how many seeds of the simulation it
# takes to find each. The bugs are listed in tests/tidy/planted.
#
#   ./scripts/planted.sh [--seeds N] [--from SEED] [NAME...]   these bugs, or all; at most N seeds each
#                                                              (default 500), from SEED (default: a random one) on
#   ./scripts/planted.sh --list                                their names, and what each breaks
#
# Ends with 1 if a bug was missed, or if the seed that finds it fails without it too.
set -euo pipefail
cd "$(dirname "$0")/.."

seeds=500 from=$((RANDOM * 32768 + RANDOM)) names=()
while [ $# -gt 0 ]; do
  case "$1" in
    --seeds) seeds=$2; shift 2 ;;
    --from) from=$2; shift 2 ;;
    --list) seeds=0; shift ;;
    -*) sed -n '2,9s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
    *) names+=("$1"); shift ;;
  esac
done

target=${CARGO_TARGET_DIR:-$PWD/target}
export OTTLA_PLANTED_COPY="$target/planted"
cargo test --quiet --locked -p ottla-tidy planted::plant::write_the_copy -- --ignored --exact >/dev/null
if [ "$seeds" = 0 ]; then
  cut -f 1,2 "$OTTLA_PLANTED_COPY/bugs.tsv" | column -t -s "$(printf '\t')"
  exit
fi
built=$(CARGO_TARGET_DIR="$target" cargo test --manifest-path "$OTTLA_PLANTED_COPY/Cargo.toml" \
  --profile sim -p ottla-sim --no-run --message-format json-render-diagnostics)
simulation=$(printf '%s\n' "$built" | sed -n 's/.*"executable":"\([^"]*\)".*/\1/p' | tail -1)
[ ${#names[@]} -gt 0 ] || mapfile -t names < <(cut -f 1 "$OTTLA_PLANTED_COPY/bugs.tsv")

# test_of NAME: the test that has to find that bug.
test_of() { awk -F '\t' -v name="$1" '$1 == name { print $3 }' "$OTTLA_PLANTED_COPY/bugs.tsv"; }

# try NAME FROM SEEDS TEST: the first seed that fails with that bug and what it says, or nothing.
try() {
  local said failed ended=0
  said=$(OTTLA_PLANTED=$1 OTTLA_SIM_STOP=1 OTTLA_SIM_FROM=$2 OTTLA_SIM_SEEDS=$3 \
    timeout 3600 "$simulation" "$4" --nocapture 2>&1) || ended=$?
  # The product says which bug it was asked for.
  if [[ $said != *"planted: Some(\"$1\")"* ]]; then
    echo "planted.sh: what was run is not the copy in which bugs can be chosen" >&2
    exit 3
  fi
  [ "$ended" != 0 ] || return 0
  failed=$(printf '%s\n' "$said" | sed -n 's/^seed \([0-9]*\): .* operations: \(.*\)/\1 \2/p' \
    | grep -v ' ok$' | sort -n | head -1) || true
  # A run that loops ends the whole process, and the last line names its seed.
  local last=${said##*$'\n'} seed=$2
  if [[ $last =~ --seed\ ([0-9]+) ]]; then seed=${BASH_REMATCH[1]}; fi
  echo "${failed:-$seed the simulation itself ended: $last}"
}

for name in "${names[@]}"; do
  [ -n "$(test_of "$name")" ] || { echo "planted.sh: there is no bug $name" >&2; exit 2; }
done

missed=0
echo "seeds from $from on"
printf '%-42s %5s  %s\n' bug seeds 'what is said'
for name in "${names[@]}"; do
  test=$(test_of "$name")
  found=$(try "$name" "$from" "$seeds" "$test")
  if [ -z "$found" ]; then
    printf '%-42s %5s  missed in %d seeds\n' "$name" - "$seeds"
    missed=1
    continue
  fi
  clean=$(try none "${found%% *}" 1 "$test")
  if [ -n "$clean" ]; then
    printf '%-42s %5s  without the bug too, in %s, seed %.200s\n' "$name" - "$test" "$clean"
    missed=1
  else
    printf '%-42s %5d  %.200s\n' "$name" $((${found%% *} - from + 1)) "${found#* }"
  fi
done
exit "$missed"
