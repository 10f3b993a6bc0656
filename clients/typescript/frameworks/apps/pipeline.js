// Passes an inbox row through the outbox to a handler that holds the event loop beyond its lease. After SIGTERM, it
// checks that the process is as it was.
import assert from "node:assert/strict";
import pg from "pg";
import { Client, WorkerPool } from "waggle";
import { InboxWorker } from "waggle/inbox";
import { Outbox } from "waggle/outbox";

const { WAGGLE_URL, DATABASE_URL, QUEUE } = process.env;

function describeHost() {
  const events = ["SIGTERM", "SIGINT", "exit", "beforeExit", "uncaughtException", "unhandledRejection"];
  return { listeners: events.map((event) => process.listenerCount(event)), fetch, setTimeout };
}

async function compute(job) {
  console.log(`started ${job.data} ${job.attempt}`);
  await null;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4000);
}

async function main() {
  const stop = new AbortController();
  const threads = [];
  process.on("SIGTERM", () => stop.abort());
  process.on("worker", (thread) => threads.push(thread));
  const before = describeHost();

  const database = new pg.Pool({ connectionString: DATABASE_URL });
  const forward = (tx, message) => new Outbox(QUEUE).send(tx, message.data);
  const inbox = new InboxWorker(database, "source", forward, { table: `${QUEUE}.inbox` });
  const pool = new WorkerPool(new Client({ urls: WAGGLE_URL }));
  pool.serve(QUEUE, compute, { group: "g", leaseMs: 3000 });
  pool.serve(`${QUEUE}-empty`, compute);

  const running = Promise.all([inbox.run({ signal: stop.signal }), pool.run({ signal: stop.signal })]);
  assert.deepEqual(describeHost(), before);
  await running;
  await database.end();

  assert.deepEqual(describeHost(), before);
  assert.deepEqual(
    threads.map((thread) => thread.threadId),
    [-1],
    "one thread has run, and has ended",
  );
}

// While Node.js evaluates an ES module, it has an exit listener of its own.
setImmediate(main);
