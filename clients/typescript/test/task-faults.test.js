// Tasks with failing mock brokers, and the rules that take too long to see with a real one.
import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { test } from "node:test";
import { Client, DeadLetter } from "waggle";
import { App } from "waggle/tasks";
import { inAttempt, nextFlowId } from "../dist/tasks/flow-id.js";
import { UnknownTasks } from "../dist/tasks/unknown.js";
import { gate, pushReply, serve } from "./core-support.js";
import { until } from "./worker-support.js";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
/** The transport does not retry this itself. */
const BUSY = { status: 429, body: { error: "busy" } };

async function setUp(t, respond) {
  const server = await serve(t, (request) => (request.items ? pushReply(request) : respond(request)));
  const logs = [];
  const log = (_, fields) => logs.push(fields);
  const app = new App("shop", { client: new Client({ urls: server.url }), logger: { warn: log, error: log } });
  return { app, logs, requests: server.requests, task: app.task("a", { cron: "0 6 * * *" }, () => {}) };
}

test("submits share one declaration without schedules, and one push", async (t) => {
  const { task, requests, logs } = await setUp(t, () => ({ body: { warnings: ["no default"] } }));
  await Promise.all([task.submit(), task.submit()]);
  await task.submit();

  assert.deepEqual(
    requests.map(({ items, body }) => items?.length ?? body),
    [{ app: "shop" }, 2, 1],
  );
  await until(() => logs[0]?.warning === "no default");
});

test("only a plain submit goes on without the declaration, which is tried again later", async (t) => {
  let reply = BUSY;
  const { task, logs } = await setUp(t, () => reply);
  await task.submit();
  await assert.rejects(task.submit({}, { unique: "a" }), { name: "UnavailableError" });

  reply = { body: { warnings: ["declared"] } };
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + MINUTE_MS);
  await task.submit();
  await until(() => logs.some(({ warning }) => warning === "declared"));
});

test("an old broker gives an error that asks for an upgrade", async (t) => {
  const { app, task } = await setUp(t, () => ({ status: 404, body: { error: "not found", code: "no_such_route" } }));
  for (const call of [() => task.submit(), () => task.submit(), () => app.worker().run()]) {
    await assert.rejects(call, /UnsupportedError.*0\.6\.0; upgrade/);
  }
});

test("a worker retries its declaration until it is stopped", async (t) => {
  const retried = gate();
  const { app, requests } = await setUp(t, () => (requests.length === 1 ? BUSY : retried.open()));
  const worker = app.worker();
  const running = worker.run();

  await retried.opened;
  await worker.stop();
  await running;
  assert.deepEqual(requests[1].body.schedules, [{ task: "a", cron: "0 6 * * *", priority: "normal" }]);
});

test("a flow's result outlasts a failure and an empty page", async (t) => {
  const status = { body: { state: "completed", stages: [{ single: true }] } };
  const empty = { body: { rows: [], truncated: true, nextAfter: "0" } };
  const replies = [status, BUSY, status, empty, { body: { rows: [{ state: "completed", result: 7 }] } }];
  const { app } = await setUp(t, () => replies.shift());

  assert.equal(await app.flowHandle("f").result(), 7);
});

test("an unknown job is dead-lettered only when old, and after ten minutes of the same attempt", () => {
  let warnings = 0;
  const unknown = new UnknownTasks({ warn: () => warnings++ });
  const verdict = (now, attempt = 1, id = "a") => unknown.verdict("new", { id, attempt, createdAt: new Date(0) }, now);

  assert.deepEqual(
    [0, 10_000, DAY_MS].map((now) => verdict(now).delayMs),
    [1000, 5000, MINUTE_MS],
  );
  assert.equal(warnings, 2);
  assert.equal(verdict(DAY_MS + 10 * MINUTE_MS, 2).delayMs, MINUTE_MS);
  assert.ok(verdict(DAY_MS + 20 * MINUTE_MS, 2) instanceof DeadLetter);

  // A full memory keeps its jobs, and takes new ones when those are stale.
  for (let id = 0; id <= 10_000; id++) {
    verdict(2 * DAY_MS, 1, id);
  }
  assert.equal(verdict(2 * DAY_MS + 10 * MINUTE_MS, 1, 10_000).delayMs, MINUTE_MS);
  verdict(3 * DAY_MS);
  assert.ok(verdict(3 * DAY_MS + 10 * MINUTE_MS) instanceof DeadLetter);
});

test("the ID of a handler's flow follows from its job's identity", () => {
  const uuid = randomUUID();
  const identities = { [uuid]: uuid, "dlq:1": uuid, "schedule:a:1": "schedule:a:1", "order-7": "message" };

  for (const [transactionId, identity] of Object.entries(identities)) {
    const job = { queue: "q", id: "message", transactionId, headers: { "waggle-replay-of": uuid } };
    const ids = inAttempt(job, () => ["x", "y", "x"].map(nextFlowId));
    assert.equal(ids[2], createHash("sha256").update(`q\n${identity}\nx\n1`).digest("hex"));
  }
});
