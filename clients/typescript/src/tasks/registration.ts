import { randomUUID } from "node:crypto";
import { UnsupportedError, WaggleError } from "../errors.js";
import { stringifyJson } from "../json.js";
import { printable } from "../refusal.js";
import type { TransportRequest } from "../request.js";
import type { Transport } from "../transport.js";
import { backoffMs, sleep } from "../wait.js";
import { isPermanent } from "../worker/api.js";
import type { Logger } from "../worker/log.js";
import { describe } from "../worker/outcomes.js";
import type { Definition } from "./definition.js";
import type { TaskLimit } from "./limit.js";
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

type RegisteredTask = Pick<Definition, "name" | "limits">;
type DefinedTask = Pick<Definition, "name" | "limits" | "schedule">;
type Kind = { renew?: true; stopped?: true };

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
    this.#app = app;
    this.#tasks = tasks.length > MAX_TASKS ? tasks.filter(isLimited) : tasks;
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

      const limited = this.#tasks.find(needsSharedLimits) ?? this.#tasks.find(isLimited);
      if (limited !== undefined) {
        throw isUnsupported(error) ? limitUnsupported(limited, error) : error;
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

  /** Sends the tasks. A 0.7.0 broker gets them again without their defaults, if it lacks nothing else. */
  async #send(kind: Kind, limits: Partial<TransportRequest>): Promise<void> {
    try {
      await this.#sendTasks(this.#tasks.map(encodeTask), kind, limits);
    } catch (error) {
      if (!lacksLimitsField(error)) {
        throw error;
      }

      const unfit = this.#tasks.find(needsSharedLimits);
      if (unfit !== undefined) {
        throw limitUnsupported(unfit, error);
      }
      await this.#sendTasks(this.#tasks.map(encodePlainTask), kind, limits);
    }
  }

  async #sendTasks(tasks: readonly object[], kind: Kind, limits: Partial<TransportRequest>): Promise<void> {
    const body = stringifyJson({ app: this.#app, worker: this.#worker, tasks, ...kind });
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

/** Reports whether a 0.7.0 broker has refused the field `limits`. It gives that error no code of its own. */
function lacksLimitsField(error: unknown): error is WaggleError {
  return error instanceof WaggleError && error.status === 400 && /\blimits"? is not a field/.test(error.message);
}

function isLimited(task: RegisteredTask): boolean {
  return task.limits.length > 0;
}

/** Reports whether the task's limits, apart from a default, are more than release 0.7.0 can enforce. */
function needsSharedLimits({ limits }: RegisteredTask): boolean {
  const isNew = ({ isShared, perMs, burst }: TaskLimit): boolean =>
    isShared || perMs !== undefined || burst !== undefined;
  return limits.length > 1 || limits.some(isNew);
}

/** Uses the form of release 0.7.0 where that says everything. */
function encodeTask(task: RegisteredTask): object {
  const limits = task.limits.map(encodeLimit);
  const isPlain = !needsSharedLimits(task) && limits[0]?.default === undefined;
  return isPlain ? encodePlainTask(task) : { name: task.name, limits };
}

function encodePlainTask({ name, limits: [limit] }: RegisteredTask): object {
  return { name, limit: limit && { concurrency: limit.concurrency, rate: limit.rate, by: limit.by } };
}

function encodeLimit(limit: TaskLimit): Record<string, unknown> {
  const { concurrency, rate, perMs, burst, by } = limit;
  const name = limit.isShared ? limit.name : undefined;
  const per = perMs === undefined ? undefined : perMs / 1000;
  return { name, concurrency, rate, per, burst, by, default: limit.default ?? undefined };
}

function limitUnsupported(task: RegisteredTask, cause: WaggleError): UnsupportedError {
  const release = needsSharedLimits(task) ? "0.8.0" : "0.7.0";
  const remedy = "upgrade all brokers, then run `waggle migrate finalize`";
  return new UnsupportedError(`the limit of task ${task.name} needs release ${release}; ${remedy}`, {
    ...cause,
    cause,
  });
}
