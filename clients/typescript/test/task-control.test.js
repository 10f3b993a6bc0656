// Routing, limits, job lists and replays, with real brokers.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { DeadLetter } from "waggle";
import { App } from "waggle/tasks";
import { uniqueName } from "./cluster.js";
import { realClient } from "./core-support.js";
import { testJobLists } from "./job-list-cases.js";
import { resultOf } from "./task-cases.js";
import { call, gate, until } from "./worker-support.js";

function setUp(t, name = uniqueName()) {
  const logs = [];
  const pops = [];
  const acks = [];
  function watch(url, init) {
    const { pathname, searchParams } = new URL(url);
    const body = JSON.parse(init.body ?? "{}");
    const pop = pathname.includes("/pop/queue/") ? Object.fromEntries(searchParams) : body.pop;
    if (pop !== undefined) {
      pops.push({ ...pop, hasAcks: body.acknowledgments !== undefined });
    }
    acks.push(...(body.acknowledgments ?? []));
    return fetch(url, init);
  }

  /** Waits for the jobs, and counts the app's deliveries by their acks. A history omits those handed back. */
  async function deliveriesOf(handles) {
    for (const handle of handles) {
      await resultOf(handle);
    }
    return acks.length;
  }

  const log = (message) => logs.push(message);
  const app = new App(name, { client: realClient({ fetch: watch }), logger: { warn: log, error: log } });
  function start(options) {
    const worker = app.worker(options);
    t.after(() => worker.stop());
    void worker.run();
  }
  return { app, acks, deliveriesOf, logs, pops, start };
}

function submitMany(task, count, argsOf = () => ({})) {
  return Promise.all(Array.from({ length: count }, (_, n) => task.submit(argsOf(n))));
}

describe("with brokers", { concurrency: 2 }, () => {
  testJobLists(setUp);

  test("each worker receives only its own tasks, also in pops that carry acks", async (t) => {
    const first = setUp(t);
    const other = setUp(t, first.app.name);
    const resize = first.app.task("resize", () => {});
    const publish = other.app.task("publish", () => {});
    const keyed = await Promise.all(Array.from({ length: 20 }, (_, n) => publish.submit({}, { key: `k${n}` })));
    const waiting = [...keyed, ...(await submitMany(publish, 20))];
    const own = await submitMany(resize, 40);

    first.start({ concurrency: 2 });
    assert.equal(await first.deliveriesOf(own), 40);
    other.start();
    assert.equal(await other.deliveriesOf(waiting), 40);

    assert.deepEqual([...first.logs, ...other.logs], []);
    assert.ok(first.pops.some((pop) => pop.hasAcks));
    assert.deepEqual(new Set(first.pops.map((pop) => pop.taskDigests)), new Set(["rNUy2J"]));
  });

  test("40 jobs under a limit for each customer take 40 deliveries, over two workers", async (t) => {
    const { app, deliveriesOf, start } = setUp(t);
    const running = { a: 0, b: 0 };
    const most = { a: 0, b: 0 };
    const bothFull = gate();
    const sync = app.task("sync", { limit: { concurrency: 2, by: "customer" } }, async ({ customer }) => {
      most[customer] = Math.max(most[customer], ++running[customer]);
      if (most.a >= 2 && most.b >= 2) {
        bothFull.open();
      }
      await bothFull;
      await sleep(5);
      running[customer]--;
    });

    const handles = await submitMany(sync, 40, (n) => ({ customer: n < 20 ? "a" : "b" }));
    start();
    start();
    assert.equal(await deliveriesOf(handles), 40);
    assert.deepEqual(most, { a: 2, b: 2 });
  });

  test("a rate spreads 40 jobs without further deliveries", async (t) => {
    const { app, deliveriesOf, start } = setUp(t);
    const task = app.task("call", { limit: { rate: 20 } }, () => {});
    const handles = await submitMany(task, 40);

    const beganAt = performance.now();
    start();
    assert.equal(await deliveriesOf(handles), 40);
    assert.ok(performance.now() - beganAt >= 950);
  });

  test("a worker with a limit leases only what it can start, however fast its handlers are", async (t) => {
    const { app, deliveriesOf, pops, start } = setUp(t);
    const task = app.task("fast", { limit: { concurrency: 100 } }, () => {});
    const handles = await submitMany(task, 60);

    start({ concurrency: 2 });
    assert.equal(await deliveriesOf(handles), 60);
    assert.equal(Math.max(...pops.map((pop) => pop.batch)), 2);
  });

  test("a busy worker's waiting poll leases one job of a limited task, and leaves the rest to others", async (t) => {
    const [busy, release] = [setUp(t), gate()];
    const free = setUp(t, busy.app.name);
    const options = { priority: "high", limit: { concurrency: 100 } };
    let blocked = 0;
    const slow = busy.app.task("slow", () => ++blocked && release);
    const limited = busy.app.task("limited", options, () => {});
    free.app.task("limited", options, () => {});
    t.after(() => release.open());

    busy.start({ concurrency: 4 });
    await until(() => busy.pops.filter((pop) => pop.wait).length >= 3);
    await submitMany(slow, 4);
    await until(() => blocked === 4);

    const handles = await submitMany(limited, 10);
    await until(() => busy.acks.length > 0);
    free.start();
    assert.equal(await free.deliveriesOf(handles), 10);
    assert.equal(busy.acks.length, 1);
  });

  for (const scope of ["queue", "group"]) {
    test(`a replay with the scope ${scope} keeps the idempotency key, and a handle follows it`, async (t) => {
      const { app, start } = setUp(t);
      const keys = [];
      const charge = app.task("charge", (_, job) => {
        keys.push(job.idempotencyKey);
        return keys.length < 3 ? Promise.reject(new DeadLetter("declined")) : job.tags.order;
      });
      const handle = await charge.submit({}, { tags: { order: 7 } });
      start();

      const queue = `${app.name}.normal`;
      for (const count of [1, 2]) {
        await until(() => keys.length === count);
        await assert.rejects(resultOf(handle), { state: "dead_lettered" });
        await call("POST", "/dlq/replay", { queue, scope });
      }

      assert.equal(await resultOf(handle), "7");
      assert.deepEqual(keys, Array(3).fill(keys[0]));
    });
  }
});
