// The requests that reach running jobs from outside: messages, signals, and finding a job.
import { randomUUID } from "node:crypto";
import { checkOptions } from "../check.js";
import { formatName, type JobName, parseName } from "../handle/name.js";
import { stringifyJson } from "../json.js";
import { submitsOf } from "../submits.js";
import type { CallOptions, Transport } from "../transport.js";
import { encodeReport } from "../worker/reports.js";
import type { AppCore } from "./core.js";
import { callRoute } from "./request.js";
import { Sender } from "./sender.js";
import { checkStepName, checkText, STEPS_REQUIREMENT, WORKFLOWS_REQUIREMENT } from "./steps/api.js";

const MAX_TOPIC_BYTES = 128;
const MAX_ID_BYTES = 256;

/** The options of `TaskHandle.send`. */
export interface MessageOptions extends CallOptions {
  /** A later message to the same job with this ID is dropped. Up to 256 bytes. The default is a random one. */
  id?: string | undefined;
}

/** A handle knows only its transport. */
const senders = new WeakMap<Transport, Sender>();

/** Refuses what cannot be a topic. */
export function checkTopic(topic: string): void {
  checkText("a topic", topic, MAX_TOPIC_BYTES);
}

/** Sends a message after this process's earlier ones to the job, and reports whether its ID was new. */
export async function sendMessage(
  transport: Transport,
  to: JobName,
  message: { topic: string; value: unknown },
  options: MessageOptions,
): Promise<boolean> {
  checkOptions(options, { id: true, signal: true });
  const { id = randomUUID(), signal } = options;
  checkTopic(message.topic);
  checkText("id", id, MAX_ID_BYTES);

  const job = formatName(to);
  const value = encodeReport("message", message.value ?? null);
  const body = stringifyJson({ job, topic: message.topic, value, id });
  const isNew = await send(transport, { path: "/api/v1/tasks/send", body, signal, sequence: job });

  // Only this call's own retry can have had its random ID.
  return isNew || options.id === undefined;
}

/** Sends a signal, and reports whether its value was the first. */
export async function sendSignal(app: AppCore, name: string, value: unknown, options: CallOptions): Promise<boolean> {
  checkOptions(options, { signal: true });
  checkStepName(name);

  const json = encodeReport("signal's value", value ?? null);
  const body = stringifyJson({ app: app.name, name, value: json, requestId: randomUUID() });
  const request = { path: "/api/v1/tasks/signal", body, signal: options.signal };
  return send(app.connection.transport, request, STEPS_REQUIREMENT);
}

/** Removes a signal, and reports whether it had a value. */
export async function forgetSignal(app: AppCore, name: string, options: CallOptions): Promise<boolean> {
  checkOptions(options, { signal: true });
  checkStepName(name);

  const body = JSON.stringify({ app: app.name, name });
  const request = { method: "POST", path: "/api/v1/tasks/signal/forget", body, signal: options.signal };
  const isValid = (reply: { forgotten: boolean }): boolean => typeof reply.forgotten === "boolean";

  const { forgotten } = await callRoute(app.connection.transport, request, isValid, WORKFLOWS_REQUIREMENT);
  return forgotten;
}

/** Returns the name of a task's unfinished job with the unique value, if there is one. */
export async function findJob(
  app: AppCore,
  job: { task: string; unique: string },
  options: CallOptions,
): Promise<JobName | undefined> {
  checkOptions(options, { signal: true });

  const body = JSON.stringify({ app: app.name, ...job });
  const request = { method: "POST", path: "/api/v1/tasks/find", body, signal: options.signal };
  const isValid = (reply: { job: string | null }): boolean => reply.job === null || typeof reply.job === "string";

  const reply = await callRoute(app.connection.transport, request, isValid, WORKFLOWS_REQUIREMENT);
  return reply.job === null ? undefined : parseName(reply.job);
}

/** Makes a request with the retries of a submit, and reports whether it was no duplicate. */
async function send(
  transport: Transport,
  { path, body, signal, sequence }: { path: string; body: string; sequence?: string } & CallOptions,
  requirement = WORKFLOWS_REQUIREMENT,
): Promise<boolean> {
  const submits = submitsOf(transport);
  const sender = senders.getOrInsertComputed(transport, () => new Sender(submits.timeoutMs));
  const isValid = (reply: { duplicate: boolean }): boolean => typeof reply.duplicate === "boolean";
  const request = (signal: AbortSignal): Promise<{ duplicate: boolean }> =>
    callRoute(transport, { method: "POST", path, body, signal }, isValid, requirement);

  const { duplicate } = await submits.run(() => sender.send({ declarations: [], sequence, signal, request }));
  return !duplicate;
}
