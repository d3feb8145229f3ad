// Reads the topic purchases in the group shipping, until Ctrl-C.
import { Kafka } from "kafkajs";

const kafka = new Kafka({ brokers: (process.env.WEIR_BOOTSTRAP ?? "localhost:9092").split(",") });

/** @param {import("kafkajs").EachMessagePayload} payload */
async function eachMessage({ message }) {
  console.log(`${message.key} bought ${message.value}`);
}

const consumer = kafka.consumer({ groupId: "shipping" });
await consumer.connect();
await consumer.subscribe({ topics: ["purchases"], fromBeginning: true });
process.once("SIGINT", () => consumer.disconnect());
await consumer.run({ eachMessage });
