// A worker that knows one URL, with real brokers that die and freeze.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, Worker } from "waggle";
import { transportOf } from "../dist/transport.js";
import { uniqueName } from "./cluster.js";
import { discover, READ } from "./mock-cluster.js";
import { startCluster } from "./own-broker.js";
import { gate, holdLoop, until } from "./worker-support.js";

const LEASE_MS = 9000;

test("a job that holds the event loop keeps its lease while one broker dies and another freezes", async (t) => {
  const [first, ...others] = await startCluster(t, 3);
  const logs = [];
  const log = (message) => logs.push(message);
  const logger = { warn: log, error: log };
  const client = new Client({ urls: first.urls, logger });
  const transport = await discover(transportOf(client), 3);

  // The thread meets the dead broker or the frozen one before the last.
  const queue = uniqueName();
  const targets = transport.targets({ ...READ, affinity: queue });
  const lastUrl = targets.findLast(({ probe }) => probe !== undefined).url;
  const frozen = others.find(({ urls }) => lastUrl !== `${urls}/read`);

  const ended = gate();
  const handle = ({ attempt, signal }) => {
    first.process.kill("SIGKILL");
    frozen.process.kill("SIGSTOP");
    holdLoop(attempt === 1 ? LEASE_MS * 1.5 : 0);
    ended.open([attempt, signal.aborted]);
  };
  const worker = new Worker(client, queue, handle, { group: "g", leaseMs: LEASE_MS, logger });
  t.after(() => worker.stop().then(() => client.close()));

  await client.queue(queue).configureGroup({ group: "g", delivery: "key", historySeconds: 600 });
  const job = await client.queue(queue).submit(1, { group: "g" });
  void worker.run();

  assert.deepEqual(await ended, [1, false]);
  const { state, attempts } = await job.wait({ timeoutMs: 60_000 });
  assert.deepEqual([state, attempts.length], ["completed", 1]);
  await until(() => logs.filter((line) => line === "broker is unavailable").length === 2);
});
