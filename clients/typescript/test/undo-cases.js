// What undo and the retries of steps do both with a broker and with a TaskTester.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { trace } from "@opentelemetry/api";
import { DeadLetter } from "waggle";
import { Undoing } from "waggle/tasks";
import { z } from "zod";
import { failure } from "./core-support.js";
import { assertDeadAtOnce, EAGER } from "./step-cases.js";
import { HOUR_MS, resultOf } from "./task-cases.js";
import { gate } from "./worker-support.js";

const nothing = () => {};

/** Adds the tests of a step's retries. `setUp` is that of step-cases.js. */
export function testRetries(setUp) {
  test("a step is repeated with the task's back-off, also across a suspension, and uses no attempt", async (t) => {
    const { app, logs, start } = setUp(t);
    const backoffMs = t.mock.fn((count) => [0, 1100, 10][count - 1]);
    const calls = [];
    let runs = 0;
    const task = app.task("a", { retries: 0, backoffMs }, async (_, job) => {
      runs++;
      const failing = () => assert.fail(`call ${calls.push(job.attempt)}`);
      return (await failure(job.step("é".repeat(128), { retries: 3 }, failing))).message;
    });
    start();

    assert.deepEqual([await resultOf(task.submit()), calls, logs], ["call 4", [1, 1, 1, 1], []]);
    assert.deepEqual(
      backoffMs.mock.calls.flatMap((call) => call.arguments),
      [1, 2, 3],
    );
    assert.ok(runs > 1);
  });

  test("each attempt has all of a step's repeats, and a verdict has none", async (t) => {
    const { app, start } = setUp(t);
    const calls = [];
    const task = app.task("a", { ...EAGER, retries: 1 }, ({ isVerdict }, job) =>
      job.step("a", { retries: 2 }, () => {
        calls.push(job.attempt);
        throw isVerdict ? new DeadLetter("no") : new Error("busy");
      }),
    );
    start();

    await assert.rejects(resultOf(task.submit()), { error: /^Error: busy/ });
    assert.deepEqual(calls.splice(0), [1, 1, 1, 2, 2, 2]);
    await assertDeadAtOnce(task.submit({ isVerdict: true }), /^DeadLetter: no/);
    assert.deepEqual(calls, [1]);
  });

  test("the pause of a step holds the job if nothing has awaited it, and not if it has lost a race", async (t) => {
    const { app, start, suspended } = setUp(t);
    const task = app.task("a", { backoffMs: () => HOUR_MS }, async ({ races }, job) => {
      const flaky = job.step("flaky", { retries: 1 }, assert.fail);
      return races && Promise.race([flaky, job.sleep("short", 50).then(() => "slept")]);
    });
    start();

    assert.equal(await resultOf(task.submit({ races: true })), "slept");
    await suspended(await task.submit());
  });
}

/** Adds the tests of undo. */
export function testUndo(setUp) {
  test("an undo gets the stored result, although the handler has changed its own", async (t) => {
    const { app, start } = setUp(t);
    const undone = [];
    const undo = (result) => undone.push(result);
    const task = app.task("a", { retries: 0 }, async (_, job) => {
      const seats = await job.step("seats", { undo }, () => [1, 2]);
      const first = seats.shift();
      await job.step("first", { undo }, () => first);
      throw new Error("no");
    });
    start();

    await assert.rejects(resultOf(task.submit()), { error: /^Error: no/ });
    assert.deepEqual(undone, [1, [1, 2]]);
  });

  test("a job that fails for good undoes its finished steps, latest first, and is no success", async (t) => {
    const { app, logs, start } = setUp(t);
    const endings = [];
    app.use({ handle: (_, next) => next().catch((error) => void endings.push(error.constructor)) });
    const events = [];
    const spans = [];
    const undo = (result) => events.push(result);
    const task = app.task("a", { ...EAGER, retries: 1 }, async (_, job) => {
      spans.push(trace.getActiveSpan());
      await job.step("date", { schema: z.coerce.date(), undo }, () => new Date(5));
      await job.step("plain", nothing);
      await job.step("caught", { undo }, assert.fail).catch(nothing);
      await job.step("charge", { undo }, () => ({ cents: 5 }));
      events.push("crash");
      await job.step("twice", nothing).then(() => job.step("twice", nothing));
    });
    start();

    await assert.rejects(resultOf(task.submit()), { state: "dead_lettered", error: /used twice/ });
    assert.deepEqual(events, ["crash", { cents: 5 }, new Date(5)]);
    assert.deepEqual([endings, logs], [[DeadLetter, Undoing], ["handler failed"]]);
    assert.deepEqual(
      spans.map(({ attributes }) => attributes["waggle.undoing"]),
      [undefined, true],
    );
  });

  test("a job whose last attempt times out is undone, and one that completes is not", async (t) => {
    const { app, start } = setUp(t);
    const undo = t.mock.fn();
    const task = app.task("a", { retries: 0, timeoutMs: 2000 }, async ({ hangs }, job) => {
      await job.step("charge", { undo }, () => hangs);
      await (hangs && once(new EventTarget(), "never", job));
    });
    start();

    await resultOf(task.submit({ hangs: false }));
    await assert.rejects(resultOf(task.submit({ hangs: true })), { error: /^HandlerTimeoutError/ });
    assert.deepEqual(
      undo.mock.calls.flatMap((call) => call.arguments),
      [true],
    );
  });

  test("a cancelled job is undone, keeps its unique value until then, and begins nothing", async (t) => {
    const { app, start, suspended } = setUp(t);
    const effect = t.mock.fn();
    let meanwhile;
    async function undo() {
      const { undoing, steps } = await handle.status({ steps: true });
      const undos = steps.filter(({ kind }) => kind === "undo").map(({ name, state }) => `${name} ${state}`);
      const { duplicate } = await task.submit({}, { unique: "u" });
      meanwhile = [undoing, undos, duplicate, await handle.cancel(), (await failure(handle.send("a"))).code];
    }
    const task = app.task("a", async (_, job) => {
      const later = job.waitFor("go").then(() => job.step("never", effect));
      later.catch(nothing); // the test runner listens for unhandled rejections
      await job.sleep("short", 0);
      await job.step("charge", { undo }, nothing);
      await later;
    });
    start();

    const handle = await task.submit({}, { unique: "u" });
    await suspended(handle);
    assert.equal(await handle.cancel(), "cancelling");
    await app.signal("go");
    await assert.rejects(resultOf(handle), { state: "cancelled" });
    assert.deepEqual(meanwhile, [true, ["charge waiting"], true, "cancelling", "job_ended"]);
    assert.deepEqual([effect.mock.callCount(), await task.find("u")], [0, undefined]);
  });

  test("the step during which a job is cancelled is undone", async (t) => {
    const { app, start } = setUp(t);
    const submitted = gate();
    const undo = t.mock.fn();
    const task = app.task("a", async (_, job) => {
      await job.step("charge", { undo }, async () => (await submitted).cancel());
    });
    start();

    submitted.open(await task.submit());
    await assert.rejects(resultOf(submitted), { state: "cancelled" });
    assert.equal(undo.mock.callCount(), 1);
  });

  test("each undo has the task's retries, and one that fails for good is named while the others run", async (t) => {
    const { app, start, suspended } = setUp(t);
    const calls = [];
    const task = app.task("a", { ...EAGER, retries: 1 }, async (_, job) => {
      const undos = {
        flaky: () => assert.ok(calls.indexOf("flaky") < calls.length - 1),
        nested: () => job.sleep("inside", 0).catch(nothing),
        broken: () => assert.fail("no refund"),
        fine: nothing,
      };
      for (const [name, undo] of Object.entries(undos)) {
        await job.step(name, { undo: () => calls.push(name) && undo() }, nothing);
      }
      await job.sleep("long", HOUR_MS);
    });
    start();

    const handle = await task.submit();
    await suspended(handle);
    await handle.cancel();
    await assert.rejects(resultOf(handle), { state: "dead_lettered", error: /broken.*no refund/ });
    assert.deepEqual(calls, ["fine", "broken", "broken", "nested", "flaky", "flaky"]);

    const undos = (await handle.status({ steps: true })).steps.filter(({ kind }) => kind === "undo");
    assert.deepEqual(
      undos.map(({ state }) => state),
      ["completed", "failed", "failed", "completed"],
    );
    assert.match(undos[2].value.message, /inside an undo/);
  });

  test("an aborted receive rejects in every run, so the undos after it are reached", async (t) => {
    const { app, start } = setUp(t);
    const undo = t.mock.fn();
    const task = app.task("a", { retries: 0 }, async (_, job) => {
      const left = new AbortController();
      const receiving = failure(job.receive("left", "a", { signal: left.signal }));
      await job.sleep("short", 0);
      left.abort();
      await receiving;
      await job.step("charge", { undo }, nothing);
      throw new Error("no");
    });
    start();

    await assert.rejects(resultOf(task.submit()), { error: /^Error: no/ });
    assert.equal(undo.mock.callCount(), 1);
  });

  test("an undo that a deploy has removed fails, also if the handler stops at a wait before it", async (t) => {
    const { app, start, suspended } = setUp(t);
    const undo = t.mock.fn();
    let isDeployed = false;
    const task = app.task("a", { retries: 0 }, async (_, job) => {
      await job.step("kept", { undo }, nothing);
      await (isDeployed || job.step("removed", { undo }, nothing));
      await job.sleep("long", HOUR_MS);
    });
    start();

    const handle = await task.submit();
    await suspended(handle);
    isDeployed = true;
    await handle.cancel();
    await assert.rejects(resultOf(handle), { state: "dead_lettered", error: /has not reached a step .+removed/ });
    assert.equal(undo.mock.callCount(), 1);
  });
}
