# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# The image's size, and a container's start.
# Times a new container from its start to ready and to the first record that a new group
# of librdkafka reads. Needs no engine, and the time that one takes to make a container is not in the figures.
#
# Kafka 4.4 runs beside it with the same settings: by its own scripts if KAFKA_HOME names its distribution, otherwise
# from the jars that Maven fetches, with the classes that those scripts run and their heap and collector.
#
#   ./scripts/bench.sh container_start [RUNS]
runs=${1:-5}
[[ $runs =~ ^[1-9][0-9]*$ ]] || { echo "Error: RUNS is '$runs'; give a number from 1 on" >&2; exit 2; }
. tests/containers/sandbox.sh
use_python tests/clients/requirements.txt confluent_kafka

if [ -n "${KAFKA_HOME:-}" ]; then
  [ -x "$KAFKA_HOME/bin/kafka-server-start.sh" ] || { echo "Error: KAFKA_HOME has no bin/kafka-server-start.sh" >&2; exit 2; }
elif command -v mvn >/dev/null; then
  use_jars tests/containers/kafka/pom.xml "$target/kafka-broker"
else
  echo "Without Kafka: Maven is missing, and KAFKA_HOME is not set."
fi
in_sandbox "$venv/bin/python" tests/containers/start_times.py "$runs" ${jars:+"$jars"}
