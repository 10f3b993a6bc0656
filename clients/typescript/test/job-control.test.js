import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { DeadLetter, InvalidRequestError, JobCancelledError, WorkerPool } from "waggle";
import { aborted, Fixture, gate, leaseWholeKeys, until } from "./worker-support.js";

const SOON = { timeoutMs: 20_000 };
const outcomes = ({ attempts }) => attempts.map((attempt) => attempt.outcome);
const renewals = (f) => f.requests.filter((request) => request.isRenewal);

async function withHistory(t) {
  const f = new Fixture(t);
  await f.keepHistory();
  return f;
}

describe("job control", { concurrency: 6 }, () => {
  test("group settings are merged, and a new group starts at the oldest job", async (t) => {
    const f = new Fixture(t);
    const queue = f.client.queue(f.queue);
    const handle = await queue.submit(1, { group: "g" });
    const changes = { delivery: "key", maxOpen: 5000, fair: true, maxInFlightPerPartition: 2, historySeconds: 60 };
    await queue.configureGroup({ group: "g", ...changes });

    const settings = await queue.configureGroup({ group: "g", maxOpen: null });
    assert.deepEqual(settings, { ...settings, ...changes, maxOpen: 150_000 });
    assert.equal((await handle.status()).state, "unread");
    await assert.rejects(queue.configureGroup({ history: 1 }), InvalidRequestError);
  });

  test("a restored handle sees a job's progress, attempts and result", async (t) => {
    const f = await withHistory(t);
    const handle = await f.submit(1, { delayMs: 1 });
    const seen = gate();
    const handler = async (job) => {
      const result = { n: 2n ** 60n };
      job.setResult(result);
      result.n = 0;
      assert.equal(job.attempt, 2, "too early");

      job.progress("replaced");
      job.progress("half");
      await seen;
    };
    f.start(handler, { leaseMs: 600_000, stopTimeoutMs: 0 });

    const status = await f.client.job(String(handle)).wait({ ...SOON, onProgress: seen.open });
    assert.deepEqual([status.state, status.result, await seen], ["completed", { n: 2n ** 60n }, "half"]);
    assert.deepEqual(outcomes(status), ["failed", "completed"]);
    assert.match(status.attempts[0].error, /too early/);
    assert.equal(f.hasLogged(/not stored/), false);
    assert.equal(await handle.cancel(), "settled");
  });

  test("a result goes with every ack that settles its job", async (t) => {
    const f = await withHistory(t);
    const endings = [
      () => {},
      () => Promise.reject(new DeadLetter()),
      (job) => f.client.transaction().ack(job).commit(),
      (job) => f.client.transaction().deadLetter(job, "no").commit(),
    ];
    const values = ["x".repeat(65_534), "\0\ud800", JSON.parse("[".repeat(500) + "]".repeat(500))];
    f.start((job) => {
      job.setResult(values[job.data.value]);
      return endings[job.data.ending](job);
    });

    const check = async (ending, value) => {
      const handle = await f.submit({ ending, value });
      const { state, result } = await handle.wait(SOON);
      assert.deepEqual([state, result], [ending % 2 ? "dead_lettered" : "completed", values[value]]);
    };
    await Promise.all(endings.flatMap((_, ending) => values.map((_, value) => check(ending, value))));
  });

  test("dropped results and progress are logged once each", async (t) => {
    const f = new Fixture(t);
    const handles = await Promise.all([1, 2].map((n) => f.submit(n, { key: "k" })));
    f.start(async (job) => {
      job.progress(1);
      job.setResult(1);
      await until(() => f.hasLogged(/progress/));
    });

    assert.equal((await handles[1].wait(SOON)).state, "settled");
    await f.submit(3, { key: "k" });
    await until(() => f.acks.length === 3);
    assert.deepEqual(
      f.logs.map((log) => log.message),
      ["a job's progress is not stored", "a job's result is not stored"],
    );
  });

  test("waiting and delayed jobs can be cancelled", async (t) => {
    const f = await withHistory(t);
    for (const options of [{}, { delayMs: 60_000 }, { delayMs: 60_000, key: "a&b +/é" }]) {
      const handle = await f.submit(1, options);
      assert.equal((await handle.status()).state, options.delayMs ? "delayed" : "unread");
      assert.equal(await handle.cancel(), "cancelled");
      assert.equal((await handle.wait(SOON)).state, "cancelled");
    }
  });

  test("a cancelled handler of a pool is aborted, and keeps its lease until it ends", async (t) => {
    const f = await withHistory(t);
    const handle = await f.submit(1);
    const seen = [];
    const handler = async (job) => {
      seen.push(await handle.cancel());
      seen.push((await aborted(job)).constructor);

      const before = renewals(f).length;
      await until(() => renewals(f).length > before);
      seen.push((await handle.status()).cancelling);
      job.signal.throwIfAborted();
    };
    const log = (message) => seen.push(message);
    const pool = new WorkerPool(f.client);
    void pool.serve(f.queue, handler, { group: "g", leaseMs: 4000, logger: { warn: log, error: log } }).run();
    t.after(() => pool.stop());

    const status = await handle.wait(SOON);
    assert.deepEqual([status.state, outcomes(status)], ["cancelled", ["cancelled"]]);
    assert.deepEqual(seen, ["cancelling", JobCancelledError, true]);
  });

  test("a cancelled job does not start, and a cancelled handler that returns completes its job", async (t) => {
    const f = await withHistory(t);
    const handles = await Promise.all([0, 1, 2].map((n) => f.submit(n, { key: "k" })));
    const started = [];
    f.intercept = leaseWholeKeys;
    f.start(async (job) => {
      started.push(job.data);
      if (job.data === 0) {
        started.push(await handles[1].cancel(), await handles[0].cancel());
        job.progress(1);
        await aborted(job);
      }
    });

    const statuses = await Promise.all(handles.map((handle) => handle.wait(SOON)));
    assert.deepEqual(
      statuses.map(({ state }) => state),
      ["completed", "cancelled", "completed"],
    );
    assert.deepEqual(started, [0, "cancelling", "cancelling", 2]);
  });
});
