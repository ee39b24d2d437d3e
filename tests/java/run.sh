#!/usr/bin/env bash
# Programs as the documentation of Kafka's Java libraries writes them, against three brokers of `ottla dev`.
# Needs a JDK (25 or later) and Maven, which fetches the libraries; without them it says so, and ends with 99.
# OTTLA names a binary to test instead of building one; arguments name the programs to run.
#
# `definitions` names a comparison of Ottla's messages with Kafka's.
#
# Each folder with a pom.xml has libraries of its own, and programs in src/*Test.java. All share src/ of this folder.
set -euo pipefail
cd "$(dirname "$0")/../.."

. tests/system_packages.sh
need_java java
. tests/three_brokers.sh
# Sets $built, where the libraries and classes of a folder are.
build() {
  built=$target/java/$(basename "$1")
  use_jars "$1/pom.xml" "$built/jars" generate-resources || { echo "skipped: java: Maven cannot fetch the libraries of $1/pom.xml"; exit 99; }
  if is_outdated "$built/compiled" "$1/src" tests/java/src "$jars/fetched.xml"; then
    rm -rf "$built/classes"
    javac --release 25 -proc:none -parameters -d "$built/classes" -cp "$built/jars/*" -sourcepath tests/java/src "$1"/src/*.java
    touch "$built/compiled"
  fi
}

programs=()
for pom in tests/java/*/pom.xml tests/java/pom.xml; do
  folder=$(dirname "$pom")
  wanted=()
  for source in "$folder"/src/*Test.java; do
    name=$(basename "$source" .java)
    if [ $# -eq 0 ] || [[ " $* " == *" $name "* ]]; then wanted+=("$name"); fi
  done
  if [ ${#wanted[@]} -eq 0 ]; then continue; fi
  build "$folder"
  for name in "${wanted[@]}"; do programs+=("$built $name"); done
done

# Share groups in seconds: short locks are allowed, members hear of their partitions soon, and logs are compacted soon.
export OTTLA_GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS=1000 OTTLA_LOG_CLEANER_BACKOFF_MS=500
export OTTLA_GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS=500 OTTLA_GROUP_SHARE_HEARTBEAT_INTERVAL_MS=500
# Streams groups in seconds, too.
export OTTLA_GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS=500 OTTLA_GROUP_STREAMS_HEARTBEAT_INTERVAL_MS=500
export OTTLA_GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS=6000 OTTLA_GROUP_STREAMS_SESSION_TIMEOUT_MS=6000
start_brokers
export WORK="$work"
# The first of four, for programs that have servers of their own.
FREE_PORT=$(python3 -m free_ports 4)
export FREE_PORT

run() {
  # They live for seconds, so the JVM compiles quickly.
  timeout 300 java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=off -cp "$1/classes:$1/jars/*" "$2" && return
  # A program that starts others has their log in $work.
  for log in "$work"/*.log; do
    echo "--- $log"
    grep -E ' (WARN|ERROR) ' "$log" | cut -c 1-400 | tail -n 15
  done
  return 1
}
export work
export -f attempt run
if [ $# -eq 0 ] || [[ " $* " == *" definitions "* ]]; then
  build tests/java
  attempt definitions python3 tests/java/definitions.py "$built"/jars/kafka-clients-*.jar || failed=98
fi
printf '%s\n' "${programs[@]}" | xargs --no-run-if-empty -L 1 -P 3 bash -c 'attempt "$2" run "$1" "$2"' - || status=$?
# xargs says so if all programs ran and some failed.
case ${status:-0} in 0) ;; 123) failed=98 ;; *) failed=$status ;; esac
exit "$failed"
