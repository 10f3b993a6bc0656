import { randomUUID } from "node:crypto";
import { printable } from "../refusal.js";
import type { TransportRequest } from "../request.js";
import { submitsOf } from "../submits.js";
import { ResponseTimeout } from "../timeout.js";
import type { Transport } from "../transport.js";
import { backoffMs, sleep } from "../wait.js";
import { isPermanent } from "../worker/api.js";
import type { Logger } from "../worker/log.js";
import type { TaskSchedule } from "./definition.js";
import { callRoute, isOutage } from "./request.js";

/** How long the first plain sends wait for the declaration, unless that is more than half of `sendTimeoutMs`. */
const WAIT_MS = 3000;
/** The longest pause between a worker's attempts, and the shortest between those of plain sends. */
const RETRY_MS = 5000;
/** The senders' request can outlive their submits, and keeps the process alive for as long as it runs. */
const SENDER_LIMITS = { timeoutMs: 10_000, rounds: 1 };

interface Reply {
  warnings: string[];
  partitionSalt?: string;
}

/** Stands in for the salt of an app that has not been declared yet. */
let processSalt: string | undefined;

/** Has the broker create an app's queues, groups and schedules. */
export class Declaration {
  /** How long the first plain sends wait. The rest of their time is for a broker that can only spool them. */
  readonly waitMs: number;
  readonly #app: string;
  readonly #transport: Transport;
  readonly #logger: Logger;
  /** The senders' request, while it runs and once it has succeeded. */
  #request: Promise<void> | undefined;
  /** What plain sends wait for. They share one promise, which keeps them in order. */
  #gate: Promise<void> | undefined;
  #retryAt = 0;
  #partitionSalt: string | undefined;

  constructor(app: string, transport: Transport, logger: Logger) {
    this.waitMs = Math.min(WAIT_MS, submitsOf(transport).timeoutMs / 2);
    this.#app = app;
    this.#transport = transport;
    this.#logger = logger;
  }

  /** Hides a limit's values in the names of partitions. It is empty if the brokers have no encryption key. */
  get partitionSalt(): string {
    if (this.#partitionSalt !== undefined) {
      return this.#partitionSalt;
    }

    processSalt ??= randomUUID();
    return processSalt;
  }

  /** Resolves once the app is declared. Concurrent callers share a request, and a failure is not cached. */
  require(): Promise<void> {
    this.#request ??= this.#send(undefined, SENDER_LIMITS).catch((error: unknown) => {
      this.#request = undefined;
      this.#retryAt = performance.now() + RETRY_MS;
      if (!isOutage(error)) {
        this.#gate = undefined;
      }
      throw error;
    });
    return this.#request;
  }

  /** Is `require` for a send that can be spooled. It waits briefly and once, and rejects only for a refusal. */
  attempt(): Promise<void> {
    this.#gate ??= this.#waitBriefly();
    if (this.#request === undefined && performance.now() >= this.#retryAt) {
      this.require().catch((error: unknown) => this.#warn(error));
    }
    return this.#gate;
  }

  /** Declares the app with its schedules, and outlasts outages. It resolves early if the worker stops. */
  async forWorker(schedules: TaskSchedule[], stopping: AbortSignal): Promise<void> {
    for (let retry = 0; !stopping.aborted; retry++) {
      try {
        return await this.#send(schedules, { signal: stopping });
      } catch (error) {
        if (stopping.aborted) {
          return;
        }
        if (isPermanent(error)) {
          throw error;
        }
        this.#warn(error);
      }
      await Promise.allSettled([sleep(backoffMs(retry, 100, RETRY_MS), stopping)]);
    }
  }

  async #waitBriefly(): Promise<void> {
    const expired = Promise.withResolvers<void>();
    const timeout = new ResponseTimeout(expired.resolve, this.waitMs);

    try {
      await Promise.race([this.require(), expired.promise]);
    } catch (error) {
      if (!isOutage(error)) {
        throw error;
      }
      this.#warn(error);
    } finally {
      timeout.clear();
    }
  }

  async #send(schedules: TaskSchedule[] | undefined, limits: Partial<TransportRequest>): Promise<void> {
    const body = JSON.stringify({ app: this.#app, schedules });
    const request = { method: "POST", path: "/api/v1/tasks/declare", body, ...limits };
    const isValid = (reply: Reply): boolean => Array.isArray(reply.warnings);

    const { warnings, partitionSalt } = await callRoute(this.#transport, request, isValid);
    this.#partitionSalt = typeof partitionSalt === "string" ? partitionSalt : "";
    for (const warning of warnings) {
      this.#logger.warn("app declared with a warning", { warning: printable(String(warning)) });
    }
  }

  #warn(error: unknown): void {
    this.#logger.warn("app not declared; retrying later", { error });
  }
}
