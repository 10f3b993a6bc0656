// What a later run of a handler sees of the first, both with a broker and with a TaskTester.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { NotFoundError } from "waggle";
import { StepFailedError } from "waggle/tasks";
import { z } from "zod";
import { failure } from "./core-support.js";
import { assertDeadAtOnce, EAGER } from "./step-cases.js";
import { resultOf } from "./task-cases.js";
import { gate } from "./worker-support.js";

class CardError extends Error {
  code = "declined";
}

const nothing = () => {};

/** Returns a step's function that notes its calls, and throws the error at the first. */
function failingOnce(calls, name, error = new Error(`${name} failed`)) {
  return () => {
    calls.push(name);
    if (calls.indexOf(name) === calls.length - 1) {
      throw error;
    }
    return name;
  };
}

/** Waits in a way that always ends the run. */
async function runAgain(job) {
  await job.step("checkpoint", nothing);
  assert.ok(job.attempt > 1, "again");
}

async function stepsOf(handle) {
  const { steps = [] } = await handle.status({ steps: true });
  return steps.map(({ name, state }) => `${name} ${state}`);
}

/** Adds the tests of the errors of steps. `setUp` is that of step-cases.js. */
export function testErrors(setUp) {
  test("a caught error is stored before the handler goes on, and later runs get it", async (t) => {
    const { app, start, suspended } = setUp(t);
    const calls = [];
    const task = app.task("a", async (_, job) => {
      const invoice = () => job.step("invoice", () => calls.push("invoice") && "invoice");
      const paidBy = await job.step("card", failingOnce(calls, "card")).catch(invoice);
      await job.waitFor("go");
      return paidBy;
    });
    start();

    const handle = await task.submit();
    await suspended(handle);
    await app.signal("go");
    assert.deepEqual([await resultOf(handle), calls], ["invoice", ["card", "invoice"]]);
    assert.deepEqual(await stepsOf(handle), ["card failed", "invoice completed", "go completed"]);

    const { kind, value } = (await handle.wait({ steps: true })).steps[0];
    assert.deepEqual([kind, value.type, value.message, value.then], ["error", "Error", "card failed", "invoice"]);
  });

  test("a stored error that ends the handler dead-letters the job at once, also as a cause", async (t) => {
    const { app, start } = setUp(t);
    const wrappers = [(error) => error, (cause) => new Error("no", { cause }), (error) => new AggregateError([error])];
    const calls = wrappers.map(() => []);
    const task = app.task("a", EAGER, async ({ i }, job) => {
      try {
        await job.step("serve", failingOnce(calls[i], "serve"));
      } catch (error) {
        await job.step("refund", () => calls[i].push("refund"));
        throw wrappers[i](error);
      }
    });
    start();

    await Promise.all(wrappers.map((_, i) => assertDeadAtOnce(task.submit({ i }), /Error/)));
    assert.deepEqual(calls, Array(3).fill(["serve", "refund"]));
  });

  test("an error that ends the attempt is not stored, whatever other branches do", async (t) => {
    const { app, start } = setUp(t);
    const handlers = [
      (job, flaky) => {
        const failed = gate();
        const other = job.step("slow", () => failed).then(() => job.step("next", nothing));
        return Promise.all([job.step("flaky", flaky).finally(failed.open), other]);
      },
      async (job, flaky) => {
        const notYetAwaited = job.step("flaky", flaky);
        await job.step("slow", setImmediate);
        await job.step("next", nothing);
        return notYetAwaited;
      },
      (job, flaky) => {
        const first = job.step("flaky", flaky);
        const next = () => job.step("next", nothing);
        return Promise.all([first.then(next, next), first]); // as a limiter of concurrency does
      },
    ];
    const calls = handlers.map(() => []);
    const task = app.task("a", EAGER, ({ i }, job) => handlers[i](job, failingOnce(calls[i], "flaky")).then(nothing));
    start();

    await Promise.all(handlers.map((_, i) => resultOf(task.submit({ i }))));
    assert.deepEqual(calls, Array(3).fill(["flaky", "flaky"]));
  });

  test("each try of a step is stored under its own name, also of the longest one", async (t) => {
    const { app, start } = setUp(t);
    const seen = [];
    let calls = 0;
    const busy = new Error("busy");
    const task = app.task("a", EAGER, async ({ name }, job) => {
      const call = () => job.step(name, () => (++calls % 4 === 0 ? "done" : Promise.reject(busy)));
      const again = (error) => seen.push(error.message) && call();
      return call().catch(again).catch(again);
    });
    start();

    const handle = await task.submit({ name: "a" });
    assert.deepEqual([await resultOf(handle), calls, seen], ["done", 4, Array(4).fill("busy")]);
    assert.deepEqual(await stepsOf(handle), ["a failed", "a#2 failed", "a#3 completed"]);

    const long = await task.submit({ name: "é".repeat(128) });
    assert.deepEqual([await resultOf(long), calls], ["done", 8]);
    assert.match((await stepsOf(long))[2], /^é{118}~[0-9a-f]{16}#3 completed$/);
  });

  test("a later run gets the class, fields and cause of an error", async (t) => {
    class Expired extends CardError {
      #month = 3;
      get month() {
        return this.#month;
      }
    }
    class Stolen extends CardError {}
    class Undeclared extends Error {
      code = 7;
      socket = new Map();
    }
    const thrown = [
      new TypeError("fetch failed", { cause: Object.assign(new Error("refused"), { code: "ECONNREFUSED" }) }),
      new NotFoundError("gone", { status: 404 }),
      new DOMException("late", "TimeoutError"),
      new Expired("expired"),
      new Stolen("stolen"),
      new Undeclared("other"),
      new RangeError("\u0001".repeat(100_000)),
      { status: 500 },
      "text",
    ];
    const { app, start } = setUp(t);
    let seen;
    const task = app.task("a", { ...EAGER, errors: [CardError, Expired] }, async (_, job) => {
      seen = [];
      for (const [i, error] of thrown.entries()) {
        seen.push(await job.step(`step ${i}`, () => Promise.reject(error)).catch((caught) => caught));
      }
      await runAgain(job);
    });
    start();
    await resultOf(task.submit());

    const [fetching, missing, late, expired, stolen, other, long, ...values] = seen;
    assert.notEqual(fetching, thrown[0]);
    assert.deepEqual([fetching.constructor, fetching.cause.code], [TypeError, "ECONNREFUSED"]);
    assert.deepEqual([missing.constructor, missing.status], [NotFoundError, 404]);
    assert.deepEqual([late.constructor, late.name, late.message], [DOMException, "TimeoutError", "late"]);
    assert.deepEqual([expired.constructor, expired.code, expired.month], [Expired, "declined", 3]);
    assert.deepEqual([stolen.constructor, stolen.message], [CardError, "stolen"]);
    assert.deepEqual([other.constructor, other.errorType, other.code], [StepFailedError, "Undeclared", 7]);
    assert.deepEqual([long.constructor, long.message.length], [RangeError, 4096]);
    assert.deepEqual(values, thrown.slice(-2));
  });

  test("a substitute that leads the handler into another branch dead-letters the job", async (t) => {
    const { app, start } = setUp(t);
    const effect = t.mock.fn();
    const branches = [(job) => job.step("other", effect), () => "gave up", (_, error) => Promise.reject(error)];
    const task = app.task("a", EAGER, async ({ i }, job) => {
      const error = await failure(job.step("card", () => Promise.reject(new CardError("declined"))));
      return error instanceof CardError ? runAgain(job) : branches[i](job, error);
    });
    start();

    const error = /^DeadLetter: the handler did not go on to "checkpoint".*CardError.*errors option/;
    await Promise.all(branches.map((_, i) => assert.rejects(resultOf(task.submit({ i })), { error })));
    assert.equal(effect.mock.callCount(), 0);
  });

  test("a substitute must not lead into another branch after a common step either", async (t) => {
    const { app, start } = setUp(t);
    const effect = t.mock.fn();
    const branches = [(job) => job.step("other", effect), () => "gave up"];
    const task = app.task("a", EAGER, async ({ i }, job) => {
      const error = await failure(job.step("card", () => Promise.reject(new CardError("declined"))));
      await job.step("notify", nothing);
      return error instanceof CardError ? runAgain(job) : branches[i](job);
    });
    start();

    const error = /^DeadLetter: the handler did not go on to "checkpoint".*CardError.*errors option/;
    await Promise.all(branches.map((_, i) => assert.rejects(resultOf(task.submit({ i })), { error })));
    assert.equal(effect.mock.callCount(), 0);
  });

  test("a substitute does not hinder the steps that an earlier run has left unfinished", async (t) => {
    const { app, start } = setUp(t);
    const calls = [];
    const task = app.task("a", EAGER, async (_, job) => {
      await failure(job.step("card", () => Promise.reject(new CardError("declined"))));
      await job.step("notify", nothing);
      return Promise.all([job.step("flaky", failingOnce(calls, "flaky")), job.step("steady", () => "steady")]);
    });
    start();

    assert.deepEqual(await resultOf(task.submit()), ["flaky", "steady"]);
  });

  test("reading a field that a stored error has lost dead-letters the job with that reason", async (t) => {
    const { app, start } = setUp(t);
    const declined = Object.assign(new Error("declined"), { headers: new Map() });
    const task = app.task("a", EAGER, async (_, job) => {
      const error = await failure(job.step("card", () => Promise.reject(declined)));
      return error.headers.has("retry-after") || runAgain(job);
    });
    start();

    await assert.rejects(resultOf(task.submit()), { error: /^DeadLetter: the handler did not go on to "checkpoint"/ });
  });

  test("the task's timeout is no outcome of a step, and a timeout of the handler's own is one", async (t) => {
    const { app, start } = setUp(t);
    const calls = [];
    const task = app.task("a", { ...EAGER, timeoutMs: 2000 }, async (_, job) => {
      const call = (name, signal) => calls.push(name) && setTimeout(60_000, undefined, { signal });
      await job.step("own", () => call("own", AbortSignal.timeout(1))).catch(nothing);
      return job.step("slow", () => (job.attempt > 1 ? "done" : call("slow", job.signal))).catch(() => "fallback");
    });
    start();

    assert.deepEqual([await resultOf(task.submit()), calls], ["done", ["own", "slow"]]);
  });
}

/** Adds the tests of the order of outcomes. */
export function testOrder(setUp) {
  test("steps end in their first order in every run, also those that fail or have a slow schema", async (t) => {
    const { app, start } = setUp(t);
    const orders = [];
    const schema = z.string().refine(() => setTimeout(5, true));
    const task = app.task("a", EAGER, async (_, job) => {
      const order = [];
      const [fast, broken] = [gate(), gate()];
      const book = (ticket) => job.step(`book ${order.push(ticket)}`, () => ticket);
      const booked = await Promise.all([
        job.step("slow", () => broken.then(() => "slow")).then(book),
        job
          .step("broken", () => fast.then(() => Promise.reject(new Error("broken"))))
          .catch((error) => error.message)
          .then(book)
          .finally(broken.open),
        job
          .step("fast", { schema }, () => "fast")
          .finally(fast.open)
          .then(book),
      ]);
      orders.push(order);
      await runAgain(job);
      return booked;
    });
    start();

    assert.deepEqual(await resultOf(task.submit()), ["slow", "broken", "fast"]);
    assert.deepEqual(orders, Array(2).fill(["fast", "broken", "slow"]));
  });

  test("a race keeps its winner, although that is asked for later or the loser is a wait", async (t) => {
    const { app, start, suspended } = setUp(t);
    const winners = [];
    const task = app.task("a", async (_, job) => {
      const won = gate();
      const late = setTimeout(10).then(() => job.step("late", () => "late"));
      winners.push(await Promise.race([job.step("early", () => won.then(() => "early")), late]));
      won.open();

      const waiting = job.waitFor("go");
      const winner = await Promise.race([waiting, job.step("step", () => "step")]);
      await waiting;
      return winner;
    });
    start();

    const handle = await task.submit();
    await suspended(handle);
    await app.signal("go", "signal");
    assert.deepEqual([await resultOf(handle), winners], ["step", ["late", "late"]]);
  });

  test("a step that has lost against the handler's own timer loses again", async (t) => {
    const { app, start } = setUp(t);
    const winners = [];
    const task = app.task("a", EAGER, async (_, job) => {
      const billed = gate();
      const card = job.step("card", () => billed.then(() => "card"));
      winners.push(await Promise.race([card, setTimeout(1500, "timer")]));
      await job.step("invoice", nothing).finally(billed.open);
      await runAgain(job);
    });
    start();

    await resultOf(task.submit());
    assert.deepEqual(winners, ["timer", "timer"]);
  });

  test("the steps that a deploy has removed from a loop delay the others only briefly", async (t) => {
    const { app, start } = setUp(t);
    const task = app.task("a", { ...EAGER, retries: 1, timeoutMs: 8000 }, async (_, job) => {
      for (let i = 0; i < 100; i++) {
        await (job.attempt === 1 && job.step(`removed ${i}`, nothing));
        await job.step(`kept ${i}`, nothing);
      }
      await runAgain(job);
    });
    start();

    await resultOf(task.submit());
  });
}

/** Adds the tests of results that cannot be stored. */
export function testValues(setUp) {
  test("a result that would not come back dead-letters the job at once, also if the handler catches that", async (t) => {
    class Money {
      cents = 5;
      get euros() {
        return this.cents / 100;
      }
    }
    const cases = [
      [undefined, "x".repeat(5_000_000), /5000002 bytes/],
      [undefined, { files: [Buffer.from("secret")] }, /files\.0: cannot encode binary data.*base64/],
      [undefined, { "secret@example.com": new Map() }, /\*: cannot encode a value of type Map/],
      [undefined, { total: new Money() }, /total: a Money would reach the handler as a plain object.*plain data/],
      [undefined, { id: 5n }, /id: a bigint would reach the handler as a number/],
      [z.any(), [new Money()], /0: a Money would/],
      [z.object({ euros: z.number().optional() }), new Money(), /without the values of its getters/],
      [z.object({ at: z.coerce.date() }), { at: "secret" }, /does not fit its schema: at: /],
      [z.string().transform(BigInt), "secret", /threw SyntaxError/],
    ];
    const { app, logs, start } = setUp(t);
    const mail = t.mock.fn((i) => cases[i][1]);
    const fallback = t.mock.fn();
    const task = app.task("a", EAGER, ({ i }, job) =>
      job
        .step("mail", { schema: cases[i][0] }, () => mail(i))
        .catch(() => job.step("fallback", fallback))
        .catch(nothing),
    );
    const restoring = app.task("restoring", async (_, job) => {
      const schema = z.object({ id: z.coerce.bigint(), total: z.object({ cents: z.number() }) });
      const { id, total } = await job.step("a", { schema }, () => ({ id: 5n, total: new Money() }));
      return [typeof id, total];
    });
    start();

    for (const [i, [, , problem]] of cases.entries()) {
      const handle = await task.submit({ i });
      await assertDeadAtOnce(handle, problem);
      assert.doesNotMatch((await handle.status()).attempts[0].error, /secret/);
    }
    assert.deepEqual([mail.mock.callCount(), fallback.mock.callCount()], [cases.length, 0]);
    assert.deepEqual(await resultOf(restoring.submit()), ["bigint", { cents: 5 }]);
    assert.deepEqual(new Set(logs), new Set(["handler failed"]));
  });
}

/** Adds the tests of cancelled jobs. */
export function testCancellation(setUp) {
  test("nothing begins after the step during which a job is cancelled", async (t) => {
    const { app, logs, start } = setUp(t);
    const effect = t.mock.fn();
    const child = app.task("child", effect);
    const submitted = gate();
    let reason;
    const task = app.task("a", async (_, job) => {
      await job.step("reserve", async () => (await submitted).cancel()).catch(nothing);
      reason = job.signal.reason;
      await job.step("charge", effect).catch(nothing);
      await job.run("ship", child.job()).catch(nothing);
    });
    start();

    const handle = await task.submit();
    submitted.open(handle);
    await assert.rejects(resultOf(handle), { state: "cancelled" });
    assert.deepEqual(await stepsOf(handle), ["reserve completed"]);
    assert.deepEqual([effect.mock.callCount(), reason.name, logs], [0, "JobCancelledError", []]);
  });

  test("a cancelled job begins no wait, and no step after a caught error", async (t) => {
    const { app, start } = setUp(t);
    const effect = t.mock.fn();
    const next = [(job) => job.sleep("next", 0), (job, isFailed) => isFailed && job.step("next", effect)];
    const handles = next.map(gate);
    const task = app.task("a", async ({ i }, job) => {
      const isFailed = await job.step("first", () => assert.equal(i, 0)).catch(() => true);
      await (await handles[i]).cancel();
      await next[i](job, isFailed).catch(nothing);
    });
    start();

    for (const [i, submitted] of handles.entries()) {
      submitted.open(await task.submit({ i }));
      await assert.rejects(resultOf(submitted), { state: "cancelled" });
      assert.doesNotMatch(String(await stepsOf(await submitted)), /next/);
    }
    assert.equal(effect.mock.callCount(), 0);
  });

  test("cancelling a job cancels its children at any depth, unless they are detached", async (t) => {
    const { app, start, suspended } = setUp(t);
    const waiting = new EventTarget();
    const leaf = app.task("leaf", (_, job) => job.waitFor("go").finally(() => waiting.dispatchEvent(new Event("x"))));
    const child = app.task("child", (_, job) => job.run("leaf", app.flow(leaf.job()).andThen(leaf.job())));
    const parent = app.task("parent", ({ detach }, job) => job.run("child", child.job(), detach && { detach }));
    start();

    async function cancelParent(args) {
      const leafWaits = once(waiting, "x");
      const handle = await parent.submit(args);
      await suspended(handle);
      await leafWaits;

      const flow = app.flowHandle((await handle.status({ steps: true })).steps[0].flowId);
      await handle.cancel();
      return flow;
    }

    await assert.rejects(resultOf(cancelParent({})), { state: "cancelled" });
    const { value: grandchild } = await app.jobs({ task: leaf }).next();
    await assert.rejects(resultOf(grandchild.handle), { state: "cancelled" });

    const detached = await cancelParent({ detach: true });
    await app.signal("go", 1);
    assert.equal(await resultOf(detached), 1);
  });
}
