import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Batch, DeadLetter, InvalidRequestError, JobCancelledError, PreconditionError, WorkerPool } from "waggle";
import { uniqueName } from "./cluster.js";
import { pop } from "./core-support.js";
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

describe("a batch", { concurrency: 6 }, () => {
  function setUp(t) {
    const f = new Fixture(t);
    const batch = new Batch(f.client, uniqueName(), uniqueName());
    const read = (key) => f.client.kv("batch").get(`${batch.name}/${key}`);
    const timer = () => f.client.timers(batch.followUpQueue).get(`batch:${batch.name}`);
    return { f, batch, read, timer };
  }

  async function assertFollowUp(batch) {
    const messages = await pop(batch.followUpQueue, 1);
    assert.deepEqual(
      messages.map(({ data }) => data),
      [{ batch: batch.name, timedOut: false }],
    );
  }

  for (const delivery of ["key", "partition"]) {
    test(`counts finished and failed jobs once with ${delivery} delivery`, async (t) => {
      const { f, batch, read, timer } = setUp(t);
      for (const isFirst of [true, false]) {
        const transaction = f.client.transaction();
        for (let n = 0; n < 8; n++) {
          transaction.send(f.queue, n, { key: `k${n % 2}`, transactionId: `t${n}` });
        }
        assert.equal(await batch.start(7, { transaction }), isFirst);
      }

      // Job 0 is not counted, so the worker's own ack precedes the failure.
      const started = [];
      const handler = async (job) => {
        started.push(job.data);
        if (job.data > 0) {
          await (job.data === 2 ? batch.fail(job, new Error("broken")) : batch.finish(job));
        }
      };
      f.intercept = leaseWholeKeys;
      f.start(handler, { delivery });

      await assertFollowUp(batch);
      assert.deepEqual(started.sort(), [0, 1, 2, 3, 4, 5, 6, 7]);
      assert.deepEqual([(await read("left")).value, (await read("failed")).value, await timer()], [0, 1, undefined]);
      assert.deepEqual(
        (await f.deadLetters()).map(({ data }) => data),
        [2],
      );
      assert.deepEqual(f.logs, []);
    });
  }

  test("only acks a repeated job, and a job after the timeout", async (t) => {
    const { f, batch, read, timer } = setUp(t);
    await batch.start(2, { timeoutMs: 30 * 86_400_000 });
    await f.pushNumbers(3, (n) => ({ partition: `p${n}`, transactionId: n < 2 ? "same" : "late" }));
    const jobs = (await pop(f.queue, 3, "delivery=key")).sort((a, b) => a.data - b.data);

    await batch.finish(jobs[0]);
    await batch.finish(jobs[1]);
    const { value, expiresAt } = await read("left");
    assert.equal(value, 1);
    assert.ok((await read("job/same")).expiresAt > expiresAt);

    await f.client.kv("batch").delete(`${batch.name}/left`);
    await batch.finish(jobs[2]);
    const { data, deliverAt } = await timer();
    assert.deepEqual(data, { batch: batch.name, timedOut: true });
    assert.ok(deliverAt - expiresAt > 10_000);
    for (const job of jobs) {
      assert.throws(() => f.client.transaction().ack(job), /has acknowledged this job/);
    }
  });

  test("without jobs ends at once, and does not hide the caller's errors", async (t) => {
    const { f, batch } = setUp(t);
    const transaction = f.client.transaction().kvDelete(f.queue, "absent", { required: true, ifVersion: 1 });
    await assert.rejects(batch.start(0, { transaction }), PreconditionError);
    await assert.rejects(batch.start(-1), InvalidRequestError);

    assert.deepEqual([await batch.start(0), await batch.start(0)], [true, false]);
    await assertFollowUp(batch);
  });
});
