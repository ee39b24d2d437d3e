# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# Kafka's command-line tools beside Ottla's.
# Runs the command lines of Kafka's documentation, and the usual mistakes, with Kafka's tools and with Ottla's beside
# each other, against one cluster of `ottla dev`, and tells where they differ (tests/beside_kafka).
# Needs a JDK (25 or later) and Maven, which fetches Kafka's tools.
#
#   ./scripts/bench.sh kafka_tools                  all lines
#   ./scripts/bench.sh kafka_tools --show topics    those with this word, with what both print
. tests/system_packages.sh
need_java kafka_tools
classes=$target/beside-kafka
use_jars tests/beside_kafka/pom.xml "$classes/jars"
javac -d "$classes" -cp "$classes/jars/*" tests/beside_kafka/KafkaTools.java
export CLASSPATH="$classes:$classes/jars/*"

# ACLs are only kept with an authorizer. Whoever does not authenticate is ANONYMOUS.
export OTTLA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer OTTLA_SUPER_USERS=User:ANONYMOUS
# One broker: leaders that move would look like differences.
start_brokers 1
mkdir "$work/files"
WORK=$work/files python3 tests/beside_kafka/compare.py "$@"
