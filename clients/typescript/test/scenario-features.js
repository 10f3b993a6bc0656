// The fixed steps of the scenarios' Use command. test/clienttest describes them.
import { InboxWorker } from "waggle/inbox";
import { Outbox } from "waggle/outbox";
import { RecordingClient, runHandler } from "waggle/testing";

async function kv({ client, queue, report }) {
  const store = client.kv(queue);
  await store.put("a", 1);
  await store.putIfAbsent("a", 2);
  await store.increment("a", 10);

  const { value } = await store.get("a");
  report("received", { n: value });
}

async function timers({ client, queue }) {
  await client.timers(queue).schedule("fires", "fires", { delayMs: 100 });
  await client.timers(queue).schedule("cancelled", "cancelled", { delayMs: 3_600_000 });
  await client.timers(queue).cancel("cancelled");
  await client.schedules.put(queue, { cron: "0 3 * * *", queue, data: "nightly" });
}

async function outbox({ databaseUrl, queue }) {
  const { Client } = await import("pg");
  const tx = new Client(databaseUrl);
  await tx.connect();

  try {
    for (const [ending, data] of Object.entries({ rollback: "rolled back", commit: "committed" })) {
      await tx.query("begin");
      await new Outbox(queue).send(tx, data, { key: "k" });
      await tx.query(ending);
    }
  } finally {
    await tx.end();
  }
}

async function inbox({ databaseUrl, queue, report }) {
  const { Pool } = await import("pg");
  const pool = new Pool({ connectionString: databaseUrl });
  const worker = new InboxWorker(pool, queue, (_, message) => {
    report("received", { id: message.idempotencyKey });
    void worker.stop();
  });
  await worker.run().finally(() => pool.end());
}

async function testing({ queue, report, follow }) {
  const client = new RecordingClient();
  await client.queue(queue).send("hello", { transactionId: "one", key: "k" });
  for (const { transactionId, key, bytes } of client.sent()) {
    report("sent", { id: transactionId, key, bytes: Buffer.from(bytes).toString("base64") });
  }

  for (const result of ["", "fail", "retryAfter", "snooze", "deadLetter"]) {
    const { status, delayMs } = await runHandler(follow, { runs: [{ result, delayMs: 700 }] });
    report("decided", { id: status, n: delayMs });
  }
}

/** The steps by the name of their feature. */
export const features = { kv, timers, outbox, inbox, testing };
