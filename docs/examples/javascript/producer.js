// Writes one record to the topic purchases.
import { Kafka } from "kafkajs";

const kafka = new Kafka({ brokers: (process.env.WEIR_BOOTSTRAP ?? "localhost:9092").split(",") });

const producer = kafka.producer();
await producer.connect();
try {
  const [written] = await producer.send({ topic: "purchases", messages: [{ key: "ada", value: "tea" }] });
  console.log(`wrote offset ${written.baseOffset}`);
} finally {
  await producer.disconnect();
}
