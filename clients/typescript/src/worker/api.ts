// The requests of one consumer group on one queue.

import {
  brokerTooOld,
  ClosedError,
  DeliveryMismatchError,
  ForbiddenError,
  InvalidRequestError,
  NotFoundError,
  UnauthorizedError,
  UnavailableError,
  UnsupportedError,
  WaggleError,
} from "../errors.js";
import { groupPath } from "../group.js";
import { stringifyJson } from "../json.js";
import { isUnreadableReason } from "../refusal.js";
import type { Target, TransportRequest, TransportResponse } from "../request.js";
import { errorOfResponse, pathSegment, readJson, type Transport } from "../transport.js";
import type { MessageName } from "./compact.js";
import { FilterHint } from "./filter-hint.js";
import type { Settings } from "./options.js";
import { HANDED_BACK, type Outcome } from "./outcomes.js";
import type { Place, ProgressReport } from "./progress.js";
import { ACCEPT, type AckResult, type Delivered, type Reply, readReply } from "./reply.js";
import { DropLog } from "./reports.js";

const ACK_TIMEOUT_MS = 15_000;
const SETTINGS_TIMEOUT_MS = 5000;
/** Exceeds the time that a broker takes to look for live consumers. */
const JOIN_TIMEOUT_MS = 20_000;
const MIN_RENEWAL_TIMEOUT_MS = 500;

/** One item of an ack request. */
export interface Ack extends MessageName, Outcome {
  readonly leaseId: string;
}

/** The limits of one pop. */
export interface PopLimits {
  readonly batch: number;
  readonly maxBytes: number;
  readonly partitions: number | undefined;
  readonly perKey: number | undefined;
  /** How long the broker may wait for messages, or 0. A long poll may wait longer. */
  readonly waitMs: number;
}

/** The outcome of acks, a pop, or both. */
export interface Exchange {
  /** One for each ack. */
  readonly results: readonly AckResult[];
  /** Undefined if the pop had no messages or failed. */
  readonly delivered: Delivered | undefined;
  /** Set for a long poll; see TransportResponse. */
  readonly leasedAt: number | undefined;
  /** Why the pop failed after the acks were applied. */
  readonly popError: WaggleError | undefined;
}

/** The response to a renewal. */
export interface Renewal {
  readonly leaseId: string;
  /** Whether the broker has extended the lease. */
  readonly success: boolean;
  /** The lease's jobs that have been cancelled, if there are any. */
  readonly cancelled?: readonly Place[];
}

/** How a request is ended early. */
export type Cancellation = Pick<TransportRequest, "lastAttempt" | "onContent" | "onLongPoll"> & {
  readonly signal: AbortSignal;
};

/** The topics and the expression of a group or a worker. */
export interface Filter {
  readonly topics?: readonly string[] | null;
  readonly filter?: string;
}

/** The filter of a group, and those that its workers have announced. */
export interface WorkerFilters {
  readonly stored: Filter;
  readonly workers: readonly Filter[];
}

interface GroupSettings extends Filter {
  delivery?: string;
}

/** Returns the ack that gives a message an outcome. */
export function ackOf(message: MessageName, leaseId: string, outcome: Outcome): Ack {
  const { transactionId, partitionId, offset } = message;
  return { transactionId, partitionId, offset, leaseId, ...outcome };
}

/** Reports whether a request failed in a way that only a change of configuration can end. */
export function isPermanent(error: unknown): boolean {
  if (!(error instanceof WaggleError) || error.retryable) {
    return false;
  }
  if (error instanceof UnauthorizedError) {
    return !error.message.includes("Token has expired");
  }
  if (error instanceof ForbiddenError) {
    return error.reason !== "tenant_limit";
  }
  if (error instanceof UnsupportedError) {
    return error.status !== 501; // only a proxy responds to a worker with this status
  }
  return error instanceof InvalidRequestError || error instanceof DeliveryMismatchError || error instanceof ClosedError;
}

/** Makes the requests of a worker, and checks their responses. */
export class GroupApi {
  /** Logs that results or progress are not stored. */
  readonly dropLog: DropLog;
  /** Follows the group's filter through the responses to pops. */
  readonly filterHint = new FilterHint();
  readonly #transport: Transport;
  readonly #settings: Settings;
  readonly #popPath: string;
  readonly #groupPath: string;

  constructor(transport: Transport, settings: Settings) {
    this.dropLog = new DropLog(settings.logger);
    this.#transport = transport;
    this.#settings = settings;
    this.#popPath = `/api/v1/pop/queue/${pathSegment(settings.queue)}`;
    this.#groupPath = groupPath(settings.queue, settings.group);
  }

  /** Whether another thread can reach the brokers as the client does. */
  get isDirect(): boolean {
    return this.#transport.isDirect;
  }

  /** How long a request may take on a new connection. */
  get newConnectionMs(): number {
    return this.#transport.newConnectionMs;
  }

  /** A text that changes with the routes that are up. */
  get routesInUse(): string {
    return this.#transport.routesInUse;
  }

  /** Keeps the token and the addresses for another thread fresh. */
  refreshTargets(): void {
    this.#transport.refreshTargets();
  }

  /** Sends acks, a pop, or both in one request. */
  async exchange(acks: readonly Ack[], pop: PopLimits | undefined, cancellation: Cancellation): Promise<Exchange> {
    this.#transport.refreshTargets();
    const response = await this.#transport.request({
      ...this.#exchangeRequest(acks, pop),
      headers: { accept: ACCEPT, ...(cancellation.onLongPoll && this.filterHint.headers) },
      affinity: this.#settings.queue,
      timeoutMs: ACK_TIMEOUT_MS + (pop?.waitMs ?? 0),
      repeatable: true,
      messageRoute: true,
      ...cancellation,
    });
    this.dropLog.inspect(response.headers);
    if (pop !== undefined) {
      this.filterHint.inspect(response.headers);
    }

    const reply = this.#read(response, () => readReply(response, acks.length));
    const popError = await this.#checkPop(reply, response.url, cancellation.signal);
    const isUsable = pop !== undefined && popError === undefined;
    const delivered = isUsable ? reply.delivered : undefined;
    return { results: reply.results, delivered, leasedAt: response.leasedAt, popError };
  }

  #exchangeRequest(
    acks: readonly Ack[],
    limits: PopLimits | undefined,
  ): Pick<TransportRequest, "method" | "path" | "query" | "body"> {
    const { queue, group, delivery, leaseMs, skipExisting, taskDigests } = this.#settings;
    const pop = limits && {
      consumerGroup: group,
      subscriptionMode: skipExisting ? "new" : "all",
      delivery: delivery === "partition" ? undefined : delivery,
      leaseSeconds: leaseMs / 1000,
      batch: limits.batch,
      maxBytes: limits.maxBytes,
      partitions: limits.partitions,
      perKey: limits.perKey,
      wait: limits.waitMs > 0 ? true : undefined,
      timeout: limits.waitMs > 0 ? limits.waitMs : undefined,
      taskDigests,
    };
    if (acks.length === 0) {
      return { method: "GET", path: this.#popPath, query: pop };
    }

    const body = { consumerGroup: group, acknowledgments: acks, pop: pop && { queue, ...pop } };
    // JSON.stringify is faster, but cannot include encoded values.
    const encode = acks.some((ack) => ack.result !== undefined) ? stringifyJson : JSON.stringify;
    return { method: "POST", path: "/api/v1/ack/batch", body: encode(body) };
  }

  /** Returns why the pop failed, if it did. It hands back messages that the worker cannot use. */
  async #checkPop(reply: Reply, url: string, signal: AbortSignal): Promise<WaggleError | undefined> {
    if (reply.popError !== undefined) {
      const error = errorOfResponse(reply.popError.status, reply.popError);
      if (reply.popError.status >= 500 && !isUnreadableReason(error.reason)) {
        this.#transport.reportFailure(url, "a pop failed");
      }
      return error;
    }

    const leased = reply.delivered ?? reply.deliveredAsJson;
    if (leased === undefined) {
      return undefined;
    }

    // An older broker ignores the mode and leases partitions, where an ack would complete unfinished messages.
    const isEchoed = (leased.delivery || "partition") === this.#settings.delivery;
    if (isEchoed && reply.delivered !== undefined) {
      return undefined;
    }

    await this.#handBack(leased, signal);
    if (!isEchoed) {
      return brokerTooOld(`it ignored the request for ${this.#settings.delivery} delivery`);
    }

    const problem = `${url} ignored the request for the compact encoding`;
    if (leased.delivery === "") {
      return new UnsupportedError(`${problem}; upgrade all brokers, and let any proxy pass the Accept header`);
    }
    this.#transport.reportFailure(url, "the Accept header did not reach it");
    return new UnavailableError(`${problem}; let the proxy pass the Accept header`);
  }

  async #handBack(leased: Delivered<MessageName>, signal: AbortSignal): Promise<void> {
    // With partition delivery, the first message stands for its partition.
    const named = leased.messages.filter(
      (message, i) => leased.delivery !== "" || message.partitionId !== leased.messages[i - 1]?.partitionId,
    );
    const acks = named.map((message) => ackOf(message, leased.leaseId, HANDED_BACK));

    try {
      const request = this.#exchangeRequest(acks, undefined);
      const timeoutMs = SETTINGS_TIMEOUT_MS;
      await this.#transport.request({ ...request, timeoutMs, repeatable: true, messageRoute: true, signal });
    } catch (error) {
      this.#settings.logger.warn("messages not handed back; they return when their lease expires", { error });
    }
  }

  /** Renews a lease, and stores the progress of its jobs. */
  async extend(leaseId: string, progress: readonly ProgressReport[], signal: AbortSignal): Promise<Renewal> {
    this.#transport.refreshTargets();
    const response = await this.#transport.request({ ...this.#renewalRequest(leaseId, progress), signal });
    this.dropLog.inspect(response.headers);

    const isValid = (body: Renewal): boolean => typeof body.success === "boolean" && body.leaseId === leaseId;
    return this.#read(response, () => readJson(response, isValid));
  }

  /** Returns the request of `extend` for another thread. */
  describeRenewal(
    leaseId: string,
    progress: readonly ProgressReport[],
  ): { targets: Target[]; body: string; timeoutMs: number } {
    const request = this.#renewalRequest(leaseId, progress);
    return { targets: this.#transport.targets(request), body: request.body, timeoutMs: request.timeoutMs };
  }

  #renewalRequest(
    leaseId: string,
    progress: readonly ProgressReport[],
  ): TransportRequest & { body: string; timeoutMs: number } {
    const { leaseMs, queue } = this.#settings;
    return {
      method: "POST",
      path: `/api/v1/lease/${leaseId}/extend`,
      body: stringifyJson({ seconds: leaseMs / 1000, progress: progress.length > 0 ? progress : undefined }),
      affinity: queue,
      // The lease must outlast an attempt at a frozen broker.
      timeoutMs: Math.min(Math.max(leaseMs / 4, MIN_RENEWAL_TIMEOUT_MS), ACK_TIMEOUT_MS),
      repeatable: true,
      messageRoute: true,
    };
  }

  /** Joins the group with the worker's filter. Returns false if the broker or the database is too old for that. */
  async join(signal: AbortSignal): Promise<boolean> {
    const { queue, group, topics, filter, replaceFilter, skipExisting, delivery } = this.#settings;
    const join = { replace: replaceFilter, subscriptionMode: skipExisting ? "new" : "all", delivery };
    try {
      const response = await this.#transport.request({
        method: "POST",
        path: "/api/v1/resources/worker-filters",
        query: { queue, group },
        body: JSON.stringify({ topics, filter, join }),
        affinity: queue,
        timeoutMs: JOIN_TIMEOUT_MS,
        repeatable: true,
        signal,
      });
      return readJson(response, (body: { joined?: boolean }) => Boolean(body)).joined === true;
    } catch (error) {
      if (error instanceof WaggleError && error.code === "no_such_route") {
        throw brokerTooOld("it cannot serve this worker");
      }
      // Brokers up to 0.7.0 take the request for an announcement, which needs an existing group.
      if (error instanceof NotFoundError || error instanceof UnsupportedError) {
        return false;
      }
      throw error;
    }
  }

  /** Stores the topics and the filter. It leaves the mode to the first pop, so it never changes that of a group. */
  async storeFilter(signal: AbortSignal): Promise<void> {
    const { topics, filter, skipExisting } = this.#settings;
    const body = JSON.stringify({ subscriptionMode: skipExisting ? "new" : "all", topics, filter });
    const stored = await this.#groupSettings(body, signal);

    if ((topics.length > 0 && !stored.topics?.length) || (filter !== "" && !stored.filter)) {
      throw brokerTooOld("it ignored the topics and the filter");
    }
  }

  /** Returns the group's topics and filter. */
  storedFilter(signal: AbortSignal): Promise<Filter> {
    return this.#groupSettings(undefined, signal);
  }

  /** Records the worker's filter, without changing the group. */
  async announceFilter(signal: AbortSignal): Promise<WorkerFilters> {
    const { queue, group, topics, filter } = this.#settings;
    const response = await this.#transport.request({
      method: "POST",
      path: "/api/v1/resources/worker-filters",
      query: { queue, group },
      body: JSON.stringify({ topics, filter }),
      affinity: queue,
      timeoutMs: SETTINGS_TIMEOUT_MS,
      repeatable: true,
      signal,
    });
    return readJson(response, (body: WorkerFilters) => Boolean(body.stored) && Array.isArray(body.workers));
  }

  /** Stores the settings in `body`, if there is one, and returns all of them. */
  async #groupSettings(body: string | undefined, signal: AbortSignal): Promise<GroupSettings> {
    const response = await this.#transport.request({
      method: body === undefined ? "GET" : "PUT",
      path: this.#groupPath,
      body,
      affinity: this.#settings.queue,
      timeoutMs: SETTINGS_TIMEOUT_MS,
      repeatable: true,
      signal,
    });

    const isValid = (stored: GroupSettings): boolean => typeof stored === "object" && stored !== null;
    return this.#read(response, () => readJson(response, isValid));
  }

  /** Decodes a response. If that fails, the next request prefers another URL. */
  #read<T>(response: TransportResponse, decode: () => T): T {
    try {
      return decode();
    } catch (error) {
      this.#transport.reportFailure(response.url, "its response was unexpected");
      throw error;
    }
  }
}
