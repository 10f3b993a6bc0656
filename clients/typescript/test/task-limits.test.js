// The limits of time and concurrency that submits and handlers meet.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { describe, test } from "node:test";
import { Client, Worker } from "waggle";
import { App } from "waggle/tasks";
import { uniqueName } from "./cluster.js";
import { gate, realClient, serve } from "./core-support.js";
import { HOUR_MS, resultOf } from "./task-cases.js";
import { until } from "./worker-support.js";

const FULL = /waits for a job or flow while all slots are busy/;

function setUp(t, client = realClient()) {
  const logs = [];
  const logger = { warn: (message) => logs.push(message), error() {} };
  const app = new App(uniqueName(), { client, logger });

  function run(worker) {
    t.after(() => worker.stop());
    void worker.run();
  }
  return { app, client, logger, run, warnings: () => logs.filter((message) => FULL.test(message)) };
}

const submits = {
  plain: (_, task, options) => task.submit({}, options),
  delayed: (_, task, options) => task.submit({}, { delayMs: 1, ...options }),
  unique: (_, task, options) => task.submit({}, { unique: "a", ...options }),
  debounced: (_, task, options) => task.submit({}, { unique: "a", debounceMs: 1, ...options }),
  flow: (app, task, options) => app.flow(task.job()).submit(options),
};

for (const [kind, submit] of Object.entries(submits)) {
  test(`an app's first ${kind} submit obeys its time limit and its signal`, async (t) => {
    const fetch = (_, { signal }) => once(new EventTarget(), "never", { signal });
    const { app } = setUp(t, new Client({ fetch, sendTimeoutMs: 1000 }));
    const task = app.remoteTask("a");

    let now = 0;
    t.mock.method(performance, "now", () => now);
    t.mock.timers.enable({ apis: ["setTimeout"] });

    const errors = [];
    const caller = new AbortController();
    for (const signal of [undefined, caller.signal]) {
      submit(app, task, { signal }).catch((error) => errors.push([now, error.code ?? error]));
    }

    while (errors.length < 2 && now < 5000) {
      await new Promise(setImmediate);
      if (now === 100) {
        caller.abort("gone");
        await new Promise(setImmediate);
      }
      now += 50;
      t.mock.timers.tick(50);
      await new Promise(setImmediate);
    }
    assert.deepEqual(errors, [
      [100, "gone"],
      [1000, "send_timeout"],
    ]);
  });
}

test("a submit in a transaction waits for the first declaration within the time limit", async (t) => {
  const { url } = await serve(t, () => {});
  const { app } = setUp(t, new Client({ urls: url, sendTimeoutMs: 20 }));
  const tooLate = AbortSignal.timeout(2500);

  await app.remoteTask("a").submitIn({ query: async () => {} }, {});
  assert.equal(tooLate.aborted, false);
});

// This test makes the first wait of the process, before which a plain worker's handlers are not watched.
test("a plain worker warns of a wait that fills it, at the process's first wait and later", async (t) => {
  const { client, logger, run, warnings } = setUp(t);
  for (const count of [1, 2]) {
    const queue = client.queue(uniqueName());
    const handle = await queue.submit(1, { group: "g" });

    const wait = () => handle.wait({ timeoutMs: 1 }).catch(() => {});
    run(new Worker(client, queue.name, wait, { group: "g", concurrency: 1, logger }));
    await until(() => warnings().length === count);
  }
});

describe("with brokers", { concurrency: 4 }, () => {
  for (const kind of ["plain", "flow"]) {
    test(`a handler that fills the worker and waits for a ${kind} result gets a warning at once`, async (t) => {
      const { app, run, warnings } = setUp(t);
      const child = app.task("child", () => {});
      const parent = app.task("parent", async () => {
        const handle = await submits[kind](app, child);
        await Promise.allSettled([handle.result({ timeoutMs: 1 }), handle.wait({ timeoutMs: 1 })]);
      });
      run(app.worker({ concurrency: 1 }));

      await resultOf(parent.submit());
      assert.equal(warnings().length, 1);
    });
  }

  test("a wait gets no warning beside a free slot, or outside a handler", async (t) => {
    const { app, run, warnings } = setUp(t);
    const release = gate();
    let running = 0;
    const late = await app.remoteTask("late").submit({}, { delayMs: HOUR_MS });
    const waitBriefly = () => assert.rejects(late.wait({ timeoutMs: 1 }), { name: "WaitTimeoutError" });
    const waiting = app.task("waiting", waitBriefly);
    const busy = app.task("busy", () => {
      running++;
      return release.opened;
    });
    run(app.worker({ concurrency: 2 }));
    await resultOf(waiting.submit());

    await Promise.all([busy.submit(), busy.submit()]);
    await until(() => running === 2);
    await waitBriefly();
    release.open();
    assert.deepEqual(warnings(), []);
  });

  for (const [ending, timeoutMs, reason] of [
    ["timeout", 50, "HandlerTimeoutError"],
    ["cancellation", undefined, "JobCancelledError"],
  ]) {
    test(`a ${ending} ends a subprocess that has the job's signal`, async (t) => {
      const { app, run } = setUp(t);
      const started = gate();
      const task = app.task("a", { timeoutMs, retries: 0 }, (_, job) => {
        const child = spawn("sleep", ["60"], { signal: job.signal });
        started.open({ job, killedBy: new Promise((resolve) => child.on("exit", (_, signal) => resolve(signal))) });
        job.progress("started");
        return once(child, "exit");
      });
      run(app.worker({ leaseMs: 4000 }));

      const handle = await task.submit();
      const { job, killedBy } = await started.opened;
      if (timeoutMs === undefined) {
        await handle.cancel();
      }
      assert.equal(await killedBy, "SIGTERM");
      assert.equal(job.signal.reason.name, reason);
    });
  }
});
