import { isDeepStrictEqual } from "node:util";
import { InvalidRequestError } from "../errors.js";
import type { AppCore } from "./core.js";
import { checkLimit, type Limit, type TaskLimit } from "./limit.js";
import { declarations, LimitHandle, NamedLimit } from "./named-limit.js";
import { checkShortName } from "./names.js";

const MAX_LIMITS = 4;

/** The option `limit` of a task: one limit, or a list of up to four. */
export type LimitOption<By extends string> = Limit<By> | NamedLimit<By> | readonly (Limit<By> | NamedLimit<By>)[];

/** The limits of one app. Named limits and the tasks' own have one namespace, as they do on the brokers. */
export class AppLimits {
  readonly #app: AppCore;
  readonly #declared = new Map<string, NamedLimit>();
  /** The limits that local and remote tasks have, by name. */
  readonly #used = new Map<string, TaskLimit>();

  constructor(app: AppCore) {
    this.#app = app;
  }

  /** Returns the named limit. A second declaration must have the same numbers. */
  declare(name: string, given: Limit): NamedLimit {
    checkShortName("a limit's name", name);
    const limit = checkLimit(given);
    if (this.#used.get(name)?.isShared === false) {
      throw nameTaken(name);
    }

    const named = this.#declared.getOrInsertComputed(name, () => new NamedLimit(this.#app, name, limit));
    if (!isDeepStrictEqual(declarations.get(named)?.limit, limit)) {
      const problem = `app ${this.#app.name} already has a limit ${name} with other options`;
      throw new InvalidRequestError(`${problem}; declare it once, and change its numbers with set`);
    }
    return named;
  }

  /** Checks a task's option `limit`, and returns its limits in that order, without defaults. */
  resolve(task: string, option: LimitOption<string> = []): TaskLimit[] {
    const given: readonly Limit[] = Array.isArray(option) ? option : [option as Limit];
    if (given.length > MAX_LIMITS) {
      throw new InvalidRequestError(`task ${task} has ${given.length} limits; give it at most ${MAX_LIMITS}`);
    }

    const limits: TaskLimit[] = [];
    for (const entry of given) {
      const position = limits.filter(({ isShared }) => !isShared).length + 1;
      const limit = entry instanceof LimitHandle ? this.#shared(task, entry) : this.#own(task, position, entry);
      if (limits.some(({ name }) => name === limit.name)) {
        throw new InvalidRequestError(`task ${task} has the limit ${limit.name} twice; give it each limit once`);
      }
      limits.push(limit);
    }
    return limits;
  }

  /** Notes the limits of a task whose definition has succeeded. */
  use(limits: readonly TaskLimit[]): void {
    for (const limit of limits) {
      this.#used.set(limit.name, limit);
    }
  }

  /** Returns the limit with this name, if a task has it. */
  find(name: string): TaskLimit | undefined {
    return this.#used.get(name);
  }

  #shared(task: string, handle: LimitHandle): TaskLimit {
    const { name } = handle;
    const declaration = declarations.get(handle);
    if (declaration === undefined) {
      const remedy = "declare it with app.limit(name, { rate, concurrency })";
      throw new InvalidRequestError(`the limit ${name} of task ${task} has no numbers; ${remedy}`);
    }
    if (declaration.app !== this.#app) {
      const problem = `the limit ${name} of task ${task} belongs to another App (${declaration.app.name})`;
      throw new InvalidRequestError(`${problem}; declare it on the task's app`);
    }
    return { ...declaration.limit, name, isShared: true, default: undefined };
  }

  #own(task: string, position: number, limit: Limit): TaskLimit {
    const name = position === 1 ? task : `${task}#${position}`;
    if (this.#declared.has(name)) {
      throw nameTaken(name);
    }
    return { ...checkLimit(limit), name, isShared: false, default: undefined };
  }
}

function nameTaken(name: string): InvalidRequestError {
  return new InvalidRequestError(`${name} names both a task's own limit and a shared one; rename the shared limit`);
}
