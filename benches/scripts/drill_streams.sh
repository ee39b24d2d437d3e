# shellcheck shell=bash disable=SC2154 # scripts/bench.sh sources this
# Kafka Streams while its instances and its coordinator are killed.
# Runs an application of Kafka Streams 4.4 (a join, windows, standbys, exactly-once) in a streams group on three brokers, under
# load, while its instances are added, stopped and killed, and its coordinator's broker is killed. Prints how many tasks moved
# at each step, beside the fewest that balance the group. Fails if a result is wrong, missing or there twice, if a task has two
# owners, or if Ottla moves more tasks than it may (tests/java/src/StreamsDrill.java).
# Needs a JDK (25 or later) and Maven, which fetches Kafka.
#
#   ./scripts/bench.sh drill_streams [-rounds 2] [-rate 200] [-transaction-ms 10000] [-seed N]
#   ./scripts/bench.sh drill_streams -on kafka      the same with Kafka 4.4
#
# The rate is orders a second. A busy machine needs a longer timeout of transactions, or healthy threads lose their tasks.
# With LOG_LEVEL=info the clients log more.
. benches/scripts/shared/streams.sh
run_streams StreamsDrill ottla '-rounds -rate -transaction-ms -seed' "$@"
