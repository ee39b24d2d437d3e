#!/usr/bin/env bash
# Runs Apache Kafka's own integration tests against Ottla, and fails on any surprise: a test that fails and is not
# listed in tests/kafka/not_passing.txt, or one that is listed and passes, or is not there any more.
#
#   ./scripts/kafka-suite.sh                     all tests: hours, since many wait for what Ottla lacks
#   ./scripts/kafka-suite.sh --present           those that need nothing that Ottla lacks, and not Kafka's own process
#   ./scripts/kafka-suite.sh --quick             a few of each kind (tests/kafka/quick.txt): minutes
#   ./scripts/kafka-suite.sh TopicCommandTest '*Admin*.testCreate*'     these classes or methods
#   --keep                                       leaves the brokers' folders, and says where
#
# OTTLA names a binary to test instead of building one. OTTLA_KAFKA_CLUSTERS (default 2) says how many clusters run side
# by side. Needs a JDK (25 or later) and Maven, which fetches Kafka's tests; without them it says so, and ends with 99.
set -euo pipefail
cd "$(dirname "$0")/.."

. tests/system_packages.sh
need_java kafka

keep='' patterns=()
for argument in "$@"; do
  case "$argument" in
    --quick) while read -r pattern; do patterns+=("$pattern"); done < <(grep '^[^#]' tests/kafka/quick.txt) ;;
    --present) while read -r test; do patterns+=("!$test"); done < <(awk '/^[^ #]/ { out = /^(lacks|inside)/ } out && /^ / { print $1 }' tests/kafka/not_passing.txt) ;;
    --keep) keep=yes ;;
    -*) sed -n '2,13s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
    *) patterns+=("$argument") ;;
  esac
done

. tests/three_brokers.sh
suite=$target/kafka-suite
use_kafka || { echo "skipped: kafka: Maven cannot fetch Kafka's tests"; exit 99; }
if is_outdated "$suite/built" tests/kafka/src "$jars/fetched.xml"; then
  rm -rf "$suite/classes"
  mkdir "$suite/classes"
  cp -r tests/kafka/src/main/resources/. "$suite/classes"
  find tests/kafka/src -name '*.java' -exec javac --release 25 -proc:none -nowarn -d "$suite/classes" -cp "$suite/jars/*" {} +
  touch "$suite/built"
fi

# All processes of the suite are in one group, and all its files in one folder.
work=$(mktemp -d) tests=
end() {
  if [ -n "$tests" ]; then
    kill -KILL -- "-$tests" 2>/dev/null || true
    wait "$tests" 2>/dev/null || true
  fi
  if [ -n "$keep" ]; then echo "The brokers' folders are in $work"; else rm -rf "$work"; fi
}
trap end EXIT
trap 'exit 130' INT TERM
set -m
# The tests' own classes go before Kafka's of the same name. They start often and end soon, so the JVM compiles quickly.
java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dottla="$(realpath "$OTTLA")" -Dkeep="$keep" -Djava.io.tmpdir="$work" \
  -Dlog4j2.configurationFile=suite-log4j2.properties -cp "$suite/classes:$suite/jars/*" \
  ottla.suite.Suite tests/kafka/not_passing.txt "$suite/results" "${OTTLA_KAFKA_CLUSTERS:-2}" "${patterns[@]}" </dev/null &
tests=$!
wait "$tests"
