"""kafka-python: only by what every release from 1.4.4 on has, and a transaction where there are any."""

import kafka
from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import KafkaAdminClient, NewTopic

from any_release import BOOTSTRAP, name_of, read

name = name_of("kafka-python", kafka.__version__)
servers = BOOTSTRAP.split(",")
admin = KafkaAdminClient(bootstrap_servers=servers)
admin.create_topics([NewTopic(name, 1, 1)])
admin.close()

producer = KafkaProducer(bootstrap_servers=servers, acks="all")
assert [producer.send(name, value).get(60).offset for value in (b"a", b"b")] == [0, 1]
producer.close()

consumer = KafkaConsumer(name, bootstrap_servers=servers, group_id=name, auto_offset_reset="earliest",
                         enable_auto_commit=False)


def poll():
    return [record.value for records in consumer.poll(100).values() for record in records]


read(poll, [b"a", b"b"])
consumer.commit()
assert consumer.committed(TopicPartition(name, 0)) == 2
if hasattr(KafkaProducer, "init_transactions"):
    producer = KafkaProducer(bootstrap_servers=servers, transactional_id=name)
    producer.init_transactions()
    producer.begin_transaction()
    producer.send(name, b"c").get(60)
    producer.commit_transaction()
    producer.close()
    read(poll, [b"c"])
consumer.close()
