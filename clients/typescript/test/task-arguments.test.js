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

test("a value of which JSON would lose the content is refused", async (t) => {
  class Money {
    #cents = 5;
    get cents() {
      return this.#cents;
    }
  }
  const { app } = setUp(t);
  const task = app.task("a", () => {});

  for (const [i, value] of [new Money(), new Map([[1, 2]]), new Set([1]), Number.NaN, 2 ** 60, [undefined]].entries()) {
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
