// The spans of tasks follow OpenTelemetry's semantic conventions for messaging.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { SpanStatusCode, trace } from "@opentelemetry/api";
import { NodeTracerProvider } from "@opentelemetry/sdk-trace-node";
import { DeadLetter, Snooze } from "waggle";
import { App } from "waggle/tasks";
import { loadTracing } from "../dist/tasks/tracing.js";
import { brokerUrls, uniqueName } from "./cluster.js";
import { realClient } from "./core-support.js";

test("OpenTelemetry is not loaded before it is registered, which may be while a worker runs", async (t) => {
  const app = new App(uniqueName(), { client: realClient() });
  const task = app.task("a", () => trace.getActiveSpan()?.name ?? "none");
  const worker = app.worker();
  t.after(() => worker.stop());
  void worker.run();

  assert.equal(await (await task.submit()).result(), "none");
  assert.equal(loadTracing(), undefined);

  new NodeTracerProvider().register();
  t.after(() => trace.disable());
  assert.equal(await (await task.submit()).result(), "process a");
});

test("a span describes its job, and has an error type only for a failure", async (t) => {
  new NodeTracerProvider().register();
  class CardError extends Error {}
  const url = new URL(brokerUrls()[0]);
  const app = new App(uniqueName(), { client: realClient({ urls: url.href }), logger: { warn() {}, error() {} } });

  const attempts = [];
  const task = app.task("a", { backoffMs: () => 0 }, (_, job) => {
    attempts.push({ job, span: trace.getActiveSpan() });
    throw [new Snooze(0), new CardError(), "text", new DeadLetter(new RangeError())][job.attempt - 1];
  });
  let slowSpan;
  const slow = app.task("slow", { timeoutMs: 1, retries: 0 }, (_, job) => {
    slowSpan = trace.getActiveSpan();
    return once(new EventTarget(), "never", job);
  });
  let cancelledSpan;
  const unwanted = app.task("unwanted", async (_, job) => {
    cancelledSpan = trace.getActiveSpan();
    await (await submitting).cancel();
    job.progress("its response tells of the cancellation");
    await once(new EventTarget(), "never", job);
  });
  const submitting = unwanted.submit();

  const worker = app.worker();
  t.after(() => worker.stop());
  void worker.run();
  const sender = await trace.getTracer("test").startActiveSpan("request", async (span) => {
    await Promise.all([(await task.submit()).wait(), (await slow.submit()).wait(), (await submitting).wait()]);
    return span.spanContext();
  });

  const [{ job, span }] = attempts;
  assert.deepEqual(span.attributes, {
    "messaging.system": "waggle",
    "messaging.operation.name": "process",
    "messaging.operation.type": "process",
    "messaging.destination.name": `${app.name}.normal`,
    "messaging.destination.partition.id": job.partition,
    "messaging.consumer.group.name": "tasks",
    "messaging.message.id": job.id,
    "server.address": url.hostname,
    "server.port": Number(url.port),
    "waggle.task": "a",
    "waggle.attempt": 1,
  });
  assert.equal(span.links[0].context.spanId, sender.spanId);

  const spans = [...attempts.map((attempt) => attempt.span), slowSpan, cancelledSpan];
  const { UNSET, ERROR } = SpanStatusCode;
  assert.deepEqual(
    spans.map((span) => [span.status.code, span.attributes["error.type"]]),
    [
      [UNSET, undefined],
      [ERROR, "CardError"],
      [ERROR, "_OTHER"],
      [ERROR, "RangeError"],
      [ERROR, "HandlerTimeoutError"],
      [UNSET, undefined],
    ],
  );
});
