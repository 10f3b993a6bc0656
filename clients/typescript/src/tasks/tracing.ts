// Continues traces from senders into handlers, if the application has OpenTelemetry.
import type * as OpenTelemetry from "@opentelemetry/api";
import type { Server } from "../routes/endpoint.js";
import type { Transport } from "../transport.js";
import { describe, HandlerTimeoutError, Snooze } from "../worker/outcomes.js";
import type { TaskJob } from "./definition.js";
import { errorTypeOf } from "./stack.js";

/** Where all copies of the API's version 1 share what the application has registered. */
const REGISTRY = Symbol.for("opentelemetry.js.api.1");

let api: typeof OpenTelemetry | undefined;
let loading: Promise<void> | undefined;

/** Loads OpenTelemetry once the application has registered any part of it. Until then, its API does nothing. */
export function loadTracing(): Promise<void> | undefined {
  if (REGISTRY in globalThis) {
    loading ??= load();
  }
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

/** Adds the active trace to a job's headers. Await `loadTracing` first. */
export function injectTrace(headers: Record<string, string>): void {
  api?.propagation.inject(api.context.active(), headers);
}

/** Tells the span of a run that undoes its job from that of one that completes it. */
export function markUndoing(): void {
  api?.trace.getActiveSpan()?.setAttribute("waggle.undoing", true);
}

/** Runs a handler in a consumer span that continues the sender's trace. */
export function inSpan(job: TaskJob, transport: Transport, run: () => Promise<void>): Promise<void> {
  return loadTracing()?.then(() => runTraced(job, transport.server, run)) ?? run();
}

async function runTraced(job: TaskJob, server: Server | undefined, run: () => Promise<void>): Promise<void> {
  if (api === undefined) {
    return run();
  }

  const parent = api.propagation.extract(api.ROOT_CONTEXT, job.headers);
  const sender = api.trace.getSpanContext(parent);
  const links = sender === undefined ? [] : [{ context: sender }];
  const options = { kind: api.SpanKind.CONSUMER, attributes: attributesOf(job, server), links };
  const span = api.trace.getTracer("waggle").startSpan(`process ${job.task}`, options, parent);

  try {
    await api.context.with(api.trace.setSpan(parent, span), run);
  } catch (error) {
    // A cancellation, a lost lease and a stop abort the signal too, and are no failures.
    const hasTimedOut = job.signal.reason instanceof HandlerTimeoutError;
    if (!(error instanceof Snooze) && (hasTimedOut || !job.signal.aborted)) {
      span.setAttribute("error.type", errorTypeOf(hasTimedOut ? job.signal.reason : error));
      span.recordException(error instanceof Error ? error : describe(error));
      span.setStatus({ code: api.SpanStatusCode.ERROR, message: describe(error) });
    }
    throw error;
  } finally {
    span.end();
  }
}

/** Follows OpenTelemetry's semantic conventions for messaging spans. */
function attributesOf(job: TaskJob, server: Server | undefined): OpenTelemetry.Attributes {
  return {
    "messaging.system": "waggle",
    "messaging.operation.name": "process",
    "messaging.operation.type": "process",
    "messaging.destination.name": job.queue,
    "messaging.destination.partition.id": job.partition,
    "messaging.consumer.group.name": job.group,
    "messaging.message.id": job.id,
    ...(server && { "server.address": server.host, "server.port": server.port }),
    "waggle.task": job.task,
    "waggle.attempt": job.attempt,
  };
}
