// What tasks tell a mock broker so that it can route and limit them.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { Client } from "waggle";
import { App } from "waggle/tasks";
import { parseName } from "../dist/handle/name.js";
import { nextPartition } from "../dist/tasks/partitions.js";
import { Registration } from "../dist/tasks/registration.js";
import { responseOf } from "../dist/testing/recording-client.js";
import { pushReply, serve } from "./core-support.js";
import { until } from "./worker-support.js";

const REGISTERED = { body: { routed: true, warnings: [], renewMs: 1 } };
const NO_ROUTE = { status: 404, body: { error: "not found", code: "no_such_route" } };
const NOT_FINALIZED = { status: 409, body: { error: "not finalized", code: "migration_required" } };
const NO_GRANT = { status: 403, body: { error: "needs manage", code: "missing_grant" } };
const BUSY = { status: 429, body: { error: "busy" } };

/** Starts a mock without jobs. `register` responds to registrations, and `declare` to declarations. */
async function setUp(t, register = () => REGISTERED, declare = () => ({ body: { warnings: [] } })) {
  const registrations = [];
  const pops = [];
  const server = await serve(t, (request) => {
    const { pathname, searchParams } = new URL(request.path, "http://127.0.0.1");
    if (pathname.endsWith("/tasks/register")) {
      registrations.push(request.body);
      return register(request.body, registrations.length);
    }
    if (pathname.endsWith("/tasks/declare")) {
      return declare();
    }
    if (pathname.startsWith("/api/v1/pop/queue/")) {
      pops.push(searchParams);
      return { status: 204, body: "" };
    }
    return request.items ? pushReply(request, { timerKey: "t" }) : { body: { warnings: [], delivery: "key" } };
  });

  const logs = [];
  const log = (message, fields) => logs.push(fields.warning ?? message);
  const app = new App("shop", { client: new Client({ urls: server.url }), logger: { warn: log, error: log } });

  function start() {
    const worker = app.worker();
    t.after(() => worker.stop());
    void worker.run();
    return worker;
  }
  return { app, logs, pops, registrations, start, requests: server.requests };
}

test("a worker names its own tasks in pops, and registers them until it stops", async (t) => {
  const { app, pops, registrations, start } = await setUp(t);
  const limit = { concurrency: 3, rate: 0.5, by: "customer" };
  app.task("resize", () => {});
  app.task("a", { limit }, () => {});
  app.remoteTask("remote", { limit });
  t.mock.method(AbortSignal, "timeout", () => new AbortController().signal); // the stop waits for its report

  const worker = start();
  await until(() => pops.length >= 3 && registrations.length >= 3);
  await worker.stop();

  assert.deepEqual(new Set(pops.map((query) => query.get("taskDigests"))), new Set(["rNUy2JypeBEs"]));
  const first = { app: "shop", worker: registrations[0].worker, tasks: [{ name: "resize" }, { name: "a", limit }] };
  assert.deepEqual(registrations.slice(0, 2), [first, { ...first, renew: true }]);
  const stops = registrations.filter(({ stopped }) => stopped);
  assert.deepEqual(stops, [{ ...first, stopped: true }]);
});

test("every registration names the worker's schedules, or says that it has none", async (t) => {
  t.mock.method(AbortSignal, "timeout", () => new AbortController().signal); // the stop waits for its report
  for (const [cron, expected] of [
    ["@daily", "ypeBEs"],
    [undefined, "------"],
  ]) {
    const { app, registrations, requests, start } = await setUp(t);
    app.task("resize", () => {});
    app.task("a", { cron }, () => {});

    const worker = start();
    await until(() => registrations.length >= 2);
    await worker.stop();

    const paths = requests.map(({ path }) => path).filter((path) => path.includes("/register"));
    assert.equal(registrations.at(-1).stopped, true);
    assert.deepEqual(new Set(paths), new Set([`/api/v1/tasks/register?scheduleDigests=${expected}`]));
  }
});

test("a schedule says why a broker has paused it", async (t) => {
  const { url } = await serve(t, () => ({ body: { cron: "@daily", paused: true, pausedReason: "undeclared" } }));

  assert.equal((await new Client({ urls: url }).schedules.get("shop.a")).pausedReason, "undeclared");
});

test("a worker with over 1,000 tasks names none in pops, and registers those with a limit", async (t) => {
  const { app, pops, registrations, start } = await setUp(t);
  for (let n = 0; n <= 1000; n++) {
    app.task(`t${n}`, { limit: n === 7 ? { rate: 1 } : undefined }, () => {});
  }

  start();
  await until(() => pops.length > 0);
  assert.equal(pops[0].has("taskDigests"), false);
  assert.deepEqual(registrations[0].tasks, [{ name: "t7", limit: { rate: 1 } }]);
});

test("a worker with a limit starts only if the brokers will enforce it", async (t) => {
  const remedy = /UnsupportedError: the limit of task a needs release 0\.7\.0; upgrade.*migrate finalize/;
  for (const [reply, error] of [
    [NO_ROUTE, remedy],
    [NOT_FINALIZED, remedy],
    [NO_GRANT, /ForbiddenError.*needs manage/],
  ]) {
    const { app, pops } = await setUp(t, () => reply);
    app.task("a", { limit: { rate: 1 } }, () => {});

    await assert.rejects(app.worker().run(), error);
    assert.deepEqual(pops, []);
  }
});

test("a worker without a limit starts quietly on an old broker", async (t) => {
  const { app, logs, pops, start } = await setUp(t, () => NO_ROUTE);
  app.task("a", () => {});

  start();
  await until(() => pops.length > 0);
  assert.deepEqual(logs, []);
});

test("a worker outlasts an outage before it states its limits, and does not pop meanwhile", async (t) => {
  const popsBefore = [];
  const { app, pops, registrations, start } = await setUp(t, (_, count) => {
    popsBefore.push(pops.length);
    return count < 3 ? BUSY : REGISTERED;
  });
  app.task("a", { limit: { rate: 1 } }, () => {});

  start();
  await until(() => pops.length > 0);
  assert.deepEqual(popsBefore.slice(0, 3), [0, 0, 0]);
  assert.equal(registrations[2].renew, undefined);
});

test("renewals go on after a failure, and each warning is logged once", async (t) => {
  const warned = { body: { ...REGISTERED.body, warnings: ["limit kept"] } };
  const replies = [warned, NO_GRANT, NO_GRANT, NO_ROUTE, warned];
  const { app, logs, registrations, start } = await setUp(t, () => replies.shift() ?? REGISTERED);
  app.task("a", { limit: { rate: 1 } }, () => {});

  start();
  await until(() => registrations.length > 5);
  assert.deepEqual(logs, ["limit kept", "worker not registered; retrying later"]);
});

test("a stop does not wait for a broker that leaves a renewal and the stop unanswered", async (t) => {
  const { app, registrations, start } = await setUp(t, (_, count) => (count === 1 ? REGISTERED : undefined));
  app.task("a", () => {});
  const worker = start();
  await until(() => registrations.length === 2);

  const beganAt = performance.now();
  await worker.stop();
  assert.ok(performance.now() - beganAt < 9000, "the stop waited for a request's own timeout");
});

test("the timer of the renewals does not keep the process alive", async (t) => {
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
  const registration = new Registration("shop", [], { request: () => responseOf(REGISTERED.body) }, console);
  t.after(() => registration.stop());

  const before = timers();
  await registration.start(new AbortController().signal);
  assert.equal(timers(), before);
});

test("a job without a key names the partition of its task, or of its limit's value", async (t) => {
  const { app, requests } = await setUp(t);
  const plain = app.task("plain", { limit: { rate: 1 } }, () => {});
  const sync = app.remoteTask("sync", { limit: { rate: 1, by: "constructor" } });

  await plain.submit();
  await plain.submit({}, { key: "k" });
  for (const args of [{ constructor: "acme" }, { constructor: 7 }, { constructor: [1, "é"] }, {}]) {
    await sync.submit(args);
  }
  const delayed = await plain.submit({}, { delayMs: 1 });

  const byValue = [2, 57, 50, 52].map((number) => `task.${number}:sync`);
  assert.deepEqual(partitionsOf(requests), ["task:plain", undefined, ...byValue, "task:plain"]);
  assert.equal(parseName(String(delayed)).partition, "task:plain");
});

/** Returns the partitions of the pushes that a mock got. */
function partitionsOf(requests) {
  return requests.flatMap(({ items = [] }) => items.map((item) => item.partition));
}

/** Returns the two partitions of a value, from the text that SDKs hash. */
function partitionsFor(task, text) {
  const sum = createHash("sha256").update(text).digest();
  return { shared: `task.${sum[0] % 64}:${task}`, bulk: `task=${sum.toString("hex").slice(0, 16)}:${task}` };
}

test("a partition depends on the salt, and on each limit's value or default in declared order", async (t) => {
  const { app, requests } = await setUp(t, undefined, () => ({ body: { warnings: [], partitionSalt: "ab12" } }));
  const limit = [app.limit("api", { rate: 1, by: "customer" }), { rate: 1 }, { rate: 1, by: "region" }];
  const task = app.remoteTask("salted", { limit, limitDefaults: { customer: "free" } });

  for (const args of [{ customer: "acme", region: 7 }, {}, { customer: "free" }, { customer: null }]) {
    await task.submit(args);
  }
  const texts = ["acme\n7", "free\nnull", "free\nnull", "null\nnull"];
  const expected = texts.map((text) => partitionsFor("salted", `ab12${text}`).shared);
  assert.deepEqual(partitionsOf(requests), expected);
});

test("a value gets its own partition after 500 jobs, until 10,000 others have cleared the counts", () => {
  const task = { name: "bulk", limits: [{ by: "customer" }] };
  const next = (customer, app = "shop") => nextPartition(app, task, { text: JSON.stringify({ customer }) }, "s");
  const { shared, bulk } = partitionsFor("bulk", "sacme");

  const partitions = Array.from({ length: 502 }, () => next("acme"));
  assert.deepEqual(partitions, [...Array(500).fill(shared), bulk, bulk]);
  assert.equal(next("other"), partitionsFor("bulk", "sother").shared);
  assert.equal(next("acme", "other app"), shared);

  for (let n = 0; n < 10_000; n++) {
    next(n);
  }
  assert.equal(next("acme"), shared);
});

test("without an answer to the declaration, partitions do not reveal their values", async (t) => {
  const { app, requests } = await setUp(t, undefined, () => BUSY);
  const task = app.remoteTask("spooled", { limit: { rate: 1, by: "customer" } });
  const customers = [..."abcdefgh"];

  for (const customer of [...customers, ...customers]) {
    await task.submit({ customer });
  }
  const partitions = partitionsOf(requests);
  const unsalted = customers.map((customer) => partitionsFor("spooled", customer).shared);
  assert.deepEqual(partitions.slice(8), partitions.slice(0, 8));
  assert.notDeepEqual(partitions.slice(0, 8), unsalted);
});

test("a registration has limits only where the form of release 0.7.0 would lose something", async (t) => {
  const { app, registrations, start } = await setUp(t);
  const api = app.limit("api", { rate: 2, perMs: 60_000, burst: 3, concurrency: 4, by: "id" });
  const byId = { rate: 1, by: "id" };
  app.task("plain", { limit: [{ ...byId, perMs: 1000 }], limitDefaults: { id: null } }, () => {});
  app.task("none", { limit: [] }, () => {});
  app.task("default", { limit: byId }, ({ id = 0 }) => id);
  app.task("burst", { limit: { rate: 1, burst: 2 } }, () => {});
  app.task("per", { limit: { rate: 1, perMs: 500 } }, () => {});
  app.task("two", { limit: [api, { rate: 1 }], limitDefaults: { id: "free" } }, () => {});

  start();
  await until(() => registrations.length > 0);
  const named = { name: "api", rate: 2, per: 60, burst: 3, concurrency: 4, by: "id", default: "free" };
  assert.deepEqual(registrations[0].tasks, [
    { name: "plain", limit: byId },
    { name: "none" },
    { name: "default", limits: [{ ...byId, default: 0 }] },
    { name: "burst", limits: [{ rate: 1, burst: 2 }] },
    { name: "per", limits: [{ rate: 1, per: 0.5 }] },
    { name: "two", limits: [named, { rate: 1 }] },
  ]);
});

/** Responds to a registration as release 0.7.0 does. */
function oldBroker({ tasks }) {
  const error = 'tasks[0]: "limits" is not a field of a task; did you mean "limit"?';
  return tasks.some((task) => task.limits) ? { status: 400, body: { error } } : REGISTERED;
}

test("a 0.7.0 broker gets a limit without its default, which each renewal offers again", async (t) => {
  const { app, logs, registrations, start } = await setUp(t, oldBroker);
  const limit = { rate: 1, by: "id" };
  app.task("a", { limit }, ({ id = 7 }) => id);

  start();
  await until(() => registrations.length >= 4);
  const forms = [[{ name: "a", limits: [{ ...limit, default: 7 }] }], [{ name: "a", limit }]];
  const sent = registrations.slice(0, 4).map(({ tasks }) => tasks);
  assert.deepEqual(sent, [...forms, ...forms]);
  assert.deepEqual(logs, []);
});

test("a worker does not start with a limit that the brokers would weaken or have refused", async (t) => {
  const remedy = /UnsupportedError: the limit of task b needs release 0\.8\.0; upgrade.*migrate finalize/;
  const invalid = { status: 400, body: { error: "tasks[1]: limits[0]: default is too long" } };
  for (const [register, limitOf, error] of [
    [oldBroker, (app) => app.limit("api", { rate: 1 }), remedy],
    [oldBroker, () => [{ rate: 1 }, { concurrency: 1 }], remedy],
    [() => NOT_FINALIZED, () => ({ rate: 1, burst: 5 }), remedy],
    [() => invalid, () => undefined, /default is too long/],
  ]) {
    const { app, pops, registrations } = await setUp(t, register);
    app.task("a", { limit: { rate: 1, by: "id" } }, ({ id = 7 }) => id);
    app.task("b", { limit: limitOf(app) }, () => {});

    await assert.rejects(app.worker().run(), error);
    assert.deepEqual([registrations.length, pops.length], [1, 0]);
  }
});
