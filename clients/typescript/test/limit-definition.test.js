// What an app checks and finds out when limits are defined.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type } from "arktype";
import * as v from "valibot";
import { App } from "waggle/tasks";
import { RecordingClient, TaskTester } from "waggle/testing";
import { z } from "zod";
import { parameterDefault, UNREADABLE } from "../dist/tasks/parameter.js";
import { origins } from "../dist/tasks/task.js";

const limit = { rate: 1, by: "customer" };
const UNREAD = /task \w+ is limited by customer, whose default is not a constant.*limitDefaults: \{ customer/;
const noop = () => {};

function defaultOf(options, handler = noop) {
  const task = new App("shop").task("a", { limit, ...options }, handler);
  return origins.get(task).definition.limits[0].default;
}

test("an invalid limit is refused with its field", () => {
  const app = new App("shop");
  const invalid = [
    [5, /limit must be an object/],
    [{ by: "a" }, /limit needs concurrency, rate or both/],
    [{ concurency: 1 }, /unknown option "concurency"/],
    [{ rate: 1, per: 60 }, /unknown option "per"; did you mean "perMs"/],
    [{ concurrency: 1, perMs: 5 }, /give rate too/],
    [{ concurrency: 1, burst: 5 }, /give rate too/],
    [{ rate: 1001, perMs: 1 }, /at most 1000000 jobs per second/],
    ...[0, 1.5, 1_000_001, "1"].map((concurrency) => [{ concurrency }, /limit\.concurrency/]),
    ...[0, 1.5, 1_000_001, "1"].map((burst) => [{ rate: 1, burst }, /limit\.burst/]),
    ...[0, 1e-6, 1_000_001, Number.NaN, "1"].map((rate) => [{ rate }, /limit\.rate/]),
    ...[0.5, 2_678_400_001, Number.NaN, "1"].map((perMs) => [{ rate: 1, perMs }, /limit\.perMs/]),
    ...["", "a\n", "é".repeat(61), 1].map((by) => [{ rate: 1, by }, /limit\.by/]),
  ];

  for (const [limit, error] of invalid) {
    assert.throws(() => app.task("a", { limit }, noop), error);
    assert.throws(() => app.remoteTask("a", { limit: [limit] }), error);
    assert.throws(() => app.limit("a", limit), error);
  }
  assert.throws(() => app.limit("a", undefined), /limit must be an object/);
  assert.throws(() => app.limit("a b", limit), /a limit's name must have/);
  assert.throws(() => app.limit(""), /a limit's name must not be empty/);
});

test("a task has up to four limits of its own app, each once and with numbers", () => {
  const app = new App("shop");
  const api = app.limit("api", limit);
  const define = (limit) => app.remoteTask("a", { limit });

  assert.equal(define([api, limit, limit, limit]).name, "a");
  assert.throws(() => define([api, limit, limit, limit, limit]), /task a has 5 limits; give it at most 4/);
  assert.throws(() => define([api, api]), /the limit api twice/);
  assert.throws(() => define(app.limit("api")), /the limit api of task a has no numbers/);
  assert.throws(() => define(new App("mail").limit("api", limit)), /belongs to another App \(mail\)/);
});

test("a name stands for one limit", () => {
  const app = new App("shop");
  const api = app.limit("api", limit);
  app.task("own", { limit: [limit, limit] }, noop);

  assert.equal(app.limit("api", { ...limit, perMs: 1000 }), api);
  assert.throws(() => app.limit("api", { ...limit, rate: 2 }), /already has a limit api with other options/);
  assert.throws(() => app.limit("api", { rate: 1 }), /already has a limit api with other options/);
  assert.throws(() => app.limit("own", limit), /own names both a task's own limit and a shared one/);
  assert.throws(() => app.limit("own#2", limit), /own#2 names both/);
  assert.throws(() => app.task("api", { limit }, noop), /api names both/);
  assert.equal(app.task("api", { limit: api }, noop).name, "api");
});

for (const [library, { withDefault, without, open }] of Object.entries({
  Zod: {
    withDefault: z.object({
      at: z.coerce.date(),
      customer: z
        .string()
        .default("free")
        .transform((name) => [name]),
    }),
    without: z.object({ id: z.number() }),
    open: z.looseObject({}),
  },
  Valibot: {
    withDefault: v.object({ at: v.date(), customer: v.pipe(v.optional(v.string(), "free"), v.toUpperCase()) }),
    without: v.object({ id: v.number() }),
    open: v.looseObject({}),
  },
  ArkType: {
    withDefault: type({ at: "Date", customer: "string = 'free'" }),
    without: type({ id: "number" }),
    open: type({ id: "string", "[string]": "string" }),
  },
})) {
  test(`${library} gives the default of by as a sender would write it, and a missing by is refused`, () => {
    assert.equal(defaultOf({ args: withDefault }), "free");
    assert.equal(defaultOf({ args: open }), undefined);
    assert.throws(() => defaultOf({ args: without }), /limited by customer, which is not one of its arguments/);
  });
}

test("limitDefaults goes before the schema, and that before the handler", () => {
  const handler = ({ customer = "handler" }) => customer;
  const args = z.object({ customer: z.string().default("schema") });

  assert.equal(defaultOf({ args, limitDefaults: { customer: null } }, handler), null);
  assert.equal(defaultOf({ args }, handler), "schema");
  assert.equal(defaultOf({ args: z.object({ customer: z.string().optional() }) }, handler), "handler");
});

test("a default that cannot be read or sent is refused at the definition", () => {
  const computed = ({ customer = String(1) }) => customer;
  assert.throws(() => defaultOf({}, computed), UNREAD);
  assert.throws(() => defaultOf({ args: z.object({ customer: z.number().default(Math.random) }) }), UNREAD);
  assert.throws(() => defaultOf({ args: v.object({ customer: v.optional(v.number(), Math.random) }) }), UNREAD);
  assert.equal(defaultOf({ limitDefaults: { customer: "1" } }, computed), "1");

  assert.throws(() => defaultOf({ limitDefaults: "free" }), /limitDefaults must be an object/);
  assert.throws(() => defaultOf({ limitDefaults: { id: 1 } }), /limitDefaults has id, but no limit/);
  assert.throws(() => defaultOf({ limitDefaults: { customer: "x".repeat(1023) } }), /at most 1024 bytes/);
});

test("a job is refused if its schema fills in a default that the limit does not know", async (t) => {
  const app = new App("shop");
  const tester = new TaskTester(app);
  t.after(() => tester.close());
  const args = { "~standard": { validate: ({ customer = "free" }) => ({ value: { customer } }) } };
  const hidden = app.task("hidden", { args, limit }, noop);

  await assert.rejects(hidden.submit({}), UNREAD);
  await hidden.submit({ customer: "acme" });
  await app.task("stated", { args, limit, limitDefaults: { customer: "free" } }, noop).submit({});
  await app.task("optional", { args: z.object({ customer: z.string().optional() }), limit }, noop).submit({});
  assert.equal(tester.jobs().length, 3);
});

test("only a literal default of the first parameter's own property is read", () => {
  for (const [source, expected] of [
    [`({ id = "a, }" }) => {}`, "a, }"],
    [`async function named({ other = f(1, { id: 2 }), id: alias = 'it"s' } = {}, job) {}`, 'it"s'],
    [`({ // it's id = 1\n /* id = 2, */ "id": x = -1.5 }) => {}`, -1.5],
    ["async({id:e=`free`})=>e", "free"],
    ["({id:e=!0})=>e", true],
    ["({id:e=1e3})=>e", 1000],
    ["({ id = null }) => {}", null],
    ["({ id = undefined }) => {}", undefined],
    ["({ id }, { id: other = 1 }) => {}", undefined],
    ["({ nested: { a, id = 1 }, other: id2 = 1 }) => {}", undefined],
    ["({ id: { inner = 1 } }) => {}", undefined],
    ["args => ({ id = 1 } = args)", undefined],
    ["(args, { id = 1 }) => {}", undefined],
    ["({ id = FREE }) => {}", UNREADABLE],
    [`({ id = "a" + "b" }) => {}`, UNREADABLE],
    [`({ id = "a\\n" }) => {}`, UNREADABLE],
    [`({ id = \`$\{1}\` }) => {}`, UNREADABLE],
  ]) {
    const handler = new Function(`return ${source}`)();
    assert.equal(parameterDefault(handler, "id"), expected, source);
  }
});

test("an invalid change is refused without a request", async () => {
  const api = new App("shop", { client: new RecordingClient() }).limit("api");

  assert.throws(() => api.for(undefined), /value is undefined; .* pass its default or null/);
  assert.throws(() => api.for("x".repeat(1023)), /at most 1024 bytes/);
  await assert.rejects(api.set({}), /set needs rate, concurrency or both/);
  await assert.rejects(api.set({ rate: 0 }), /rate must be a number/);
  await assert.rejects(api.set({ concurrency: 0 }), /concurrency must be an integer/);
  await assert.rejects(api.set({ rate: 1, burst: 2 }), /unknown option "burst"/);
  for (const durationMs of [-1, 604_800_001, Number.NaN, "1"]) {
    await assert.rejects(api.hold(durationMs), /hold takes a number of milliseconds/);
  }
  for (const change of [
    () => api.set("acme", { rate: 1 }),
    () => api.set({ rate: 1, value: "acme" }),
    () => api.reset(null),
    () => api.hold(1, "acme"),
  ]) {
    await assert.rejects(change, /call limit\.for\(value\) first/);
  }
});
