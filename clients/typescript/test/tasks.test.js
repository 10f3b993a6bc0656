import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import pg from "pg";
import { App } from "waggle/tasks";
import { brokerUrls, databaseUrl, uniqueName } from "./cluster.js";
import { realClient } from "./core-support.js";
import { startBroker } from "./own-broker.js";
import { HOUR_MS, resultOf, testFlows, testTasks } from "./task-cases.js";
import { until } from "./worker-support.js";

const run = promisify(execFile);

function setUp(t, name = uniqueName(), client = realClient()) {
  const logs = [];
  const log = (message) => logs.push(message);
  const app = new App(name, { client, logger: { warn: log, error: log } });

  function start(options) {
    const worker = app.worker(options);
    t.after(() => worker.stop());
    void worker.run();
    return worker;
  }
  return { app, client, logs, start };
}

/** Starts a broker that requires API keys, as a cluster of its own. Returns a function that makes a key's client. */
async function startSecuredBroker(t) {
  const { urls, program, env } = await startBroker(t, "--api-keys");

  return async (...grants) => {
    const flags = grants.map((grant) => `--grant=${grant}:shop.*`);
    const { stdout } = await run(program, ["api-key", "create", uniqueName(), ...flags], { env });
    return realClient({ urls, token: stdout });
  };
}

describe("with brokers", { concurrency: 4 }, () => {
  testTasks(setUp);
  testFlows(setUp);

  test("without routing, an old worker leaves a new task to a new worker, and uses no attempt", async (t) => {
    const strip = (text) => text?.replace(/&taskDigests=[\w-]*|,"taskDigests":"[\w-]*"/, "");
    const unrouted = (url, init) => fetch(strip(url), { ...init, body: strip(init.body) });
    const old = setUp(t, uniqueName(), realClient({ fetch: unrouted }));
    const fresh = setUp(t, old.app.name);
    old.app.task("old", () => {});
    const handle = await fresh.app.task("new", { retries: 0 }, (_, job) => job.attempt).submit();

    const worker = old.start();
    await until(() => old.logs.some((message) => message.startsWith("unknown task")));
    await worker.stop();

    fresh.start();
    assert.equal(await resultOf(handle), 1);
  });

  test("messages that no task can run are dead-lettered with the remedy", async (t) => {
    const { app, client, start } = setUp(t);
    const task = app.task("a", async (_, job) => (await job.outcomes()).results());
    await task.submit();
    start();

    const messages = [
      [{}, {}, /set the header waggle-task/],
      [[], { "waggle-task": "a" }, /JSON object/],
      [{}, { "waggle-task": "a", "waggle-flow": "gone/1/1" }, /submit the flow again/],
    ];
    for (const [data, headers, error] of messages) {
      const handle = await client.queue(`${app.name}.normal`).submit(data, { group: "tasks", headers });
      await assert.rejects(resultOf(task.handle(String(handle))), { state: "dead_lettered", error });
    }
  });

  test("an endless backlog of high priority starves no other", async (t) => {
    const { app, start } = setUp(t);
    const urgent = app.task("urgent", { priority: "high" }, () => urgent.submit());
    const other = app.task("other", (_, job) => job.queue);
    await Promise.all(Array.from({ length: 100 }, () => urgent.submit()));
    start({ concurrency: 1 });

    for (const priority of ["normal", "low"]) {
      assert.equal(await resultOf(other.submit({}, { priority })), `${app.name}.${priority}`);
    }
  });

  test("a flow declares the apps of all its jobs", async (t) => {
    const [first, second] = [setUp(t), setUp(t)];
    const make = first.app.task("make", (_, job) => job.key);
    const use = second.app.task("use", async (_, job) => (await job.outcomes(make)).results());
    const handle = await first.app
      .flow(make.job({}, { key: "k", priority: "low" }))
      .andThen(use.job())
      .submit();

    first.start();
    second.start();
    assert.deepEqual(await resultOf(handle), ["k"]);
  });

  test("a job in the application's transaction runs only after a commit", async (t) => {
    const { app, start } = setUp(t);
    const seen = [];
    const task = app.task("note", ({ ending }, job) => seen.push(`${ending} ${job.headers.user}`));
    app.use({
      send(job, next) {
        job.headers.user = "ana";
        return next();
      },
    });
    const tx = new pg.Client(databaseUrl());
    await tx.connect();
    t.after(() => tx.end());

    for (const ending of ["rollback", "commit"]) {
      await tx.query("begin");
      await task.submitIn(tx, { ending }, { key: "k" });
      await tx.query(ending);
    }
    start();
    assert.equal(await until(() => seen[0]), "commit ana");
  });

  test("a sender needs two grants, and a worker three", async (t) => {
    const clientWith = await startSecuredBroker(t);
    const admin = setUp(t, "shop", await clientWith("manage", "produce"));
    const sender = setUp(t, "shop", await clientWith("produce", "inspect"));
    const worker = setUp(t, "shop", await clientWith("consume", "produce", "inspect"));
    // Unlike a plain submit, a unique one waits for the queues however slow the broker is.
    await admin.app.remoteTask("count").submit({}, { unique: "first" });

    const count = sender.app.remoteTask("count");
    const waiting = [
      await count.submit(),
      await count.submit({}, { delayMs: HOUR_MS }),
      await count.submit({}, { unique: "a", debounceMs: HOUR_MS }),
      await sender.app.flow(count.job()).submit(),
    ];
    assert.ok((await count.submit({}, { unique: "a", debounceMs: HOUR_MS })).duplicate);
    for (const handle of waiting) {
      assert.equal(await handle.cancel(), "cancelled");
    }

    const local = worker.app.task("count", async (_, job) => (await job.outcomes()).jobs.length);
    worker.app.task("parent", () => resultOf(worker.app.flow(local.job()).andThen(local.job()).submit()));
    const running = worker.start();
    assert.equal(await resultOf(sender.app.remoteTask("parent").submit()), 1);
    await running.stop();
  });

  test("the shop example has at most 35 lines, and works", async () => {
    const cwd = fileURLToPath(new URL("..", import.meta.url));
    const lines = readFileSync(`${cwd}examples/shop.ts`, "utf8").split("\n");
    assert.ok(lines.filter((line) => !/^\s*(\/\/|$)/.test(line)).length <= 35);

    const name = uniqueName();
    const env = { WAGGLE_URL: brokerUrls().join() };
    await run(`${cwd}node_modules/.bin/tsc`, ["--project", "examples"], { cwd });
    const { stdout } = await run(process.execPath, ["examples/dist/shop.js", name], { cwd, env, timeout: 60_000 });

    const results = ["sent to ana@example.com", "charged order 7", "indexed version 2", "published summer: A, B, C"];
    assert.deepEqual(stdout.trim().split("\n"), ["duplicate: true", ...results]);
    assert.equal((await realClient().schedules.get(`${name}.digest`)).cron, "0 6 * * *");
  });
});

test("a worker stores the options of a schedule", async (t) => {
  const { app, start } = setUp(t);
  const digest = app.task("digest", { cron: "0 6 1 1 *", catchUp: "all", overlap: false }, () => {});
  assert.throws(() => app.task("other", { overlap: false }, () => {}), /overlap applies to a schedule/);
  assert.throws(() => app.task("other", { cron: "@daily", catchUp: "each" }, () => {}), /catchUp must be/);
  start();
  await resultOf(digest.submit());

  const { catchUp, key } = await realClient().schedules.get(`${app.name}.digest`);
  assert.deepEqual({ catchUp, key }, { catchUp: "all", key: `schedule:${app.name}.digest` });
});
