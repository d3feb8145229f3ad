// one-record.js IMAGE MODE VALUE: starts the image with Testcontainers, writes a record, and prints what a group reads.
"use strict";

const { KafkaContainer } = require("@testcontainers/kafka");
const { Kafka, logLevel } = require("kafkajs");

const TOPIC = "greetings";
const KAFKA_PORT = 9093;

async function write(kafka, value) {
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: TOPIC, messages: [{ value }] });
  await producer.disconnect();
}

async function read(kafka) {
  const consumer = kafka.consumer({ groupId: "readers", maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true });
  const value = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(message.value.toString()) }).catch(reject);
  });
  await consumer.disconnect();
  return value;
}

async function main([image, mode, value]) {
  const container = new KafkaContainer(image);
  const started = await (mode === "kraft" ? container.withKraft() : container).start();
  try {
    const brokers = [`${started.getHost()}:${started.getMappedPort(KAFKA_PORT)}`];
    const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
    await write(kafka, value);
    console.log(await read(kafka));
  } finally {
    await started.stop();
  }
}

main(process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exit(1);
});
