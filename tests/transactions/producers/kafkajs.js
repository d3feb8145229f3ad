// Runs the steps of test_late_requests.py with KafkaJS.
"use strict";

const readline = require("node:readline");
const { Kafka, logLevel } = require("kafkajs");

const [bootstrap, topic] = process.argv.slice(2);
const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING });
let producer;
let transaction;

const steps = {
  async begin() {
    producer ??= kafka.producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 });
    await producer.connect();
    transaction = await producer.transaction();
  },
  send: (partition, value) => transaction.send({ topic, messages: [{ partition: Number(partition), value }] }),
  commit: () => transaction.commit(),
  abort: () => transaction.abort(),
};

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [step, ...words] = line.split(" ");
    try {
      await steps[step](...words);
      console.log("ok");
    } catch (error) {
      // A producer whose commit or abort has failed begins no further transaction.
      producer = undefined;
      console.log(error.message);
    }
  }
}

main();
