// Continues traces from senders into handlers, if the application has OpenTelemetry.
import type * as OpenTelemetry from "@opentelemetry/api";
import { describe, Snooze } from "../worker/outcomes.js";
import type { TaskJob } from "./definition.js";

let api: typeof OpenTelemetry | undefined;
let loading: Promise<void> | undefined;

/** Looks for OpenTelemetry, once. The other functions trace nothing until this has resolved. */
export function loadTracing(): Promise<void> {
  loading ??= load();
  return loading;
}

async function load(): Promise<void> {
  try {
    const loaded = await import("@opentelemetry/api");

    // A bundler may put an empty module in place of a missing one.
    api = loaded.propagation === undefined ? undefined : loaded;
  } catch {
    // The package is optional. This block also tells bundlers so.
  }
}

/** Adds the active trace to a job's headers. */
export function injectTrace(headers: Record<string, string>): void {
  api?.propagation.inject(api.context.active(), headers);
}

/** Runs a handler in a consumer span that continues the sender's trace. */
export function inSpan(job: TaskJob, run: () => Promise<void>): Promise<void> {
  return api === undefined ? run() : runTraced(api, job, run);
}

async function runTraced(api: typeof OpenTelemetry, job: TaskJob, run: () => Promise<void>): Promise<void> {
  const attributes = {
    "messaging.system": "waggle",
    "messaging.operation.type": "process",
    "messaging.destination.name": job.queue,
    "messaging.message.id": job.id,
    "waggle.task": job.task,
    "waggle.attempt": job.attempt,
  };
  const parent = api.propagation.extract(api.ROOT_CONTEXT, job.headers);
  const tracer = api.trace.getTracer("waggle");
  const span = tracer.startSpan(`process ${job.task}`, { kind: api.SpanKind.CONSUMER, attributes }, parent);

  try {
    await api.context.with(api.trace.setSpan(parent, span), run);
  } catch (error) {
    if (!(error instanceof Snooze)) {
      span.recordException(error instanceof Error ? error : describe(error));
      span.setStatus({ code: api.SpanStatusCode.ERROR, message: describe(error) });
    }
    throw error;
  } finally {
    span.end();
  }
}
