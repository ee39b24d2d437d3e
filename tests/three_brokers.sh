# shellcheck shell=bash
# For scripts that test from outside: a binary, a Python environment, and three brokers of `ottla dev`.
#
#   use_python PATH_OF_REQUIREMENTS MODULE...    sets $venv
#   start_brokers LINE [COUNT]                   waits until `ottla dev` has printed a line that begins so;
#                                                sets $work, $port and CONSOLES; stops all when the script ends
#   is_outdated FILE PATH...                     true if a path is newer than the file, or the file is not there
#   attempt NAME COMMAND...                      runs a program; what the failed ones said is shown once more in the end
#   run_programs SECONDS PATTERN WANTED...       attempts the programs that match, or only those wanted; sets $failed
#
# Scripts end with $failed: 98 tells scripts/steady.py that all programs ran, and that the failed ones are named.
#
# OTTLA names a binary to test instead of building one.
target=${CARGO_TARGET_DIR:-target}
mkdir -p "$target"
target=$(cd "$target" && pwd)
if [ -z "${OTTLA:-}" ]; then
  # As all other tests have it. Without a test among the targets, every dependency would be built once more, with fewer features.
  cargo build --locked --quiet --bin ottla --test tidy
  OTTLA=$target/debug/ottla
fi
export OTTLA

use_python() {
  local requirements=$1; shift
  venv=$target/$(basename "$(dirname "$requirements")")-venv
  if ! "$venv/bin/python" -c "import $(IFS=,; echo "$*")" 2>/dev/null; then
    python3 -m venv "$venv"
    "$venv/bin/pip" install --quiet -r "$requirements"
  fi
}

is_outdated() { [ ! -e "$1" ] || [ -n "$(find "${@:2}" -newer "$1")" ]; }

finish() {
  local status=$?
  kill -TERM "$dev" 2>/dev/null || true
  wait "$dev" 2>/dev/null || true
  if [ "$status" -ne 0 ]; then
    echo "--- ottla dev said"; tail -n 30 "$work/dev.log"
    for log in "$work"/data/*.log; do echo "--- $log"; tail -n 30 "$log"; done
    for said in "$work"/*.failed; do
      [ -e "$said" ] || continue
      echo "--- $(basename "$said" .failed) FAILED"
      # A browser's error begins with what was expected, and ends with the whole page.
      if [ "$(wc -l <"$said")" -le 100 ]; then cat "$said"; else head -n 60 "$said"; echo ...; tail -n 40 "$said"; fi
    done
  fi
  rm -rf "$work"
  exit "$status"
}

start_brokers() {
  work=$(mktemp -d)
  port=$(python3 tests/clients/free_ports.py 3)
  "$OTTLA" dev --brokers "${2:-3}" --port "$port" --data-dir "$work/data" >"$work/dev.log" 2>&1 &
  dev=$!
  trap finish EXIT
  for _ in $(seq 600); do
    if grep -q "^$1" "$work/dev.log"; then
      # Every node's console is a schema registry and a REST proxy, too.
      CONSOLES=$(awk '/^broker / { print $NF }' "$work/dev.log" | paste -sd,)
      export CONSOLES
      return 0
    fi
    kill -0 "$dev" || { echo "ottla dev has ended"; exit 1; }
    sleep 0.1
  done
  echo "ottla dev did not print '$1' in 60 s"
  exit 1
}

attempt() {
  local name=$1 said=$work/$1.said; shift
  if "$@" >"$said" 2>&1; then
    cat "$said"
    echo "$name: ok, after $SECONDS s"
  else
    mv "$said" "$work/$name.failed"
    echo "$name: FAILED, after $SECONDS s"
    return 1
  fi
}

failed=0
run_programs() {
  local seconds=$1 pattern=$2 program name; shift 2
  for program in $pattern; do
    name=$(basename "$program" .py)
    if [ $# -gt 0 ] && [[ " $* " != *" $name "* ]]; then continue; fi
    attempt "$name" timeout "$seconds" "$venv/bin/python" "$program" || failed=98
  done
}
