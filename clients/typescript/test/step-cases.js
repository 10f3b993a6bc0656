// What steps, waits and signals do both with a broker and with a TaskTester.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { SpanStatusCode, trace } from "@opentelemetry/api";
import { DeadLetter } from "waggle";
import { SignalTimeoutError, Suspended } from "waggle/tasks";
import { z } from "zod";
import { failure } from "./core-support.js";
import { HOUR_MS, resultOf } from "./task-cases.js";

/** Retries at once. */
export const EAGER = { backoffMs: () => 0 };

/** Asserts that a job is dead-lettered at its first attempt. */
export async function assertDeadAtOnce(submitting, error) {
  const handle = await submitting;
  await assert.rejects(resultOf(handle), { state: "dead_lettered", error });
  assert.equal((await handle.status()).attempts.length, 1);
}

/** Adds the tests of steps. `setUp(t)` returns an app, its logs, `start`, and `suspended`, which awaits that. */
export function testSteps(setUp) {
  test("a step runs until its result is stored, and every run gets that result", async (t) => {
    const { app, start } = setUp(t);
    const calls = [];
    const seen = [];
    const task = app.task("a", EAGER, async (_, { step, attempt }) => {
      seen.push(await step("first", () => ({ at: new Date(5), big: 2n ** 60n, call: calls.push("first") })));
      seen.push(await step("void", () => void calls.push("void")));
      await step("flaky", () => assert.ok(calls.push("flaky") > 4));
      return attempt;
    });
    start();

    assert.equal(await resultOf(task.submit()), 3);
    assert.deepEqual(calls, ["first", "void", "flaky", "flaky", "flaky"]);
    const first = { at: new Date(5).toISOString(), big: 2n ** 60n, call: 1 };
    assert.deepEqual(seen, [first, undefined, first, undefined, first, undefined]);
  });

  test("a schema converts a result", async (t) => {
    const { app, start } = setUp(t);
    const schema = z.object({ at: z.coerce.date() });
    const task = app.task("a", async (_, job) => {
      assert.equal(await job.step("null", { schema: z.null() }, () => null), null);
      assert.equal(await job.step("absent", { schema: z.number().optional() }, () => {}), undefined);
      return (await job.step("a", { schema }, () => ({ at: new Date(5) }))).at.getTime();
    });
    start();

    assert.equal(await resultOf(task.submit()), 5);
  });

  test("a name that is stored with another kind fails before the step runs", async (t) => {
    const { app, start } = setUp(t);
    const effect = t.mock.fn();
    const task = app.task("a", { ...EAGER, retries: 1 }, async (_, job) => {
      await (job.attempt === 1 ? job.sleep("a", -5) : job.step("a", effect));
      throw new Error("again");
    });
    start();

    await assert.rejects(resultOf(task.submit()), { error: /^ConflictError: "a" is stored as a sleep/ });
    assert.equal(effect.mock.callCount(), 0);
  });

  test("misuse dead-letters the job at once, also if the handler catches it", async (t) => {
    const { app, start } = setUp(t);
    const nothing = () => {};
    const misuses = [
      [(job) => job.step("a", nothing).then(() => job.sleep("a", 0)), /"a" is used twice/],
      [(job) => Promise.all([job.step("a", nothing), job.step("a", nothing)]), /"a" is used twice/],
      [(job) => job.step("a", () => job.step("b", nothing)), /"b" begins inside the step "a"/],
      [(job) => job.step("a", () => setImmediate().then(() => job.sleep("b", 1))), /"b" begins inside the step "a"/],
      [(job) => job.patched("a").then(() => job.receive("a", "a")), /"a" is used twice/],
    ];
    const task = app.task("a", ({ i }, job) => misuses[i][0](job).catch(nothing));
    start();

    await Promise.all(misuses.map(([, error], i) => assertDeadAtOnce(task.submit({ i }), error)));
  });

  test("a job with over 32 MiB of steps is dead-lettered, also if the handler catches that", async (t) => {
    const { app, start } = setUp(t);
    const task = app.task("a", async (_, job) => {
      for (let i = 0; i < 10; i++) {
        await job.step(`part ${i}`, () => "x".repeat(4_000_000)).catch(() => {});
      }
    });
    start();

    const handle = await task.submit();
    await assertDeadAtOnce(handle, /step_limit|32 MiB/);
    const { steps } = await handle.status({ steps: true });
    assert.deepEqual([steps.length, steps[0].value, steps[0].valueOmitted], [8, undefined, true]);
  });

  test("steps that the handler leaves behind end first, and an error that it never awaited fails it", async (t) => {
    const { app, start } = setUp(t);
    let left;
    const task = app.task("a", EAGER, async (_, job) => {
      left = job;
      void job.step("forgotten", () => assert.ok(job.attempt > 1, "not awaited"));
      void job.step("one", setImmediate).then(() => job.step("two", setImmediate));
      const loser = job.step("loser", () => setImmediate().then(assert.fail));
      return Promise.race([loser, "winner"]);
    });
    start();

    const handle = await task.submit();
    assert.equal(await resultOf(handle), "winner");
    const { attempts, steps } = await handle.status({ steps: true });
    assert.match(attempts[0].error, /not awaited/);
    const results = steps.filter(({ kind }) => kind === "step");
    assert.deepEqual(results.map(({ name }) => name).sort(), ["forgotten", "one", "two"]);
    await assert.rejects(left.step("late", assert.fail), /handler has ended/);
  });

  test("a step that outlasts the task's timeout is stored, and the next one does not start", async (t) => {
    const { app, start } = setUp(t);
    const calls = [];
    const task = app.task("a", { ...EAGER, timeoutMs: 2000 }, async (_, job) => {
      await job.step("slow", async () => void calls.push(await once(job.signal, "abort").then(() => "slow")));
      await job.step("next", () => calls.push(`next ${job.attempt}`)).catch(() => {});
    });
    start();

    const handle = await task.submit();
    await resultOf(handle);
    assert.deepEqual(calls, ["slow", "next 2"]);
    assert.match((await handle.status()).attempts[0].error, /^HandlerTimeoutError/);
  });

  test("the flows of a step keep their IDs, and do not shift those outside it", async (t) => {
    const { app, start } = setUp(t);
    const flow = app.flow(app.remoteTask("child").job());
    const submits = [];
    const submit = async (place) => {
      const { id, duplicate } = await flow.submit();
      submits.push({ place, id, duplicate });
    };
    const task = app.task("a", EAGER, async (_, job) => {
      await job.step("a", () => submit("a"));
      await submit("outside");
      await job.step("b", () => submit("b").then(() => assert.ok(job.attempt > 1)));
    });
    start();

    await resultOf(task.submit());
    const described = submits.map(({ place, duplicate }) => `${place} ${duplicate}`);
    assert.deepEqual(described, ["a false", "outside false", "b false", "outside true", "b true"]);
    assert.deepEqual([submits[3].id, submits[4].id], [submits[1].id, submits[2].id]);
  });
}

/** Adds the tests of sleeps and signals. */
export function testWaits(setUp) {
  test("a suspended job shows its steps, uses no attempt, and is no failure", async (t) => {
    const { app, logs, start, suspended } = setUp(t);
    const caught = [];
    app.use({ handle: (_, next) => next().catch((error) => void caught.push(error)) });
    const spans = [];
    const task = app.task("a", { retries: 0 }, async (_, job) => {
      spans.push(trace.getActiveSpan());
      await job.step("charge", () => ({ cents: 5 }));
      const paid = await job.waitFor("paid", { timeoutMs: HOUR_MS, schema: z.coerce.date() });
      return [paid.getTime(), job.attempt];
    });
    start();

    const handle = await task.submit();
    await suspended(handle);
    const { dueAt, steps } = await handle.status({ steps: true });
    const described = steps.map(({ name, kind, state, value }) => [name, kind, state, value]);
    assert.deepEqual(described, [
      ["charge", "step", "completed", { cents: 5 }],
      ["paid", "signal", "waiting", undefined],
    ]);
    assert.deepEqual([dueAt, Math.round((dueAt - steps[1].startedAt) / 60_000)], [steps[1].dueAt, 60]);
    assert.equal((await app.jobs({ state: "suspended" }).next()).value.state, "suspended");
    assert.equal("steps" in (await handle.status()), false);

    assert.deepEqual([await app.signal("paid", new Date(5)), await app.signal("paid", "later")], [true, false]);
    assert.deepEqual(await resultOf(handle), [5, 1]);
    assert.equal((await handle.status()).attempts.length, 1);
    assert.deepEqual(caught, [new Suspended("paid")]);
    assert.deepEqual(spans[0].status.code, SpanStatusCode.UNSET);
    assert.deepEqual(logs, []);
  });

  test("a signal reaches every wait for its name, also one that begins later", async (t) => {
    const { app, start, suspended } = setUp(t);
    const task = app.task("a", (_, job) => job.waitFor("go"));
    start();

    const handles = [await task.submit(), await task.submit({}, { priority: "low" })];
    await suspended(handles[0]);
    await suspended(handles[1]);
    await app.signal("other", 1);
    await app.signal("go", 2n ** 60n);
    assert.deepEqual(await Promise.all([...handles, task.submit()].map(resultOf)), Array(3).fill(2n ** 60n));
  });

  test("a timeout is final, and it or an invalid value dead-letters the job unless it is caught", async (t) => {
    const { app, start } = setUp(t);
    const uncaught = app.task("uncaught", (_, job) => job.waitFor("never", { timeoutMs: 50 }));
    const invalid = app.task("invalid", (_, job) => job.waitFor("late", { schema: z.object({ ok: z.boolean() }) }));
    const caught = app.task("caught", EAGER, async (_, job) => {
      const error = await failure(job.waitFor("late", { timeoutMs: 50 }));
      assert.ok(error instanceof SignalTimeoutError);
      await app.signal("late", { ok: "secret" });
      assert.ok(job.attempt > 1);
      return error.signalName;
    });
    start();

    await assertDeadAtOnce(uncaught.submit(), /^SignalTimeoutError: the signal "never"/);
    assert.equal(await resultOf(caught.submit()), "late");
    await assertDeadAtOnce(invalid.submit(), /signal "late" does not fit its schema: ok: expected boolean\n/);
  });

  test("nothing that a handler does with a suspension keeps its job from being suspended", async (t) => {
    const { app, logs, start, suspended } = setUp(t);
    const effect = t.mock.fn();
    const handlers = [
      (wait) => wait().catch(() => "swallowed"),
      (wait) => wait().catch(() => Promise.reject(new DeadLetter("replaced"))),
      (wait, job) => wait().catch(() => job.step("compensate", effect)),
      (wait, job) => wait().catch(() => job.sleep("another", 0)),
      (wait) => Promise.allSettled([wait()]),
    ];
    const task = app.task("a", { retries: 0 }, ({ i }, job) => handlers[i](() => job.waitFor("go"), job));
    start();

    const handles = await Promise.all(handlers.map((_, i) => task.submit({ i })));
    for (const handle of handles) {
      await suspended(handle);
    }
    await app.signal("go", 1);

    const results = await Promise.all(handles.map(resultOf));
    assert.deepEqual(results, [1, 1, 1, 1, [{ status: "fulfilled", value: 1 }]]);
    assert.deepEqual([effect.mock.callCount(), logs], [0, []]);
  });

  test("a handler that catches the suspension in a loop is abandoned", async (t) => {
    const { app, logs, start, suspended } = setUp(t);
    const task = app.task("a", async (_, job) => {
      for (let i = 0; ; i++) {
        try {
          return await job.waitFor(`go ${i}`);
        } catch {}
      }
    });
    start();

    const handle = await task.submit();
    await suspended(handle);
    await app.signal("go 0", 1);
    assert.equal(await resultOf(handle), 1);
    assert.match(logs.join(), /keeps catching/);
  });

  test("a step beside a wait ends before the job is suspended, and its signal is not aborted", async (t) => {
    const { app, start, suspended } = setUp(t);
    const slow = t.mock.fn(async (job) => {
      await setTimeout(100);
      return job.signal.aborted;
    });
    const task = app.task("a", (_, job) => Promise.all([job.step("slow", () => slow(job)), job.waitFor("go")]));
    start();

    const handle = await task.submit();
    await suspended(handle);
    await app.signal("go", 1);
    assert.deepEqual([await resultOf(handle), slow.mock.callCount()], [[false, 1], 1]);
  });

  test("an error that comes before the suspension fails the attempt", async (t) => {
    const { app, start } = setUp(t);
    const task = app.task("a", (_, job) => Promise.all([job.waitFor("go"), Promise.reject(new DeadLetter("first"))]));
    start();

    await assertDeadAtOnce(task.submit(), /^DeadLetter: first/);
  });

  test("a suspended job releases its key, keeps its unique value, and can be cancelled", async (t) => {
    const { app, logs, start, suspended } = setUp(t);
    const task = app.task("a", ({ waits }, job) => (waits ? job.sleep("long", HOUR_MS) : "overtook"));
    const handle = await task.submit({ waits: true }, { key: "k", unique: "u" });
    const later = await task.submit({}, { key: "k" });
    start();

    assert.equal(await resultOf(later), "overtook");
    await suspended(handle);
    assert.equal((await task.submit({}, { unique: "u" })).duplicate, true);
    assert.equal(await handle.cancel(), "cancelled");
    await assert.rejects(resultOf(handle), { state: "cancelled" });
    assert.deepEqual(logs, []);
  });
}

/** Adds the tests of `job.run`. */
export function testChildren(setUp) {
  test("one slot runs a job's children, each once and with its tags", async (t) => {
    const { app, logs, start } = setUp(t);
    const calls = [];
    const child = app.task("child", async ({ n }, job) => {
      await job.step("count", () => calls.push(n));
      await job.sleep("short", 20);
      return n === 0 ? null : `${job.tags.order} ${n}`;
    });
    const parent = app.task("parent", async (_, job) => {
      const both = app.flow(child.job({ n: 2 })).andThen([child.job({ n: 3 }), child.job({ n: 4 })]);
      assert.equal(await job.run("null", child.job({ n: 0 })), undefined);
      const one = await job.run("one", child.job({ n: 1 }));
      return [one, await job.run("flow", both, { name: "both" }), await job.run("empty", app.flow([]))];
    });
    start({ concurrency: 1 });

    const handle = await parent.submit({}, { tags: { order: 7 } });
    assert.deepEqual(await resultOf(handle), ["7 1", ["7 3", "7 4"], []]);
    assert.deepEqual([calls.sort(), logs], [[0, 1, 2, 3, 4], []]);

    const { steps } = await handle.status({ steps: true });
    assert.equal((await app.flowHandle(steps[2].flowId).status()).name, "both");
  });

  test("a child's failure is thrown as by its handle, and dead-letters the parent unless it is caught", async (t) => {
    const { app, start } = setUp(t);
    const broken = app.task("broken", () => Promise.reject(new DeadLetter("no stock")));
    const large = app.task("large", ({ length = 1 }) => "x".repeat(length));
    const children = [
      [broken.job()],
      [app.flow(broken.job()).andThen(large.job())],
      [app.flow([large.job(), broken.job()]), { onFailure: "continue" }],
      [app.flow(Array(5).fill(large.job({ length: 4_000_000 })))],
    ];
    const uncaught = app.task("uncaught", ({ i }, job) => job.run("child", ...children[i]));
    const caught = app.task("caught", async ({ i }, job) => {
      const { name, state, error } = await failure(job.run("child", ...children[i]));
      return [name, state, /^DeadLetter: no stock/.test(error)].join();
    });
    start();

    assert.deepEqual(await Promise.all(children.map((_, i) => resultOf(caught.submit({ i })))), [
      "JobFailedError,dead_lettered,true",
      "JobFailedError,failed,true",
      "JobFailedError,dead_lettered,true",
      "TooLargeError,,false",
    ]);
    await assertDeadAtOnce(uncaught.submit({ i: 0 }), /^JobFailedError: the job of "child".*no stock/);
  });

  test("cancelling a child fails its parent", async (t) => {
    const { app, start, suspended } = setUp(t);
    const child = app.task("child", (_, job) => job.waitFor("go"));
    const parent = app.task("parent", (_, job) => job.run("child", child.job()));
    start();

    const handle = await parent.submit();
    await suspended(handle);
    await app.flowHandle((await handle.status({ steps: true })).steps[0].flowId).cancel();
    await assertDeadAtOnce(handle, /its state is cancelled/);
  });
}
