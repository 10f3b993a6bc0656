// The TypeScript subject of the scenarios. test/clienttest describes its protocol.
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, DeadLetter, JobCancelledError, LeaseLostError, RetryAfter, Snooze, Worker, WorkerPool } from "waggle";
import { features } from "./scenario-features.js";

const REASON = "planned failure";
const GROUP = "workers";

const options = JSON.parse(process.argv.at(-1));
const client = new Client({
  urls: options.urls,
  token: options.tokenFile ? readToken : options.token,
  discovery: !options.noDiscovery,
  sendTimeoutMs: options.sendTimeoutMs,
});

const runs = new Map();
const { promise: released, resolve: release } = Promise.withResolvers();
let loadEnded = false;

function report(kind, fields = {}) {
  const event = { kind, at: Date.now(), ...fields };
  process.stdout.write(`${JSON.stringify(event)}\n`);
}

function reportFailure(error, fields) {
  console.error(error);
  report("failed", { ...fields, error: error.name });
}

async function readToken() {
  const token = await readFile(options.tokenFile, "utf8");
  report("tokenRead");
  return token;
}

function payloadOf(message) {
  if (message.bytes !== undefined) {
    return Buffer.from(message.bytes, "base64");
  }
  if (message.integer !== undefined) {
    return { n: BigInt(message.integer) };
  }
  return message.json;
}

function sendOptionsOf({ id, key, headers, schemaVersion, delayMs }) {
  return { transactionId: id, key, headers, schemaVersion, delayMs };
}

async function send(message) {
  const { id } = message;
  try {
    await client.queue(options.queue).send(payloadOf(message), sendOptionsOf(message));
    report("sent", { id });
  } catch (error) {
    reportFailure(error, { id });
  }
}

async function submit(message) {
  const { id } = message;
  try {
    const submitOptions = { ...sendOptionsOf(message), group: GROUP };
    const handle = await client.queue(options.queue).submit(payloadOf(message), submitOptions);
    report("sent", { id, handle });
  } catch (error) {
    reportFailure(error, { id });
  }
}

/** Restores a handle, and reports the status that the call returns. */
async function ask(text, call) {
  try {
    const handle = client.job(text);
    const { state, result, progress, attempts } = await call(handle);
    report("answered", { handle, state, result, progress, outcomes: attempts?.map(({ outcome }) => outcome) });
  } catch (error) {
    reportFailure(error, { handle: text });
  }
}

function waitForJob(handle) {
  return handle.wait({ timeoutMs: 120_000, onProgress: (progress) => report("progressed", { handle, progress }) });
}

/** Makes one call of a load. */
function step(key, n, { mode, padding }) {
  const { queue } = options;
  switch (mode) {
    case "increment":
      return client.kv(queue).increment(key, 1);
    case "transaction":
      return client.transaction().send(queue, { n, padding }, { key }).kvIncrement(queue, key, 1).commit();
    default:
      return client.queue(queue).send({ n, padding }, { key });
  }
}

async function sendNumbers(key, load) {
  try {
    for (let n = load.from; n < load.to && !loadEnded; n++) {
      const startedAt = performance.now();
      await step(key, n, load);
      report("sent", { key, n, tookMs: performance.now() - startedAt });
      if (load.intervalMs) {
        await sleep(load.intervalMs);
      }
    }
  } catch (error) {
    reportFailure(error, { key });
  }
}

function holdLoop(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

async function incrementAfterHold(holdMs) {
  try {
    holdLoop(holdMs);
    const { value } = await client.kv(options.queue).increment("held", 1);
    report("received", { n: value });
  } catch (error) {
    reportFailure(error, { key: "held" });
  }
}

async function sendLoad(load) {
  await Promise.all(Array.from({ length: load.senders }, (_, i) => sendNumbers(`k${i}`, load)));
  report("loaded");
}

async function use(feature) {
  try {
    await features[feature]({ ...options, client, report, follow });
    report("used");
  } catch (error) {
    reportFailure(error);
  }
}

function obey(line) {
  const command = JSON.parse(line);
  if (command.release) {
    release();
  } else if (command.send) {
    void send(command.send);
  } else if (command.load) {
    void sendLoad(command.load);
  } else if (command.endLoad) {
    loadEnded = true;
  } else if (command.holdMs) {
    void incrementAfterHold(command.holdMs);
  } else if (command.use) {
    void use(command.use);
  } else if (command.submit) {
    void submit(command.submit);
  } else if (command.status) {
    void ask(command.status, (handle) => handle.status());
  } else if (command.cancel) {
    void ask(command.cancel, async (handle) => ({ state: await handle.cancel() }));
  } else if (command.wait) {
    void ask(command.wait, waitForJob);
  }
}

/** Waits for the promise. If the job is cancelled first, reports that and returns false. */
async function waitFor(promise, { signal, transactionId }) {
  const cancelled = new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
  if (!signal.aborted) {
    await Promise.race([promise, cancelled]);
  }

  if (signal.aborted) {
    const isNamed = signal.reason instanceof LeaseLostError || signal.reason instanceof JobCancelledError;
    const error = isNamed ? signal.reason.name : undefined;
    report("cancelled", { id: transactionId, error });
  }
  return !signal.aborted;
}

async function transact(job, commit) {
  const id = job.transactionId;
  try {
    await commit();
    report("committed", { id });
  } catch (error) {
    reportFailure(error, { id });
  }
}

async function perform(run, job) {
  if (run.progress !== undefined) {
    job.progress(run.progress);
  }
  if (run.setResult !== undefined) {
    job.setResult(run.setResult);
  }
  if (run.block && !(await waitFor(released, job)) && !run.ignoreCancel) {
    throw job.signal.reason;
  }
  if (run.transactTo) {
    await transact(job, () => client.transaction().send(run.transactTo, job.transactionId).ack(job).commit());
  }
  if (run.sleepMs && !(await waitFor(sleep(run.sleepMs), job))) {
    throw job.signal.reason;
  }
  if (run.busyMs) {
    await null;
    holdLoop(run.busyMs);
  }

  switch (run.result) {
    case "fail":
      throw new Error(REASON);
    case "retryAfter":
      throw new RetryAfter(run.delayMs, new Error(REASON));
    case "snooze":
      throw new Snooze(run.delayMs);
    case "deadLetter":
      throw new DeadLetter(REASON);
  }
}

/** Does what the job's plan says. */
async function follow(job) {
  const earlier = runs.get(job.transactionId) ?? 0;
  runs.set(job.transactionId, earlier + 1);

  const fields = { id: job.transactionId, key: job.key, attempt: job.attempt };
  report("started", fields);
  try {
    await perform(job.data.runs?.[earlier] ?? {}, job);
  } finally {
    report("ended", fields);
  }
}

async function relay(job) {
  report("received", {
    id: job.transactionId,
    key: job.key,
    bytes: Buffer.from(job.bytes).toString("base64"),
    binary: job.data instanceof Uint8Array,
    headers: job.headers,
    schemaVersion: job.schemaVersion,
  });
  await client.queue(options.relayTo).send(job.data, { transactionId: job.transactionId });
}

function chooseHandler() {
  return options.relayTo ? relay : follow;
}

function workerOptionsOf({ backoffMs, ...others }) {
  return backoffMs ? { ...others, backoffMs: (attempt) => attempt * backoffMs } : others;
}

function createWorker() {
  if (!options.pool) {
    return new Worker(client, options.queue, chooseHandler(), workerOptionsOf(options.worker));
  }

  const pool = new WorkerPool(client, { concurrency: options.pool.concurrency });
  for (const { queue, priority, weight, worker } of options.pool.queues) {
    pool.serve(queue, chooseHandler(), { ...workerOptionsOf(worker), priority, weight });
  }
  return pool;
}

async function work(inputEnded) {
  const worker = createWorker();
  process.once("SIGTERM", () => worker.stop());
  void inputEnded.then(() => worker.stop());

  try {
    await worker.run();
    report("stopped");
  } catch (error) {
    console.error(error);
    report("stopped", { error: error.name });
    process.exitCode = 1;
  }
}

const input = createInterface({ input: process.stdin });
input.on("line", obey);
const inputEnded = new Promise((resolve) => input.once("close", resolve));
await (options.worker || options.pool ? work(inputEnded) : inputEnded);

// The client is not closed: an idle one must let the process exit.
process.stdin.destroy();
