// Registers an Avro schema, and writes a record with it to the topic users.
import { SchemaRegistry, SchemaType } from "@kafkajs/confluent-schema-registry";
import { Kafka } from "kafkajs";

const kafka = new Kafka({ brokers: (process.env.WEIR_BOOTSTRAP ?? "localhost:9092").split(",") });
const registry = new SchemaRegistry({ host: process.env.WEIR_REGISTRY ?? "http://localhost:9080" });
const schema = '{"type": "record", "name": "User", "fields": [{"name": "name", "type": "string"}, {"name": "age", "type": "int"}]}';

const { id } = await registry.register({ type: SchemaType.AVRO, schema }, { subject: "users-value" });
const value = await registry.encode(id, { name: "ada", age: 36 });

const producer = kafka.producer();
await producer.connect();
try {
  const [written] = await producer.send({ topic: "users", messages: [{ value }] });
  console.log(`wrote offset ${written.baseOffset}`);
} finally {
  await producer.disconnect();
}
