// The clients suite's driver for kafkajs at a secured broker: each mechanism on both listeners, and a certificate.
"use strict";

const fs = require("node:fs");
const path = require("node:path");
const { Kafka, logLevel } = require("kafkajs");

// Each user may write and read the topic of its own name, and no other.
const USERS = { plain: "paula", "scram-sha-256": "sam", "scram-sha-512": "sam", oauthbearer: "olivia" };
const FORBIDDEN = "forbidden";

const file = (name) => fs.readFileSync(path.join(process.env.SECURED_FILES, name), "utf-8");
const secret = (name) => file(`secrets/${name}`);

function client(listener, sasl, certificate = {}) {
  const ssl = listener !== "SASL_PLAINTEXT" && { ca: [file("authority.pem")], ...certificate };
  const patient = { connectionTimeout: 30_000, authenticationTimeout: 30_000 };
  return new Kafka({ brokers: [process.env[`${listener}_BOOTSTRAP`]], ssl, sasl, logLevel: logLevel.NOTHING, ...patient });
}

function sasl(mechanism, isRight) {
  const username = USERS[mechanism];
  const oauthBearerProvider = async () => ({ value: secret(isRight ? "token-good" : "token-wrong-key") });
  return mechanism === "oauthbearer" ? { mechanism, oauthBearerProvider } : { mechanism, username, password: secret(isRight ? username : "wrong") };
}

async function write(kafka, topic, value) {
  const producer = kafka.producer({ retry: { retries: 0 } });
  try {
    await producer.connect();
    await producer.send({ topic, messages: [{ value }] });
  } finally {
    await producer.disconnect();
  }
}

// Reads with a group of its own until the value comes: kafkajs has no other way.
async function read(kafka, topic, value) {
  const consumer = kafka.consumer({ groupId: `${topic}-${value}`, maxWaitTimeInMs: 50 });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, (event) => reject(event.payload.error));
    consumer.run({ eachMessage: async ({ message }) => String(message.value) === value && resolve() }).catch(reject);
  });
  await consumer.disconnect();
}

// The error of a write that must fail.
const refusal = (kafka, topic) => write(kafka, topic, "refused").then(
  () => { throw new Error(`wrote to ${topic}`); },
  (error) => `${error.name} ${error.message}`,
);

// Writes and reads the user's topic, and is refused at another. Anything else ends the driver.
async function accepted(name, kafka, user) {
  await write(kafka, user, name);
  await read(kafka, user, name);
  console.log(`${name} = written and read; ${await refusal(kafka, FORBIDDEN)}`);
}

async function main() {
  for (const [mechanism, user] of Object.entries(USERS)) {
    for (const listener of ["SASL_PLAINTEXT", "SASL_SSL"]) {
      await accepted(`kafkajs.${listener}.${mechanism}`, client(listener, sasl(mechanism, true)), user);
    }
    console.log(`kafkajs.refused.${mechanism} = ${await refusal(client("SASL_SSL", sasl(mechanism, false)), user)}`);
  }
  await accepted("kafkajs.certificate", client("SSL", undefined, { cert: file("carol.pem"), key: file("carol.key") }), "carol");
}

main().then(() => process.exit(0), (error) => { console.error(error); process.exit(1); });
