// Tasks with failing mock brokers, and the rules that take too long to see with a real one.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { Client, DeadLetter } from "waggle";
import { App } from "waggle/tasks";
import { TaskTester } from "waggle/testing";
import { formatName } from "../dist/handle/name.js";
import { currentFlowIds, inAttempt } from "../dist/tasks/flow-id.js";
import { UnknownTasks } from "../dist/tasks/unknown.js";
import { idempotencyKeyOf } from "../dist/worker/identity.js";
import { gate, pushReply, serve } from "./core-support.js";
import { until } from "./worker-support.js";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
/** The transport does not retry this itself. */
const BUSY = { status: 429, body: { error: "busy" } };

/** Accepts a declaration, a unique job or a flow. */
function accept({ body }) {
  const job = formatName({ queue: "shop.normal", group: "tasks", id: randomUUID() });
  return { body: { warnings: [], job, id: body.id, duplicate: false } };
}

async function setUp(t, respond, options = {}) {
  const server = await serve(t, (request) => (request.items ? pushReply(request) : respond(request)));
  const logs = [];
  const log = (_, fields) => logs.push(fields);
  const client = new Client({ urls: server.url, ...options });
  const app = new App("shop", { client, logger: { warn: log, error: log } });
  return { app, client, logs, requests: server.requests, task: app.task("a", { cron: "0 6 * * *" }, () => {}) };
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

test("a plain submit goes on without the declaration, which is tried again later", async (t) => {
  let reply = BUSY;
  const { task, logs } = await setUp(t, () => reply);
  await task.submit();

  reply = { body: { warnings: ["declared"] } };
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + MINUTE_MS);
  await task.submit();
  await until(() => logs.some(({ warning }) => warning === "declared"));
});

test("unique jobs and flows repeat the same request in an outage, and debounces keep their order", async (t) => {
  const refused = new Set();
  const { app, task, requests } = await setUp(t, (request) => {
    const reply = refused.has(request.path) ? accept(request) : BUSY;
    refused.add(request.path);
    return reply;
  });
  await Promise.all([1, 2].map((n) => task.submit({ n }, { unique: "a", debounceMs: 1 })));
  await app.flow(task.job()).submit();

  const [first, firstAgain, second, flow, flowAgain] = requests.slice(2).map(({ body }) => body);
  assert.deepEqual([firstAgain, second.payload, flowAgain], [first, { n: 2 }, flow]);
});

test("a unique submit that times out or is aborted says whether it may be stored", async (t) => {
  const undeclared = await setUp(t, () => BUSY, { sendTimeoutMs: 1 });
  await assert.rejects(undeclared.task.submit({}, { unique: "a" }), { code: "send_timeout", outcomeUnknown: false });

  const caller = new AbortController();
  const { task } = await setUp(t, (request) => (request.body.unique ? caller.abort() : accept(request)));
  const submitting = task.submit({}, { unique: "a", signal: caller.signal });
  await assert.rejects(submitting, { code: "aborted", outcomeUnknown: true });
});

test("a burst of unique submits takes a bounded number of connections", async (t) => {
  let running = 0;
  let most = 0;
  function counted(...request) {
    most = Math.max(most, ++running);
    return fetch(...request).finally(() => running--);
  }

  const { task } = await setUp(t, accept, { fetch: counted });
  await Promise.all(Array.from({ length: 40 }, (_, n) => task.submit({}, { unique: String(n) })));
  assert.ok(most <= 32, `${most} requests`);
});

test("closing the client waits for earlier submits, and refuses later ones", async (t) => {
  const { app, client, task, requests } = await setUp(t, accept);
  const earlier = Promise.all([task.submit(), task.submit({}, { unique: "a" }), app.flow(task.job()).submit()]);
  const closing = client.close();
  await assert.rejects(task.submit(), { name: "ClosedError" });

  await closing;
  assert.equal(requests.length, 4);
  await earlier;
});

test("a plain submit leaves no retries of its declaration to keep the process alive", async (t) => {
  const { task, requests } = await setUp(t, () => ({ status: 503, body: { error: "no database" } }));
  await task.submit();
  assert.ok(requests.filter(({ body }) => body.app).length <= 1);
});

test("an old broker gives an error that asks for an upgrade", async (t) => {
  const { app, task } = await setUp(t, () => ({ status: 404, body: { error: "not found", code: "no_such_route" } }));
  for (const call of [() => task.submit(), () => task.submit(), () => app.worker().run()]) {
    await assert.rejects(call, /UnsupportedError.*0\.6\.0; upgrade/);
  }
  await assert.rejects(app.jobs().next(), /UnsupportedError.*0\.7\.0; upgrade/);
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

test("a job list reads its pages as the loop needs them, including empty ones", async (t) => {
  const row = (id) => ({ job: formatName({ queue: "shop.normal", group: "tasks", id }), id, argumentsOmitted: true });
  const pages = [
    { rows: [row("1")], truncated: true, nextAfter: "a" },
    { rows: [], truncated: true, nextAfter: "b" },
    { rows: [{ ...row("2"), arguments: null }], truncated: true, nextAfter: "c" },
    { rows: [], truncated: true, nextAfter: "c" },
  ];
  const { app, task, requests } = await setUp(t, () => ({ body: pages.shift() }));
  const jobs = app.jobs({ task, state: "failed", tags: { a: 1, b: "x=&y" }, contains: "+", since: new Date(0) });

  assert.equal((await jobs.next()).value.id, "1");
  assert.equal(requests.length, 1);
  const { id, args } = (await jobs.next()).value;
  assert.deepEqual([id, args], ["2", undefined]);
  const filter = "task=a&state=failed&tag=a%3D1&tag=b%3Dx%3D%26y&contains=%2B&since=1970-01-01T00%3A00%3A00.000Z";
  assert.equal(requests[2].path, `/api/v1/tasks/jobs?app=shop&${filter}&after=b`);

  await assert.rejects(jobs.next(), /unexpected response/); // a page that does not advance
});

test("the idempotency key is the message ID, or on a replay's copy the first one", () => {
  const [first, other] = [randomUUID(), randomUUID()];
  const headers = { "waggle-first-id": first };
  const cases = [
    ["order-7", headers, "id"],
    [`order:first-id:${other}`, {}, "id"],
    ["dlq:1", {}, "id"],
    ["dlq:1", headers, first],
    [`dlq:1:first-id:${first}:replay-of:a`, { "waggle-first-id": other }, first],
    [`dlq:1:replay-of:a:first-id:${other}`, headers, first],
  ];

  for (const [transactionId, headers, key] of cases) {
    assert.equal(idempotencyKeyOf({ id: "id", transactionId, headers }), key, transactionId);
  }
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
  identities["00000000-0000-0000-0000-000000000000"] = "message";

  for (const [transactionId, identity] of Object.entries(identities)) {
    const job = { queue: "q", id: "message", transactionId, headers: { "waggle-replay-of": uuid } };
    const derived = inAttempt(job, () => ["x", "y", "x"].map((name) => currentFlowIds().next(name, [name])));
    assert.deepEqual(derived[2].origin, { parent: `q\n${identity}`, earlier: 1, equal: 1 });
  }
});

test("the ID of a handler's flow is that of the other SDKs and of earlier releases", async () => {
  const app = new App("shop");
  const resize = app.task("resize", () => {});
  const tester = new TaskTester(app);
  const options = { key: "k", headers: { a: "1", "waggle-replay-of": "x", tracestate: "y=1" } };
  const flow = app.flow(resize.job({ n: [2, 1], m: { y: "<é>", x: 1 } }, options));

  const job = { queue: "shop.low", transactionId: "schedule:a", headers: {} };
  const handle = await inAttempt(job, () => flow.submit({ name: "album" }));
  assert.equal(handle.id, "6267e8051fe1ba63c3457a3e514c060a51da61f448002c4e22ccc1e3094b5d9d");
  await tester.drain();
});
