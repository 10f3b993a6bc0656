// Lets a pop wait for long, although its worker must be able to stop within a second.
//
// A worker cannot just close the connection: messages may be on their way, and would stay leased. So it names each pop,
// and asks for its end until it has returned. Any broker passes that request on. The pop's timeout parameter stays
// short and the longer one is a header, which a broker ignores if it is too old or cannot reach its peers.

import { randomUUID } from "node:crypto";
import { WaggleError } from "./errors.js";
import type { ResponseHeaders } from "./http/exchange.js";
import type { WaitingPoll } from "./liveness.js";
import type { TransportRequest, TransportResponse } from "./request.js";
import { abortable, sleep } from "./wait.js";

/** The longest wait. It is below the 29 or 30 s that many proxies allow. */
export const LONG_POLL_MS = 25_000;
/** The time limit of a request that ends a poll. It covers a TLS handshake with a distant broker. */
export const END_TIMEOUT_MS = 2000;

/** When a second request joins a silent one, which may have met a frozen broker. */
const END_OVERLAP_MS = 300;
const END_PAUSE_MS = 50;
/** How long polls stay shorter after one was cut off. */
const SHORTEN_FOR_MS = 600_000;
/** The age from which a failed poll may have met a timeout that a short poll would not. */
const MIN_CUT_OFF_MS = 600;
/** The share by which the ages of two polls may differ if the same timeout cut them off. */
const CUT_OFF_TOLERANCE = 0.25;

/** Sends one request to the URL of a poll, with the poll's credentials. */
export type Send = (request: TransportRequest) => Promise<TransportResponse>;

/** Keeps the polls to one URL within the limits of a proxy or a fetch function. */
export class PollLimit {
  #shortenedMs = LONG_POLL_MS;
  #shortenedUntil = 0;
  /** The last suspected cut-off, with the greatest age of the polls that it hit. */
  #suspected: { readonly at: number; ageMs: number } | undefined;

  /** How long the next poll may wait. With 0, it is a short one. */
  get waitMs(): number {
    return performance.now() < this.#shortenedUntil ? this.#shortenedMs : LONG_POLL_MS;
  }

  /** Notes a failed poll. A crash fails polls once, whereas a timeout also fails a later poll at the same age. */
  suspectCutOff(sentAt: number): void {
    const now = performance.now();
    const ageMs = now - sentAt;
    if (ageMs < MIN_CUT_OFF_MS) {
      return;
    }

    const earlier = this.#suspected;
    if (earlier !== undefined && sentAt < earlier.at) {
      earlier.ageMs = Math.max(earlier.ageMs, ageMs);
      return;
    }

    if (earlier !== undefined && Math.abs(ageMs - earlier.ageMs) <= earlier.ageMs * CUT_OFF_TOLERANCE) {
      this.shorten(ageMs / 2);
    }
    this.#suspected = { at: now, ageMs };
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
      const request = this.#send({ ...this.endRequest, signal });
      await abortable(request, AbortSignal.timeout(END_OVERLAP_MS)).catch(() => {}); // only the pop shows success
      await sleep(END_PAUSE_MS, signal).catch(() => {});
    }
  }

  /** Notes that the pop waits no longer. */
  close(): void {
    this.#ending?.abort();
  }

  /** Returns the earliest time at which the lease of the pop's response can have begun. */
  leasedAt(headers: ResponseHeaders): number {
    const waited = headers.get("waggle-waited") ?? "";
    const waitedMs = /^\d{1,9}$/.test(waited) ? Number(waited) : 0;
    return Math.min(this.sentAt + waitedMs, performance.now());
  }

  /** Tells the limit if a timeout on the way may have caused the pop's failure. */
  noteFailure(error: unknown): void {
    if (!this.attempt.signal.aborted && mayBeCutOff(error)) {
      this.#limit.suspectCutOff(this.sentAt);
    }
  }

  async probe(signal: AbortSignal): Promise<boolean> {
    try {
      const route = { method: "GET", path: "/health/live", timeoutMs: LONG_POLL_MS };
      const { headers } = await this.#send({ ...route, repeatable: true, signal });
      return headers.get("waggle-long-waits") === "true";
    } catch {
      return false;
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
