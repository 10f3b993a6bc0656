// The requests about a job's steps, waits and undos.
import { InvalidRequestError, UnsupportedError, WaggleError } from "../../errors.js";
import { RESPONSE_MS } from "../../handle/api.js";
import type { StepKind, WireStep } from "../../handle/step.js";
import { type RawJson, stringifyJson } from "../../json.js";
import type { TransportRequest } from "../../request.js";
import type { Transport } from "../../transport.js";
import type { DeliveredJob } from "../../worker/job.js";
import { callRoute } from "../request.js";

/** The longest sleep or wait. */
export const MAX_WAIT_MS = 90 * 24 * 60 * 60 * 1000;

/** The longest name of a step, a wait or a signal. */
export const MAX_NAME_BYTES = 256;

/** What an error says of brokers that lack a route. */
export const STEPS_REQUIREMENT = "steps and signals need release 0.7.0";

/** The same for the routes that came later. */
export const WORKFLOWS_REQUIREMENT = "messages, finding a job and forgetting a signal need release 0.8.0";

const STATES = ["completed", "failed", "waiting", "timed_out"];

/** A result or error to store, or a wait to begin or ask about. */
export interface StepRequest {
  readonly name: string;
  readonly kind: StepKind;
  readonly value?: RawJson;
  readonly durationMs?: number;
  readonly timeoutMs?: number | undefined;
  /** Brokers of 0.7.0 refuse this and the following fields, so they are not sent by default. */
  readonly detach?: true | undefined;
  readonly undo?: true | undefined;
  /** The signal of a wait with another name. */
  readonly signal?: string | undefined;
  readonly topics?: readonly string[];
  /** The other waits whose outcome the run has not got. They are listed after this outcome. */
  readonly pending?: readonly string[] | undefined;
}

/** What a job's earlier runs have stored. */
export interface StoredSteps {
  /** In the order in which they ended. */
  readonly steps: WireStep[];
  readonly workflows?: boolean;
  /** Set if the job is being undone: the steps that remain, latest first. */
  readonly undos?: string[];
}

/** Which of some waits can end, oldest first, and which have their child submitted. */
export interface WaitStates {
  readonly over: string[];
  readonly started: string[];
}

/** Makes the requests of one delivery, and checks their responses. */
export class StepApi {
  readonly #transport: Transport;
  readonly #job: DeliveredJob;

  constructor(transport: Transport, job: DeliveredJob) {
    this.#transport = transport;
    this.#job = job;
  }

  /** Returns the job's stored steps, and its undos if it is being undone. */
  async load(signal: AbortSignal): Promise<StoredSteps> {
    const { queue, idempotencyKey } = this.#job;
    const read = (path: string): Promise<StoredSteps> =>
      this.#call({ method: "GET", path, query: { queue, idempotencyKey }, signal }, ({ steps }) => steps.every(isStep));

    try {
      return await read("/api/v1/tasks/steps");
    } catch (error) {
      if (!(error instanceof WaggleError && error.code === "job_undoing")) {
        throw error;
      }
    }

    const { steps, undos = [] } = await read("/api/v1/tasks/undo");
    return { steps, undos, workflows: true };
  }

  /** Returns once one of the waits can end, or within `waitMs`. It changes nothing. */
  watch(names: readonly string[], waitMs: number, signal: AbortSignal): Promise<WaitStates> {
    const { queue, idempotencyKey } = this.#job;
    const body = JSON.stringify({ queue, idempotencyKey, names, waitMs });
    const request = { method: "POST", path: "/api/v1/tasks/waits", body, timeoutMs: waitMs + RESPONSE_MS, signal };
    return this.#call<WaitStates>(request, ({ over, started }) => Array.isArray(over) && Array.isArray(started));
  }

  /** Stores that a step is undone. The last one ends the job in place of an ack. */
  async recordUndo(name: string, durationMs: number, signal: AbortSignal): Promise<void> {
    const request = { method: "POST", path: "/api/v1/tasks/undo", body: this.#body({ name, durationMs }), signal };
    await this.#call<{ pending: number }>(request, (reply) => typeof reply.pending === "number");
  }

  /** Returns what is stored under the name, which may be from an earlier request. */
  record(step: StepRequest, signal: AbortSignal): Promise<WireStep> {
    const request = { method: "POST", path: "/api/v1/tasks/steps", body: this.#body(step), signal };
    return this.#call<WireStep>(request, (reply) => isStep(reply) && reply.name === step.name);
  }

  /** Ends the delivery in place of an ack. */
  async suspend(names: readonly string[], signal: AbortSignal): Promise<void> {
    const body = this.#body(names.length === 1 ? { name: names[0] } : { names });
    const request = { method: "POST", path: "/api/v1/tasks/suspend", body, signal };
    await this.#call<{ suspended: boolean }>(request, (reply) => typeof reply.suspended === "boolean");
  }

  #body(fields: object): string {
    const { leaseId, partitionId, offset, idempotencyKey } = this.#job;
    return stringifyJson({ leaseId, partitionId, offset, idempotencyKey, ...fields });
  }

  #call<Body>(request: Omit<TransportRequest, "repeatable">, isValid: (body: Body) => boolean): Promise<Body> {
    return callRoute(this.#transport, { ...request, affinity: this.#job.queue }, isValid, STEPS_REQUIREMENT);
  }
}

/** Returns the error for a call that needs more than the brokers have. */
export function needsWorkflows(feature: string): UnsupportedError {
  return new UnsupportedError(
    `${feature} needs release 0.8.0; upgrade all brokers, then run \`waggle migrate finalize\``,
  );
}

/** Refuses what cannot be the name of a step, a wait or a signal. */
export function checkStepName(name: string): void {
  checkText("name", name, MAX_NAME_BYTES);
}

/** Refuses anything but a short text without control characters. */
export function checkText(what: string, text: string, maxBytes: number): void {
  const isText = typeof text === "string" && !/[\p{Cc}\p{Surrogate}]/u.test(text);
  if (!isText || text === "" || Buffer.byteLength(text) > maxBytes) {
    throw new InvalidRequestError(`${what} must be a string of 1 to ${maxBytes} bytes, without control characters`);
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
