// The brokers of a client, and the order in which a request tries them.

import { lookup } from "node:dns";
import { InvalidRequestError } from "./errors.js";
import { PollLimit } from "./long-poll.js";
import { murmur2 } from "./murmur2.js";
import type { IpAddress } from "./request.js";

/** How long requests prefer other brokers after one has failed. */
const PASS_OVER_MS = 5000;

const LOOKUP_INTERVAL_MS = 10_000;

/** One for TCP, up to two for TLS, and one for the request. */
const TLS_ROUND_TRIPS = 4;

/** Where a URL points. */
export interface Server {
  readonly host: string;
  readonly port: number;
}

/** How to write special characters in a URL. */
export const ESCAPING = "percent-encode any password: @ as %40, / as %2F, ? as %3F, # as %23 and a comma as %2C";

/** One broker's address and recent health. */
export class Broker {
  /** The base URL, without credentials or a trailing slash. */
  readonly address: string;
  /** The host and port of the address. */
  readonly server: Server;
  /** Set if the address may be the beginning of a password, which a comma has divided. */
  readonly isSecret: boolean;
  /** Names the broker in responses and errors. It is the address, unless that is secret. */
  readonly url: string;
  /** How long pops may wait at this URL. */
  readonly pollLimit = new PollLimit();
  /** The running liveness check, which all waiting requests share. */
  livenessCheck: Promise<boolean> | undefined;
  /** What the host name last resolved to; see `resolve`. */
  addresses: IpAddress[] = [];
  readonly #basicCredentials: string;
  #lookUpAt = 0;
  #downUntil = 0;
  #roundTripMs: number | undefined;

  /** `alias` replaces a secret address. */
  constructor(text: string, alias?: string) {
    const url = parseUrl(text);
    this.address = url.origin + url.pathname.replace(/\/+$/, "");
    const defaultPort = url.protocol === "https:" ? 443 : 80;
    this.server = { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port) || defaultPort };
    this.isSecret = alias !== undefined;
    this.url = alias ?? this.address;

    // fetch refuses a URL with credentials, so they go into a header.
    const credentials = url.username || url.password ? `${url.username}:${url.password}` : "";
    const bytes = credentials.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
    this.#basicCredentials = btoa(bytes);
  }

  /** The URL's user name and password for basic authentication, or "". */
  get basicCredentials(): string {
    return this.#basicCredentials;
  }

  /** Whether the broker has failed recently. */
  get isDown(): boolean {
    return performance.now() < this.#downUntil;
  }

  /** How long a request may take if it needs a TLS handshake. It is 0 without TLS, and before the first response. */
  get newConnectionMs(): number {
    return this.address.startsWith("https:") ? TLS_ROUND_TRIPS * (this.#roundTripMs ?? 0) : 0;
  }

  /** Records how long a response took to begin. The quickest one stands for the round trip. */
  noteLatency(ms: number): void {
    this.#roundTripMs = Math.min(ms, this.#roundTripMs ?? ms);
  }

  /** Makes requests prefer other brokers for a while. */
  passOver(): void {
    this.#downUntil = performance.now() + PASS_OVER_MS;
  }

  /** Updates `addresses` in the background, unless they are recent. After a failure, the old ones remain. */
  resolve(): void {
    if (performance.now() < this.#lookUpAt) {
      return;
    }

    this.#lookUpAt = Number.POSITIVE_INFINITY;
    lookup(this.server.host, { all: true }, (error, addresses) => {
      this.addresses = error ? this.addresses : addresses;
      this.#lookUpAt = performance.now() + LOOKUP_INTERVAL_MS;
    });
  }

  /** Records that the broker has responded. */
  markUp(): void {
    this.#downUntil = 0;
  }
}

/** Returns the brokers of a list. An entry with an @ but no scheme may be the rest of the entries before it. */
export function brokersOf(texts: readonly string[]): Broker[] {
  const isRest = (text: string): boolean => /@/.test(text) && !/^\s*https?:\/\//i.test(text);
  return texts.map((text, i) => new Broker(text, texts.slice(i + 1).some(isRest) ? `broker ${i + 1}` : undefined));
}

/** No error quotes the text, which may have a password. */
function parseUrl(text: string): URL {
  const trimmed = typeof text === "string" ? text.trim() : "";
  const absolute = trimmed.includes("://") ? trimmed : `http://${trimmed}`;
  if (!URL.canParse(absolute)) {
    throw new InvalidRequestError(`a broker URL is invalid; use http://host:port, and ${ESCAPING}`);
  }

  const url = new URL(absolute);
  if (url.protocol !== "http:" && url.protocol !== "https:") {
    throw new InvalidRequestError("a broker URL must begin with http:// or https://");
  }
  if (url.search || url.hash || url.pathname.includes("@")) {
    throw new InvalidRequestError(`a broker URL must not have a query or fragment; ${ESCAPING}`);
  }
  return url;
}

/**
 * Orders the brokers for one request: those that are up first, and among them the preferred URL, then by rendezvous
 * hash of the affinity. Without either, the configured order stays.
 */
export function rankBrokers(brokers: Broker[], affinity: string | undefined, preferUrl: string | undefined): Broker[] {
  if (brokers.length === 1) {
    return brokers;
  }

  const ranked = brokers.map((broker) => ({
    broker,
    down: Number(broker.isDown),
    preferred: Number(broker.url === preferUrl),
    weight: affinity ? murmur2(`${broker.url}\0${affinity}`) : 0,
  }));
  ranked.sort((a, b) => a.down - b.down || b.preferred - a.preferred || b.weight - a.weight);
  return ranked.map((entry) => entry.broker);
}
