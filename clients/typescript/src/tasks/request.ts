import { UnsupportedError, WaggleError } from "../errors.js";
import { POLL_INTERVAL_MS } from "../handle/waiter.js";
import type { TransportRequest } from "../request.js";
import { readJson, type Transport } from "../transport.js";
import { sleep } from "../wait.js";

/** Calls a route of tasks or flows, all of which are safe to retry, and returns the checked body of its response. */
export async function callRoute<Body>(
  transport: Transport,
  request: Omit<TransportRequest, "repeatable">,
  isValid: (body: Body) => boolean,
  requirement = "tasks and flows need release 0.6.0",
): Promise<Body> {
  try {
    const response = await transport.request({ ...request, repeatable: true });
    return readJson(response, isValid);
  } catch (error) {
    if (error instanceof WaggleError && (error.code === "no_such_route" || error.status === 405)) {
      const message = `${requirement}; upgrade all brokers, then run \`waggle migrate finalize\``;
      throw new UnsupportedError(message, { ...error, cause: error });
    }
    throw error;
  }
}

/** Repeats a handler's request during an outage, so that it costs the job no attempt. A missing key is no outage. */
export async function outlastOutages<T>(request: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!isOutage(error) || error.code === "encryption_key_missing") {
        throw error;
      }
      await sleep(Math.max(POLL_INTERVAL_MS, error.retryAfterMs ?? 0), signal);
    }
  }
}

/** Reports whether the same request may succeed later. */
export function isOutage(error: unknown): error is WaggleError {
  return error instanceof WaggleError && error.retryable;
}
