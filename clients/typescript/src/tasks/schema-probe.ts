// Standard Schema cannot list a schema's fields. They show in what a validator reads of its input.
import type { ArgsSchema, Validated } from "./schema.js";

/** The keys from the arguments to one of their values. */
export type Path = readonly string[];

/** Each level of a path costs one validation. */
const MAX_NAMED_LEVELS = 8;

/** What a validator has read. */
export interface Reads {
  /** Its output may hold proxies, so it must not reach a handler. */
  readonly validated: Validated<unknown>;
  /** Returns the keys that it has asked the object at a path for, and the proxy that it got for that object. */
  at(path: Path): { readonly keys: ReadonlySet<string>; readonly proxy: object } | undefined;
}

/** Validates a copy of the arguments. The objects at `hiddenLevel`, counted from 0, list no keys. */
export function validateWatched(schema: ArgsSchema, args: object, hiddenLevel?: number): Reads | Promise<Reads> {
  const copy = structuredClone(args);
  const watched = new Map<unknown, { keys: Set<string>; proxy: object }>();

  function watch(target: object, level: number): object {
    const keys = new Set<string>();
    const proxy = new Proxy(target, {
      ownKeys: () => (level === hiddenLevel && !Array.isArray(target) ? [] : Reflect.ownKeys(target)),
      has(_, key) {
        keys.add(String(key));
        return key in target;
      },
      get(_, key) {
        keys.add(String(key));
        const value: unknown = Reflect.get(target, key);
        return isContainer(value) ? (watched.get(value)?.proxy ?? watch(value, level + 1)) : value;
      },
    });
    watched.set(target, { keys, proxy });
    return proxy;
  }

  const at: Reads["at"] = (path) => watched.get(valueAt(copy, path));
  return whenValidated(schema, watch(copy, 0), (validated) => ({ validated, at }));
}

/** Calls `next` at once, unless the validator is asynchronous. */
export function whenValidated<T>(
  schema: ArgsSchema,
  value: unknown,
  next: (validated: Validated<unknown>) => T | Promise<T>,
): T | Promise<T> {
  const validated = schema["~standard"].validate(value);
  return "then" in validated ? validated.then(next) : next(validated);
}

/** Writes paths without the keys of records, which are data. */
export class PathNames {
  readonly #schema: ArgsSchema;
  readonly #args: object;
  readonly #readsByLevel = new Map<number, Reads | undefined>();

  constructor(schema: ArgsSchema, args: object) {
    this.#schema = schema;
    this.#args = args;
  }

  /** Returns the path's field names and array indexes, and `*` for every other key. */
  async of(path: Path): Promise<string[]> {
    const names: string[] = [];
    for (const [level, key] of path.slice(0, MAX_NAMED_LEVELS).entries()) {
      const isPublic = await this.#isFieldOrIndex(path.slice(0, level), key);
      names.push(isPublic ? key : "*");
    }
    return path.length > MAX_NAMED_LEVELS ? [...names, "…"] : names;
  }

  /** Reports whether any of the keys is a field that the schema declares for the object at the path. */
  async hasField(path: Path, keys: ReadonlySet<string>): Promise<boolean> {
    if (path.length > MAX_NAMED_LEVELS) {
      return false;
    }

    const declared = await this.#declaredKeys(path);
    return [...declared].some((key) => keys.has(key) && !isAskedOfAnyObject(key));
  }

  async #isFieldOrIndex(parent: Path, key: string): Promise<boolean> {
    if (Array.isArray(valueAt(this.#args, parent))) {
      return /^\d{1,9}$/.test(key);
    }
    return (await this.#declaredKeys(parent)).has(key);
  }

  /** A validator asks for a field even if the object does not list it. It cannot know the key of a record. */
  async #declaredKeys(parent: Path): Promise<ReadonlySet<string>> {
    const level = parent.length;
    if (!this.#readsByLevel.has(level)) {
      try {
        this.#readsByLevel.set(level, await validateWatched(this.#schema, this.#args, level));
      } catch {
        this.#readsByLevel.set(level, undefined);
      }
    }
    return this.#readsByLevel.get(level)?.at(parent)?.keys ?? new Set();
  }
}

/** The language and type checks ask for these keys, whatever the schema declares. */
function isAskedOfAnyObject(key: string): boolean {
  return key in Object.prototype || key.startsWith("Symbol(") || ["then", "toJSON", "length"].includes(key);
}

/** Returns a key that the schema does not know, or `*` if it does not look like the name of a field. */
export function unknownName(key: string): string {
  return /^[\p{L}_$][\p{L}\p{N}_$-]{0,63}$/u.test(key) ? key : "*";
}

/** Returns the value at a path, or undefined. */
export function valueAt(root: unknown, path: Path): unknown {
  let value = root;
  for (const key of path) {
    value = isContainer(value) && Object.hasOwn(value, key) ? value[key] : undefined;
  }
  return value;
}

/** Reports whether the value is an object or an array. */
export function isContainer(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}
