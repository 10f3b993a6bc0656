// Finds out whether a key-value write or a transaction was applied, after its response was lost.

import { randomUUID } from "node:crypto";
import { UnavailableError, WaggleError, withKnownOutcome } from "./errors.js";
import { abortedInFlight } from "./failure.js";
import type { Send } from "./long-poll.js";
import type { TransportRequest, TransportResponse } from "./request.js";

/** For how long after an attempt "not applied" is believed. A broker keeps the response twice as long. */
const BELIEVE_MS = 300_000;

/** The steps of an attempt whose outcome a broker can tell. */
export interface OutcomeSteps {
  /** Makes the attempt on its route. */
  readonly attempt: Send;
  /** Sends a repeatable request to any broker. */
  readonly ask: Send;
}

/**
 * Makes one attempt under a new ID, and asks for its outcome if that is unknown. It returns the stored response of an
 * attempt that was applied. The error of one that was not has a known outcome.
 */
export async function attemptWithOutcome(request: TransportRequest, steps: OutcomeSteps): Promise<TransportResponse> {
  const id = { "waggle-request-id": randomUUID() };
  const isRecent = startClocks();
  const askFor = (): Promise<Outcome> => askForOutcome(request, id, steps.ask, isRecent);

  let response: TransportResponse;
  try {
    response = await steps.attempt({ ...request, headers: { ...request.headers, ...id } });
  } catch (error) {
    if (!(error instanceof WaggleError) || !error.outcomeUnknown || request.signal?.aborted) {
      throw error;
    }

    const outcome = await askFor();
    if (typeof outcome === "object") {
      return outcome;
    }
    throw outcome === "not-applied" ? withKnownOutcome(error) : error;
  }

  const outcome = reportsUnknownOutcome(response) ? await askFor() : "unknown";
  if (outcome === "not-applied") {
    throw new UnavailableError(`${response.url} lost its database connection; nothing was applied`);
  }
  return outcome === "unknown" ? response : outcome;
}

/** The stored response, or why there is none. */
type Outcome = TransportResponse | "not-applied" | "unknown";

async function askForOutcome(
  { affinity, signal }: TransportRequest,
  headers: Record<string, string>,
  ask: Send,
  isRecent: () => boolean,
): Promise<Outcome> {
  let response: TransportResponse;
  try {
    response = await ask({ method: "POST", path: "/api/v1/outcome", headers, affinity, signal, repeatable: true });
  } catch {
    if (signal?.aborted) {
      throw abortedInFlight(signal);
    }
    return "unknown";
  }

  const outcome = response.headers.get("waggle-outcome");
  if (outcome === "applied" && response.status === 200) {
    return response;
  }
  return outcome === "not-applied" && response.status === 204 && isRecent() ? "not-applied" : "unknown";
}

/** The monotonic clock stands still while the machine sleeps, and the wall clock can be set back. */
function startClocks(): () => boolean {
  const wallTime = Date.now();
  const monotonicTime = performance.now();
  return () => Date.now() - wallTime < BELIEVE_MS && performance.now() - monotonicTime < BELIEVE_MS;
}

/** A transaction whose commit was cut off has the status 200. */
function reportsUnknownOutcome({ body }: TransportResponse): boolean {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  if (!bytes.includes("outcome_unknown")) {
    return false;
  }

  try {
    const { success, cause } = JSON.parse(bytes.toString());
    return success === false && cause === "outcome_unknown";
  } catch {
    return false;
  }
}
