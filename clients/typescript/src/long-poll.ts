// Lets a pop wait for long, although its worker must be able to stop within a second.
//
// A worker cannot just close the connection: messages may be on their way, and would stay leased. So it names each pop,
// and asks for its end until it has returned. Any broker passes that request on. The pop's timeout parameter stays
// short and the longer one is a header, which a broker ignores if it is too old or cannot reach its peers.
import { randomUUID } from "node:crypto";
import { WaggleError } from "./errors.js";
import type { WaitingPoll } from "./liveness.js";
import type { TransportRequest, TransportResponse } from "./transport.js";
import { sleep } from "./wait.js";

/** The longest wait. It is below the 29 or 30 s that many proxies allow. */
export const LONG_POLL_MS = 25_000;
/** The time limit of a request that ends a poll. It leaves time for another if one meets a frozen broker. */
export const END_TIMEOUT_MS = 300;

const END_PAUSE_MS = 50;
/** How long polls stay shorter after one was cut off. */
const SHORTEN_FOR_MS = 600_000;
/** The age from which a failed poll may have met a timeout that a short poll would not. */
const MIN_CUT_OFF_MS = 600;

/** Sends one request to the URL of a poll, with the poll's credentials. */
export type Send = (request: TransportRequest) => Promise<TransportResponse>;

/** Keeps the polls to one URL within the limits of a proxy or a fetch function. */
export class PollLimit {
  #shortenedMs = LONG_POLL_MS;
  #shortenedUntil = 0;

  /** How long the next poll may wait. With 0, it is a short one. */
  get waitMs(): number {
    return performance.now() < this.#shortenedUntil ? this.#shortenedMs : LONG_POLL_MS;
  }

  /** Lowers the limit for a while. */
  shorten(waitMs: number): void {
    this.#shortenedMs = Math.min(Math.floor(waitMs), this.waitMs);
    this.#shortenedUntil = performance.now() + SHORTEN_FOR_MS;
  }
}

/** One attempt of a worker's waiting pop. */
export class LongPoll implements WaitingPoll {
  readonly sentAt = performance.now();
  /** Cancels the pop's request. */
  readonly attempt = new AbortController();
  /** How long the broker may wait for messages. */
  readonly waitMs: number;
  /** The headers that the pop adds. */
  readonly headers: Record<string, string>;
  /** Makes the pop act as if its timeout had passed. */
  readonly endRequest: TransportRequest;

  readonly #limit: PollLimit;
  readonly #send: Send;
  #ending: AbortController | undefined;

  constructor(limit: PollLimit, send: Send) {
    this.#limit = limit;
    this.#send = send;
    this.waitMs = limit.waitMs;

    const id = randomUUID();
    const path = `/api/v1/pop/waits/${id}/end`;
    this.headers = { "waggle-wait-id": id, "waggle-wait-timeout": String(this.waitMs) };
    this.endRequest = { method: "POST", path, timeoutMs: END_TIMEOUT_MS, repeatable: true };
  }

  /** Asks for the end of the pop until `close`. A request can be lost, or arrive before the pop. It never rejects. */
  async end(): Promise<void> {
    if (this.#ending !== undefined) {
      return;
    }

    this.#ending = new AbortController();
    const { signal } = this.#ending;
    while (!signal.aborted) {
      await this.#send({ ...this.endRequest, signal }).catch(() => {}); // only the pop's response shows success
      await sleep(END_PAUSE_MS, signal).catch(() => {});
    }
  }

  /** Notes that the pop waits no longer. */
  close(): void {
    this.#ending?.abort();
  }

  /** Shortens the next polls if a timeout on the way may have caused the pop's failure. */
  noteFailure(error: unknown): void {
    const waitedMs = performance.now() - this.sentAt;
    if (!this.attempt.signal.aborted && waitedMs >= MIN_CUT_OFF_MS && mayBeCutOff(error)) {
      this.#limit.shorten(waitedMs / 2);
    }
  }

  /** A proxy that does not know the path responds for the broker. */
  async probe(signal: AbortSignal): Promise<boolean> {
    try {
      const route = { method: "GET", path: "/health/live", timeoutMs: LONG_POLL_MS, livenessIntervalMs: 0 };
      const { headers } = await this.#send({ ...route, repeatable: true, signal });
      return !headers.has("waggle-short-waits");
    } catch (error) {
      return error instanceof WaggleError && error.status !== undefined && error.status < 500;
    }
  }

  /** A probe is also silent if polls fill a limited pool of connections, so the next ones are short. */
  giveUp(isSilent: boolean): void {
    if (isSilent) {
      this.#limit.shorten(0);
    }
    this.attempt.abort(new Error("the broker does not respond, and fails its liveness check"));
  }
}

/** Reports whether a failure is one with which proxies end a request that takes too long. */
function mayBeCutOff(error: unknown): boolean {
  if (!(error instanceof WaggleError)) {
    return false;
  }

  const { status, reason } = error;
  return status === undefined || status === 408 || (status >= 502 && reason === undefined);
}
