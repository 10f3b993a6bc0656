// The IDs of flows. Those that a handler submits are the same in each attempt, so that a retry starts no second flow.
import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";
import { originalId } from "../batch.js";
import { InvalidRequestError } from "../errors.js";
import type { Job } from "../worker/job.js";

const FLOW_ID = /^[A-Za-z0-9][\w.:-]{0,127}$/;
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/** The running attempt's job, how many flows of each name it has submitted, and the IDs of failed submits. */
const attempts = new AsyncLocalStorage<{ job: Job; flows: Map<string, number>; unconfirmed?: Map<object, string> }>();

/** Runs one attempt of a job. */
export function inAttempt<T>(job: Job, run: () => T): T {
  return attempts.run({ job, flows: new Map() }, run);
}

/** Returns the ID of the running handler's next flow with this name, or undefined outside a handler. */
export function nextFlowId(flow: object, name: string): string | undefined {
  const attempt = attempts.getStore();
  if (attempt === undefined) {
    return undefined;
  }

  const { job, flows, unconfirmed } = attempt;
  const kept = unconfirmed?.get(flow);
  if (kept !== undefined) {
    unconfirmed?.delete(flow);
    return kept;
  }

  const earlier = flows.get(name) ?? 0;
  flows.set(name, earlier + 1);

  // A replay keeps only the transaction ID, but one that a sender chose may be used again for another job.
  const first = originalId(job);
  const identity = UUID.test(first) || first.startsWith("schedule:") ? first : job.id;
  const lines = [job.queue, identity, name, earlier].join("\n");
  return createHash("sha256").update(lines).digest("hex");
}

/** Makes the handler's next submit of the flow repeat a failed one, which may have started it. */
export function keepFlowId(flow: object, id: string): void {
  const attempt = attempts.getStore();
  if (attempt !== undefined) {
    attempt.unconfirmed ??= new Map();
    attempt.unconfirmed.set(flow, id);
  }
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
