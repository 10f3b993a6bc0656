// What a transport sends and returns.

import type { ResponseHeaders } from "./http/exchange.js";

/** One result of resolving a host name. */
export interface IpAddress {
  address: string;
  family: number;
}

/** One request, however often it is tried. */
export interface TransportRequest {
  method: string;
  /** Begins with a slash. Escape names with pathSegment. */
  path: string;
  /** Undefined values are left out, and a list repeats its name. */
  query?: Record<string, string | readonly string[] | number | bigint | boolean | undefined> | undefined;
  /** JSON text. */
  body?: string | undefined;
  headers?: Record<string, string> | undefined;
  /** Ends the request with the signal's reason, or with a WaggleError if it leaves a write's outcome unknown. */
  signal?: AbortSignal | undefined;
  /** Once this is aborted, the running attempt is the last. */
  lastAttempt?: AbortSignal | undefined;
  /**
   * Makes a waiting pop a long poll, which `lastAttempt` and `close` end. It is called for each attempt, with where
   * another thread can end it. The function that it returns is called when the attempt waits no longer.
   */
  onLongPoll?: ((end: Target) => () => void) | undefined;
  /** Called when a response with the status 200 begins, before its body is read. */
  onContent?: (() => void) | undefined;
  /** The time limit of one attempt. The default is the client's. */
  timeoutMs?: number | undefined;
  /** Requests with the same affinity, usually a queue name, prefer the same broker. */
  affinity?: string | undefined;
  /** The `url` of an earlier response. That route is tried first, unless it has failed to respond. */
  preferUrl?: string | undefined;
  /** Tries no other broker than that of preferUrl. */
  onlyPreferred?: boolean | undefined;
  /** How often the request goes through the brokers before it fails. The default is 3. */
  rounds?: number | undefined;
  /** Whether the request may be sent again after an unknown outcome. */
  repeatable: boolean;
  /** Set for a push, pop, ack or lease extension, whose refusals can be told from a proxy's. */
  messageRoute?: boolean | undefined;
  /** Set for a key-value write or a transaction. A broker can tell whether an attempt was applied. */
  hasOutcome?: boolean | undefined;
}

/** Reports whether leaving a silent route would fail the request with an unknown outcome. */
export function isPatient(request: TransportRequest): boolean {
  return !request.repeatable && !request.hasOutcome;
}

/** A 2xx response. */
export interface TransportResponse {
  status: number;
  headers: ResponseHeaders;
  body: Uint8Array;
  /** Names the route that responded, by its base URL without credentials. */
  url: string;
  /** Whether an earlier attempt may have been applied. */
  repeated: boolean;
  /** For a long poll, the earliest time of the monotonic clock at which its lease can have begun. */
  leasedAt?: number;
}

/** What another thread needs to send a request to one broker. */
export interface Target {
  url: string;
  headers: Record<string, string>;
  /** Empty if the host name has not been resolved. */
  addresses: IpAddress[];
  /** The IP address to connect to, in place of the URL's host. */
  dial: string | undefined;
  /** The probe that a learned route must answer first. */
  probe?: { url: string; challenge: string; proof: string };
}
