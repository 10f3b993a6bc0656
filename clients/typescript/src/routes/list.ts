// Reads the list of brokers, and tells whether it has come from a broker itself.

import { SocketAddress } from "node:net";
import type { Connection } from "../http/exchange.js";
import { isName, serverOf } from "./endpoint.js";

/** The size of the largest list that is read. */
export const MAX_LIST_BYTES = 1 << 20;

const MEMBER_URL = /^(https?):\/\/(?:[a-z\d._-]{1,253}|\[[\da-f:.]{2,45}\]):[1-9]\d{0,4}$/i;
/** IDs, challenges and proofs travel in headers. */
const HEADER_VALUE = /^[!-~]{1,128}$/;

/** One broker of a list. */
export interface Member {
  readonly id: string;
  /** The origin of its advertised URL. */
  readonly url: string;
  readonly ready: boolean;
  readonly challenge: string;
  /** What the broker responds to the challenge. */
  readonly proof: string;
}

/** A list that names the broker that has sent it. */
export interface BrokerList {
  readonly self: Member;
  /** The two ports of the connection, as the broker sees them. */
  readonly port: number;
  readonly clientPort: number;
  /** All members by URL. */
  readonly members: ReadonlyMap<string, Member>;
}

/**
 * Returns the members whose URL is `scheme://host:port`. A body that is malformed, or does not name its own broker
 * among them, gives undefined.
 */
export function parseList(body: Uint8Array, scheme: string): BrokerList | undefined {
  const { self: selfId, port, clientPort, challenge, brokers } = Object(parseOrUndefined(body));
  if (!isHeaderValue(challenge) || !Number.isInteger(port) || !Number.isInteger(clientPort)) {
    return undefined;
  }
  if (!Array.isArray(brokers)) {
    return undefined;
  }

  const members = new Map<string, Member>();
  for (const entry of brokers) {
    const { id, url, ready, proof } = Object(entry);
    if (!isHeaderValue(id) || !isHeaderValue(proof) || typeof url !== "string" || typeof ready !== "boolean") {
      return undefined;
    }

    const origin = MEMBER_URL.exec(url)?.[1] === scheme ? URL.parse(url)?.origin : undefined;
    if (origin !== undefined && !members.has(origin)) {
      members.set(origin, { id, url: origin, ready, challenge, proof });
    }
  }

  const self = members.values().find((member) => member.id === selfId);
  return self && { self, port, clientPort, members };
}

/** Returns the host name whose addresses `isDirect` needs, if any. */
export function nameToResolve(list: BrokerList, connection: Connection | undefined): string | undefined {
  const { host } = serverOf(new URL(list.self.url));
  return connection !== undefined && !isLoopback(connection.remoteAddress) && isName(host) ? host : undefined;
}

/** Reports whether the connection of a list has ended at its broker. `addresses` are those of `nameToResolve`. */
export function isDirect(list: BrokerList, connection: Connection | undefined, addresses: readonly string[]): boolean {
  if (connection === undefined) {
    return false;
  }
  if (isLoopback(connection.remoteAddress)) {
    return connection.remotePort === list.port && connection.localPort === list.clientPort;
  }

  const { host, port } = serverOf(new URL(list.self.url));
  const advertised = isName(host) ? addresses : [host];
  return connection.remotePort === port && advertised.map(canonical).includes(canonical(connection.remoteAddress));
}

function parseOrUndefined(body: Uint8Array): unknown {
  try {
    return body.length <= MAX_LIST_BYTES ? JSON.parse(new TextDecoder().decode(body)) : undefined;
  } catch {
    return undefined;
  }
}

function isHeaderValue(value: unknown): value is string {
  return typeof value === "string" && HEADER_VALUE.test(value);
}

function isLoopback(address: string): boolean {
  return canonical(address).startsWith("127.") || canonical(address) === "::1";
}

/** Gives each address one spelling, and unwraps an IPv4 address that is mapped to IPv6. */
function canonical(address: string): string {
  const parsed = address.includes(":") ? SocketAddress.parse(`[${address}]`)?.address : undefined;
  return (parsed ?? address).replace(/^::ffff:(?=\d+\.)/, "");
}
