import { randomUUID } from "node:crypto";
import { UnsupportedError, WaggleError } from "../errors.js";
import { printable } from "../refusal.js";
import type { TransportRequest } from "../request.js";
import type { Transport } from "../transport.js";
import { backoffMs, sleep } from "../wait.js";
import { isPermanent } from "../worker/api.js";
import type { Logger } from "../worker/log.js";
import { describe } from "../worker/outcomes.js";
import type { Definition } from "./definition.js";
import { callRoute } from "./request.js";
import { MAX_TASKS, scheduleDigests } from "./routing.js";

/** The interval of renewals until a broker has named one, and the range of those that are accepted. */
const DEFAULT_RENEW_MS = 20_000;
const MIN_RENEW_MS = 100;
const MAX_RENEW_MS = 600_000;
/** The longest pause between the attempts of the first request. */
const RETRY_MS = 5000;
const RENEWAL_LIMITS = { timeoutMs: 10_000, rounds: 1 };
const STOP_MS = 1000;
const MAX_WARNINGS = 2 * MAX_TASKS;

type RegisteredTask = Pick<Definition, "name" | "limit">;
type DefinedTask = Pick<Definition, "name" | "limit" | "schedule">;

interface Reply {
  warnings: string[];
  renewMs: number;
}

/** Tells the brokers which tasks one worker runs, with their limits and schedules, from its start to its stop. */
export class Registration {
  readonly #app: string;
  readonly #worker: string = randomUUID();
  readonly #tasks: readonly RegisteredTask[];
  readonly #scheduleDigests: string | undefined;
  readonly #transport: Transport;
  readonly #logger: Logger;
  readonly #logged = new Set<string>();
  readonly #stopped = new AbortController();
  #renewMs = DEFAULT_RENEW_MS;
  #timer: NodeJS.Timeout | undefined;
  #isRegistered = false;

  constructor(app: string, tasks: readonly DefinedTask[], transport: Transport, logger: Logger) {
    const named = tasks.length > MAX_TASKS ? tasks.filter((task) => task.limit !== undefined) : tasks;

    this.#app = app;
    this.#tasks = named.map(({ name, limit }) => ({ name, limit }));
    this.#scheduleDigests = scheduleDigests(tasks.flatMap((task) => task.schedule?.task ?? []));
    this.#transport = transport;
    this.#logger = logger;
  }

  /**
   * States the limits, and renews in the background until `stop`. It outlasts outages, and resolves early if the worker
   * stops. It rejects if the brokers cannot enforce a limit.
   */
  async start(stopping: AbortSignal): Promise<void> {
    for (let retry = 0; !stopping.aborted; retry++) {
      if (await this.#tryToStart(stopping)) {
        this.#scheduleRenewal();
        return;
      }
      await Promise.allSettled([sleep(backoffMs(retry, 100, RETRY_MS), stopping)]);
    }
  }

  /** Ends the renewals, and reports the stop. It never rejects: without the report, the worker's presence expires. */
  async stop(): Promise<void> {
    clearTimeout(this.#timer);
    this.#stopped.abort();

    if (this.#isRegistered) {
      const limits = { signal: AbortSignal.timeout(STOP_MS), rounds: 1 };
      await Promise.allSettled([this.#send({ stopped: true }, limits)]);
    }
  }

  /** Reports whether the worker may start. */
  async #tryToStart(stopping: AbortSignal): Promise<boolean> {
    try {
      await this.#send({}, { signal: stopping });
      return true;
    } catch (error) {
      if (stopping.aborted) {
        return false;
      }
      if (!isUnsupported(error) && !isPermanent(error)) {
        this.#logger.warn("worker not registered; retrying later", { error });
        return false;
      }

      const limited = this.#tasks.find((task) => task.limit !== undefined);
      if (limited !== undefined) {
        throw isUnsupported(error) ? limitUnsupported(limited.name, error) : error;
      }
      this.#noteFailure(error);
      return true;
    }
  }

  #scheduleRenewal(): void {
    this.#timer = setTimeout(() => void this.#renew(), this.#renewMs).unref();
  }

  async #renew(): Promise<void> {
    const { signal } = this.#stopped;
    try {
      await this.#send({ renew: true }, { ...RENEWAL_LIMITS, signal });
    } catch (error) {
      this.#noteFailure(error);
    }

    if (!signal.aborted) {
      this.#scheduleRenewal();
    }
  }

  async #send(kind: { renew?: true; stopped?: true }, limits: Partial<TransportRequest>): Promise<void> {
    const body = JSON.stringify({ app: this.#app, worker: this.#worker, tasks: this.#tasks, ...kind });
    const query = { scheduleDigests: this.#scheduleDigests }; // a 0.7.0 broker would refuse it in the body
    const request = { method: "POST", path: "/api/v1/tasks/register", query, body, ...limits };
    const reply = await callRoute<Reply>(this.#transport, request, ({ warnings }) => Array.isArray(warnings));

    this.#isRegistered = true;
    if (reply.renewMs > 0) {
      this.#renewMs = Math.min(Math.max(reply.renewMs, MIN_RENEW_MS), MAX_RENEW_MS);
    }

    for (const text of reply.warnings) {
      const warning = printable(String(text));
      if (this.#isNew(warning)) {
        this.#logger.warn("worker registered with a warning", { warning });
      }
    }
  }

  #noteFailure(error: unknown): void {
    if (!this.#stopped.signal.aborted && !isUnsupported(error) && this.#isNew(describe(error))) {
      this.#logger.warn("worker not registered; retrying later", { error });
    }
  }

  /** Reports whether the text has yet to be logged, and notes it. */
  #isNew(text: string): boolean {
    if (this.#logged.has(text) || this.#logged.size >= MAX_WARNINGS) {
      return false;
    }

    this.#logged.add(text);
    return true;
  }
}

/** Reports whether a broker lacks the route, or the upgrade is not finalized. */
function isUnsupported(error: unknown): error is WaggleError {
  if (!(error instanceof WaggleError)) {
    return false;
  }
  return error.status === 404 || error.status === 405 || error.code === "migration_required";
}

function limitUnsupported(task: string, cause: WaggleError): UnsupportedError {
  const remedy = "upgrade all brokers, then run `waggle migrate finalize`";
  return new UnsupportedError(`the limit of task ${task} needs release 0.7.0; ${remedy}`, { ...cause, cause });
}
