// Steps, waits and signals with real brokers, and with faults between them and the worker.
import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { testCancellation, testErrors, testOrder, testValues } from "./history-cases.js";
import { EAGER, testChildren, testSteps, testWaits } from "./step-cases.js";
import { refusal, setUp } from "./step-support.js";
import { HOUR_MS, resultOf } from "./task-cases.js";
import { gate, until } from "./worker-support.js";

describe("with brokers", { concurrency: 4 }, () => {
  testSteps(setUp);
  testWaits(setUp);
  testChildren(setUp);
  testErrors(setUp);
  testOrder(setUp);
  testValues(setUp);
  testCancellation(setUp);

  test("a deploy adds, removes and reorders steps while a job is suspended", async (t) => {
    const calls = [];
    const step = (job, release, name) => job.step(name, () => calls.push(`${release} ${name}`));
    const before = setUp(t);
    const task = before.app.task("a", async (_, job) => {
      for (const name of ["reserve", "removed", "charge"]) {
        await step(job, "old", name);
      }
      await job.waitFor("paid");
    });
    const worker = before.start();
    const handle = await task.submit();
    await before.suspended(handle);
    await worker.stop();

    const after = setUp(t, { name: before.app.name });
    after.app.task("a", async (_, job) => {
      const results = [await step(job, "new", "added"), await step(job, "new", "charge")];
      await job.sleep("added sleep", 20);
      return [...results, await job.waitFor("paid", { timeoutMs: 0 }), await step(job, "new", "reserve")];
    });
    after.start();
    await after.app.signal("paid", "yes");

    assert.deepEqual(await resultOf(handle), [4, 3, "yes", 1]);
    assert.deepEqual(calls, ["old reserve", "old removed", "old charge", "new added"]);
  });

  test("a run reads its steps once, a stored one costs no request, and a suspension replaces the ack", async (t) => {
    const { app, requests, start, suspended } = setUp(t);
    const plain = app.task("plain", () => {});
    const task = app.task("a", async (_, job) => {
      await Promise.all(["a", "b"].map((name) => job.step(name, () => {})));
      await job.waitFor("go");
    });
    const worker = start();
    await resultOf(plain.submit());
    const handle = await task.submit();
    await suspended(handle);
    await app.signal("go");
    await resultOf(handle);
    await worker.stop();

    const routes = requests.map(({ route }) => route).filter((route) => /steps|suspend/.test(route));
    const [read, write] = ["GET /tasks/steps", "POST /tasks/steps"];
    assert.deepEqual(routes, [read, write, write, write, "POST /tasks/suspend", read]);
    assert.equal(requests.flatMap(({ body }) => body.acknowledgments ?? []).length, 2);
  });

  test("outages and lost responses cost no attempt, repeat no step and make no signal a duplicate", async (t) => {
    const tries = new Map();
    async function intercept({ route, init, forward }) {
      if (!/steps|suspend|signal|flows$/.test(route)) {
        return undefined;
      }

      // The transport does not retry a 429 itself.
      const count = (tries.get(route + init.body) ?? 0) + 1;
      tries.set(route + init.body, count);
      if (count === 1) {
        await forward();
        return refusal(429, "busy");
      }
      return undefined;
    }
    const { app, logs, start } = setUp(t, { intercept });
    const effect = t.mock.fn(() => 1);
    const child = app.task("child", effect);
    const task = app.task("a", { retries: 0 }, async (_, job) => [
      await job.step("a", effect),
      await job.run("child", child.job()),
      await job.waitFor("go"),
    ]);
    start();

    const handle = await task.submit();
    assert.equal(await app.signal("go", 2), true);
    assert.deepEqual([await resultOf(handle), effect.mock.callCount(), logs], [[1, 1, 2], 2, []]);
  });

  test("a lost lease aborts the handler, stores nothing and is no failure", async (t) => {
    let isLost = true;
    const intercept = ({ route }) => (isLost && route === "POST /tasks/steps" ? refusal(409, "lease_lost") : undefined);
    const { app, logs, start } = setUp(t, { intercept });
    const seen = [];
    const task = app.task("a", { retries: 0 }, (_, job) =>
      job
        .step("a", () => seen.push("step"))
        .catch((error) => {
          isLost = false;
          seen.push(error.name, job.signal.reason.name);
        }),
    );
    start();

    assert.equal(await resultOf(task.submit()), 4);
    assert.deepEqual([seen, logs], [["step", "LeaseLostError", "LeaseLostError", "step"], []]);
  });

  test("a renewal that finds the lease ended by the suspension is no lost lease", async (t) => {
    const refused = gate();
    async function intercept({ route, forward }) {
      const response = await forward();
      if (route.endsWith("/extend") && !(await response.clone().json()).success) {
        setImmediate(refused.open);
      }
      if (route === "POST /tasks/suspend") {
        await refused;
      }
      return response;
    }
    const { app, logs, requests, start } = setUp(t, { intercept });
    const task = app.task("a", (_, job) => job.sleep("long", HOUR_MS));
    const worker = start({ leaseMs: 4000 });
    await task.submit();

    await refused;
    await worker.stop();
    const problems = logs.filter((line) => line !== "lease not renewed; retrying"); // a slow renewal is repeated
    assert.deepEqual([requests.filter(({ body }) => body.acknowledgments), problems], [[], []]);
  });

  test("the lease of a suspended job is not renewed", async (t) => {
    const { app, requests, start, suspended } = setUp(t);
    const renewals = (leaseId) => requests.filter(({ route }) => route.endsWith(`/${leaseId}/extend`)).length;
    let firstLease;
    const sleeper = app.task("sleeper", (_, job) => {
      firstLease = job.leaseId;
      return job.sleep("long", HOUR_MS);
    });

    // With one slot, this starts after the suspension. Two renewals of its own lease take longer than one of the first.
    const witness = app.task("witness", async (_, job) => {
      const before = renewals(firstLease);
      await until(() => renewals(job.leaseId) >= 2);
      return renewals(firstLease) - before;
    });
    start({ concurrency: 1, leaseMs: 4000 });

    await suspended(await sleeper.submit());
    assert.equal(await resultOf(witness.submit()), 0);
  });

  test("a step is stored although the task's timeout interrupts its request", async (t) => {
    let isStalled = false;
    async function intercept({ route, init }) {
      if (route === "POST /tasks/steps" && !isStalled) {
        isStalled = true;
        await once(init.signal, "abort");
      }
      return undefined;
    }
    const { app, start } = setUp(t, { intercept });
    const effect = t.mock.fn();
    const task = app.task("a", { ...EAGER, timeoutMs: 2000 }, (_, job) => job.step("a", effect));
    start();

    await resultOf(task.submit());
    assert.equal(effect.mock.callCount(), 1);
  });

  test("the later jobs of a key that share a suspended job's lease run in order", async (t) => {
    const intercept = ({ route, url, init }) =>
      route.startsWith("GET /pop/") ? fetch(url.replace(/perKey=\d+/, "perKey=9"), init) : undefined;
    const { app, logs, start } = setUp(t, { intercept });
    const order = [];
    const task = app.task("a", { retries: 0 }, async ({ n }, job) => {
      await (n === 1 ? job.waitFor("go") : undefined);
      order.push(n);
      return job.attempt;
    });
    const handles = await Promise.all([0, 1, 2, 3].map((n) => task.submit({ n }, { key: "k" })));
    start();

    await resultOf(handles[3]);
    await app.signal("go");
    assert.deepEqual(await Promise.all(handles.map(resultOf)), [1, 1, 1, 1]);
    assert.deepEqual([order, logs], [[0, 2, 3, 1], []]);
  });

  const failures = [
    ["GET /tasks/steps", 404, "no_such_route", /^UnsupportedError: steps and signals need release 0.7.0; upgrade/],
    ["POST /tasks/steps", 409, "migration_required", /^UnsupportedError.*waggle migrate finalize/],
    ["POST /tasks/suspend", 403, "suspended_quota_exceeded", /^ForbiddenError.*suspended_quota_exceeded/],
  ];
  for (const [refused, status, code, error] of failures) {
    test(`${code} fails the attempt, although the handler catches every error`, async (t) => {
      const intercept = ({ route }) => (route === refused ? refusal(status, code) : undefined);
      const { app, start } = setUp(t, { intercept });
      const task = app.task("a", { ...EAGER, retries: 1 }, (_, job) => job.sleep("long", HOUR_MS).catch(() => {}));
      start();

      const handle = await task.submit();
      await assert.rejects(resultOf(handle), { state: "dead_lettered", error });
      assert.equal((await handle.status()).attempts.length, 2);
    });
  }

  const isKind = (kind) => (request) => request.body.kind === kind;
  const storeFailures = [
    ["a result", isKind("step"), 503, "encryption_key_missing", /encryption_key_missing/, 2],
    ["a result", isKind("step"), 409, "step_kind_mismatch", /step_kind_mismatch/, 2],
    ["a result", isKind("step"), 413, "body_too_large", /the result of step "a" cannot be stored/, 1],
    ["an error", isKind("error"), 400, "invalid_request", /caught error of step "b" needs release 0.8.0/, 2],
    ["a detached child", ({ body }) => body.detach, 400, "invalid_request", /detached child needs release 0.8.0/, 2],
    ["a child", ({ route }) => route === "POST /flows", 403, "missing_grant", /missing_grant/, 2],
  ];
  for (const [subject, isRefused, status, code, error, attempts] of storeFailures) {
    test(`the handler cannot go on after ${code} for ${subject}`, async (t) => {
      const intercept = (request) => (isRefused(request) ? refusal(status, code) : undefined);
      const { app, start } = setUp(t, { intercept });
      const effect = t.mock.fn();
      const task = app.task("a", { ...EAGER, retries: 1 }, async (_, job) => {
        await job.step("a", () => {}).catch(() => {});
        await job.step("b", assert.fail).catch(() => {});
        await job.run("child", app.flow([]), { detach: true }).catch(() => {});
        await job.step("fallback", effect).catch(() => {});
      });
      start();

      const handle = await task.submit();
      await assert.rejects(resultOf(handle), { state: "dead_lettered", error });
      assert.deepEqual([(await handle.status()).attempts.length, effect.mock.callCount()], [attempts, 0]);
    });
  }

  test("a handler does not go on with its own error if another copy of the run has stored a different one", async (t) => {
    async function intercept({ url, init, body }) {
      if (body.kind === "error") {
        const value = { ...body.value, message: "the other copy's" };
        await fetch(url, { ...init, body: JSON.stringify({ ...body, value }) });
      }
    }
    const { app, start } = setUp(t, { intercept });
    const task = app.task("a", EAGER, (_, job) =>
      job.step("a", () => Promise.reject(new Error("own"))).catch((error) => job.step("b", () => error.message)),
    );
    start();

    assert.equal(await resultOf(task.submit()), "the other copy's");
  });
});
