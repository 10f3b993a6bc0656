// A busy worker's acks wait briefly for each other, unless something may be waiting for them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { settingsOf } from "../dist/worker/options.js";
import { Scheduler } from "../dist/worker/scheduler.js";
import { Slots } from "../dist/worker/slots.js";
import { gate } from "./core-support.js";

/**
 * Runs one handler at a time on a pop of three jobs, with a clock that stands still. The job at `stopAt` does not end.
 * It returns once that one has started, with the offsets of each ack request.
 */
async function work(t, { stopAt = 1, handler = () => {}, hasKeys = false }) {
  const clock = { now: 1 };
  t.mock.method(performance, "now", () => clock.now);

  const messages = [0, 1, 2].map((offset) => {
    const orderingKey = hasKeys ? `key ${offset}` : undefined;
    return {
      offset,
      orderingKey,
      partitionId: t.name,
      transactionId: "t",
      attempt: 1,
      headers: {},
      encoding: "null",
      size: 1,
    };
  });
  const pops = [{ leaseId: "lease", messages }];
  const [started, acked, ended] = [gate(), gate(), gate()];
  const requests = [];

  async function exchange(acks) {
    if (acks.length > 0) {
      requests.push(acks.map(({ offset }) => offset));
      acked.open();
    } else if (pops.length === 0) {
      await ended.opened;
    }
    return { results: acks.map(() => ({ success: true })), delivered: pops.shift() };
  }

  function handle(job) {
    if (job.offset < stopAt) {
      return handler(job);
    }
    started.open();
    return ended.opened;
  }

  const api = { exchange, refreshTargets() {}, newConnectionMs: 0 };
  const settings = settingsOf("q", { concurrency: 1, logger: { warn() {}, error() {} } });
  const [slots, stop] = [new Slots(1, false), new AbortController()];
  const running = new Scheduler({ api, settings, handler: handle, priority: 0, weight: 1 }, slots, stop).run();
  t.after(async () => {
    stop.abort();
    ended.open();
    await running;
    slots.close();
  });

  await started.opened;
  await nextTurn();
  return { requests, clock, acked: acked.opened };
}

test("an ack waits 20 ms for others while jobs wait", async (t) => {
  const { requests, clock, acked } = await work(t, {});
  assert.deepEqual(requests, []);

  clock.now += 20;
  await acked;
  assert.deepEqual(requests, [[0]]);
});

test("the acks leave together when no job waits", async (t) => {
  const { requests } = await work(t, { stopAt: 2 });
  assert.deepEqual(requests, [[0, 1]]);
});

for (const [name, options] of Object.entries({
  "a key": { hasKeys: true },
  "a result": { handler: (job) => job.setResult(1) },
  "a failure": { handler: () => Promise.reject(new Error("no")) },
})) {
  test(`the ack of a job with ${name} does not wait`, async (t) => {
    const { requests } = await work(t, options);
    assert.deepEqual(requests, [[0]]);
  });
}
