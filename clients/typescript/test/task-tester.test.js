import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { DeadLetter, Snooze } from "waggle";
import { App } from "waggle/tasks";
import { RecordingClient, TaskTester } from "waggle/testing";
import { testJobLists } from "./job-list-cases.js";
import { HOUR_MS, resultOf, testFlows, testTasks } from "./task-cases.js";

function setUp(t, ...others) {
  const client = new RecordingClient();
  const app = new App("shop", { client, logger: { warn() {}, error() {} } });
  const tester = new TaskTester(app, ...others);
  t.after(() => tester.close());
  return { app, client, tester, start() {} };
}

testTasks(setUp);
testFlows(setUp);
testJobLists(setUp);

test("in a list of failed jobs, since is the time of the failure", async (t) => {
  const { app, tester } = setUp(t);
  const task = app.task("failing", () => Promise.reject(new DeadLetter("no")));
  await task.submit({}, { delayMs: 2 * HOUR_MS });
  await tester.advance(2 * HOUR_MS);

  const isListed = async (state, hours) => {
    for await (const _ of app.jobs({ state, since: new Date(Date.now() + hours * HOUR_MS) })) {
      return true;
    }
    return false;
  };
  assert.equal(await isListed("failed", 1), true);
  assert.equal(await isListed("failed", 3), false);
  assert.equal(await isListed(undefined, 1), false);
});

test("the simulated clock decides about debounces and the default retries", async (t) => {
  const { app, tester } = setUp(t);
  const task = app.task("failing", () => Promise.reject("no"));
  const attempts = () => tester.jobs(task).map((job) => `${job.args.n}: ${job.attempts}`);

  for (const n of [1, 2]) {
    await task.submit({ n }, { unique: "a", debounceMs: HOUR_MS });
    await tester.advance(HOUR_MS - 1);
  }
  assert.deepEqual(attempts(), ["2: 0"]);
  await tester.advance(3001);
  assert.deepEqual(attempts(), ["2: 3"]);

  await task.submit({ n: 3 }, { unique: "a", debounceMs: HOUR_MS });
  await tester.drain();
  assert.deepEqual(attempts(), ["2: 20", "3: 20"]);
  assert.equal(tester.jobs()[0].error, "Error: no");
});

test("the timeout of a wait passes on the simulated clock", { timeout: 60_000 }, async (t) => {
  const { app, tester } = setUp(t);
  const polling = app.task("polling", () => Promise.reject(new Snooze(HOUR_MS)));
  const handle = await polling.submit();

  await assert.rejects(handle.result({ timeoutMs: 5.5 * HOUR_MS }), { name: "WaitTimeoutError" });
  assert.equal(tester.jobs()[0].attempts, 6);
  await tester.advance(HOUR_MS / 2);
  assert.equal(tester.jobs()[0].attempts, 7);

  const flow = await app.flow(polling.job()).submit();
  await assert.rejects(flow.result({ timeoutMs: HOUR_MS }), { name: "WaitTimeoutError" });

  const waiting = app.task("waiting", () => handle.wait({ timeoutMs: HOUR_MS }).catch((error) => error.name));
  assert.equal(await (await waiting.submit()).result(), "WaitTimeoutError");
});

test("a stub runs a remote task, also a waiting job, and replaces a local handler until close", async (t) => {
  const { app, tester } = setUp(t);
  app.use({ handle: () => "middleware" });
  const remote = app.remoteTask("remote");
  const local = app.task("local", () => assert.fail());
  const waiting = await remote.submit({ n: 2 }, { tags: { a: "b" } });

  tester.stub(remote, ({ n }, job) => [n * 2, job.tags]);
  tester.stub(local, async (_, job) => (await job.outcomes(remote)).results().length);
  assert.deepEqual(await resultOf(waiting), [4, { a: "b" }]);
  assert.equal(
    await resultOf(
      app
        .flow(remote.job({ n: 1 }))
        .andThen(local.job())
        .submit(),
    ),
    1,
  );
  assert.throws(() => tester.stub(new App("other").remoteTask("remote"), () => {}), /pass the app/);

  tester.close();
  const next = new TaskTester(app);
  t.after(() => next.close());
  assert.equal(await resultOf(local.submit()), "middleware");
});

test("handlers share the key-value store of the app's client with the test, until close", async (t) => {
  const { app, client, tester } = setUp(t);
  const counts = client.kv("counts");
  const count = app.task("count", async () => (await counts.increment("n")).value);

  await tester.kv("counts").put("n", 5, { ttlMs: HOUR_MS });
  assert.equal(await resultOf(count.submit()), 6);
  await tester.advance(HOUR_MS - 1);
  assert.equal((await tester.kv("counts").get("n")).value, 6);
  await tester.advance(1);
  assert.deepEqual((await counts.list()).items, []);
  assert.equal(await resultOf(count.submit()), 1);

  tester.close();
  await assert.rejects(counts.get("n"), /needs a broker/);
});

test("jobs run by priority, and a key waits for its retry", async (t) => {
  const { app, tester } = setUp(t);
  const seen = [];
  const task = app.task("note", ({ name }, job) => {
    assert.ok(name !== "retried" || job.attempt > 1);
    seen.push(name);
  });

  await task.submit({ name: "delayed" }, { key: "k", delayMs: 1 });
  await task.submit({ name: "retried" }, { key: "k" });
  await task.submitIn(assert.fail, { name: "late outbox" }, { delayMs: HOUR_MS });
  await task.submitIn(assert.fail, { name: "outbox" });
  await task.submit({ name: "urgent" }, { priority: "high" });
  await tester.drain();
  assert.deepEqual(seen, ["urgent", "outbox", "retried", "delayed", "late outbox"]);
});

test("middleware that does not await next loses neither a job nor its failure", async (t) => {
  const { app } = setUp(t);
  app.use({ send: (_, next) => void next(), handle: (_, next) => void next() });
  app.use({ send: (_, next) => setImmediate().then(next), handle: async (_, next) => void next() });
  const task = app.task("late", (_, job) => {
    assert.ok(job.attempt > 1);
    return setImmediate(job.attempt);
  });

  assert.equal(await resultOf(task.submit()), 2);
});

test("a task can ignore an argument that a strict schema of Valibot or ArkType reports as unknown", async (t) => {
  const { app } = setUp(t);
  function submit(expected, part) {
    const validate = (value) => (value.added ? { issues: [{ message: "no", expected, path: [part] }] } : { value });
    app.task(expected, { args: { "~standard": { validate } }, ignoreUnknownArgs: true }, () => "ran");
    return resultOf(app.remoteTask(expected).submit({ added: 1 }));
  }

  assert.equal(await submit("never", { key: "added" }), "ran");
  assert.equal(await submit("removed", "added"), "ran");
  await assert.rejects(submit("string", "added"), { state: "dead_lettered" });
});

test("sends work if OpenTelemetry is missing, or a bundler has made it an empty module", async (t) => {
  for (const isEmpty of [false, true]) {
    const folder = mkdtempSync(join(tmpdir(), "waggle-"));
    t.after(() => rmSync(folder, { recursive: true }));
    for (const file of ["package.json", "dist"]) {
      cpSync(new URL(`../${file}`, import.meta.url), join(folder, file), { recursive: true });
    }
    if (isEmpty) {
      mkdirSync(join(folder, "node_modules/@opentelemetry/api"), { recursive: true });
      writeFileSync(join(folder, "node_modules/@opentelemetry/api/index.js"), "");
    }

    const { loadTracing, injectTrace } = await import(pathToFileURL(join(folder, "dist/tasks/tracing.js")));
    assert.ok(loadTracing(), "task-cases.js has registered a provider");
    await loadTracing();
    assert.doesNotThrow(() => injectTrace({}));
  }
});

test("a remote task needs an app with its handler, and close restores the client", async (t) => {
  const double = new App("shop");
  double.task("known", () => 1);
  const { app, client, tester } = setUp(t, double);

  assert.equal(await resultOf(app.remoteTask("known").submit()), 1);
  await assert.rejects(resultOf(app.remoteTask("absent").submit()), /without a handler for absent/);
  assert.throws(() => new TaskTester(app), /already has/);

  tester.close();
  await app.remoteTask("later").submit({ n: 1 });
  assert.deepEqual(
    client.sent("shop.normal").map(({ data }) => data),
    [{ n: 1 }],
  );
});

test("invalid definitions and submits are refused, and nothing is sent", async (t) => {
  const { app, tester } = setUp(t);
  const handler = () => {};
  const task = app.task("a", handler);
  app.use({ send() {} });

  const refusals = [
    [() => new App("my shop"), /spaces/],
    [() => app.task("a", handler), /already has/],
    [() => app.task("b", {}), /remoteTask/],
    [() => app.task("b", { timeout: 1 }, handler), /unknown option/],
    [() => app.task("b", { retries: -1 }, handler), /retries/],
    [() => app.task("b", { timezone: "UTC" }, handler), /cron/],
    [() => app.task("b", { args: {} }, handler), /Standard Schema/],
    [() => app.use(handler), /middleware/],
    [() => app.worker({ concurrency: 0 }), /concurrency/],
    [() => task.submit([1]), /JSON object/],
    [() => task.submit({}, { priority: "urgent" }), /priority/],
    [() => task.submit({}, { unique: "" }), /empty/],
    [() => task.submit({}, { debounceMs: 1 }), /needs unique/],
    [() => task.submit({}, { unique: "a", debounceMs: 1, delayMs: 1 }), /not both/],
    [() => task.submit(), /did not send/],
    [() => task.submitIn(handler, {}, { unique: "a" }), /unique cannot.*let its handler submit/],
    [() => task.submitIn(handler, {}, { debounceMs: 1 }), /debounceMs cannot/],
    [() => task.submitIn(handler, {}, { delayMs: 91 * 24 * HOUR_MS }), /90 days/],
    [() => new App("a", { outbox: 'a"; drop table b' }), /outbox must name a table/],
    [() => new App("a", { outbox: "a", outboxSchema: "b" }), /not both/],
    [() => task.submit({}, { tags: { "a=": 1 } }), /tag "a="/],
    [() => app.jobs({ tag: {} }), /unknown option/],
    [() => app.jobs({ tags: { a: undefined } }), /tag "a"/],
    [() => app.jobs({ task: handler }), /task must/],
    [() => app.jobs({ since: "2h" }), /since must/],
    [() => task.job({}, { delayMs: 1 }), /delayMs cannot/],
    [() => app.flow(task), /task\.job/],
    [() => app.flow(Array(10_000).fill(task.job())).andThen(task.job()), /10000 jobs/],
    [() => app.flow([]).submit({ onFailure: "skip" }), /onFailure/],
    [() => app.flowHandle("a/b"), /id must/],
  ];
  for (const [call, message] of refusals) {
    await assert.rejects(async () => call(), { name: "InvalidRequestError", message });
  }
  assert.deepEqual(tester.jobs(), []);
});
