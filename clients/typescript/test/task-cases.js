// What tasks and flows do both with a broker and with a TaskTester.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { DeadLetter, RetryAfter, Snooze } from "waggle";
import { z } from "zod";
import { failure } from "./core-support.js";

/** A delay that no test outlasts. */
export const HOUR_MS = 3_600_000;

const spans = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] }).register();

/** Returns the result of a submit's job or flow. */
export async function resultOf(submitting) {
  const handle = await submitting;
  return handle.result({ timeoutMs: 60_000 });
}

/** Adds the tests of tasks. `setUp(t)` returns an app, and a function that starts working its jobs. */
export function testTasks(setUp) {
  test("a schema converts, refuses and dead-letters arguments", async (t) => {
    const { app, start } = setUp(t);
    const shape = { at: z.coerce.date(), item: z.object({ n: z.number() }).default({ n: 1 }) };
    const args = z.object(shape).transform(async ({ at, item }) => ({ time: at.getTime(), n: item.n }));
    const task = app.task("renaming", { args }, (args) => args);
    app.task("strict", { args: z.strictObject(shape), ignoreUnknownArgs: true }, (args) => Object.keys(args));
    const unchecked = app.remoteTask("strict");
    const at = new Date(5);
    start();

    assert.deepEqual(await resultOf(task.submit({ at })), { time: 5, n: 1 });
    await assert.rejects(task.submit({ at, item: { n: "1" } }), /InvalidRequestError.*item\.n: /);
    await assert.rejects(task.submit({ at, added: 1 }), /added: unknown/);
    await assert.rejects(app.flow(task.job({})).submit(), /at: /);

    assert.deepEqual(await resultOf(unchecked.submit({ at, added: 1 })), ["at", "item"]);
    await assert.rejects(resultOf(unchecked.submit({ at, item: {} })), { state: "dead_lettered", error: /item\.n: / });
  });

  test("retries exceed the queue's limit, and the error has its type and stack", async (t) => {
    class CardError extends Error {}
    const { app, start } = setUp(t);
    const task = app.task("charge", { retries: 21, backoffMs: () => 0 }, function chargeCard(_, job) {
      const error = new CardError(`attempt ${job.attempt}`);
      if (job.attempt === 1) {
        throw new Snooze(0);
      }
      throw job.attempt % 2 ? new RetryAfter(0, error) : error;
    });
    start();

    const error = /^CardError: attempt 23\n +at .*chargeCard/;
    await assert.rejects(resultOf(task.submit()), { name: "JobFailedError", state: "dead_lettered", error });
  });

  test("a timeout fails its job, and a result that cannot be stored dead-letters it", async (t) => {
    const { app, start } = setUp(t);
    const slow = app.task("slow", { timeoutMs: 1, retries: 0 }, (_, job) => once(new EventTarget(), "never", job));
    const large = app.task("large", () => "x".repeat(5_000_000));
    const map = app.task("map", () => new Map());
    start();

    await assert.rejects(resultOf(slow.submit()), { error: /^HandlerTimeoutError: / });
    await assert.rejects(resultOf(large.submit()), { error: /cannot be stored.*5000002 bytes/ });
    await assert.rejects(resultOf(map.submit()), { error: /cannot be stored.*Map/ });
  });

  test("a unique value is taken until its job ends, and a debounce keeps the last arguments", async (t) => {
    const { app, start } = setUp(t);
    const task = app.task("echo", ({ n }) => n);

    const first = await task.submit({ n: 1 }, { unique: "a", delayMs: HOUR_MS });
    const second = await task.submit({ n: 2 }, { unique: "a", priority: "high" });
    assert.deepEqual([first.duplicate, second.duplicate, String(second)], [false, true, String(first)]);
    assert.equal(await task.handle(String(first)).cancel(), "cancelled");
    await assert.rejects(resultOf(first), { state: "cancelled" });

    start();
    assert.equal(await resultOf(task.submit({ n: 2n ** 60n }, { unique: "a" })), 2n ** 60n);

    const early = await task.submit({ n: 4 }, { unique: "b", debounceMs: HOUR_MS });
    const late = await task.submit({ n: 5 }, { unique: "b", debounceMs: 1 });
    assert.deepEqual([late.duplicate, await resultOf(early)], [true, 5]);
  });

  test("concurrent submits of different tasks keep the order of their key", async (t) => {
    const { app, start } = setUp(t);
    const seen = [];
    const note = ({ n }) => seen.push(n);
    const tasks = [app.task("checked", { args: z.object({ n: z.number() }) }, note), app.task("plain", note)];

    const numbers = [...Array(10).keys()];
    const handles = await Promise.all(numbers.map((n) => tasks[n % 2].submit({ n }, { key: "k" })));
    start();
    await resultOf(handles.at(-1));
    assert.deepEqual(seen, numbers);
  });

  test("a handler sees its job's tags and key, and its jobs and flows inherit the tags", async (t) => {
    const { app, start } = setUp(t);
    const child = app.task("child", (_, job) => job.tags);
    const prepared = app.flow(child.job()).andThen(child.job({}, { tags: { step: 2n } }));
    const keys = [];
    const parent = app.task("parent", { backoffMs: () => 0 }, async (_, job) => {
      keys.push(job.idempotencyKey, job.id);
      assert.ok(job.attempt > 1);

      const own = child.submit({}, { tags: { customer: "ben" }, headers: job.headers });
      const unique = child.submit({}, { unique: "a" });
      return [await resultOf(own), await resultOf(unique), await resultOf(prepared.submit())];
    });
    start();

    const tags = { customer: 'Zoë "Z"', order: "1234" };
    const results = await resultOf(parent.submit({}, { tags: { ...tags, order: 1234 } }));
    assert.deepEqual(results, [{ ...tags, customer: "ben" }, tags, { ...tags, step: "2" }]);
    assert.deepEqual(keys, Array(4).fill(keys[1]));
    assert.deepEqual(await resultOf(child.submit()), {});
  });

  test("middleware and traces wrap jobs and flows", async (t) => {
    const { app, start } = setUp(t);
    for (const name of ["a", "b"]) {
      app.use({
        send(job, next) {
          job.headers.via = (job.headers.via ?? "") + name;
          return next();
        },
        handle: async (_, next) => `${name}(${await next()})`,
      });
    }
    app.use({ handle: (_, next) => next().then(() => {}) });
    const task = app.task("traced", { backoffMs: () => 0 }, (_, job) => {
      assert.ok(job.attempt > 1);
      return `${job.headers.via} ${trace.getActiveSpan().spanContext().traceId}`;
    });
    start();

    await trace.getTracer("test").startActiveSpan("request", async (parent) => {
      const { traceId, spanId } = parent.spanContext();
      assert.equal(await resultOf(task.submit()), `a(b(ab ${traceId}))`);
      assert.equal(await resultOf(app.flow(task.job()).submit()), `a(b(ab ${traceId}))`);

      const [failed, passed] = spans.getFinishedSpans().filter((span) => span.parentSpanContext?.spanId === spanId);
      assert.equal(failed.status.code, SpanStatusCode.ERROR);
      assert.deepEqual([passed.kind, passed.status.code], [SpanKind.CONSUMER, SpanStatusCode.UNSET]);
    });
  });
}

/** Adds the tests of flows. */
export function testFlows(setUp) {
  test("a stage reads more than a page of outcomes in order", async (t) => {
    const { app, start } = setUp(t);
    const echo = app.task("echo", ({ n }) => n);
    const collect = app.task("collect", async (_, job) => (await job.outcomes(echo)).results());
    start();

    const numbers = [...Array(1001).keys()];
    const flow = await app.flow(numbers.map((n) => echo.job({ n }))).andThen(collect.job());
    const handle = await flow.submit();
    assert.deepEqual(await resultOf(app.flowHandle(String(handle))), numbers);
    assert.deepEqual((await handle.outcomes()).results(), [numbers]);
    assert.equal(await handle.cancel(), "completed");

    assert.deepEqual(await resultOf(collect.submit()), []);
    assert.deepEqual(await resultOf(app.flow([]).submit()), []);
    assert.deepEqual(await resultOf(app.flow([]).andThen([collect.job()]).submit()), [[]]);
    await assert.rejects(resultOf(app.flow(collect.job()).andThen(collect.job()).submit()), /expects echo/);
  });

  test("a failure stops a flow, or reaches its next stage", async (t) => {
    const { app, start } = setUp(t);
    const step = app.task("step", ({ ok }) => ok || Promise.reject(new DeadLetter("broken")));
    const report = app.task("report", async (_, job) => (await job.outcomes()).jobs.map(({ state }) => state));
    const steps = app.flow([step.job({ ok: true }), step.job({ ok: false })]);
    const reported = steps.andThen(report.job());
    start();

    const error = /^DeadLetter: broken/;
    await assert.rejects(resultOf(reported.submit()), { state: "failed", error });
    assert.deepEqual(await resultOf(reported.submit({ onFailure: "continue" })), ["completed", "dead_lettered"]);
    await assert.rejects(resultOf(steps.submit({ onFailure: "continue" })), { state: "dead_lettered", error });
  });

  test("a flow has one ID and a status, and can be cancelled", async (t) => {
    const { app } = setUp(t);
    const remote = app.remoteTask("remote");
    const flow = app.flow(remote.job()).andThen(remote.job());
    const first = await flow.submit({ id: `${app.name}:1`, name: "album" });
    const second = await flow.submit({ id: first.id });
    assert.deepEqual([first.duplicate, second.duplicate], [false, true]);

    const { name, stages, waitingFor, endedAt } = await first.status();
    assert.deepEqual([name, waitingFor.task, endedAt], ["album", "remote", undefined]);
    assert.deepEqual(stages[0], { jobs: 1, running: 1, completed: 0, failed: 0, single: true, tasks: ["remote"] });

    assert.equal(await first.cancel(), "cancelled");
    await assert.rejects(resultOf(first), { state: "cancelled" });
    assert.equal((await failure(app.flowHandle("absent").wait())).code, "flow_not_found");
  });

  test("a handler's retry submits no second flow, and its jobs are not part of its own flow", async (t) => {
    const { app, start } = setUp(t);
    const duplicates = [];
    const child = app.task("child", (_, job) => "waggle-flow" in job.headers);
    const parent = app.task("parent", { backoffMs: () => 0 }, async (_, job) => {
      const first = app.flow(child.job());
      if (job.attempt === 1) {
        await assert.rejects(first.submit({ signal: AbortSignal.abort() }));
      }
      const flows = await Promise.all([first.submit(), app.flow(child.job()).submit()]);
      duplicates.push(...flows.map((flow) => flow.duplicate));
      assert.ok(job.attempt > 1);
      return resultOf(child.submit({}, { headers: job.headers }));
    });
    start();

    assert.equal(await resultOf(app.flow(parent.job()).submit()), false);
    assert.deepEqual(duplicates, [false, false, true, true]);
  });

  test("a later attempt starts the flows that no earlier one has submitted", async (t) => {
    const { app, start } = setUp(t);
    const ship = app.task("ship", ({ order }) => order);
    const pending = [1, 2, 3, 4, 5];
    const shipped = [];
    const parent = app.task("parent", { backoffMs: () => 0 }, async (_, job) => {
      while (pending.length > 0) {
        const flow = await app.flow(ship.job({ order: pending[0] })).submit();
        assert.ok(pending[0] !== 3 || job.attempt > 1);
        shipped.push(flow);
        pending.shift();
      }
    });
    start();

    await resultOf(parent.submit());
    for (const [i, flow] of shipped.entries()) {
      assert.equal(await resultOf(flow), i + 1);
      assert.equal(flow.duplicate, i === 2);
    }
  });
}
