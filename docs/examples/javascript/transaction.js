// Writes a debit and a credit in one transaction.
import { Kafka } from "kafkajs";

const kafka = new Kafka({ brokers: (process.env.WEIR_BOOTSTRAP ?? "localhost:9092").split(",") });

const producer = kafka.producer({ transactionalId: "transfers", idempotent: true, maxInFlightRequests: 1 });
await producer.connect();
try {
  const transaction = await producer.transaction();
  try {
    await transaction.send({ topic: "debits", messages: [{ key: "ada", value: "10" }] });
    await transaction.send({ topic: "credits", messages: [{ key: "bob", value: "10" }] });
  } catch (error) {
    await transaction.abort();
    throw error;
  }
  await transaction.commit();
  console.log("committed");
} finally {
  await producer.disconnect();
}
