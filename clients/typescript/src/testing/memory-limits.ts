import { InvalidRequestError, NotFoundError } from "../errors.js";
import type { EncodedJob } from "../tasks/connection.js";
import type { AppCore } from "../tasks/core.js";
import type { Definition } from "../tasks/definition.js";
import { type LimitValue, ratePerSecond, type TaskLimit, textOf, valuesOf } from "../tasks/limit.js";
import type { LimitTarget } from "../tasks/named-limit.js";
import { isContainer } from "../tasks/schema-probe.js";
import type { Clock, MemoryJob } from "./memory-job.js";

/** Keeps a rounding error from delaying a start by a millisecond. */
const TOLERANCE_MS = 1e-6;

/** The body of a request that changes a limit. */
export interface LimitChange extends LimitTarget {
  readonly rate?: number;
  readonly concurrency?: number;
  readonly durationMs?: number;
}

/** A job with the app and task that will run it. */
export interface LimitedJob {
  readonly job: MemoryJob;
  readonly app: AppCore;
  readonly task: Definition;
}

/** The state of a limit for one value, or for all values. */
interface Budget {
  override: { rate?: number | undefined; concurrency?: number | undefined; heldUntil?: number } | undefined;
  /** The tokens after the last start. Without it, the bucket is full. */
  balance: { readonly tokens: number; readonly at: number } | undefined;
  /** The jobs that have started here. Only those that are leased take a place. */
  readonly started: Set<MemoryJob>;
  /** The number of the last start of each task, and of each task with its values. */
  readonly turns: Map<string, number>;
}

/** One limit that a job must pass. Without `by`, both budgets are the same. */
interface Gate {
  readonly limit: TaskLimit;
  readonly own: Budget;
  readonly all: Budget;
}

/** The gates of a job, and the names under which it takes turns. */
interface Route {
  readonly task: Definition;
  readonly gates: readonly Gate[];
  readonly turns: readonly string[];
}

/** The limits of a TaskTester, with the rules of a broker on the simulated clock. */
export class MemoryLimits {
  readonly #apps: readonly AppCore[];
  readonly #clock: Clock;
  readonly #budgets = new Map<string, Budget>();
  readonly #routes = new WeakMap<EncodedJob, Route>();
  #starts = 0;

  constructor(apps: readonly AppCore[], clock: Clock) {
    this.#apps = apps;
    this.#clock = clock;
  }

  /** Overrides the numbers that the change has. */
  set(change: LimitChange): void {
    const budget = this.#target(change);
    const { rate = budget.override?.rate, concurrency = budget.override?.concurrency } = change;
    budget.override = { ...budget.override, rate, concurrency };
  }

  /** Removes an override with its hold, and reports whether there was one. */
  reset(change: LimitChange): boolean {
    const budget = this.#target(change);
    const existed = budget.override !== undefined;
    budget.override = undefined;
    return existed;
  }

  /** Begins or extends a hold, and returns its end. */
  hold(change: LimitChange): Date {
    const budget = this.#target(change);
    const heldUntil = Math.max(this.#clock.now + (change.durationMs ?? 0), budget.override?.heldUntil ?? 0);
    budget.override = { ...budget.override, heldUntil };
    return new Date(heldUntil);
  }

  /** Returns when all limits of the job have room: now, later, or infinity if a running job must end first. */
  roomAt(job: LimitedJob): number {
    if (job.task.limits.length === 0) {
      return this.#clock.now;
    }

    const times = this.#route(job).gates.map((gate) => this.#roomAtGate(gate));
    return Math.max(this.#clock.now, ...times);
  }

  /** Reports whether a job shares a budget with an earlier one, and its task or value has waited longer for a turn. */
  goesBefore(job: LimitedJob, earlier: LimitedJob): boolean {
    if (job.task.limits.length === 0) {
      return false;
    }

    const route = this.#route(job);
    const other = this.#route(earlier);
    const shared = route.gates.find(({ own }) => other.gates.some((gate) => gate.own === own));
    if (shared === undefined) {
      return false;
    }

    const lastStart = (name = ""): number => shared.own.turns.get(name) ?? 0;
    const leads = route.turns.map((name, level) => lastStart(other.turns[level]) - lastStart(name));
    return (leads.find((lead) => lead !== 0) ?? 0) > 0;
  }

  /** Charges a start to all limits of a job. */
  take(limited: LimitedJob): void {
    const { gates, turns } = this.#route(limited);
    const { now } = this.#clock;
    this.#starts++;

    for (const gate of gates) {
      const { refill, capacity } = bucketOf(gate);
      if (refill > 0) {
        const { tokens, at } = gate.own.balance ?? { tokens: capacity, at: now };
        gate.own.balance = { tokens: Math.min(tokens + (now - at) * refill, capacity) - 1, at: now };
      }

      gate.own.started.add(limited.job);
      for (const name of turns) {
        gate.own.turns.set(name, this.#starts);
      }
    }
  }

  #roomAtGate(gate: Gate): number {
    const { limit, own, all } = gate;
    const concurrency = own.override?.concurrency ?? all.override?.concurrency ?? limit.concurrency;
    if (concurrency !== undefined && countLeases(own) >= concurrency) {
      return Number.POSITIVE_INFINITY;
    }

    const heldUntil = Math.max(own.override?.heldUntil ?? 0, all.override?.heldUntil ?? 0);
    const { refill } = bucketOf(gate);
    if (refill === 0 || own.balance === undefined) {
      return heldUntil;
    }
    return Math.max(heldUntil, own.balance.at + Math.ceil((1 - own.balance.tokens) / refill - TOLERANCE_MS));
  }

  /** A debounce replaces a job's content, and a stub its task. */
  #route({ job, app, task }: LimitedJob): Route {
    const cached = this.#routes.get(job.content);
    if (cached?.task === task) {
      return cached;
    }

    const values = task.limits.length === 0 ? [] : valuesOf(task.limits, job.content.payload);
    const gates = task.limits.map((limit, index) => {
      const target = { app: app.name, name: limit.name };
      return { limit, own: this.#budget({ ...target, value: values[index] }), all: this.#budget(target) };
    });

    const route = { task, gates, turns: [task.name, [task.name, ...values.map(canonicalText)].join("\n")] };
    this.#routes.set(job.content, route);
    return route;
  }

  /** Returns the budget that a change applies to, or throws as a broker does. */
  #target(change: LimitChange): Budget {
    const { app, name, value } = change;
    const [limit] = this.#apps.filter((core) => core.name === app).flatMap((core) => core.limits.find(name) ?? []);
    if (limit === undefined) {
      const message = `no task of app ${app} has a limit ${name}; give this TaskTester the app that defines one`;
      throw new NotFoundError(message, { status: 404, code: "limit_not_found" });
    }
    if (value !== undefined && limit.by === undefined) {
      throw new InvalidRequestError(`the limit ${name} has no by, so it has no values; leave out for`, { status: 400 });
    }
    return this.#budget(change);
  }

  #budget({ app, name, value }: LimitTarget): Budget {
    const key = JSON.stringify([app, name, canonicalText(value)]);
    return this.#budgets.getOrInsertComputed(key, () => ({
      override: undefined,
      balance: undefined,
      started: new Set(),
      turns: new Map(),
    }));
  }
}

/** Returns the tokens that a gate gains in a millisecond, which are 0 without a rate, and the most that it holds. */
function bucketOf({ limit, own, all }: Gate): { refill: number; capacity: number } {
  const rate = own.override?.rate ?? all.override?.rate ?? limit.rate;
  const perSecond = ratePerSecond({ rate, perMs: limit.perMs });
  return { refill: perSecond / 1000, capacity: limit.burst ?? Math.max(perSecond, 1) };
}

/** Evicts the jobs whose lease has ended, and counts the others. */
function countLeases({ started }: Budget): number {
  for (const job of started) {
    if (job.state !== "leased") {
      started.delete(job);
    }
  }
  return started.size;
}

/** Returns the same text for all ways to write a value, and undefined for all values. */
function canonicalText(value: LimitValue | undefined): string | undefined {
  return value === undefined ? undefined : textOf(withSortedKeys(value));
}

function withSortedKeys(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.map(withSortedKeys);
  }
  if (!isContainer(value)) {
    return value;
  }

  const keys = Object.keys(value).sort();
  return Object.fromEntries(keys.map((key) => [key, withSortedKeys(value[key])]));
}
