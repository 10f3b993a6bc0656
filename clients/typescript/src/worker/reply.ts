// Reads the responses to acks and pops, in all their forms.
import { UnavailableError } from "../errors.js";
import type { TransportResponse } from "../request.js";
import { decodePop, type Message, type MessageName, type Version } from "./compact.js";

const VERSIONS = new Map<string, Version>([
  ["application/vnd.waggle.compact.v1", 1],
  ["application/vnd.waggle.compact.v2", 2],
  ["application/vnd.waggle.compact.v3", 3],
]);

/** The Accept header of a pop. The order is part of the protocol. */
export const ACCEPT = [...VERSIONS.keys(), "application/json"].join(", ");

/** What the broker did with one ack. */
export interface AckResult {
  readonly success: boolean;
  /** Set if the message was already settled. */
  readonly noop?: boolean;
  readonly error?: string | null;
  /** Set if the broker could not process the ack, as opposed to rejecting it. */
  readonly reason?: string;
}

/** At least one message under a lease. */
export interface Delivered<M = Message> {
  readonly leaseId: string;
  /** The mode that the broker echoes, or empty. */
  readonly delivery: string;
  readonly messages: readonly M[];
}

/** A decoded response. */
export interface Reply {
  readonly results: readonly AckResult[];
  readonly delivered?: Delivered | undefined;
  /** Messages that did not arrive in the compact encoding, and can only be handed back. */
  readonly deliveredAsJson?: Delivered<MessageName> | undefined;
  /** The status and body of a pop that failed after the acks. */
  readonly popError?: { readonly status: number } | undefined;
}

interface JsonPop {
  leaseId: string;
  delivery?: string;
  messages: MessageName[];
}

interface JsonAcksAndPop {
  results: AckResult[];
  pop: JsonPop | null;
  popError?: { status: number };
}

/** Decodes the response to a request with that many acks. Throws an UnavailableError if it is not a broker's. */
export function readReply(response: TransportResponse, acks: number): Reply {
  try {
    const reply = decode(response, acks);
    const hasResults = Array.isArray(reply.results) && reply.results.length === acks;
    const isPopValid = reply.popError === undefined || reply.popError.status >= 400;
    if (hasResults && isPopValid && reply.results.every((result) => typeof result.success === "boolean")) {
      return reply;
    }
  } catch {
    // The parser's error could quote a payload.
  }

  const message = `${response.url} sent an unexpected response; check the URL and any proxy`;
  throw new UnavailableError(message, { status: response.status, outcomeUnknown: true });
}

function decode(response: TransportResponse, acks: number): Reply {
  if (response.status === 204) {
    return { results: [] };
  }

  const type = response.headers.get("content-type")?.split(";")[0];
  const version = VERSIONS.get(type ?? "");
  if (version !== undefined) {
    const pop = decodePop(response.body, version);
    const results: AckResult[] = pop.ackResults === "" ? [] : JSON.parse(pop.ackResults);
    return { results, delivered: pop.messages.length > 0 ? pop : undefined };
  }

  const body: unknown = JSON.parse(new TextDecoder().decode(response.body));
  if (acks === 0) {
    return { results: [], deliveredAsJson: namesOf(body as JsonPop) };
  }
  // Acks without a pop get an array.
  if (Array.isArray(body)) {
    return { results: body };
  }

  const { results, pop, popError } = body as JsonAcksAndPop;
  return { results, popError, deliveredAsJson: pop ? namesOf(pop) : undefined };
}

function namesOf(pop: JsonPop): Delivered<MessageName> | undefined {
  const messages = pop.messages.map(({ transactionId, partitionId, offset }) => ({
    transactionId,
    partitionId,
    offset,
  }));
  if (messages.length === 0) {
    return undefined;
  }

  if (typeof pop.leaseId !== "string") {
    throw new TypeError("messages without a lease");
  }
  return { leaseId: pop.leaseId, delivery: pop.delivery ?? "", messages };
}
