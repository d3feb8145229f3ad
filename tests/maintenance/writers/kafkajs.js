// The writer for KafkaJS. writer.py describes the arguments and the output.
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka, logLevel } = require("kafkajs");

const [bootstrap, clientId, topic] = process.argv.slice(2);
const [partitions, rate, tickMs] = process.argv.slice(5).map(Number);

async function main() {
  const producer = new Kafka({ brokers: bootstrap.split(","), clientId, logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  process.stdin.resume();
  const began = Date.now();
  let sent = 0;
  while (!process.stdin.readableEnded) {
    const due = Math.min(Math.floor(((Date.now() - began) * rate) / 1000), sent + rate);
    const numbers = Array.from({ length: due - sent }, (_, index) => sent + index);
    sent = due;
    const sends = Array.from({ length: partitions }, (_, partition) => send(producer, partition, numbers));
    await Promise.all([...sends, sleep(tickMs)]);
  }
  await producer.disconnect();
  console.log("sent", sent);
}

// A call names one partition, because KafkaJS retries by broker. After an error for one partition it repeats the others of that
// request, and it drops the records of a partition whose new leader has answered in the same call.
async function send(producer, partition, due) {
  const numbers = due.filter((number) => number % partitions === partition);
  const messages = numbers.map((number) => ({ value: String(number).padStart(100, "0"), partition }));
  try {
    if (messages.length > 0) await producer.send({ topic, messages });
  } catch (error) {
    for (const number of numbers) console.log(`failed ${number} ${error.message}`);
  }
}

main();
