// Testcontainers for Node starts the image, and a group reads a record from it.
const assert = require("node:assert");
const { KafkaContainer } = require("@testcontainers/kafka");
const { Kafka, logLevel } = require("kafkajs");

(async () => {
  const container = await new KafkaContainer("ottla:8.0.0").start();
  const kafka = new Kafka({ brokers: [`${container.getHost()}:${container.getMappedPort(9093)}`], logLevel: logLevel.NOTHING });
  const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: "readers", maxWaitTimeInMs: 100 })];
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "one" }] });
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  const read = await new Promise((resolve) => consumer.run({ eachMessage: async ({ message }) => resolve(message) }));
  assert.equal(read.value.toString(), "one");
  await Promise.all([producer.disconnect(), consumer.disconnect()]);
  await container.stop();
  console.log("Node: ok");
})();
