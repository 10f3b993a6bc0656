// Shared limits, with real brokers.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, test } from "node:test";
import { Client } from "waggle";
import { App } from "waggle/tasks";
import { z } from "zod";
import { uniqueName } from "./cluster.js";
import { realClient } from "./core-support.js";
import { startBroker } from "./own-broker.js";
import { resultOf } from "./task-cases.js";
import { gate, until } from "./worker-support.js";

const HOUR_MS = 3_600_000;

function setUp(t, client = realClient()) {
  const app = new App(uniqueName(), { client });
  function start() {
    const worker = app.worker();
    t.after(() => worker.stop());
    void worker.run();
  }
  return { app, start };
}

/** Submits a job for each customer. */
function submitFor(task, customers) {
  return Promise.all(customers.map((customer) => task.submit({ customer })));
}

async function runFor(task, ...customers) {
  const handles = await submitFor(task, customers);
  return Promise.all(handles.map(resultOf));
}

describe("shared limits with brokers", { concurrency: 2 }, () => {
  test("two tasks share each customer's rate, and 40 jobs take 40 deliveries", async (t) => {
    const { app, start } = setUp(t);
    const limit = app.limit("ocr", { rate: 600, perMs: 60_000, burst: 2, by: "customer" });
    const starts = [];
    const note = ({ customer }, job) => void starts.push({ customer, attempt: job.attempt, at: performance.now() });
    const tasks = [app.task("page", { limit }, note), app.task("table", { limit: [limit, { concurrency: 20 }] }, note)];
    const handles = await Promise.all(tasks.map((task) => submitFor(task, [..."ab".repeat(10)])));

    const beganAt = performance.now();
    start();
    await Promise.all(handles.flat().map(resultOf));

    const attempts = starts.map(({ attempt }) => attempt);
    assert.deepEqual(attempts, Array(40).fill(1));
    for (const customer of "ab") {
      const last = starts.findLast((start) => start.customer === customer);
      assert.ok(last.at - beganAt >= 1790, "18 jobs after the burst take 100 ms each");
    }
  });

  test("a concurrency of 1 holds over the three priorities that another program chooses", async (t) => {
    const { app, start } = setUp(t);
    const release = gate();
    const events = [];
    app.task("render", { limit: { concurrency: 1 } }, async ({ id }) => {
      events.push(`${id} starts`);
      await release;
      events.push(`${id} ends`);
    });
    const witness = app.task("witness", () => {});
    const remote = new App(app.name, { client: realClient() }).remoteTask("render");
    t.after(() => release.open());

    start();
    const handles = [await remote.submit({ id: "first" })];
    await until(() => events.length === 1);
    for (const priority of ["low", "normal", "high"]) {
      handles.push(await remote.submit({ id: priority }, { priority }));
      await resultOf(witness.submit({}, { priority }));
    }
    release.open();
    await Promise.all(handles.map(resultOf));

    const expected = ["first", "high", "normal", "low"].flatMap((id) => [`${id} starts`, `${id} ends`]);
    assert.deepEqual(events, expected);
  });

  test("an omitted argument and its default are one value, in a schema and in a parameter", async (t) => {
    const { app, start } = setUp(t);
    const limit = app.limit("ocr", { rate: 1, perMs: HOUR_MS, by: "customer" });
    const args = z.object({ customer: z.string().nullable().default("free") });
    const ran = [];
    const page = app.task("page", { args, limit }, ({ customer }) => void ran.push(customer));
    const table = app.task("table", { limit }, ({ customer = "free" }) => void ran.push(customer));

    start();
    await runFor(page, "free");
    const held = [await page.submit({}), await table.submit({})];
    await runFor(page, null);
    await runFor(table, "acme");
    assert.deepEqual(ran, ["free", null, "acme"]);

    await limit.for("free").set({ rate: 1_000_000 });
    await Promise.all(held.map(resultOf));
  });

  test("set, hold and reset apply to one value or all, from a handler and from another program", async (t) => {
    const { app, start } = setUp(t);
    const limit = app.limit("ocr", { rate: 1, perMs: HOUR_MS, by: "customer" });
    const handle = new App(app.name, { client: realClient() }).limit("ocr");
    const page = app.task("page", { limit }, () => Date.now());
    const throttled = app.task("throttled", { limit }, ({ customer }) => limit.for(customer).hold(HOUR_MS));
    await assert.rejects(handle.set({ rate: 1 }), { name: "NotFoundError", code: "limit_not_found" });

    start();
    await runFor(page, "a");
    await handle.set({ rate: 1_000_000 });
    await runFor(page, "a", "a");

    const [heldUntil] = await runFor(throttled, null);
    assert.deepEqual(await handle.for(null).hold(1), new Date(heldUntil));
    const held = await page.submit({});
    await runFor(page, "a");
    assert.equal((await held.status()).attempts.length, 0);
    assert.equal(await handle.for(null).reset(), true);
    assert.equal(await handle.for(null).reset(), false);
    await resultOf(held);

    const end = await handle.hold(1500);
    const [startedAt] = await runFor(page, "b");
    assert.ok(startedAt >= end.getTime());
  });

  test("an encrypted cluster salts partitions, and a value's backlog moves to its own", async (t) => {
    const { urls } = await startBroker(t, "--encryption-key", "ab".repeat(32));
    const { app, start } = setUp(t, new Client({ urls }));
    const partitions = [];
    const limit = app.limit("ocr", { concurrency: 100, by: "customer" });
    const page = app.task("page", { limit }, (_, job) => void partitions.push(job.partition));
    const body = JSON.stringify({ app: app.name });
    const headers = { "content-type": "application/json" };
    const declared = await fetch(`${urls}/api/v1/tasks/declare`, { method: "POST", headers, body });
    const { partitionSalt } = await declared.json();
    assert.match(partitionSalt, /^[0-9a-f]+$/);

    start();
    await runFor(page, "first");
    await limit.for("acme").hold(HOUR_MS);
    const backlog = await submitFor(page, Array(600).fill("acme"));
    await runFor(page, "other");
    assert.equal(partitions.splice(0).length, 2);

    await limit.for("acme").reset();
    await resultOf(page.handle(String(backlog.at(-1))));
    await until(() => partitions.length === 600);
    const sum = createHash("sha256").update(`${partitionSalt}acme`).digest();
    const bulk = Array(100).fill(`task=${sum.toString("hex", 0, 8)}:page`);
    assert.deepEqual(partitions.sort(), [...Array(500).fill(`task.${sum[0] % 64}:page`), ...bulk]);
  });
});
