# shellcheck shell=bash
# For scripts that test from outside: a binary, libraries, the launcher on Python's path, and three brokers of `ottla dev`.
#
#   use_python PATH_OF_REQUIREMENTS MODULE...    sets $venv
#   use_jars POM FOLDER [GOAL...]                fetches the pom's libraries into the folder, unless they are there; sets $jars
#   use_kafka                                    does so for Kafka 4.4, with its tests
#   use_queues                                   builds tests/queues/go, which uses share groups with franz-go; sets $queues
#   start_brokers [COUNT]                        sets $work, BOOTSTRAP and CONSOLES; stops the brokers when the script ends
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
export OTTLA PYTHONPATH=$PWD/tests/clients

use_python() {
  local requirements=$1; shift
  venv=$target/$(basename "$(dirname "$requirements")")-venv
  if ! "$venv/bin/python" -c "import $(IFS=,; echo "$*")" 2>/dev/null; then
    python3 -m venv "$venv"
    "$venv/bin/pip" install --quiet -r "$requirements"
  fi
}

use_jars() {
  jars=$2
  cmp -s "$1" "$jars/fetched.xml" && return
  rm -rf "$jars"
  mvn --quiet --batch-mode -Dstyle.color=never --file "$1" dependency:copy-dependencies "${@:3}" -DoutputDirectory="$jars" >&2 &&
    cp "$1" "$jars/fetched.xml"
}

use_kafka() { use_jars tests/kafka/pom.xml "$target/kafka-suite/jars"; }

use_queues() {
  queues=$target/queues/queues
  GOMODCACHE=$target/queues/go/modules go build -C tests/queues/go -modcacherw -o "$queues" .
}

is_outdated() { [ ! -e "$1" ] || [ -n "$(find "${@:2}" -newer "$1")" ]; }

finish() {
  local status=$?
  kill -TERM "$launcher" 2>/dev/null || true
  wait "$launcher" 2>/dev/null || true
  if [ "$status" -ne 0 ]; then
    echo "--- ottla dev said"; tail -n 30 "$work/dev.log"
    for log in "$work"/data/*.log "$work"/*/node-*/node.log; do
      [ -e "$log" ] || continue
      echo "--- $log"; tail -n 30 "$log"
    done
    for said in "$work"/*.failed; do
      [ -e "$said" ] || continue
      echo "--- $(basename "$said" .failed) FAILED"
      # A browser's error begins with what was expected, and ends with the whole page.
      # Indented, or scripts/steady.py would take a program's own failed tests for programs.
      if [ "$(wc -l <"$said")" -le 100 ]; then cat "$said"; else head -n 60 "$said"; echo ...; tail -n 40 "$said"; fi | sed 's/^/  /'
    done
  fi
  rm -rf "$work"
  exit "$status"
}

start_brokers() {
  work=$(mktemp -d)
  coproc LAUNCHER { exec python3 -m launcher dev "$work" --count "${1:-3}"; }
  launcher=$!
  trap finish EXIT
  # Every node's console is a schema registry and a REST proxy, too.
  read -r BOOTSTRAP CONSOLES <&"${LAUNCHER[0]}" || exit 1
  export BOOTSTRAP CONSOLES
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
