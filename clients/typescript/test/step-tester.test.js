// Steps, waits and signals with a TaskTester.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { test } from "node:test";
import { promisify } from "node:util";
import { App } from "waggle/tasks";
import { RecordingClient, TaskTester } from "waggle/testing";
import { z } from "zod";
import { failure } from "./core-support.js";
import { testCancellation, testErrors, testOrder, testValues } from "./history-cases.js";
import { testMessages, testOverlaps } from "./message-cases.js";
import { assertDeadAtOnce, EAGER, testChildren, testSteps, testWaits } from "./step-cases.js";
import { HOUR_MS, resultOf } from "./task-cases.js";
import { testRetries, testUndo } from "./undo-cases.js";

const DAY_MS = 24 * HOUR_MS;

function setUp(t, ...others) {
  const logs = [];
  const log = (message) => logs.push(message);
  const app = new App("shop", { client: new RecordingClient(), logger: { warn: log, error: log } });
  const tester = new TaskTester(app, ...others);
  t.after(() => tester.close());

  async function suspended(handle) {
    await tester.advance(0);
    assert.equal((await handle.status()).state, "suspended");
  }
  return { app, tester, logs, suspended, start() {} };
}

testSteps(setUp);
testWaits(setUp);
testChildren(setUp);
testErrors(setUp);
testOrder(setUp);
testValues(setUp);
testCancellation(setUp);
testRetries(setUp);
testUndo(setUp);
testMessages(setUp);
testOverlaps(setUp);

test("job.now and the default pauses of a step follow the simulated clock", async (t) => {
  const { app } = setUp(t);
  const task = app.task("a", async (_, job) => {
    const before = await job.now("before");
    await failure(job.step("a", { retries: 16 }, assert.fail));
    return (await job.now("after")) - before;
  });

  assert.equal(await (await task.submit()).result(), (2 ** 14 - 1) * 1000 + 2 * 4 * HOUR_MS);
});

test("a job holds 1,000 unread messages, and 32 MiB", async (t) => {
  const { app } = setUp(t);
  const task = app.remoteTask("a");
  for (const [count, value] of [
    [1000, 1],
    [8, "x".repeat(4_000_000)],
  ]) {
    const handle = await task.submit();
    await Promise.all(Array.from({ length: count }, () => handle.send("a", value)));
    await assert.rejects(handle.send("a", value), { name: "ConflictError", code: "mailbox_full" });
  }
});

test("the first call fixes a sleep's deadline, and fake timers do not matter", async (t) => {
  t.mock.timers.enable();
  const { app, tester } = setUp(t);
  let days = 14;
  const task = app.task("a", (_, job) => job.sleep("long", days++ * DAY_MS).catch(() => job.sleep("again", 0)));
  await task.submit();

  await tester.advance(14 * DAY_MS - 1);
  assert.deepEqual([tester.jobs()[0].state, tester.jobs()[0].attempts], ["suspended", 0]);
  await tester.advance(1);
  assert.deepEqual([tester.jobs()[0].state, tester.jobs()[0].attempts], ["completed", 1]);
});

test("waiting resets no failure count", async (t) => {
  const { app } = setUp(t);
  const task = app.task("a", { retries: 2 }, async (_, job) => {
    await job.sleep(`before attempt ${job.attempt}`, DAY_MS);
    throw new Error(`attempt ${job.attempt}`);
  });

  await assert.rejects((await task.submit()).result(), { error: /^Error: attempt 3/ });
});

test("a signal belongs to its app, and is kept for seven days", async (t) => {
  const other = new App("other");
  const { app, tester } = setUp(t, other);
  const task = app.task("a", (_, job) => job.waitFor("go", { timeoutMs: 0 }).catch(() => "timed out"));

  await other.signal("go", "foreign");
  assert.equal(await resultOf(task.submit()), "timed out");
  await app.signal("go", "first");
  await tester.advance(7 * DAY_MS - 1);
  assert.equal(await resultOf(task.submit()), "first");
  await tester.advance(1);
  assert.equal(await resultOf(task.submit()), "timed out");
  assert.equal(await app.signal("go"), true);
  assert.equal(await resultOf(task.submit()), undefined);
});

test("a pending wait gets neither another app's signal nor one after its deadline", async (t) => {
  const other = new App("other");
  const { app, tester } = setUp(t, other);
  const task = app.task("a", (_, job) => job.waitFor("go", { timeoutMs: HOUR_MS }));
  const urgent = app.task("urgent", { priority: "high" }, () => app.signal("go", "late"));
  const handle = await task.submit();
  await urgent.submit({}, { delayMs: HOUR_MS });

  await tester.advance(0);
  await other.signal("go", "foreign");
  await assert.rejects(handle.result(), { error: /^SignalTimeoutError/ });
});

test("a signal between a wait and its suspension wakes the job", async (t) => {
  const { app } = setUp(t);
  const task = app.task("a", (_, job) => job.waitFor("go").finally(() => app.signal("go", 1)));

  assert.equal(await resultOf(task.submit()), 1);
});

test("a woken job passes the later jobs of its key", async (t) => {
  const { app, tester } = setUp(t);
  const order = [];
  const sleeper = app.task("sleeper", (_, job) => job.sleep("short", 10).then(() => order.push("sleeper")));
  const retrier = app.task("retrier", (_, job) => assert.ok(job.attempt > 1) ?? order.push("retrier"));
  await sleeper.submit({}, { key: "k" });
  await retrier.submit({}, { key: "k" });

  await tester.drain();
  assert.deepEqual(order, ["sleeper", "retrier"]);
});

test("a woken job waits for the running job of its key", async (t) => {
  const { app } = setUp(t);
  const woken = await app.task("waiter", (_, job) => job.waitFor("go")).submit({}, { key: "k" });
  const other = app.task("other", () => 1);
  const holder = app.task("holder", async () => {
    await app.signal("go", "value");
    await resultOf(other.submit());
    return (await woken.status()).state;
  });

  assert.equal(await resultOf(holder.submit({}, { key: "k" })), "ready");
  assert.equal(await woken.result(), "value");
});

test("suspended jobs are listed first, by deadline", async (t) => {
  const { app, tester } = setUp(t);
  await app.task("soon", (_, job) => job.sleep("nap", HOUR_MS)).submit();
  await app.task("late", (_, job) => job.sleep("nap", DAY_MS)).submit();
  await app.task("done", () => {}).submit();
  await tester.advance(0);

  const tasks = [];
  for await (const job of app.jobs()) {
    tasks.push(job.task);
  }
  assert.deepEqual(tasks, ["soon", "late", "done"]);
});

test("a child without a handler asks for a stub, and one that takes over 90 days times out", async (t) => {
  const { app, tester } = setUp(t);
  const remote = app.remoteTask("remote");
  const parent = app.task("parent", ({ days }, job) => job.run("child", remote.job({ days })));

  const handle = await parent.submit({ days: 1 });
  await assert.rejects(handle.result(), /without a handler for remote/);
  await assert.rejects(resultOf(handle), /without a handler for remote/);
  tester.stub(remote, async ({ days }, job) => {
    await job.sleep("one", days * DAY_MS);
    await job.sleep("two", days * DAY_MS);
    return days;
  });
  assert.equal(await handle.result(), 1);

  const slow = await parent.submit({ days: 50 });
  await assert.rejects(slow.result(), { state: "dead_lettered", error: /^WaitTimeoutError.*within 90 days/ });
});

test("the 1,001st step dead-letters its job", async (t) => {
  const { app } = setUp(t);
  const task = app.task("a", async ({ count }, job) => {
    await Promise.allSettled(Array.from({ length: count }, (_, i) => job.step(`step ${i}`, () => i)));
  });

  await resultOf(task.submit({ count: 1000 }));
  await assertDeadAtOnce(task.submit({ count: 1001 }), /at most 1000 steps/);
});

test("a stored result that a new schema refuses dead-letters its job", async (t) => {
  const { app } = setUp(t);
  const task = app.task("a", EAGER, async (_, job) => {
    await job.step("a", { schema: job.attempt === 1 ? z.string() : z.number() }, () => "text").catch(() => {});
    assert.ok(job.attempt > 1);
  });

  await assert.rejects(resultOf(task.submit()), { error: /^DeadLetter: the stored result.*rename the step/ });
});

test("a handler that catches its cancellation in a wait does not complete", async (t) => {
  const { app } = setUp(t);
  const task = app.task("a", async (_, job) => {
    await Promise.all([once(job.signal, "abort"), handle.cancel()]);
    await job.sleep("a", 1).catch(() => {});
  });

  const handle = await task.submit();
  await assert.rejects(resultOf(handle), { state: "cancelled" });
});

test("bad arguments name their remedy, and store nothing", async (t) => {
  const { app } = setUp(t);
  const child = app.remoteTask("child");
  const calls = [
    ...["", "a\nb", "é".repeat(129), "\ud800", 7].map((name) => [(job) => job.step(name, assert.fail), /1 to 256/]),
    [(job) => job.step("a", Promise.resolve()), /takes a function/],
    [(job) => job.step("a", { schema: {} }, assert.fail), /Standard Schema/],
    [(job) => job.step("a", { retry: 1 }, assert.fail), /unknown option "retry"/],
    ...[-1, 1.5, 101].map((retries) => [(job) => job.step("a", { retries }, assert.fail), /0 to 100/]),
    [(job) => job.step("a", { undo: "refund" }, assert.fail), /undo must be a function/],
    ...[[], undefined, [..."abcdefghijklmnopq"]].map((topics) => [(job) => job.receive("a", topics), /1 to 16 topics/]),
    [(job) => job.receive("a", ["a", "é".repeat(65)]), /a topic must.*128 bytes/],
    [(job) => job.receive("a", { a: true }), /Standard Schema/],
    [(job) => job.receive("a", "a", { until: Date.now() }), /until, which is a Date/],
    [(job) => job.receive("a", "a", { until: new Date(), timeoutMs: 1 }), /either timeoutMs or until/],
    [(job) => job.receive("a", "a", { until: new Date(Number.NaN) }), /90 days/],
    [(job) => job.waitFor("a", { name: "" }), /1 to 256/],
    [() => handle.send(""), /a topic must/],
    [() => handle.send("a", 1, { id: "" }), /id must/],
    [() => handle.send("a", "x".repeat(5_000_000)), /message has 5000002 bytes/],
    [() => task.find(""), /unique/],
    ...[90 * DAY_MS + 1, Number.NaN, "5", undefined].map((ms) => [(job) => job.sleep("a", ms), /90 days/]),
    [(job) => job.waitFor("a", { timeoutMs: Number.POSITIVE_INFINITY }), /timeoutMs must.*90 days/],
    [(job) => job.waitFor("a", { timeout: 1 }), /unknown option "timeout"/],
    [(job) => job.run("a", child), /task\.job\(args\)/],
    [(job) => job.run("a", child.job(), { id: "a" }), /unknown option "id"/],
    [(job) => job.run("a", child.job(), { onFailure: "retry" }), /onFailure must/],
    [(job) => job.run("a", child.job(), { detach: "yes" }), /detach must be true or false/],
    [async () => app.task("b", { errors: ["CardError"] }, assert.fail), /errors must be a list of subclasses/],
    [async () => app.task("b", { ignoreUnknownArgs: 1 }, assert.fail), /ignoreUnknownArgs must be true or false/],
    [() => app.signal(""), /1 to 256/],
    [() => app.signal("a", "x".repeat(5_000_000)), /signal's value has 5000002 bytes/],
  ];
  const task = app.task("a", { retries: 0 }, async (_, job) => {
    for (const [call, message] of calls) {
      await assert.rejects(call(job), message);
    }
  });

  const handle = await task.submit();
  await resultOf(handle);
  assert.equal((await handle.status({ steps: true })).steps, undefined);
});

test("the ID of a step's flow is derived as documented", async (t) => {
  const { app } = setUp(t);
  const digest = (text) => createHash("sha256").update(text).digest("hex");
  const flow = app.flow(app.remoteTask("child").job());
  const task = app.task("a", async (_, job) => {
    const content = digest('["",false,[[true,[["shop.normal","child","",{},{}]]]]]');
    const expected = [0, 1].map((n) => digest(`shop.normal\n${job.transactionId}\nstep:é\n${content}\n${n}`));
    await flow.submit();
    return [await job.step("é", async () => [await flow.submit(), await flow.submit()]), expected];
  });

  const [actual, expected] = await resultOf(task.submit());
  assert.deepEqual(actual, expected);
});

test("an unhandled suspension does not end the process, and any other rejection still does", async () => {
  const program = `
    import { App } from "waggle/tasks";
    import { TaskTester } from "waggle/testing";

    const app = new App("shop");
    new TaskTester(app);
    const task = app.task("a", async (_, job) => {
      const slow = job.step("one", () => new Promise((resolve) => setImmediate(resolve)));
      const preparing = slow.then(() => job.step("two", () => "prepared"));
      await job.sleep("long", 1000);
      return preparing;
    });
    console.log(await (await task.submit()).result());
    Promise.reject(new Error("a real one"));`;

  const running = promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], {
    cwd: new URL(".", import.meta.url),
  });
  const { code, stdout, stderr } = await failure(running);
  assert.deepEqual([code, stdout], [1, "prepared\n"]);
  assert.match(stderr, /Error: a real one/);
});
