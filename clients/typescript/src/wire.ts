// The text of requests and responses.

import { InvalidRequestError, UnavailableError, withUnknownOutcome } from "./errors.js";
import { parseJson } from "./json.js";
import type { TransportRequest, TransportResponse } from "./request.js";

const utf8 = new TextDecoder();

/** Returns the path and the query of a request. */
export function targetOf(request: TransportRequest): string {
  return request.path + queryString(request.query);
}

/** Parses a JSON response. A body that fails the check is a proxy's, so the request's outcome is unknown. */
export function readJson<T>(response: TransportResponse, isValid: (body: T) => boolean): T {
  try {
    const body = parseJson(utf8.decode(response.body)) as T;
    if (isValid(body)) {
      return body;
    }
  } catch {
    // A body that cannot be parsed or checked is reported like any other unexpected one.
  }

  const message = `${response.url} sent an unexpected response; check the URL and any proxy`;
  throw withUnknownOutcome(new UnavailableError(message, { status: response.status }));
}

function queryString(query: TransportRequest["query"]): string {
  const encoded: string[] = [];
  for (const [name, value] of Object.entries(query ?? {})) {
    for (const item of Array.isArray(value) ? value : [value]) {
      if (item !== undefined) {
        encoded.push(`${percentEncode(name)}=${percentEncode(String(item))}`);
      }
    }
  }
  return encoded.length === 0 ? "" : `?${encoded.join("&")}`;
}

/** Escapes a name for use as one segment of a path. */
export function pathSegment(name: string): string {
  checkSegment(name);
  return percentEncode(name);
}

/** Refuses a name that cannot be one segment of a path. */
export function checkSegment(name: string): void {
  // fetch resolves dot segments even if they are percent-encoded, so the request would reach another route.
  if (typeof name !== "string" || name === "" || name === "." || name === "..") {
    throw new InvalidRequestError('a name in a URL must be a string other than "", "." and ".."; use another name');
  }
}

function percentEncode(text: string): string {
  try {
    return encodeURIComponent(text);
  } catch {
    throw new InvalidRequestError("a name has half of a surrogate pair; use well-formed Unicode");
  }
}
