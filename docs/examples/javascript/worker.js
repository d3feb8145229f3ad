// Works on the queue photos, until Ctrl-C. A job is the number of a photo. KafkaJS has no share consumer, so this worker uses HTTP.
const queue = `${process.env.WEIR_REGISTRY ?? "http://localhost:9080"}/queues/photos`;

/** @typedef {{ value: string | null, receipt: string }} Job */

/** @returns {Promise<Job[]>} */
async function receive() {
  const response = await fetch(`${queue}/receive?format=text&max_records=10&timeout=20000`, { method: "POST" });
  if (!response.ok) throw new Error(await response.text());
  return /** @type {{ records: Job[] }} */ (await response.json()).records;
}

/** @param {{ accept?: string[], reject?: string[] }} receipts */
async function acknowledge(receipts) {
  const headers = { "Content-Type": "application/json" };
  const response = await fetch(`${queue}/acknowledge`, { method: "POST", headers, body: JSON.stringify(receipts) });
  const answer = await response.text();
  // The job will be delivered again.
  if (!response.ok) console.error(answer);
}

while (true) {
  for (const job of await receive()) {
    if (/^\d+$/.test(job.value ?? "")) {
      console.log(`resized photo ${job.value}`);
      await acknowledge({ accept: [job.receipt] });
    } else {
      await acknowledge({ reject: [job.receipt] });
    }
  }
}
