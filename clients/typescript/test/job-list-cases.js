// What `app.jobs` does both with a broker and with a TaskTester.
import assert from "node:assert/strict";
import { test } from "node:test";
import { DeadLetter } from "waggle";
import { HOUR_MS, resultOf } from "./task-cases.js";

async function collect(jobs) {
  const rows = [];
  for await (const row of jobs) {
    rows.push(row);
  }
  return rows;
}

/** Adds the tests. `setUp` is that of `testTasks`. */
export function testJobLists(setUp) {
  test("a job list selects by task, state, tags, arguments and time, and its handles work", async (t) => {
    const { app, start } = setUp(t);
    const charge = app.task("charge", ({ n }) => (n === 2 ? Promise.reject(new DeadLetter("declined")) : n * 10));
    const remind = app.remoteTask("remind");
    start();

    await resultOf(charge.submit({ n: 1, card: "a&b" }, { tags: { order: 1, shop: "é=x" }, key: "k" }));
    await (await charge.submit({ n: 2 }, { tags: { order: 2, shop: "é=x" } })).wait();
    await remind.submit({ n: 3 }, { tags: { order: 1 }, delayMs: HOUR_MS, priority: "low" });

    const numbers = async (filter) => (await collect(app.jobs(filter))).map((job) => job.args.n);
    assert.deepEqual(await numbers(), [3, 2, 1]);
    assert.deepEqual(await numbers({ task: charge }), [2, 1]);
    assert.deepEqual(await numbers({ task: "remind" }), [3]);
    assert.deepEqual(await numbers({ state: "failed" }), [2]);
    assert.deepEqual(await numbers({ state: "completed" }), [1]);
    assert.deepEqual(await numbers({ tags: { order: 1 } }), [3, 1]);
    assert.deepEqual(await numbers({ tags: { order: 1, shop: "é=x" } }), [1]);
    assert.deepEqual(await numbers({ contains: "a&b" }), [1]);
    assert.deepEqual(await numbers({ since: new Date(Date.now() + 24 * HOUR_MS) }), []);
    await assert.rejects(numbers({ state: "broken" }), { name: "InvalidRequestError", message: /state/ });

    const [delayed, failed, completed] = await collect(app.jobs());
    assert.deepEqual([completed.key, completed.tags], ["k", { order: "1", shop: "é=x" }]);
    assert.equal(await completed.handle.result(), 10);
    assert.match(failed.lastError, /declined/);
    assert.deepEqual([delayed.task, delayed.state, delayed.priority], ["remind", "delayed", "low"]);
    assert.equal(Math.round((delayed.dueAt - delayed.createdAt) / HOUR_MS), 1);
    assert.equal(await delayed.handle.cancel(), "cancelled");
  });

  test("a job list has every job of several pages, with its flow, and without large arguments", async (t) => {
    const { app } = setUp(t);
    const remote = app.remoteTask("remote");
    const jobs = Array.from({ length: 250 }, (_, n) => remote.job({ text: "x".repeat(n === 0 ? 5000 : 1) }));
    const flow = await app.flow(jobs).submit();

    const rows = await collect(app.jobs({ state: "queued" }));
    assert.deepEqual([rows.length, new Set(rows.map((row) => row.id)).size], [250, 250]);
    assert.deepEqual(new Set(rows.map((row) => row.flowId)), new Set([flow.id]));
    assert.equal(rows.filter((row) => row.args === undefined).length, 1);
  });
}
