// What messages, overlapping waits, patches and large values do both with a broker and with a TaskTester.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { ConflictError } from "waggle";
import { z } from "zod";
import { failure } from "./core-support.js";
import { assertDeadAtOnce, EAGER } from "./step-cases.js";
import { HOUR_MS, resultOf } from "./task-cases.js";
import { gate } from "./worker-support.js";

const nothing = () => {};

/** Outlasts every grace period. */
const LONG_WORK_MS = 1600;

/** Hides from the worker that the handler awaits the promise, as a limiter of concurrency does. */
function hidden(promise) {
  return new Promise((resolve, reject) => void promise.then((value) => resolve(value), reject));
}

/** Adds the tests of messages. `setUp` is that of step-cases.js. */
export function testMessages(setUp) {
  test("a job receives each of its own messages once, in order and by topic, also in later runs", async (t) => {
    const { app, start, suspended } = setUp(t);
    const task = app.task("a", EAGER, async (_, job) => {
      const messages = [await job.receive("verdict", { verdict: z.coerce.date() })];
      for (let n = 0; n < 3; n++) {
        messages.push(await job.receive(`event ${n}`, ["comment", "verdict"]));
      }
      assert.ok(job.attempt > 1);
      return messages.map(({ topic, value }) => `${topic} ${value?.valueOf()}`);
    });

    const [handle, other] = [await task.submit({}, { unique: "u" }), await task.submit()];
    const found = await task.find("u");
    const sent = [found.send("comment", 1, { id: "a" }), found.send("comment", 1, { id: "a" }), found.send("comment")];
    assert.deepEqual(await Promise.all(sent), [true, false, true]);
    start();
    await suspended(handle);
    await handle.send("verdict", new Date(5));
    await handle.send("verdict", "again");

    assert.deepEqual(await resultOf(handle), ["verdict 5", "comment 1", "comment undefined", "verdict again"]);
    await assert.rejects(
      handle.send("comment"),
      (error) => error instanceof ConflictError && error.code === "job_ended",
    );
    assert.deepEqual([await handle.send("comment", 1, { id: "a" }), await task.find("u")], [false, undefined]);
    await suspended(other);
  });

  test("several receives share a deadline from job.now, and an uncaught timeout dead-letters the job", async (t) => {
    const { app, start } = setUp(t);
    const times = new Set();
    const task = app.task("a", async (_, job) => {
      const opened = await job.now("opened");
      times.add(opened.getTime());
      await failure(job.receive("first", "a", { until: new Date(opened.getTime() + 100) }));
      await job.receive("second", "a", { until: opened });
    });
    start();

    await assertDeadAtOnce(task.submit(), /^SignalTimeoutError: a message on \["a"\] for "second"/);
    assert.equal(times.size, 1);
  });

  const racers = {
    directly: (receiving) => receiving,
    "through then": (receiving) => receiving.then(({ value }) => value).finally(nothing),
    "through an async function": async (receiving) => (await receiving).value,
    "through Promise.all": (receiving) => Promise.all([receiving]),
  };
  for (const [how, wrap] of Object.entries(racers)) {
    test(`a receive that has lost a race ${how} takes no message during later steps, sleeps and runs`, async (t) => {
      const { app, start } = setUp(t);
      const submitted = gate();
      const task = app.task("a", EAGER, async (_, job) => {
        await Promise.race([wrap(job.receive("lost to a sleep", "a")), job.sleep("short", 50)]);
        await Promise.any([wrap(job.receive("lost to a step", "a")), job.step("quick", () => setTimeout(50))]);
        await job.step("send", async () => (await submitted).send("a", 1).then(() => setTimeout(100)));
        await job.sleep("later", 50);
        assert.ok(job.attempt > 1);
        return (await job.receive("winner", "a", { timeoutMs: 0 })).value;
      });
      start();

      submitted.open(await task.submit());
      assert.equal(await resultOf(submitted), 1);
    });

    test(`a receive wins ${how} against a running step, and beside the steps of another branch`, async (t) => {
      const { app, logs, start } = setUp(t);
      const [submitted, won] = [gate(), gate()];
      const task = app.task("a", async (_, job) => {
        async function work() {
          await job.step("first", nothing);
          await job.step("second", async () => (await submitted).send("stop").then(() => won));
          return "work";
        }
        return Promise.race([wrap(job.receive("stop", "stop")).then(() => "stop"), work()]).finally(won.open);
      });
      start();

      submitted.open(await task.submit());
      assert.deepEqual([await resultOf(submitted), logs], ["stop", []]);
    });
  }

  test("a receive takes no message between the storing of a step and its win", async (t) => {
    const { app, start } = setUp(t);
    let parses = 0;
    const validate = (value) => (++parses === 1 ? { value } : setTimeout(100, { value })); // slow once it is stored
    const schema = { "~standard": { version: 1, vendor: "test", validate } };
    const task = app.task("a", async (_, job) => {
      const winner = await Promise.race([job.step("a", { schema }, () => "step"), job.receive("loser", "a")]);
      return [winner, (await job.receive("next", "a", { timeoutMs: 0 })).value, job.attempt];
    });
    const handle = await task.submit();
    await handle.send("a", 1);
    start();

    assert.deepEqual(await resultOf(handle), ["step", 1, 1]);
  });

  test("of two receives in a race one takes a message, and the loser takes one if it is awaited again", async (t) => {
    const { app, start } = setUp(t);
    const task = app.task("a", async (_, job) => {
      const [a, b] = [job.receive("a", "a"), job.receive("b", "b")];
      const messages = [await Promise.race([a, b]), await job.receive("next", "b"), await b];
      return messages.map(({ value }) => value);
    });
    const handle = await task.submit();
    await Promise.all([handle.send("a", 1), handle.send("b", 2), handle.send("b", 3)]);
    start();

    assert.deepEqual(await resultOf(handle), [1, 2, 3]);
  });

  test("a receive of which the worker cannot tell takes a message only alone or with a signal", async (t) => {
    const { app, logs, start } = setUp(t);
    const handlers = [
      (job) => hidden(job.receive("alone", "a")),
      (job) =>
        Promise.all([hidden(job.receive("told", "a", { signal: job.signal })), job.sleep("short", 50)]).then(
          ([a]) => a,
        ),
      (job) =>
        Promise.race([hidden(job.receive("unsure", "a")), job.sleep("short", 1000)]).then(() => job.receive("b", "a")),
      (job) => Promise.all([hidden(job.receive("stuck", "a")), job.step("step", nothing)]),
    ];
    const task = app.task("a", { timeoutMs: 5000 }, async ({ i }, job) => (await handlers[i](job)).value);
    const handles = await Promise.all(handlers.map((_, i) => task.submit({ i })));
    await Promise.all(handles.map((handle) => handle.send("a", 1)));
    start();

    assert.deepEqual(await Promise.all(handles.slice(0, 3).map(resultOf)), [1, 1, 1]);
    await assertDeadAtOnce(handles[3], /"stuck" takes no message.*give it a signal/);
    assert.match(logs.join(), /"unsure" takes no message/);
  });

  test("a lone receive that cannot be traced takes its message after steps that have overlapped", async (t) => {
    const { app, logs, start } = setUp(t);
    const task = app.task("a", async (_, job) => {
      await Promise.all([job.step("a", nothing), job.step("b", nothing)]);
      return [await hidden(job.receive("first", "a")), await hidden(job.receive("second", "a"))];
    });
    const handle = await task.submit();
    await Promise.all([handle.send("a", 1), handle.send("a", 2)]);
    start();

    const values = (await resultOf(handle)).map(({ value }) => value);
    assert.deepEqual([values, logs], [[1, 2], []]);
  });

  const keepers = {
    "a stored Promise.race": (job, wait) => Promise.race([job.sleep("long", HOUR_MS), wait]),
    "a stored Promise.any": (job, wait) => Promise.any([job.sleep("long", HOUR_MS), wait.then((value) => value)]),
    "an async function that returns it": async (_, wait) => wait,
  };
  for (const [keeper, keep] of Object.entries(keepers)) {
    test(`a wait in ${keeper} that has lost a race still ends, and a receive fails loudly`, async (t) => {
      const { app, start, suspended } = setUp(t);
      const handlers = [
        (job) => [job.waitFor("go"), (kept) => kept],
        (job) => [job.waitFor("go"), (kept) => Promise.race([kept, job.waitFor("never")])],
        (job) => [job.receive("kept", "a"), (kept) => kept],
      ];
      const task = app.task("a", { retries: 0, timeoutMs: 4000 }, async ({ i }, job) => {
        const [wait, awaitAgain] = handlers[i](job);
        const kept = keep(job, wait);
        await Promise.race([kept, job.sleep("winner", 0)]);
        return awaitAgain(kept);
      });
      start();

      const handles = await Promise.all(handlers.map((_, i) => task.submit({ i })));
      for (const handle of handles) {
        await suspended(handle);
      }
      await Promise.all([app.signal("go", 1), handles[2].send("a")]);
      assert.deepEqual(await Promise.all(handles.slice(0, 2).map(resultOf)), [1, 1]);
      await assert.rejects(resultOf(handles[2]), { error: /"kept" takes no message.*give it a signal/ });
    });
  }

  const losers = {
    "an async function": async (_, wait) => void (await wait),
    "an inner race": (job, wait) => Promise.race([wait, job.sleep("long", HOUR_MS)]),
    "a callback": (_, wait) => hidden(wait),
  };
  for (const [loser, wrap] of Object.entries(losers)) {
    test(`a wait that has lost a race in ${loser} holds no job that then works long outside steps`, async (t) => {
      const { app, start } = setUp(t);
      const submitted = gate();
      let runs = 0;
      const task = app.task("a", { retries: 0 }, async ({ kind }, job) => {
        runs++;
        await Promise.race([wrap(job, job[kind]("loser", ...(kind === "receive" ? ["a"] : []))), job.sleep("won", 0)]);
        await (kind === "receive" && (await submitted).send("a", 1));
        await setTimeout(LONG_WORK_MS);
        return kind === "receive" ? (await job.receive("next", "a", { timeoutMs: 0 })).value : "done";
      });
      start();

      submitted.open(await task.submit({ kind: "receive" }));
      const results = await Promise.all([resultOf(submitted), resultOf(task.submit({ kind: "waitFor" }))]);
      assert.deepEqual([results, runs], [[1, "done"], 2]);
    });
  }

  test("a branch that has lost a race takes no message while the handler works long outside steps", async (t) => {
    const { app, start } = setUp(t);
    const won = gate();
    const task = app.task("a", { retries: 0 }, async (_, job) => {
      async function branch() {
        await job.step("slow", () => won);
        await job.receive("loser", "a");
      }
      await Promise.race([branch(), job.step("quick", nothing)]);
      won.open();
      await setTimeout(LONG_WORK_MS);
      return (await job.receive("next", "a", { timeoutMs: 0 })).value;
    });
    const handle = await task.submit();
    await handle.send("a", 1);
    start();

    assert.equal(await resultOf(handle), 1);
  });

  test("a wait that has lost a race holds no job during a slow fetch on a connection that is reused", async (t) => {
    const { app, start } = setUp(t);
    const server = createServer(({ url }, response) => setTimeout(Number(url.slice(1))).then(() => response.end("ok")));
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    const get = async (ms) => (await fetch(`http://127.0.0.1:${server.address().port}/${ms}`)).text();
    const task = app.task("a", { retries: 0 }, async (_, job) => {
      await Promise.race([(async () => void (await job.waitFor("loser")))(), job.step("won", () => get(0))]);
      return get(LONG_WORK_MS);
    });
    start();

    assert.equal(await resultOf(task.submit()), "ok");
  });

  test("waits that are all hidden, as by a limiter, suspend the job long before its timeout", async (t) => {
    const { app, start, suspended } = setUp(t);
    const task = app.task("a", async (_, job) => {
      await Promise.race([job.step("a", nothing), job.step("b", nothing)]);
      await Promise.all([hidden(job.sleep("short", 0)), hidden(job.waitFor("go"))]);
    });
    start();

    await suspended(await task.submit());
  });

  test("an aborted receive rejects, and leaves its message", async (t) => {
    const { app, start } = setUp(t);
    const submitted = gate();
    const task = app.task("a", async (_, job) => {
      const left = new AbortController();
      const receiving = failure(job.receive("left", "a", { signal: left.signal }));
      await job.sleep("short", 50);
      left.abort("enough");
      await job.step("send", async () => (await submitted).send("a", 1));
      return [await receiving, (await job.receive("next", "a")).value];
    });
    start();

    submitted.open(await task.submit());
    assert.deepEqual(await resultOf(submitted), ["enough", 1]);
  });

  test("results, steps, signals and messages can be large, and only a wait returns such a result", async (t) => {
    const { app, start } = setUp(t);
    const large = "é".repeat(400_000);
    const child = app.task("child", () => large);
    const task = app.task("a", async (_, job) => {
      const step = await job.step("a", () => large);
      const { value } = await job.receive("b", "b");
      return [step, value, await job.waitFor("c"), await job.run("d", child.job())].join("");
    });
    const handle = await task.submit();
    await Promise.all([handle.send("b", large), app.signal("c", large)]);
    start();

    assert.ok((await resultOf(handle)) === large.repeat(4));
    assert.ok((await handle.result({ onProgress: nothing })) === large.repeat(4)); // this one polls without waiting
    const { result, resultOmitted } = await handle.status();
    assert.deepEqual([result, resultOmitted], [undefined, true]);
  });
}

/** Adds the tests of waits that overlap, of waiting again, and of patches. */
export function testOverlaps(setUp) {
  test("several children run at once, each once", async (t) => {
    const { app, start } = setUp(t);
    const started = [];
    const child = app.task("child", async ({ n }, job) => {
      await job.step("start", () => (started.push(n) === 3 ? app.signal("all started") : undefined));
      await job.waitFor("all started");
      return n;
    });
    const task = app.task("a", (_, job) => Promise.all([0, 1, 2].map((n) => job.run(`child ${n}`, child.job({ n })))));
    start({ concurrency: 1 });

    assert.deepEqual(
      [await resultOf(task.submit()), started.sort()],
      [
        [0, 1, 2],
        [0, 1, 2],
      ],
    );
  });

  for (const winner of ["sleep", "signal", "message", "step", "child"]) {
    test(`a ${winner} wins a race against all others, and again in a later run when those have ended`, async (t) => {
      const { app, start } = setUp(t);
      const [submitted, won] = [gate(), gate()];
      const causes = { signal: () => app.signal("go"), message: async () => (await submitted).send("a") };
      const child = app.task("child", (_, job) => winner === "child" || job.waitFor("go"));
      const winners = [];
      const task = app.task("a", EAGER, async (_, job) => {
        const racers = {
          sleep: job.sleep("sleep", winner === "sleep" ? 50 : HOUR_MS),
          signal: job.waitFor("go"),
          message: job.receive("message", "a"),
          step: job.step("step", async () => winner === "step" || Promise.all([causes[winner]?.(), won]).then(nothing)),
          child: job.run("child", child.job()),
        };
        winners.push(await Promise.race(Object.entries(racers).map(([name, racer]) => racer.then(() => name))));
        won.open();
        await job.step("end the others", () => Promise.all([causes.signal(), causes.message()]));
        assert.ok(job.attempt > 1);
      });
      start();

      submitted.open(await task.submit());
      await resultOf(submitted);
      assert.deepEqual(winners, [winner, winner]);
    });
  }

  test("a wait that ends unseen is listed after the step that has beaten it", async (t) => {
    const { app, start } = setUp(t);
    const winners = [];
    const task = app.task("a", EAGER, async (_, job) => {
      const waiting = job.waitFor("go"); // it is not awaited while its signal arrives
      await job.sleep("begun", 0);
      const step = job.step("step", () => app.signal("go", "signal").then(() => setTimeout(200, "step")));
      await step;
      winners.push(await Promise.race([step, waiting]), await job.waitFor("go", { name: "again" }));
      assert.ok(job.attempt > 1);
    });
    start();

    const handle = await task.submit();
    await resultOf(handle);
    const names = (await handle.status({ steps: true })).steps.map(({ name }) => name);
    assert.deepEqual(
      [names.slice(0, 2), winners],
      [
        ["begun", "step"],
        ["step", "signal", "step", "signal"],
      ],
    );
  });

  test("a wait that the handler has left behind does not hold the job, and its child is submitted", async (t) => {
    const { app, start } = setUp(t);
    const child = app.task("child", () => app.signal("child has run"));
    const handlers = [
      (job) => void job.run("child", child.job()),
      (job) => Promise.race([job.sleep("long", HOUR_MS), "at once"]),
      (job) => Promise.race([job.sleep("long", HOUR_MS), job.step("a", nothing)]).then(() => setTimeout(1200)),
      (job) =>
        Promise.race([(async () => void (await job.sleep("long", HOUR_MS)))(), job.step("a", nothing)]).then(() =>
          setTimeout(10),
        ),
      (job) => job.waitFor("child has run"),
    ];
    const task = app.task("a", ({ i }, job) => handlers[i](job));
    start();

    await Promise.all(handlers.map((_, i) => resultOf(task.submit({ i }))));
  });

  test("a job waits for a signal again after a timeout, and a forgotten signal takes a new value", async (t) => {
    const { app, start } = setUp(t);
    await app.signal("go", "wrong");
    assert.deepEqual([await app.forgetSignal("go"), await app.forgetSignal("go")], [true, false]);
    const task = app.task("a", async (_, job) => {
      await failure(job.waitFor("go", { timeoutMs: 0 }));
      const again = job.waitFor("go", { name: "again" });
      await job.sleep("short", 50);
      await job.step("remind", () => app.signal("go", "right"));
      return again;
    });
    start();

    assert.equal(await resultOf(task.submit()), "right");
  });

  test("a stored race that has lost to one step wins against a later one", async (t) => {
    const { app, start } = setUp(t);
    const won = gate();
    const task = app.task("a", { retries: 0, timeoutMs: 15_000 }, async (_, job) => {
      const stop = Promise.race([job.waitFor("stop"), job.sleep("deadline", HOUR_MS)]);
      await Promise.race([stop, job.step("first", nothing)]);
      const second = job.step("second", () => app.signal("stop", "stopped").then(() => won));
      return Promise.race([stop, second]).finally(won.open);
    });
    start();

    assert.equal(await resultOf(task.submit()), "stopped");
  });

  test("a run may ask for a patch again, and gets the same answer", async (t) => {
    const { app, start, suspended } = setUp(t);
    let isDeployed = false;
    const task = app.task("a", async (_, job) => {
      const before = isDeployed && (await Promise.all([job.patched("new"), job.patched("new")]));
      await job.waitFor("go");
      return [...before, await job.patched("new")];
    });
    start();

    const old = await task.submit();
    await suspended(old);
    isDeployed = true;
    await app.signal("go");
    assert.deepEqual(await resultOf(old), [false, false, false]);
    assert.deepEqual(await resultOf(task.submit()), [true, true, true]);
  });

  test("a patch is false only for a job that has passed its place, also after the loser of a race ends", async (t) => {
    const { app, start, suspended } = setUp(t);
    let isDeployed = false;
    const task = app.task("a", EAGER, async ({ stop }, job) => {
      await Promise.race([job.waitFor("loser"), job.sleep("winner", 0)]);
      await (stop === "before" && job.waitFor("go"));
      const isPatched = isDeployed && (await job.patched("new"));
      await job.waitFor("go", { name: "after" });
      assert.ok(job.attempt > 1);
      return isPatched;
    });
    start();

    const handles = [await task.submit({ stop: "before" }), await task.submit({ stop: "after" })];
    await suspended(handles[0]);
    await suspended(handles[1]);
    isDeployed = true;
    await app.signal("go");
    await app.signal("loser");
    assert.deepEqual(await Promise.all([...handles, task.submit()].map(resultOf)), [true, false, true]);
  });
}
