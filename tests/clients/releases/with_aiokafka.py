"""aiokafka: only by what every release from 0.5 on has."""

import asyncio

import aiokafka
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.structs import TopicPartition

from any_release import BOOTSTRAP, name_of, read, until

name = name_of("aiokafka", aiokafka.__version__)
partition = TopicPartition(name, 0)
run = asyncio.get_event_loop_policy().new_event_loop().run_until_complete


async def start(client, *topics, **settings):
    client = client(*topics, bootstrap_servers=BOOTSTRAP, **settings)
    await client.start()
    return client


# Its first releases have no client for administration: the topic is made by its use.
producer = run(start(AIOKafkaProducer, acks="all"))
assert [run(producer.send_and_wait(name, value, partition=0)).offset for value in (b"a", b"b")] == [0, 1]
run(producer.stop())

consumer = run(start(AIOKafkaConsumer, name, group_id=name, auto_offset_reset="earliest", enable_auto_commit=False,
                     isolation_level="read_committed"))


def poll():
    found = run(consumer.getmany(timeout_ms=100))
    return [record.value for records in found.values() for record in records]


async def transaction():
    async with producer.transaction():
        await producer.send_and_wait(name, b"c", partition=0)
        await producer.send_offsets_to_transaction({partition: 1}, name)


read(poll, [b"a", b"b"])
run(consumer.commit())
until(lambda: run(consumer.committed(partition)), 2)
producer = run(start(AIOKafkaProducer, transactional_id=name))
run(transaction())
run(producer.stop())
read(poll, [b"c"])
until(lambda: run(consumer.committed(partition)), 1)
run(consumer.stop())
