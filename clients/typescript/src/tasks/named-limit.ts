// The limits that an app's tasks share, and the requests that change a limit while it is in use.
import { checkNoMore, checkOptions } from "../check.js";
import { InvalidRequestError } from "../errors.js";
import { stringifyJson } from "../json.js";
import type { CallOptions } from "../transport.js";
import type { AppCore } from "./core.js";
import { checkCount, checkRate, checkValue, type Limit, type LimitValue } from "./limit.js";
import { callRoute } from "./request.js";

const MAX_HOLD_MS = 7 * 24 * 60 * 60 * 1000;
const REQUIREMENT = "changing a limit needs release 0.8.0";
const USE_FOR = "to select a value, call limit.for(value) first";

/** The numbers of `LimitControl.set`. It needs at least one, and the other keeps its earlier override. */
export interface LimitOverride extends CallOptions {
  /** The most starts in the limit's `perMs`. */
  rate?: number | undefined;
  /** The most jobs that run at once. */
  concurrency?: number | undefined;
}

/** What a change applies to. Without `value`, that is all values. */
export interface LimitTarget {
  readonly app: string;
  readonly name: string;
  readonly value?: LimitValue | undefined;
}

/** The app and the numbers of each NamedLimit. */
export const declarations: WeakMap<object, { app: AppCore; limit: Limit }> = new WeakMap();

/**
 * Changes a limit for all its values, or for one. A change applies within a second, and outlasts deploys. Each call
 * retries as a submit does, and throws a NotFoundError until a worker with the limit has started.
 */
export class LimitControl {
  readonly #app: AppCore;
  readonly #target: LimitTarget;

  constructor(app: AppCore, name: string, value?: LimitValue) {
    this.#app = app;
    this.#target = { app: app.name, name, value };
  }

  /** Overrides the declared numbers until `reset`. One value's override goes before that for all. It needs `manage`. */
  async set(override: LimitOverride, ...extra: []): Promise<void> {
    checkNoMore(extra, `set takes one object; ${USE_FOR}`);
    checkNoValue(override);
    checkOptions(override, { rate: true, concurrency: true, signal: true });
    const { rate, concurrency, signal } = override;
    if (rate === undefined && concurrency === undefined) {
      throw new InvalidRequestError("set needs rate, concurrency or both; to remove an override, use reset");
    }
    checkRate("rate", rate);
    checkCount("concurrency", concurrency);

    await this.#send("set", { rate, concurrency }, signal, () => true);
  }

  /**
   * Removes this override and its hold, and reports whether there was one. A reset for all values leaves the overrides
   * of single values. It needs `manage`.
   */
  async reset(options: CallOptions = {}): Promise<boolean> {
    checkNoValue(options);
    checkOptions(options, { signal: true });

    const isValid = (reply: { removed: boolean }): boolean => typeof reply.removed === "boolean";
    const { removed } = await this.#send("reset", {}, options.signal, isValid);
    return removed;
  }

  /** Stops new starts for up to 7 days, and returns the hold's end. It never shortens one. It needs `consume`. */
  async hold(durationMs: number, options: CallOptions = {}): Promise<Date> {
    checkNoValue(options);
    checkOptions(options, { signal: true });
    if (!(typeof durationMs === "number" && durationMs >= 0 && durationMs <= MAX_HOLD_MS)) {
      throw new InvalidRequestError(`hold takes a number of milliseconds from 0 to ${MAX_HOLD_MS}`);
    }

    const isValid = (reply: { heldUntil: string }): boolean => !Number.isNaN(Date.parse(reply.heldUntil));
    const { heldUntil } = await this.#send("hold", { durationMs: Math.ceil(durationMs) }, options.signal, isValid);
    return new Date(heldUntil);
  }

  #send<Reply>(
    action: "set" | "reset" | "hold",
    fields: object,
    signal: AbortSignal | undefined,
    isValid: (reply: Reply) => boolean,
  ): Promise<Reply> {
    const { transport, submits, sender } = this.#app.connection;
    const path = `/api/v1/tasks/limits/${action}`;
    const body = stringifyJson({ ...this.#target, ...fields });
    const request = (ended: AbortSignal): Promise<Reply> =>
      callRoute(transport, { method: "POST", path, body, signal: ended }, isValid, REQUIREMENT);

    // A retry must not undo a later change. Holds give the same result in any order.
    const sequence = action === "hold" ? undefined : stringifyJson(this.#target);
    return submits.run(() => sender.send({ declarations: [], sequence, signal, request }));
  }
}

/** Changes a limit by its name. Its own `set`, `reset` and `hold` apply to all values. Get one from `app.limit`. */
export class LimitHandle extends LimitControl {
  /** The limit's name. */
  readonly name: string;
  readonly #app: AppCore;

  constructor(app: AppCore, name: string) {
    super(app, name);
    this.name = name;
    this.#app = app;
  }

  /** Selects one value of the limit's `by` argument. null is that of jobs which omit an argument without a default. */
  for(value: LimitValue): LimitControl {
    return new LimitControl(this.#app, this.name, checkValue("the limit's value", value));
  }
}

/** One budget for all tasks of an app that have it as their `limit`, in any program. Get one from `app.limit`. */
export class NamedLimit<out By extends string = string> extends LimitHandle {
  /** The argument whose values each have a budget. Every task with this limit needs it. */
  readonly by: By | undefined;

  constructor(app: AppCore, name: string, limit: Limit<By>) {
    super(app, name);
    this.by = limit.by;
    declarations.set(this, { app, limit });
  }
}

/** Refuses a value in place of the options, or among them. */
function checkNoValue(options: unknown): void {
  if (typeof options !== "object" || options === null || "value" in options) {
    throw new InvalidRequestError(`expected an object of options without a value; ${USE_FOR}`);
  }
}
