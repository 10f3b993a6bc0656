// Generates handlers, interrupts them at every point, and checks that each job has one history, loses no message,
// and undoes what it has done.
// WAGGLE_TEST_SEEDS=FIRST-LAST tries other seeds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { DeadLetter } from "waggle";
import { App } from "waggle/tasks";
import { TaskTester } from "waggle/testing";
import { cores } from "../dist/tasks/core.js";

const [FIRST_SEED, LAST_SEED] = (process.env.WAGGLE_TEST_SEEDS ?? "1-25").split("-").map(Number);
const SILENT = { warn() {}, error() {} };

/** Later runs get a substitute for it. */
class Declined extends Error {}

/** Returns a function that gives integers below a limit. */
function randomOf(seed) {
  let state = Math.imul(seed, 0x9e3779b1) | 1;
  return (limit) => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 8) % limit;
  };
}

/** Returns the statements of a handler. */
function generate(random) {
  let count = 0;
  const block = (depth) => Array.from({ length: 1 + random(2) }, () => statement(depth + 1));

  function statement(depth) {
    const kinds = ["step", "undoable", "repeated", "retry", "sleep", "signal", "child", "receive"];
    const nested = depth < 2 ? ["catch", "catch", "rethrow", "race", "race", "all", "settled"] : [];
    const kind = [...kinds, ...nested][random(kinds.length + nested.length)];
    const name = `${kind} ${count++}`;
    if (!nested.includes(kind)) {
      return { kind, name };
    }

    return { kind, name, first: block(depth), second: block(depth) };
  }
  return Array.from({ length: 3 }, () => statement(0));
}

/** Lists the names of the statements at any depth. */
function namesIn(statements) {
  return statements.flatMap(({ name, first = [], second = [] }) => [name, ...namesIn([...first, ...second])]);
}

/** One job of a generated handler, with at most one interruption. */
class Trial {
  /** The outcomes and winners that any step, child or result has depended on. */
  actedOn = new Map();
  conflicts = [];
  /** The results of the undos that have taken effect, in order. */
  undone = [];
  /** The stored steps at the end, and before the first undo. */
  beforeUndo;
  steps = [];
  requests = 0;
  statements = 0;
  #outcomes = 0;
  #run;

  constructor(program, seed, interruption = {}) {
    this.program = program;
    this.random = randomOf(seed);
    this.interruption = interruption;
  }

  /** Runs the job to its end, and returns it. */
  async execute() {
    const app = new App("shop", { logger: SILENT });
    const tester = new TaskTester(app);
    this.#interceptRequests(cores.get(app).connection.transport);
    this.child = app.task("child", { retries: 0 }, ({ seen }) => this.#act(seen, "child"));
    const task = app.task("a", { retries: 500 }, (_, job) => this.#handle(job));

    const handle = await task.submit();
    this.handle = handle;
    const sending = app.task("sender", ({ n }) => handle.send("a", n).catch(() => {}));
    for (let n = 0; n < 4; n++) {
      await sending.submit({ n }, { delayMs: n * 700, priority: "high" });
    }

    await tester.drain();
    this.steps = (await handle.status({ steps: true })).steps ?? [];
    const [job] = tester.jobs(task);
    tester.close();
    return job;
  }

  /** A crash lets no later request or step of its run take effect. A refusal fails one request. */
  #interceptRequests(transport) {
    let isForwarding = false;
    transport.intercept((request) => {
      if (isForwarding || request.method !== "POST" || !/steps|suspend|flows|undo/.test(request.path)) {
        return undefined;
      }
      if (this.requests === this.interruption.cancelAt) {
        void this.handle.cancel();
      }
      const kind = this.requests++ === this.interruption.request ? this.interruption.kind : undefined;
      if (kind === undefined && !this.#run.hasCrashed) {
        return undefined;
      }

      isForwarding = true;
      const response = kind === "crash after" && !this.#run.hasCrashed ? transport.request(request) : undefined;
      isForwarding = false;
      this.#run.hasCrashed ||= kind !== "refusal";
      return Promise.resolve(response).then(() => Promise.reject(new Error("interrupted")));
    });
  }

  async #handle(job) {
    const run = { job, seen: new Map(), lost: new Set(), hasCrashed: false };
    this.#run = run;
    for (const [index, statement] of this.program.entries()) {
      if (index === this.interruption.sleepAt) {
        await job.sleep("interruption", 1);
      }
      await this.#statement(run, statement);
    }
    if (this.interruption.fails) {
      throw new DeadLetter("given up: outcome 0");
    }
    return [...run.seen];
  }

  async #block(run, statements) {
    for (const statement of statements) {
      await this.#statement(run, statement);
    }
  }

  async #statement(run, { kind, name, first, second }) {
    const { job } = run;
    const branches = () => [first, second].map((block, i) => this.#block(run, block).then(() => `branch ${i}`));
    if (this.statements++ === this.interruption.statement) {
      // As a failure of code outside the steps, which no catch of the handler expects.
      run.failure = new Error("interrupted");
    }
    if (run.failure !== undefined) {
      throw run.failure;
    }

    switch (kind) {
      case "step":
        return this.#step(run, name, name);
      case "undoable":
        return this.#step(run, name, name, { undo: (result) => this.#undo(result) });
      case "repeated":
        return this.#step(run, name, name, { retries: 1 });
      case "receive":
        return this.#see(run, name, this.#receive(run, name));
      case "retry":
        return this.#step(run, name, name).catch(() => this.#step(run, name, `${name} again`));
      case "sleep":
        return job.sleep(name, 1000);
      case "signal":
        return job.waitFor(name, { timeoutMs: 1000 }).catch(() => {});
      case "child": {
        const running = job.run(name, this.child.job({ seen: [...run.seen] }));
        return this.#see(run, name, running);
      }
      case "catch":
        return this.#see(run, name, this.#block(run, first)).catch(() => this.#block(run, second));
      case "rethrow":
        return this.#block(run, first).catch((error) => this.#block(run, second).then(() => Promise.reject(error)));
      case "race":
        return this.#see(run, name, Promise.race(branches())).finally(() => {
          run.lost = run.lost.union(new Set(namesIn([...first, ...second])));
        });
      case "all":
        return this.#see(run, name, Promise.all(branches()));
      case "settled":
        return Promise.allSettled(branches());
    }
  }

  async #receive(run, name) {
    try {
      const { value } = await run.job.receive(name, "a", { timeoutMs: 1000 });
      // An interruption ends races too, but the run then fails, and the next one gets the message.
      if (run.lost.has(name) && run.failure === undefined) {
        this.conflicts.push(`${name} takes message ${value} after its race has ended`);
      }
      return `message ${value}`;
    } catch (error) {
      return error.name === "SignalTimeoutError" ? "no message" : Promise.reject(error);
    }
  }

  async #undo(result) {
    this.beforeUndo ??= (await this.handle.status({ steps: true })).steps;
    this.undone.push(result);
  }

  #step(run, name, label, options = {}) {
    if (run.failure !== undefined) {
      return Promise.reject(run.failure);
    }

    const seen = [...run.seen];
    const stepping = run.job.step(name, options, async () => {
      const acting = (async () => this.#act(run.hasCrashed ? [] : seen, name))();
      await Promise.allSettled([acting]);
      for (let turns = this.random(6); turns > 0; turns--) {
        await setImmediate();
      }
      return acting;
    });
    return this.#see(run, label, stepping);
  }

  /** Notes how the promise ends, as something that the handler has seen. */
  async #see(run, label, promise) {
    try {
      run.seen.set(label, String(await promise));
    } catch (error) {
      if (error !== run.failure) {
        run.seen.set(label, /outcome \d+/.exec(error.message)?.[0] ?? "the end of the run");
      }
      throw error;
    }
  }

  /** Has an effect that depends on what the handler has seen, and gives an outcome that no other call has. */
  #act(seen, name) {
    this.dependOn(seen, name);
    const outcome = `outcome ${this.#outcomes++}`;
    if (this.random(3) === 0) {
      throw this.random(2) === 0 ? new Error(outcome) : new Declined(outcome);
    }
    return outcome;
  }

  dependOn(seen, actor) {
    for (const [label, outcome] of seen) {
      const earlier = this.actedOn.get(label) ?? outcome;
      this.actedOn.set(label, earlier);
      if (earlier !== outcome) {
        this.conflicts.push(`${actor} acts on ${outcome} of ${label}, after another has acted on ${earlier}`);
      }
    }
  }
}

/** The receives have taken the first messages, each once. */
function checkMessages({ steps }, context) {
  const taken = steps.filter(({ kind, state }) => kind === "receive" && state === "completed");
  const values = taken.map(({ value }) => value.value);
  assert.deepEqual(values, [...values.keys()], context);
}

/** Unless the job has completed, each stored step with an undo is undone, latest first. Only a crash repeats one. */
function checkUndos({ steps, beforeUndo = steps, undone, interruption }, state, context) {
  const undoable = beforeUndo.filter(({ name, kind }) => kind === "step" && name.startsWith("undoable"));
  const expected = state === "completed" ? [] : undoable.map(({ value }) => value).reverse();
  assert.deepEqual(interruption.kind ? [...new Set(undone)] : undone, expected, context);
}

async function check(program, seed, interruption = {}) {
  const trial = new Trial(program, seed, interruption);
  const { state, result, error } = await trial.execute();
  const context = JSON.stringify({ interruption, error, program });

  trial.dependOn(result ?? [], "the result");
  assert.deepEqual(trial.conflicts, [], `${trial.conflicts[0]}: ${context}`);
  checkMessages(trial, context);
  checkUndos(trial, state, context);
  assert.ok(
    state === "completed" ||
      (state === "cancelled" && "cancelAt" in interruption) ||
      (state === "dead_lettered" && /^[^\n]*: outcome \d+\n/.test(error)),
    context,
  );
  return trial;
}

for (let seed = FIRST_SEED; seed <= LAST_SEED; seed++) {
  test(`the handler of seed ${seed} acts on one outcome of each step and race, wherever it is interrupted`, async () => {
    const program = generate(randomOf(seed));
    const fails = seed % 2 === 0;
    const { requests, statements } = await check(program, seed, { fails });

    for (let request = 0; request < requests; request++) {
      for (const kind of ["crash before", "crash after", "refusal"]) {
        await check(program, seed, { kind, request, fails });
      }
      await check(program, seed, { cancelAt: request });
    }
    for (let statement = 0; statement < statements; statement++) {
      await check(program, seed, { statement });
    }
    for (let sleepAt = 0; sleepAt < program.length; sleepAt++) {
      await check(program, seed, { sleepAt });
    }
  });
}
