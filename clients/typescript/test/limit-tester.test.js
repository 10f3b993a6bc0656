// Limits on the simulated clock of a TaskTester.
import assert from "node:assert/strict";
import { test } from "node:test";
import { RetryAfter } from "waggle";
import { App } from "waggle/tasks";
import { TaskTester } from "waggle/testing";
import { cores } from "../dist/tasks/core.js";

/** `starts` has "LABEL@MS" for each call of `note`. A job's label is its `id`, or else its customer or its task. */
function setUp(t) {
  const app = new App("shop", { logger: { warn() {}, error() {} } });
  const tester = new TaskTester(app);
  t.after(() => tester.close());

  const { connection } = cores.get(app);
  const beganAt = connection.now();
  const starts = [];
  function note(args, job) {
    starts.push(`${args.id ?? args.customer ?? job.task}@${connection.now() - beganAt}`);
  }
  return { app, tester, starts, note, beganAt };
}

async function submitFor(task, ...customers) {
  for (const customer of customers) {
    await task.submit({ customer });
  }
}

test("tasks share a named rate and take turns, while one unnamed limit makes a budget for each", async (t) => {
  const { app, tester, starts, note } = setUp(t);
  const shared = app.limit("api", { rate: 1 });
  const unnamed = { rate: 1 };

  for (const [name, limit] of Object.entries({ a: shared, b: shared, c: unnamed, d: unnamed })) {
    await submitFor(app.task(name, { limit }, note), undefined, undefined);
  }
  await tester.drain();
  assert.deepEqual(starts.sort(), ["a@0", "a@2000", "b@1000", "b@3000", "c@0", "c@1000", "d@0", "d@1000"]);
});

for (const [limit, times] of [
  [{ rate: 2 }, [0, 0, 500, 1000]],
  [{ rate: 3, burst: 1 }, [0, 334, 668, 1002]],
  [{ rate: 6, perMs: 60_000 }, [0, 10_000, 20_000, 30_000]],
  [{ rate: 6, perMs: 60_000, burst: 3 }, [0, 0, 0, 10_000]],
]) {
  test(`${JSON.stringify(limit)} starts jobs at ${times}, also after an idle hour`, async (t) => {
    const { app, tester, starts, note } = setUp(t);
    const task = app.task("a", { limit }, note);

    for (const idleMs of [0, 3_600_000]) {
      await submitFor(task, ..."aaaa");
      await tester.advance(3_600_000);
      const expected = times.map((ms) => `a@${ms + idleMs}`);
      assert.deepEqual(starts.splice(0), expected);
    }
  });
}

test("a limit covers all priorities, and the higher goes first", async (t) => {
  const { app, tester, starts, note } = setUp(t);
  const task = app.task("a", { limit: { rate: 1 } }, note);

  await task.submit({ id: "low" }, { priority: "low" });
  await task.submitIn(assert.fail, { id: "normal" });
  await app.flow(task.job({ id: "high" }, { priority: "high" })).submit();
  await tester.advance(1999);
  assert.deepEqual(starts, ["high@0", "normal@1000"]);
});

test("a default, a number's text and an object's order make no other value, and null does", async (t) => {
  const { app, tester, starts, note } = setUp(t);
  const task = app.task("a", { limit: { rate: 1, by: "customer" }, limitDefaults: { customer: 7 } }, note);

  for (const [id, customer] of [undefined, 7, "7", null, { a: 1, b: 2 }, { b: 2, a: 1 }].entries()) {
    await task.submit({ id, customer });
  }
  await tester.drain();
  assert.deepEqual(starts, ["0@0", "3@0", "4@0", "1@1000", "5@1000", "2@2000"]);
});

test("a job takes from all its limits or none, and values take turns", async (t) => {
  const { app, tester, starts, note } = setUp(t);
  const slow = { rate: 1, perMs: 10_000, burst: 2, by: "customer" };

  await submitFor(app.task("a", { limit: [{ rate: 1 }, slow] }, note), ..."xxxyy");
  await tester.drain();
  assert.deepEqual(starts, ["x@0", "y@1000", "x@2000", "y@3000", "x@10000"]);
});

test("a held job blocks its key, and a retry and a wake count as starts", async (t) => {
  const { app, tester, starts, note } = setUp(t);
  const free = app.task("free", note);
  const limited = app.task("limited", { limit: { rate: 1 } }, async (args, job) => {
    note(args, job);
    if (job.attempt === 1) {
      throw new RetryAfter(1);
    }
    await job.sleep("pause", 1);
  });

  await limited.submit({}, { key: "k" });
  await free.submit({}, { key: "k" });
  await tester.drain();
  assert.deepEqual(starts, ["limited@0", "limited@1000", "free@1000", "limited@2000"]);
});

test("a running job takes a place of its concurrency, and a suspended one does not", async (t) => {
  const { app, starts, note } = setUp(t);
  const limit = app.limit("api", { concurrency: 1 });
  const child = app.task("child", { limit }, note);
  const suspending = app.task("suspending", { limit }, (_, job) => job.run("child", child.job({})));
  const waiting = app.task("waiting", { limit }, async () => {
    const handle = await child.submit({});
    await assert.rejects(handle.wait({ timeoutMs: 5000 }), { name: "WaitTimeoutError" });
    await limit.set({ concurrency: 2 });
    await handle.wait({ timeoutMs: 5000 });
  });

  await (await suspending.submit()).result({ timeoutMs: 5000 });
  await (await waiting.submit()).result({ timeoutMs: 20_000 });
  assert.deepEqual(starts, ["child@0", "child@5000"]);
});

test("one value's override goes before that for all, and each lasts until its own reset", async (t) => {
  const { app, tester, starts, note } = setUp(t);
  const limit = app.limit("api", { rate: 1, perMs: 60_000, by: "customer" });
  const task = app.task("a", { limit }, note);
  async function gaps() {
    await submitFor(task, "x", "x", null, null);
    await tester.advance(3_600_000);
    const times = (label) => starts.filter((start) => start.startsWith(label)).map((start) => Number(start.slice(2)));
    return ["x", "a"].map((label) => times(label).at(-1) - times(label).at(-2));
  }

  await limit.for("x").set({ rate: 6 });
  await limit.for("x").set({ concurrency: 1 });
  await app.limit("api").set({ rate: 2 });
  assert.deepEqual(await gaps(), [10_000, 30_000]);

  assert.equal(await limit.for(null).reset(), false);
  assert.equal(await limit.reset(), true);
  assert.deepEqual(await gaps(), [10_000, 60_000]);

  await limit.for(null).set({ rate: 3 });
  assert.equal(await limit.for("x").reset(), true);
  assert.deepEqual(await gaps(), [60_000, 20_000]);
});

test("a hold stops one value or all, is never shortened, and ends with a reset", async (t) => {
  const { app, tester, starts, note, beganAt } = setUp(t);
  const limit = app.limit("api", { concurrency: 1, by: "customer" });
  const task = app.task("a", { limit }, note);
  const throttled = app.task("throttled", { limit }, ({ customer }) => limit.for(customer).hold(30_000));

  await (await throttled.submit({ customer: "x" })).result();
  assert.deepEqual(await limit.for("x").hold(1), new Date(beganAt + 30_000));
  await limit.for("z").hold(60_000);
  await limit.hold(1000);
  await submitFor(task, ..."xyz");
  await tester.advance(40_000);
  await limit.for("z").reset();
  await tester.drain();
  assert.deepEqual(starts, ["y@1000", "x@30000", "z@40000"]);
});

test("a stub keeps its task's limit, and a wait for a held job times out beside one without a handler", async (t) => {
  const { app, tester, note } = setUp(t);
  const remote = app.remoteTask("remote", { limit: { rate: 1 } });
  tester.stub(remote, note);
  await app.remoteTask("unstubbed").submit();
  await app.limit("remote").hold(5000);

  const handle = await remote.submit();
  await assert.rejects(handle.wait({ timeoutMs: 4999 }), { name: "WaitTimeoutError" });
  assert.equal((await handle.wait()).state, "completed");
});

test("a change needs a limit that a task has, and a value needs by", async (t) => {
  const { app, note } = setUp(t);
  app.task("a", { limit: { rate: 1 } }, note);

  await assert.rejects(app.limit("unused", { rate: 1 }).hold(1), { name: "NotFoundError", code: "limit_not_found" });
  await assert.rejects(app.limit("a").for(null).set({ rate: 2 }), /InvalidRequestError: the limit a has no by/);
});
