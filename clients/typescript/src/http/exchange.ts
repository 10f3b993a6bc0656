// One HTTP exchange with one route. Nothing outside this folder knows which library makes it.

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
  /** Called with the connection that carries the request, if that can be seen. */
  readonly onConnection?: (connection: Connection) => void;
  /** Called when the response begins, before its body is read. */
  readonly onHead?: (status: number, headers: ResponseHeaders) => void;
}

/** The headers of a response. Look them up by their names in lower case. */
export type ResponseHeaders = Pick<Headers, "get" | "has">;

/** A response of any status. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: ResponseHeaders;
  readonly body: Uint8Array;
}

/** Sends a request and reads its response. It rejects with the library's own error. */
export type HttpExchange = (endpoint: Endpoint, request: HttpRequest) => Promise<HttpResponse>;

/** Reports whether a status is 2xx. */
export function isSuccess(status: number): boolean {
  return status >= 200 && status < 300;
}

/** Collects the body of a response. That of an error is cut off at the limit. */
export class BodyBuffer {
  readonly #isSuccess: boolean;
  readonly #limit: number;
  readonly #chunks: Uint8Array[] = [];
  #size = 0;

  constructor(status: number, maxBytes: number) {
    this.#isSuccess = isSuccess(status);
    this.#limit = this.#isSuccess ? maxBytes : Math.min(maxBytes, MAX_ERROR_BYTES);
  }

  /** Returns false if the chunk exceeds the limit. The caller must then close the connection. */
  add(chunk: Uint8Array): boolean {
    this.#size += chunk.length;
    if (this.#size > this.#limit) {
      return false;
    }

    this.#chunks.push(chunk);
    return true;
  }

  /** Returns the body. Throws a TooLargeError if a 2xx response has exceeded the limit. */
  bytes(): Uint8Array {
    if (this.#isSuccess && this.#size > this.#limit) {
      throw new TooLargeError(`the response exceeds ${this.#limit} bytes; check the URL and any proxy`);
    }
    return Buffer.concat(this.#chunks);
  }
}
