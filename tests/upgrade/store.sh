#!/usr/bin/env bash
# Has the last release store a little of everything, for `tests/cluster/old_data.rs`. Each release gets an archive of its
# own; none is ever written anew. PYTHON names a Python with confluent-kafka, as under target/clients-venv.
#
#   store.sh ARCHIVE
set -euo pipefail
archive=$(realpath "$1")
python=$(realpath --no-symlinks "${PYTHON:-$(dirname "$0")/../../target/clients-venv/bin/python}")
ottla=${OTTLA:-$("$(dirname "$0")/released.sh")}
port=$(python3 "$(dirname "$0")/../clients/free_ports.py" 3)
folder=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$folder"' EXIT
cd "$folder"
cat > server.properties <<PROPERTIES
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:$((port + 1))
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
listeners=PLAINTEXT://127.0.0.1:$port,SASL_PLAINTEXT://127.0.0.1:$((port + 2)),CONTROLLER://127.0.0.1:$((port + 1))
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
delegation.token.secret.key=secret
delegation.token.expiry.time.ms=3000000000000
delegation.token.max.lifetime.ms=3000000000000
log.dirs=data
offsets.topic.num.partitions=2
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
log.cleaner.backoff.ms=500
ottla.http.listeners=
PROPERTIES
export OTTLA_BOOTSTRAP_SERVER=127.0.0.1:$port
"$ottla" broker --config server.properties > log 2>&1 &
# Whatever answers is this broker only while it runs.
until grep -q 'the broker is registered' log; do kill -0 $!; sleep 0.2; done
until "$ottla" topics --list > /dev/null 2>&1; do kill -0 $!; sleep 0.2; done

"$ottla" topics --create --topic orders --partitions 2 --config retention.ms=-1
"$ottla" topics --create --topic state --partitions 1 --config cleanup.policy=compact \
  --config segment.ms=500 --config min.cleanable.dirty.ratio=0.01 --config retention.ms=-1
"$ottla" topics --create --topic payments --partitions 1 --config retention.ms=-1
for codec in none gzip snappy lz4 zstd; do
  seq -f "$codec %g" 1 20 | "$ottla" console-producer --topic orders --compression-codec "$codec"
done
for round in 1 2 3; do
  seq -f "key-%g:round $round" 1 5 |
    "$ottla" console-producer --topic state --property parse.key=true --property key.separator=:
  sleep 1
done
"$ottla" console-consumer --topic orders --group billing --from-beginning --max-messages 60 > /dev/null
"$ottla" configs --alter --topic orders --add-config max.message.bytes=2000000

# One transaction is committed, one aborted, one left open.
for end in commit_transaction abort_transaction flush; do
  "$python" - "$end" <<'PYTHON'
import os
import sys
from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": os.environ["OTTLA_BOOTSTRAP_SERVER"], "transactional.id": sys.argv[1]})
producer.init_transactions()
producer.begin_transaction()
for _ in range(3):
    producer.produce("payments", sys.argv[1])
producer.flush()
getattr(producer, sys.argv[1])()
os._exit(0)
PYTHON
done

echo '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}' > order.avsc
"$ottla" schemas register --subject orders-value order.avsc
"$ottla" configs --alter --user ada --add-config 'SCRAM-SHA-512=[iterations=4096,password=secret]'
"$ottla" configs --alter --user ada --add-config consumer_byte_rate=10485760
"$ottla" acls --add --allow-principal User:ada --consumer --topic orders --group billing
cat > ada.properties <<'PROPERTIES'
security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="ada" password="secret";
PROPERTIES
"$ottla" delegation-tokens --create --renewer-principal User:bob --bootstrap-server "127.0.0.1:$((port + 2))" \
  --command-config ada.properties
"$ottla" configs --alter --entity-type brokers --entity-name 1 --add-config 'cordoned.log.dirs=*'

until grep -q 'round 3' <<< "$("$ottla" console-consumer --topic state --from-beginning --timeout-ms 1000)"; do sleep 0.2; done
kill %1
wait %1
tar -c data | gzip -9n > "$archive"
