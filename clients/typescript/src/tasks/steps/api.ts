// The requests about steps and signals.
import { randomUUID } from "node:crypto";
import { checkOptions } from "../../check.js";
import { InvalidRequestError } from "../../errors.js";
import type { StepKind, WireStep } from "../../handle/step.js";
import { type RawJson, stringifyJson } from "../../json.js";
import type { TransportRequest } from "../../request.js";
import type { CallOptions, Transport } from "../../transport.js";
import type { DeliveredJob } from "../../worker/job.js";
import { encodeReport } from "../../worker/reports.js";
import type { AppCore } from "../core.js";
import { callRoute } from "../request.js";

/** The longest sleep or wait. */
export const MAX_WAIT_MS = 90 * 24 * 60 * 60 * 1000;

/** The longest name of a step, a wait or a signal. */
export const MAX_NAME_BYTES = 256;

const REQUIREMENT = "steps and signals need release 0.7.0";
const STATES = ["completed", "failed", "waiting", "timed_out"];

/** A result or error to store, or a wait to begin or ask about. */
export interface StepRequest {
  readonly name: string;
  readonly kind: StepKind;
  readonly value?: RawJson;
  readonly durationMs?: number;
  readonly timeoutMs?: number | undefined;
  /** Brokers of 0.7.0 refuse this, so it is not sent by default. */
  readonly detach?: true | undefined;
}

/** Makes the requests of one delivery, and checks their responses. */
export class StepApi {
  readonly #transport: Transport;
  readonly #job: DeliveredJob;

  constructor(transport: Transport, job: DeliveredJob) {
    this.#transport = transport;
    this.#job = job;
  }

  /** Returns the job's stored steps by name, in the order in which they ended. */
  async load(signal: AbortSignal): Promise<Map<string, WireStep>> {
    const { queue, idempotencyKey } = this.#job;
    const request = { method: "GET", path: "/api/v1/tasks/steps", query: { queue, idempotencyKey }, signal };

    const { steps } = await this.#call<{ steps: WireStep[] }>(request, (reply) => reply.steps.every(isStep));
    return new Map(steps.map((step) => [step.name, step]));
  }

  /** Returns what is stored under the name, which may be from an earlier request. */
  record(step: StepRequest, signal: AbortSignal): Promise<WireStep> {
    const request = { method: "POST", path: "/api/v1/tasks/steps", body: this.#body(step), signal };
    return this.#call<WireStep>(request, (reply) => isStep(reply) && reply.name === step.name);
  }

  /** Ends the delivery in place of an ack. */
  async suspend(name: string, signal: AbortSignal): Promise<void> {
    const request = { method: "POST", path: "/api/v1/tasks/suspend", body: this.#body({ name }), signal };
    await this.#call<{ suspended: boolean }>(request, (reply) => typeof reply.suspended === "boolean");
  }

  #body(fields: object): string {
    const { leaseId, partitionId, offset, idempotencyKey } = this.#job;
    return stringifyJson({ leaseId, partitionId, offset, idempotencyKey, ...fields });
  }

  #call<Body>(request: Omit<TransportRequest, "repeatable">, isValid: (body: Body) => boolean): Promise<Body> {
    return callRoute(this.#transport, { ...request, affinity: this.#job.queue }, isValid, REQUIREMENT);
  }
}

/** Sends a signal with the retries of a submit, and reports whether its value was the first. */
export async function sendSignal(app: AppCore, name: string, value: unknown, options: CallOptions): Promise<boolean> {
  checkOptions(options, { signal: true });
  checkStepName(name);

  const { transport, submits, sender } = app.connection;
  const json = encodeReport("signal's value", value ?? null);
  const body = stringifyJson({ app: app.name, name, value: json, requestId: randomUUID() });
  const isValid = (reply: { duplicate: boolean }): boolean => typeof reply.duplicate === "boolean";
  const request = (signal: AbortSignal): Promise<{ duplicate: boolean }> =>
    callRoute(transport, { method: "POST", path: "/api/v1/tasks/signal", body, signal }, isValid, REQUIREMENT);

  const { duplicate } = await submits.run(() => sender.send({ declarations: [], signal: options.signal, request }));
  return !duplicate;
}

/** Refuses what cannot be the name of a step, a wait or a signal. */
export function checkStepName(name: string): void {
  const isText = typeof name === "string" && !/[\p{Cc}\p{Surrogate}]/u.test(name);
  if (!isText || name === "" || Buffer.byteLength(name) > MAX_NAME_BYTES) {
    throw new InvalidRequestError(`name must be a string of 1 to ${MAX_NAME_BYTES} bytes, without control characters`);
  }
}

/** Returns the time of a wait in whole milliseconds. It may be negative, as the time until a date is in a later run. */
export function checkWaitMs(what: string, ms: number): number {
  if (typeof ms !== "number" || !(ms <= MAX_WAIT_MS)) {
    throw new InvalidRequestError(`${what} must be a number of milliseconds up to ${MAX_WAIT_MS}, which is 90 days`);
  }
  return Math.max(Math.ceil(ms), 0);
}

function isStep(step: WireStep): boolean {
  return typeof step.name === "string" && STATES.includes(step.state);
}
