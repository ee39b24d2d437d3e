#!/usr/bin/env bash
# Has the last release store a little of everything, for `tests/cluster/old_data.rs`. Each release gets an archive of its
# own; none is ever written anew. PYTHON names a Python with confluent-kafka, as under target/clients-venv.
#
#   store.sh ARCHIVE
#
# The archive has the node's directory (data), its remote storage (remote), and the directory of the node that it mirrors (source).
set -euo pipefail
here=$(realpath "$(dirname "$0")")
archive=$(realpath "$1")
python=$(realpath --no-symlinks "${PYTHON:-$here/../../target/clients-venv/bin/python}")
ottla=${OTTLA:-$("$here/released.sh")}
# The nodes store their addresses, and may call them when the data is opened. So the test reserves these: see STORED_PORTS there.
host=127.0.30.1
port=9930
source=$host:$((port + 4))
folder=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$folder"' EXIT
cd "$folder"
cat > server.properties <<PROPERTIES
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@$host:$((port + 1))
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
listeners=PLAINTEXT://$host:$port,SASL_PLAINTEXT://$host:$((port + 2)),CONTROLLER://$host:$((port + 1))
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
share.coordinator.state.topic.num.partitions=1
group.streams.initial.rebalance.delay.ms=0
ottla.remote.storage.url=file://$folder/remote
rlmm.config.remote.log.metadata.topic.num.partitions=1
remote.log.manager.task.interval.ms=50
log.initial.task.delay.ms=0
log.segment.delete.delay.ms=0
PROPERTIES
cat > source.properties <<PROPERTIES
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@$host:$((port + 3))
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://$source,CONTROLLER://$host:$((port + 3))
log.dirs=source
offsets.topic.num.partitions=2
ottla.http.listeners=
PROPERTIES

# start NAME ADDRESS: starts a node, to which the commands go from then on.
start() {
  export OTTLA_BOOTSTRAP_SERVER=$2
  "$ottla" broker --config "$1.properties" > "$1.log" 2>&1 &
  # Whatever answers is this broker only while it runs.
  until grep -qs 'the broker is registered' "$1.log"; do kill -0 $!; sleep 0.2; done
  until "$ottla" topics --list > /dev/null 2>&1; do kill -0 $!; sleep 0.2; done
}

# await PATTERN ARGUMENT...: repeats a command until it prints that.
await() {
  local deadline=$((SECONDS + 60)) printed
  until printed=$("$ottla" "${@:2}" 2>&1); grep -qE "$1" <<< "$printed"; do
    [ $SECONDS -lt $deadline ] || { echo "waited for '$1' from ${*:2}: $printed" >&2; exit 1; }
    sleep 0.2
  done
}

start source "$source"
for topic in mirrored promoted; do
  "$ottla" topics --create --topic $topic --partitions 1 --config retention.ms=-1
  seq -f "$topic %g" 0 4 | "$ottla" console-producer --topic $topic
done
"$ottla" consumer-groups --group moving --topic mirrored --reset-offsets --to-offset 3 --execute

start server "$host:$port"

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

# A mirror: one topic is still mirrored, and one is promoted and written to.
"$ottla" mirror start --from "$source" --topic mirrored --topic promoted
"$ottla" mirror status --wait
await 'moving +copied' mirror status
"$ottla" mirror promote --topic promoted
echo 'promoted 5' | "$ottla" console-producer --topic promoted

# A queue: 0, 1, 4 and 6 are accepted, 2 has a dead letter, 3 and 5 are released, and 7 to 9 were never delivered.
"$ottla" topics --create --topic jobs --partitions 1 --config retention.ms=-1
"$ottla" topics --create --topic dlq.jobs --partitions 1 --config retention.ms=-1 --config errors.deadletterqueue.group.enable=true
"$ottla" configs --alter --group workers --add-config share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name=dlq.jobs
seq -f 'job %g' 0 6 | "$ottla" console-producer --topic jobs
"$python" - <<'PYTHON'
import os
from confluent_kafka import AcknowledgeType, ShareConsumer

settings = {"group.id": "workers", "share.acknowledgement.mode": "explicit", "log_level": 3}
consumer = ShareConsumer({"bootstrap.servers": os.environ["OTTLA_BOOTSTRAP_SERVER"], **settings})
consumer.subscribe(["jobs"])
jobs = next(filter(None, (list(consumer.poll(1)) for _ in range(60))))
assert len(jobs) == 7, jobs
verdicts = {2: AcknowledgeType.REJECT, 3: AcknowledgeType.RELEASE, 5: AcknowledgeType.RELEASE}
for job in jobs:
    consumer.acknowledge(job, verdicts.get(job.offset(), AcknowledgeType.ACCEPT))
assert not any(consumer.commit_sync(30.0).values())
consumer.close()
PYTHON
seq -f 'job %g' 7 9 | "$ottla" console-producer --topic jobs
await 'job 2' dlq list --group workers

# Delayed records, enough for a page of them. No delay may be longer than ten years.
"$ottla" topics --create --topic reminders --partitions 1 --config retention.ms=-1
"$ottla" configs --alter --group reminded --add-config share.auto.offset.reset=earliest
{ seq -f "ottla.delay.ms:$((9 * 365 * 86400000))"$'\treminder %g' 0 4199; printf 'ottla.delay.ms:0\tnow\n'; } |
  "$ottla" console-producer --topic reminders --property parse.headers=true --compression-codec zstd
"$ottla" console-share-consumer --topic reminders --group reminded --max-messages 1 --timeout-ms 60000

# A tiered topic: 15 records and an aborted transaction lie only in the store, and 5 only on the broker.
"$ottla" topics --create --topic archive --partitions 1 --config retention.ms=-1 \
  --config remote.storage.enable=true --config local.retention.ms=1
"$python" - <<'PYTHON'
import os
from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": os.environ["OTTLA_BOOTSTRAP_SERVER"], "transactional.id": "archiver"})
producer.init_transactions()
producer.begin_transaction()
producer.produce("archive", "aborted")
producer.flush()
producer.abort_transaction()
PYTHON
for first in 0 5 10; do
  seq -f 'archived %g' $first $((first + 4)) | "$ottla" console-producer --topic archive
  await ":$((first + 7))$" get-offsets --topic archive --time earliest-local
done
"$ottla" configs --alter --topic archive --add-config local.retention.ms=-1
await 'local.retention.ms=-1' configs --describe --topic archive
seq -f 'archived %g' 15 19 | "$ottla" console-producer --topic archive

# A streams group with offsets, a member that has its tasks, and the description of its topology.
"$ottla" topics --create --topic words --partitions 2 --config retention.ms=-1
seq -f 'tea:%g' 1 5 | "$ottla" console-producer --topic words --property parse.key=true --property key.separator=:
"$ottla" consumer-groups --group app --topic words --reset-offsets --to-latest --execute
python3 "$here/streams_member.py"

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
"$ottla" delegation-tokens --create --renewer-principal User:bob --bootstrap-server "$host:$((port + 2))" \
  --command-config ada.properties
"$ottla" configs --alter --entity-type brokers --entity-name 1 --add-config 'cordoned.log.dirs=*'

await 'round 3' console-consumer --topic state --from-beginning --timeout-ms 1000
for node in %2 %1; do
  kill $node
  wait $node
done
tar -c data remote source | gzip -9n > "$archive"
