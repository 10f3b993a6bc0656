// One HTTP exchange with one route. Nothing outside this folder knows which library makes it.

import type { Socket } from "node:net";
import { TooLargeError } from "../errors.js";
import type { Endpoint } from "../routes/endpoint.js";

const MAX_ERROR_BYTES = 4 << 20;

/** The ends of a connection. */
export interface Connection {
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localPort: number;
}

/** A request, which is sent once. Redirects are not followed. */
export interface HttpRequest {
  readonly method: string;
  /** The path and query, which follow the endpoint's base URL. */
  readonly target: string;
  readonly headers: Record<string, string>;
  readonly body?: string | undefined;
  readonly signal: AbortSignal;
  /** A larger body fails a 2xx response with a TooLargeError. */
  readonly maxBytes: number;
  /** Set if the request must not keep the process alive. */
  readonly isBackground?: boolean;
  /** Set if the request has nothing private, and its connection is of no interest. */
  readonly isAnonymous?: boolean;
  /** Called with the connection that carries the request, if that can be seen. */
  readonly onConnection?: (connection: Connection) => void;
  /** Called when the response begins, before its body is read. */
  readonly onHead?: (status: number, headers: Headers) => void;
}

/** A response of any status. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/** Sends a request and reads its response. It rejects with the library's own error. */
export type HttpExchange = (endpoint: Endpoint, request: HttpRequest) => Promise<HttpResponse>;

/** Reports whether a status is 2xx. */
export function isSuccess(status: number): boolean {
  return status >= 200 && status < 300;
}

/** Reads a body. That of an error is cut off at the limit. */
export async function readBody(
  status: number,
  stream: AsyncIterable<Uint8Array> | null,
  maxBytes: number,
): Promise<Uint8Array> {
  const limit = isSuccess(status) ? maxBytes : Math.min(maxBytes, MAX_ERROR_BYTES);
  const chunks: Uint8Array[] = [];
  let size = 0;

  // Leaving the loop cancels the stream, which closes the connection.
  for await (const chunk of stream ?? []) {
    size += chunk.length;
    if (size > limit && isSuccess(status)) {
      throw new TooLargeError(`the response exceeds ${limit} bytes; check the URL and any proxy`);
    }
    if (size > limit) {
      break;
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Tells a request about its socket, unless that has no TCP connection. */
export function reportConnection(request: HttpRequest, socket: Socket | null | undefined): void {
  const { remoteAddress, remotePort, localPort } = socket ?? {};
  if (remoteAddress !== undefined && remotePort !== undefined && localPort !== undefined) {
    request.onConnection?.({ remoteAddress, remotePort, localPort });
  }
}
