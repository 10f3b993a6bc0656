// The IDs of flows. That of a handler's flow comes from its job and its content, so a retry repeats it only for the
// same work. Jobs outlive releases, so this derivation must not change; see docs/reference/task-routes.md.
import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";
import { InvalidRequestError } from "../errors.js";
import type { Job } from "../worker/job.js";

const FLOW_ID = /^[A-Za-z0-9][\w.:-]{0,127}$/;
/** Not the nil UUID, which brokers up to 0.7.0 give to every job of a flow. */
const UUID = /^(?![0-]+$)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;
/** Keeps the query of a submit short. */
const MAX_HEADER_NAMES = 16;

/** The query with which a broker finds a flow if release 0.6.0 has submitted it for the same job. */
export type FlowOrigin = { parent: string; earlier: number; equal: number; headers?: string };

/** The ID of a handler's flow. */
export interface DerivedId {
  readonly id: string;
  /** The digest of the flow's content. */
  readonly content: string;
  /** Undefined in a step, which release 0.6.0 did not have. */
  readonly origin: FlowOrigin | undefined;
}

/** Counts the flows of one attempt outside its steps, or those of one step. */
export class FlowIds {
  readonly #job: Job;
  readonly #step: string | undefined;
  readonly #byName = new Map<string, number>();
  readonly #byContent = new Map<string, number>();
  /** The IDs of failed submits, by content. */
  readonly #unconfirmed = new Map<string, DerivedId[]>();

  constructor(job: Job, step: string | undefined) {
    this.#job = job;
    this.#step = step;
  }

  /** Returns the ID for a flow with this name, whose work the JSON value describes. */
  next(name: string, description: unknown): DerivedId {
    const content = digest(sortedJson(description));
    const kept = this.#unconfirmed.get(content)?.shift();
    if (kept !== undefined) {
      return kept;
    }

    const parent = this.#parent();
    const earlier = count(this.#byName, name);
    const equal = count(this.#byContent, content);
    const scope = this.#step === undefined ? "flow" : `step:${this.#step}`;
    const origin = this.#step === undefined ? { parent, earlier, equal } : undefined;
    return { id: digest([parent, scope, content, equal].join("\n")), content, origin };
  }

  /** Makes the next submit of an equal flow repeat a failed one, which may have started it. */
  keep(failed: DerivedId): void {
    const kept = this.#unconfirmed.get(failed.content) ?? [];
    this.#unconfirmed.set(failed.content, [...kept, failed]);
  }

  #parent(): string {
    // A replay keeps only the transaction ID, but one that a sender chose may be used again for another job.
    const first = originalId(this.#job);
    const identity = UUID.test(first) || first.startsWith("schedule:") ? first : this.#job.id;
    return `${this.#job.queue}\n${identity}`;
  }
}

const attempts = new AsyncLocalStorage<{ job: Job; step?: string; flowIds?: FlowIds }>();

/** Runs one attempt of a job. */
export function inAttempt<T>(job: Job, run: () => T): T {
  return attempts.run({ job }, run);
}

/** Runs the function of one step of an attempt. */
export function inStep<T>(job: Job, step: string, run: () => T): T {
  return attempts.run({ job, step }, run);
}

/** Returns the name of the step whose function has started the calling code, if there is one. */
export function currentStep(): string | undefined {
  return attempts.getStore()?.step;
}

/** Returns the job of the running handler, or undefined outside a handler. */
export function currentJob(): Job | undefined {
  return attempts.getStore()?.job;
}

/** Returns the flow IDs of the running handler, or undefined outside a handler. */
export function currentFlowIds(): FlowIds | undefined {
  const attempt = attempts.getStore();
  if (attempt !== undefined) {
    attempt.flowIds ??= new FlowIds(attempt.job, attempt.step);
  }
  return attempt?.flowIds;
}

/** Leaves out the headers that can differ between attempts if a handler passes its own on. */
export function workHeaders(headers: Readonly<Record<string, string>>): Record<string, string> {
  const varies = (name: string): boolean => name.startsWith("waggle-") || ["traceparent", "tracestate"].includes(name);
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !varies(name)));
}

/** Lists the headers that count as content, for the query of a submit. */
export function headerNames(ofJobs: readonly Readonly<Record<string, string>>[]): string {
  const names = new Set(ofJobs.flatMap((headers) => Object.keys(workHeaders(headers))));
  return [...names].sort().slice(0, MAX_HEADER_NAMES).join("\n");
}

/** Refuses what cannot be the ID of a flow. */
export function checkFlowId(id: string): string {
  if (typeof id !== "string" || !FLOW_ID.test(id)) {
    throw new InvalidRequestError(
      "a flow's id must have up to 128 letters, digits and . _ : -, and begin with a letter or digit",
    );
  }
  return id;
}

/** Counts one more use of the key, and returns the number of earlier ones. */
function count(counts: Map<string, number>, key: string): number {
  const earlier = counts.get(key) ?? 0;
  counts.set(key, earlier + 1);
  return earlier;
}

/** Encodes a parsed JSON value with the members of each object in the order of their names. */
function sortedJson(value: unknown): string {
  if (Array.isArray(value)) {
    return `[${value.map(sortedJson).join(",")}]`;
  }
  if (typeof value !== "object" || value === null) {
    return typeof value === "bigint" ? String(value) : JSON.stringify(value);
  }

  const members = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${sortedJson(member)}`).join(",")}}`;
}

function digest(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/**
 * Returns the transaction ID that a job shares with its replayed copies. The header counts only on a copy, because a
 * handler may pass its headers on to other jobs.
 */
function originalId(job: Pick<Job, "transactionId" | "headers">): string {
  if (!job.transactionId.startsWith("dlq:")) {
    return job.transactionId;
  }

  const suffix = /:replay-of:(.*)/s.exec(job.transactionId)?.[1]; // the broker uses this if the headers have no room
  return suffix || job.headers["waggle-replay-of"] || job.transactionId;
}
