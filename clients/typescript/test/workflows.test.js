// Undo, messages and overlapping waits with real brokers, older ones, faults and workers that are killed.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { brokerUrls } from "./cluster.js";
import { testMessages, testOverlaps } from "./message-cases.js";
import { assertDeadAtOnce, EAGER } from "./step-cases.js";
import { refusal, setUp } from "./step-support.js";
import { HOUR_MS, resultOf } from "./task-cases.js";
import { testRetries, testUndo } from "./undo-cases.js";
import { gate } from "./worker-support.js";

const nothing = () => {};

/** Makes the read of a job's steps slow, so that a run lingers for as long as it may. */
async function slowRead({ route }) {
  await (route === "GET /tasks/steps" && setTimeout(60));
}

describe("with brokers", { concurrency: 4 }, () => {
  testRetries(setUp);
  testUndo(setUp);
  testMessages(setUp);
  testOverlaps(setUp);

  test("a worker that stops hands back a job whose handler may have left its wait", async (t) => {
    const { app, start } = setUp(t);
    const working = gate();
    const task = app.task("a", { retries: 0 }, async (_, job) => {
      await Promise.race([(async () => void (await job.waitFor("loser")))(), job.step("won", nothing)]);
      working.open();
      return setTimeout(1600, "done");
    });
    const worker = start();
    const handle = await task.submit();
    await working;
    await worker.stop();
    start();

    assert.equal(await resultOf(handle), "done");
  });

  test("a loser that is awaited again gets its outcome in the same run", async (t) => {
    const { app, start } = setUp(t);
    let runs = 0;
    const task = app.task("a", async (_, job) => {
      runs++;
      const kept = (async () => void (await job.sleep("loser", 2000)))();
      await Promise.race([kept, job.step("won", nothing)]);
      await kept;
      return runs;
    });
    start();

    assert.equal(await resultOf(task.submit()), 1);
  });

  test("each message and undo takes effect once, although workers are killed", async (t) => {
    const { app } = setUp(t);
    const folder = mkdtempDisposableSync(join(tmpdir(), "waggle-"));
    const file = join(folder.path, "effects");
    writeFileSync(file, "");

    const deaths = ["with y", "undoing z", "undoing x"];
    const argument = JSON.stringify({ urls: brokerUrls(), name: app.name, file, deaths });
    const program = fileURLToPath(new URL("killed-program.js", import.meta.url));
    const work = () => spawn(process.execPath, [program, argument], { stdio: "inherit" });
    const workers = Array.from({ length: deaths.length + 1 }, work);
    t.after(() => {
      for (const worker of workers) {
        worker.kill("SIGKILL");
      }
      folder.remove();
    });

    const handle = await app.remoteTask("a").submit();
    await Promise.all(["x", "y", "z"].map((value) => handle.send("a", value)));
    await assert.rejects(resultOf(handle), { state: "dead_lettered", error: /rejected/ });

    const handling = ["handle x", "died with y", "handle y", "handle z"];
    const undoing = ["died undoing z", "undo z", "undo y", "died undoing x", "undo x"];
    assert.deepEqual(readFileSync(file, "utf8").trim().split("\n"), [...handling, ...undoing]);
  });

  test("lost responses repeat no message, step or undo, and the last undo replaces the ack", async (t) => {
    const tried = new Set();
    async function intercept({ route, init, forward }) {
      if (/POST.*(steps|send|undo|waits)$/.test(route) && !tried.has(init.body)) {
        tried.add(init.body);
        await forward();
        return refusal(429, "busy");
      }
      return undefined;
    }
    const { app, logs, requests, start } = setUp(t, { intercept });
    const undone = [];
    const task = app.task("a", { retries: 0 }, async (_, job) => {
      for (const name of ["a", "b"]) {
        const { value } = await job.receive(`receive ${name}`, "a");
        await job.step(name, { undo: () => undone.push(value) }, nothing);
      }
      throw new Error("no");
    });
    const handle = await task.submit();
    assert.deepEqual([await handle.send("a", 1), await handle.send("a", 2)], [true, true]);
    const worker = start();

    await assert.rejects(resultOf(handle), { error: /^Error: no/ });
    await worker.stop();
    const acks = requests.flatMap(({ body }) => body.acknowledgments ?? []);
    assert.deepEqual([undone, acks.length, logs], [[2, 1], 1, ["handler failed"]]);
  });

  test("undos that together outlast the task's timeout all run, without a failure", async (t) => {
    const { app, start } = setUp(t);
    const undone = [];
    const task = app.task("a", { retries: 0, timeoutMs: 2000 }, async (_, job) => {
      for (const name of ["a", "b", "c"]) {
        const undo = () => setTimeout(1100, name, { signal: job.signal }).then(() => undone.push(name));
        await job.step(name, { undo }, nothing);
      }
      throw new Error("no");
    });
    start();

    await assert.rejects(resultOf(task.submit()), { error: /^Error: no/ });
    assert.deepEqual(undone, ["c", "b", "a"]);
  });

  test("a run lingers for its next message instead of being replayed", async (t) => {
    let sent = 0;
    async function intercept(request) {
      await (request.route === "POST /tasks/waits" && handle.send("a", sent++));
      return slowRead(request);
    }
    const { app, requests, start } = setUp(t, { intercept });
    const task = app.task("a", async (_, job) => [await job.receive("a", "a"), await job.receive("b", "a")].length);
    const handle = await task.submit();
    start();

    await resultOf(handle);
    assert.deepEqual([sent, requests.filter(({ route }) => route.endsWith("/suspend"))], [2, []]);
  });

  test("a run does not linger beyond half of its timeout, or in a worker that stops", async (t) => {
    const { app, requests, start, suspended } = setUp(t, { intercept: slowRead });
    const late = app.task("late", { timeoutMs: 4000 }, (_, job) => setTimeout(2000).then(() => job.receive("a", "a")));
    const stopping = app.task("stopping", (_, job) => void worker.stop() ?? job.receive("a", "a"));
    const worker = start();

    await suspended(await late.submit());
    await suspended(await stopping.submit());
    assert.deepEqual(
      requests.filter(({ route }) => route.endsWith("/waits")),
      [],
    );
  });

  test("a message that is taken while a timer wins the race goes to the next run", async (t) => {
    const timer = gate();
    const intercept = ({ body }) => void (body.kind === "receive" && timer.open("timer"));
    const { app, start } = setUp(t, { intercept });
    const task = app.task("a", { retries: 0 }, (_, job) =>
      Promise.race([job.receive("a", "a"), job.attempt === 1 ? timer : gate()]),
    );
    const handle = await task.submit();
    await handle.send("a", 1);
    start();

    assert.deepEqual(await resultOf(handle), { topic: "a", value: 1 });
  });

  for (const ending of ["result", "error"]) {
    test(`a step's ${ending} does not overtake the receive that is taking a message`, async (t) => {
      const taking = gate();
      async function intercept({ body }) {
        if (body.kind === "receive") {
          taking.open();
          await setTimeout(100);
        }
      }
      const { app, start } = setUp(t, { intercept });
      const task = app.task("a", async (_, job) => {
        const step = job.step("step", () => taking.then(() => assert.equal(ending, "result")));
        return [await Promise.race([job.receive("a", "a"), step.catch(nothing)]), job.attempt];
      });
      const handle = await task.submit();
      await handle.send("a", 1);
      start();

      assert.deepEqual(await resultOf(handle), [{ topic: "a", value: 1 }, 1]);
    });
  }

  test("a child is submitted by a later run if the first could not, also among several", async (t) => {
    let submits = 0;
    const intercept = ({ route }) => (route === "POST /flows" && ++submits === 2 ? refusal(403, "no") : undefined);
    const { app, start } = setUp(t, { intercept });
    const child = app.task("child", (_, job) => job.waitFor("go"));
    const task = app.task("a", EAGER, async (_, job) => {
      const children = Promise.all(["a", "b"].map((name) => job.run(name, child.job())));
      await Promise.all([children, job.sleep("begun", 0).then(() => app.signal("go"))]);
    });
    start();

    await resultOf(task.submit());
    assert.equal(submits, 3);
  });

  test("older brokers get no new request, and still serve a wait beside a step", async (t) => {
    async function intercept({ route, forward }) {
      if (route !== "GET /tasks/steps") {
        return undefined;
      }
      const { steps } = await (await forward()).json();
      return Response.json({ steps });
    }
    const { app, requests, start } = setUp(t, { intercept });
    const effect = t.mock.fn();
    const handlers = [
      (job) => job.step("a", { undo: nothing }, effect),
      (job) => job.step("a", { retries: 1 }, effect),
      (job) => job.receive("a", "a"),
      (job) => job.patched("a"),
      (job) => job.waitFor("a", { name: "b" }),
      (job) => Promise.all([job.sleep("a", HOUR_MS), job.sleep("b", HOUR_MS)]),
    ];
    const task = app.task("a", { retries: 0 }, ({ i }, job) => handlers[i](job).catch(nothing));
    const old = app.task("old", (_, job) =>
      Promise.all([job.sleep("a", 300), job.step("b", () => setTimeout(100))]).then(nothing),
    );
    start();

    const error = /^UnsupportedError.*needs release 0.8.0.*waggle migrate finalize/;
    await Promise.all(handlers.map((_, i) => assertDeadAtOnce(task.submit({ i }), error)));
    await resultOf(old.submit());
    const isNew = ({ body }) => body.pending ?? body.names ?? body.topics ?? body.undo ?? body.signal;
    assert.deepEqual([effect.mock.callCount(), requests.filter(isNew)], [0, []]);
  });

  test("a large result has a request of its own, and dead-letters only its job if that is refused", async (t) => {
    const isLarge = ({ init }) => init.body?.length > 70_000;
    const intercept = (request) => (isLarge(request) ? refusal(400, "invalid_request") : undefined);
    const { app, requests, start } = setUp(t, { intercept });
    const allStarted = gate();
    let started = 0;
    const task = app.task("a", async ({ length }) => {
      await (++started === 4 ? allStarted.open() : allStarted);
      return "x".repeat(length);
    });
    const handles = await Promise.all([1, 1, 70_000, 1].map((length) => task.submit({ length })));
    start();

    await assertDeadAtOnce(handles.splice(2, 1)[0], /the result cannot be stored.*refused/);
    assert.deepEqual(await Promise.all(handles.map(resultOf)), ["x", "x", "x"]);
    assert.deepEqual(
      requests.filter(isLarge).map(({ body }) => body.acknowledgments.length),
      [1],
    );
  });
});
