import { UnsupportedError, WaggleError } from "../errors.js";
import { readJson, type Transport, type TransportRequest } from "../transport.js";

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

/** Reports whether the same request may succeed later. */
export function isOutage(error: unknown): error is WaggleError {
  return error instanceof WaggleError && error.retryable;
}
