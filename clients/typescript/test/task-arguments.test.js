// What becomes of a task's arguments and results, with each supported validator.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { inspect } from "node:util";
import { type } from "arktype";
import * as v from "valibot";
import { App } from "waggle/tasks";
import { TaskTester } from "waggle/testing";
import { z } from "zod";
import { Recent } from "../dist/recent.js";
import { failure } from "./core-support.js";
import { resultOf } from "./task-cases.js";

function setUp(t) {
  const logs = [];
  const log = (message, fields) => logs.push({ message, ...fields });
  const app = new App("shop", { logger: { warn: log, error: log } });
  const tester = new TaskTester(app);
  t.after(() => tester.close());

  const dropped = () => logs.filter((entry) => "argument" in entry).map((entry) => entry.argument);
  return { app, logs, dropped };
}

/** Each has a record of objects, and drops the fields that it does not know. */
const schemas = {
  zod: z.object({
    dryRun: z.boolean().optional(),
    cards: z.record(z.string(), z.object({ limits: z.array(z.number()), kind: z.enum(["a", "b"]).optional() })),
  }),
  valibot: v.object({
    dryRun: v.optional(v.boolean()),
    cards: v.record(v.string(), v.object({ limits: v.array(v.number()), kind: v.optional(v.picklist(["a", "b"])) })),
  }),
  arktype: type({
    "+": "delete",
    "dryRun?": "boolean",
    cards: { "[string]": { "+": "delete", limits: "number[]", "kind?": "'a' | 'b'" } },
  }),
};

const optionalSchemas = {
  zod: z.object({ dryRun: z.boolean().optional() }),
  valibot: v.object({ dryRun: v.optional(v.boolean()) }),
  arktype: type({ "+": "delete", "dryRun?": "boolean" }),
};

const strictSchemas = {
  zod: z.strictObject({ item: z.strictObject({ n: z.number() }) }),
  valibot: v.strictObject({ item: v.strictObject({ n: v.number() }) }),
  arktype: type({ "+": "reject", item: { "+": "reject", n: "number" } }),
};

for (const [library, args] of Object.entries(schemas)) {
  describe(`with ${library}`, () => {
    test("errors name fields, but neither values nor the keys of a record", async (t) => {
      const { app, logs } = setUp(t);
      const task = app.task("a", { args }, () => {});
      app.task("strict", { args: strictSchemas[library] }, () => {});
      const invalid = { cards: { secret: { limits: [1, "secret"], kind: "secret" } } };

      const refused = await failure(task.submit(invalid));
      const stored = await failure(resultOf(app.remoteTask("a").submit(invalid)));
      for (const { message } of [refused, stored]) {
        assert.match(message, /cards\.\*\.limits\.1: expected number/);
        assert.match(message, /cards\.\*\.kind: /);
      }

      const missing = await failure(task.submit({ cards: { secret: {} } }));
      assert.match(missing.message, /cards\.\*\.limits: (missing|expected array)/);

      const unknown = await failure(resultOf(app.remoteTask("strict").submit({ item: { n: 1, secret: 1 } })));
      assert.match(unknown.message, /item(\.\*)?: unknown field/);
      assert.doesNotMatch(inspect([refused, stored, missing, unknown, logs], { depth: 9 }), /secret/);
    });

    test("a worker warns once of each argument that it drops", async (t) => {
      const { app, logs, dropped } = setUp(t);
      app.task("a", { args }, (args) => structuredClone(args));
      const oldSender = app.remoteTask("a");

      await resultOf(oldSender.submit({ dryRun: true, cards: { secret: { limits: [] } } }));
      assert.deepEqual(logs, []);

      for (const key of ["secret1", "secret2"]) {
        const queued = { dry_run: true, cards: { [key]: { limits: [], is_test: true, "secret@example.com": 1 } } };
        assert.deepEqual(await resultOf(oldSender.submit(queued)), { cards: { [key]: { limits: [] } } });
      }
      assert.deepEqual(dropped(), ["dry_run", "cards.*.is_test", "cards.*.*"]);
      assert.equal(logs[0].task, "a");
    });

    test("a worker names a renamed argument that was the only one", async (t) => {
      const { app, dropped } = setUp(t);
      app.task("a", { args: optionalSchemas[library] }, () => {});

      await resultOf(app.remoteTask("a").submit({ dry_run: true }));
      assert.deepEqual(dropped(), ["dry_run"]);
    });

    test("a worker warns of an argument that a strict schema refuses", async (t) => {
      const { app, dropped } = setUp(t);
      app.task("a", { args: strictSchemas[library] }, () => {});

      await resultOf(app.remoteTask("a").submit({ item: { n: 1 }, dry_run: true }));
      assert.deepEqual(dropped(), ["dry_run"]);
    });
  });
}

test("a transform drops only what it has not read", async (t) => {
  const { app, dropped } = setUp(t);
  const shape = { item: z.object({ n: z.number() }), meta: z.unknown(), tags: z.record(z.string(), z.number()) };
  const args = z.object(shape).transform(({ item, meta }) => ({ count: item.n, moved: meta, kind: meta.kind }));
  const task = app.task("a", { args }, () => {});
  const rest = { meta: { kind: 1, other: 2 }, tags: { a: 1 } };

  await resultOf(task.submit({ item: { n: 1 }, ...rest }));
  assert.deepEqual(dropped(), []);

  // The input and output differ as before, so another task has to look.
  await resultOf(app.task("b", { args }, () => {}).submit({ item: { n: 1, size: 2 }, ...rest }));
  assert.deepEqual(dropped(), ["item.size"]);
});

test("the keys of an object without a declared field are not logged", async (t) => {
  const transforms = [
    (record) => Object.keys(record),
    (record) => ({ first: record[Object.keys(record)[0]] }),
    (record) => ({ type: record.constructor.name, text: `${record}`, isPromise: "then" in record }),
  ];

  for (const transform of transforms) {
    const { app, dropped } = setUp(t);
    const task = app.task("a", { args: z.object({ r: z.any().transform(transform) }) }, () => {});

    await resultOf(task.submit({ r: { alice_secret: 1, bob_secret: 2 } }));
    assert.deepEqual(dropped(), ["r.*"]);
  }
});

test("a schema may turn a long array into a Set", async (t) => {
  const { app, logs } = setUp(t);
  const args = z.object({ ids: z.array(z.number()).transform((ids) => new Set(ids)) });
  const task = app.task("a", { args, retries: 0 }, ({ ids }) => ids.size);

  assert.equal(await resultOf(task.submit({ ids: Array.from({ length: 140_000 }, (_, i) => i) })), 140_000);
  assert.deepEqual(logs, []);
});

/** Returns a function that runs a job, and reports how often the worker has validated its arguments. */
function countingTask(app, schema) {
  let validations = 0;
  function validate(value) {
    validations++;
    return schema["~standard"].validate(value);
  }
  app.task("a", { args: { "~standard": { validate } } }, () => {});
  const oldSender = app.remoteTask("a");

  return async (args) => {
    validations = 0;
    await resultOf(oldSender.submit(args));
    return validations;
  };
}

test("jobs that drop the same fields are examined once, whatever their size", async (t) => {
  const { app, dropped } = setUp(t);
  const run = countingTask(app, z.object({ rows: z.array(z.object({ n: z.number() })) }));
  const argsOf = (length) => ({ rows: Array(length).fill({ n: 1, old: 2 }), dry_run: true, ["x".repeat(2000)]: 1 });

  await run(argsOf(500));
  assert.equal(await run(argsOf(500)), 1);
  assert.equal(await run(argsOf(3)), 1);
  assert.deepEqual(dropped(), ["rows.*.old", "dry_run", "*"]);
});

test("a hundred jobs a minute are examined, each for twenty fields", async (t) => {
  t.mock.method(performance, "now", () => 0);
  const { app, dropped } = setUp(t);
  const run = countingTask(app, z.object({ n: z.number().optional() }));
  const many = Object.fromEntries(Array.from({ length: 30 }, (_, i) => [`field${i}`, 1]));

  await run(many);
  assert.equal(dropped().length, 20);
  assert.equal(await run({ ...many, another: 1 }), 1);

  for (let i = 1; i < 100; i++) {
    assert.ok((await run({ [`key${i}`]: 1 })) > 1);
  }
  assert.equal(await run({ last: 1 }), 1);
});

test("a job runs although the search for dropped arguments fails", async (t) => {
  const { app } = setUp(t);
  const unreadable = () => Object.defineProperty({}, "item", { enumerable: true, get: assert.fail });
  app.task("a", { args: z.any().transform(unreadable), retries: 0 }, () => "done");

  assert.equal(await resultOf(app.remoteTask("a").submit({ item: {} })), "done");
});

test("neither a custom message nor what a transform throws is stored", async (t) => {
  const { app, logs } = setUp(t);
  const refined = z.string().refine(() => false, { error: (issue) => `bad ${issue.input}` });
  app.task("refined", { args: z.object({ a: refined }) }, () => {});
  app.task("parsed", { args: z.object({ a: z.string().transform(BigInt) }), retries: 0 }, () => {});

  const submit = (name) => failure(resultOf(app.remoteTask(name).submit({ a: "secret" })));
  const errors = [await submit("refined"), await submit("parsed")];
  assert.match(errors[0].error, /a: fails the check custom/);
  assert.match(errors[1].error, /threw SyntaxError/);
  assert.doesNotMatch(inspect([errors, logs], { depth: 9 }), /secret/);
});

test("a Date is refused where the handler would get a string in its place", async (t) => {
  const { app } = setUp(t);
  const define = (name, at) => app.task(name, { args: at && z.object({ at }) }, (args) => typeof args.at);
  const at = new Date(5);

  for (const task of [define("plain"), define("any", z.any()), define("union", z.union([z.date(), z.string()]))]) {
    await assert.rejects(task.submit({ at }), /InvalidRequestError.*a Date would reach the handler as a string/);
    await assert.rejects(app.flow(task.job({ at })).submit(), /a Date would/);
    await assert.rejects(task.submitIn(assert.fail, { at }), /a Date would/);
  }

  assert.equal(await resultOf(define("coerced", z.coerce.date()).submit({ at })), "object");
  assert.equal(await resultOf(define("text", z.iso.datetime()).submit({ at })), "string");
  assert.equal(await resultOf(app.remoteTask("plain").submit({ at })), "string");
});

test("an instance without a public field is refused as an argument, and stored as a result", async (t) => {
  class Money {
    #cents = 5;
    get cents() {
      return this.#cents;
    }
  }
  const { app, logs } = setUp(t);
  const task = app.task("a", () => ({ total: new Money(), text: "\ud83d" }));

  await assert.rejects(task.submit({ total: new Money() }), /InvalidRequestError: cannot encode an instance of Money/);
  assert.deepEqual(await resultOf(task.submit()), { total: {}, text: "\ud83d" });
  await resultOf(task.submit());
  assert.equal(logs.length, 1);
  assert.equal(logs[0].type, "Money");
});

test("a value that JSON cannot hold is refused", async (t) => {
  const { app } = setUp(t);
  const task = app.task("a", () => {});

  for (const [i, value] of [new Map([[1, 2]]), new Set([1]), Number.NaN, 2 ** 60, [undefined]].entries()) {
    await assert.rejects(task.submit({ value }), /InvalidRequestError: cannot encode/);

    const returning = app.task(`returning${i}`, () => value);
    await assert.rejects(resultOf(returning.submit()), { state: "dead_lettered", error: /cannot encode/ });
  }
});

test("a value that keeps its content but not its type gets one warning", async (t) => {
  class Data {
    x = 1;
  }
  class Point extends Data {
    norm() {}
  }
  const { app, logs } = setUp(t);
  const task = app.task("a", () => ({ at: new Date(), point: new Point() }));
  const args = { data: new Data(), point: new Point(), url: new URL("http://a/"), small: 5n, large: 2n ** 60n };

  await resultOf(task.submit(args));
  await resultOf(task.submit(args));
  const warnings = logs.map(({ message, type }) => `${message.split(" ")[1]} ${type}`);
  assert.deepEqual(warnings, ["argument Point", "argument URL", "argument bigint", "result Point"]);
});

test("warnings are limited to a hundred different ones a minute", (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const recent = new Recent();

  const added = Array.from({ length: 200 }, (_, i) => recent.add(String(i)));
  assert.equal(added.filter(Boolean).length, 100);
  now = 59_999;
  assert.equal(recent.add("0"), false);
  now = 60_000;
  assert.equal(recent.add("0"), true);
});
