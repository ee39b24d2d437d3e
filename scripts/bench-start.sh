#!/usr/bin/env bash
# Prints the image's size, and times a new container from its start to ready and to the first record that a new group
# of librdkafka reads. Needs no engine, and the time that one takes to make a container is not in the figures.
#
# Kafka 4.4 runs beside it with the same settings: by its own scripts if KAFKA_HOME names its distribution, otherwise
# from the jars that Maven fetches, with the classes that those scripts run and their heap and collector.
# OTTLA names a binary to time instead of building one.
#
#   ./scripts/bench-start.sh [RUNS]
set -euo pipefail
cd "$(dirname "$0")/.."
runs=${1:-5}
[[ $runs =~ ^[1-9][0-9]*$ ]] || { echo "Error: RUNS is '$runs'; give a number from 1 on" >&2; exit 2; }
if [ -z "${OTTLA:-}" ]; then
  cargo build --locked --release --quiet
  OTTLA=${CARGO_TARGET_DIR:-target}/release/ottla
fi
. tests/containers/sandbox.sh
use_python tests/clients/requirements.txt confluent_kafka

jars=()
if [ -n "${KAFKA_HOME:-}" ]; then
  [ -x "$KAFKA_HOME/bin/kafka-server-start.sh" ] || { echo "Error: KAFKA_HOME has no bin/kafka-server-start.sh" >&2; exit 2; }
elif command -v mvn >/dev/null; then
  jars=("$target/kafka-broker")
  if is_outdated "${jars[0]}" tests/containers/kafka/pom.xml; then
    rm -rf "${jars[0]}"
    mvn --quiet --batch-mode --file tests/containers/kafka/pom.xml dependency:copy-dependencies -DoutputDirectory="${jars[0]}"
  fi
else
  echo "Without Kafka: Maven is missing, and KAFKA_HOME is not set."
fi
in_sandbox "$venv/bin/python" tests/containers/start_times.py "$runs" "${jars[@]}"
