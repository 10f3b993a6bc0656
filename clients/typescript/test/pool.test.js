import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { DeliveryMismatchError, InvalidRequestError, WorkerPool } from "waggle";
import { Slots } from "../dist/worker/slots.js";
import { Fixture, gate, until } from "./worker-support.js";

/** Runs a pool with a queue for each plan. Returns the index of the queue of each job that has started. */
async function startPool(t, concurrency, plans, handler = () => sleep(2)) {
  const started = [];
  const pool = new WorkerPool(new Fixture(t).client, { concurrency });
  for (const [index, { jobs, ...options }] of plans.entries()) {
    const f = new Fixture(t);
    await f.pushNumbers(jobs);
    pool.serve(f.queue, () => handler(started.push(index)), options);
  }

  t.after(() => pool.stop());
  void pool.run();
  return started;
}

/** Takes one step with sources that have these fields, and returns them. */
async function step(concurrency, ...fields) {
  const slots = new Slots(concurrency);
  slots.close();
  const defaults = {
    priority: 0,
    weight: 1,
    concurrency,
    occupied: 0,
    waitingSize: 0,
    requested: 0,
    granted: 0,
    credit: 0,
    loans: { size: 0 },
    handBackOverdue() {},
    proceed() {},
    allowHold() {},
    startNext() {
      this.waitingSize--;
      this.occupied++;
    },
  };

  const sources = fields.map((own) => ({ ...defaults, ...own }));
  for (const source of sources) {
    slots.add(source);
  }
  await nextTurn();
  return sources;
}

describe("pool", { concurrency: true }, () => {
  test("a higher priority runs first", async (t) => {
    const started = await startPool(t, 2, [{ jobs: 20 }, { jobs: 20, priority: 1 }]);
    await until(() => started.length === 40);
    assert.deepEqual(started.slice(0, 20), Array(20).fill(1));
  });

  test("weights divide the starts", async (t) => {
    const started = await startPool(t, 2, [{ jobs: 200 }, { jobs: 200, weight: 3 }], () => sleep(30));
    await until(() => started.length >= 120);

    const light = started.slice(0, 120).filter((index) => index === 0).length;
    assert.ok(light >= 15 && light <= 45, `${light} of 120`);
  });

  test("an empty queue reserves nothing, and a capped one leaves the rest", async (t) => {
    const release = gate();
    const plans = [{ jobs: 0, priority: 2 }, { jobs: 30, priority: 1, concurrency: 2 }, { jobs: 30 }];
    const started = await startPool(t, 20, plans, () => release);
    await until(() => started.length >= 20);
    const running = started.toSorted();
    release.open();

    assert.deepEqual(running, [1, 1, ...Array(18).fill(2)]);
  });

  test("prefetched jobs stay within their queue's cap", async () => {
    const [capped] = await step(5, { concurrency: 2, waitingSize: 4 }, {});
    assert.equal(capped.occupied, 2);
  });

  test("slots wait for what a higher priority is fetching", async () => {
    const [low] = await step(5, { waitingSize: 5 }, { priority: 1, requested: 3 });
    assert.equal(low.occupied, 2);
  });

  test("grants are bounded", async () => {
    const [source] = await step(1_000_000, { isBacklogged: true }, {});
    assert.equal(source.granted, 10_000);
  });

  test("one refusal stops all queues", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(1);
    await f.pop("message");

    const pool = new WorkerPool(f.client).serve(`${f.queue}-other`, assert.fail);
    await assert.rejects(pool.serve(f.queue, assert.fail, { group: f.group }).run(), DeliveryMismatchError);
  });

  test("a pool refuses invalid arguments", async (t) => {
    const { client } = new Fixture(t);
    assert.throws(() => new WorkerPool(client, { concurrency: 0 }), InvalidRequestError);
    const pool = new WorkerPool(client);
    await assert.rejects(pool.run(), /no queue/);

    for (const options of [{ weight: 0 }, { weight: 1_000_001 }, { priority: 0.5 }, { delivery: "partition" }, null]) {
      assert.throws(() => pool.serve("q", assert.fail, options), InvalidRequestError);
    }
    pool.serve("q", assert.fail).serve("q", assert.fail, { group: "other" });
    assert.throws(() => pool.serve("q", assert.fail), /already serves/);

    await pool.run({ signal: AbortSignal.abort() });
    assert.throws(() => pool.serve("late", assert.fail), /has started/);
  });
});
