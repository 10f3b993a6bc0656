import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { InvalidRequestError, TooLargeError, UnsupportedError } from "waggle";
import { RecordingClient, runHandler } from "waggle/testing";
import { AckQueue } from "../dist/worker/acks.js";
import { Lease } from "../dist/worker/lease.js";
import { PendingProgress } from "../dist/worker/progress.js";

/** Reports the time as progress every 100 ms of a mocked clock, and returns the time and values of each renewal. */
async function renewalsOf(t, durationMs, respond) {
  let now = 0;
  let timer;
  t.mock.method(performance, "now", () => now);
  t.mock.method(globalThis, "setTimeout", (callback, delayMs) => {
    timer = { callback, at: now + delayMs };
  });

  const renewals = [];
  const extend = async (_, progress) => {
    renewals.push([now, ...progress.map(({ value }) => value.text)]);
    return respond(progress);
  };
  const standby = { watch() {}, receive() {} };
  const settings = { leaseMs: 8000, logger: { warn() {} } };
  const lease = new Lease({ api: { extend }, settings, standby, throttle: { heldMs: () => 0 } }, "l", 1, { at: 0 });
  const job = { partitionId: "p", offset: 0 };
  lease.enter({ job, onCancelled: assert.fail, onLost: assert.fail });

  for (; now <= durationMs; now += 100) {
    lease.report(job, { text: String(now) });
    if (timer.at <= now) {
      timer.callback();
      await nextTurn();
    }
  }
  return renewals;
}

test("the latest progress goes with one renewal each 500 ms", async (t) => {
  assert.deepEqual(await renewalsOf(t, 1400, () => ({ success: true })), [
    [500, "500"],
    [1000, "1000"],
  ]);
});

test("progress that is refused does not cost the lease", async (t) => {
  const respond = (progress) => (progress.length > 0 ? Promise.reject(new TooLargeError("no")) : { success: true });
  assert.deepEqual(await renewalsOf(t, 3000, respond), [[500, "500"], [2500], [3000, "3000"]]);
});

test("a renewal's progress is bounded, and jobs take turns", () => {
  for (const [text, expected] of [
    ["1", 1000],
    ["é".repeat(2048), 64],
  ]) {
    const progress = new PendingProgress();
    for (let offset = 0; offset < 1001; offset++) {
      progress.set({ partitionId: "p", offset }, { text });
    }

    assert.equal(progress.next().length, expected);
    assert.equal(progress.next()[0].offset, expected);
  }
});

test("progress that is reported during a renewal is kept", () => {
  const progress = new PendingProgress();
  const job = { partitionId: "p", offset: 0 };
  progress.set(job, { text: "1" });
  const sent = progress.next();
  progress.set(job, { text: "2" });

  progress.confirm(sent);
  assert.equal(progress.isEmpty, false);
  progress.confirm(progress.next());
  assert.equal(progress.isEmpty, true);
});

test("results count toward the size of an ack request and of the backlog", () => {
  const acks = new AckQueue({});
  const ack = { transactionId: "t", result: { text: "1".repeat(65_536) } };
  for (let i = 0; i < 256; i++) {
    acks.add({ ack, run: { lease: { settle() {} } } });
  }
  assert.equal(acks.isBacklogged(), true);

  const sent = acks.take();
  assert.equal(sent.length, 2);
  acks.finish(sent, [{ success: true }, { success: true }]);
  assert.equal(acks.isBacklogged(), false);
});

test("a report that a broker would refuse throws in its handler", async () => {
  const report = async (method, value) => (await runHandler((job) => job[method](value), 1)).error?.constructor;
  const nested = (levels) => JSON.parse("[".repeat(levels) + "]".repeat(levels));

  for (const [method, limit] of Object.entries({ setResult: 4 << 20, progress: 4096 })) {
    const largest = "é".repeat(limit / 2 - 1);
    assert.equal(await report(method, largest), undefined);
    assert.equal(await report(method, `${largest}x`), TooLargeError);
    assert.equal(await report(method, nested(500)), undefined);
    assert.equal(await report(method, nested(501)), InvalidRequestError);
  }
});

test("the test helpers record a submit, a result and progress", async () => {
  const client = new RecordingClient();
  const handler = async (job) => {
    const { signal: _, ...fields } = job;
    job.progress(structuredClone(fields).data);
    job.progress(2);
    job.setResult(await client.queue("q").submit("next", { group: "g", delayMs: 1 }));
    await client.transaction().deadLetter(job, "no").commit();
  };

  const { status, result, progress } = await runHandler(handler, 1);
  await assert.rejects(client.queue("q").submit("unsent", { group: ".." }), InvalidRequestError);
  assert.deepEqual([status, progress, client.job(result).group], ["dlq", [1, 2], "g"]);
  assert.deepEqual(
    client.sent().map(({ data }) => data),
    ["next"],
  );
  await assert.rejects(client.job(result).wait(), UnsupportedError);
});
