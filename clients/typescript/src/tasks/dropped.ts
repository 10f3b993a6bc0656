import { createHash } from "node:crypto";
import { Recent } from "../recent.js";
import type { Logger } from "../worker/log.js";
import type { ArgsSchema } from "./args.js";
import {
  isContainer,
  type Path,
  PathNames,
  type Reads,
  unknownName,
  validateWatched,
  valueAt,
} from "./schema-probe.js";

const MAX_PATHS = 20;
/** Bounds the recursion, whatever a payload or a schema's output holds. */
const MAX_LEVELS = 32;

/** Warns of the arguments that a task's schema leaves out, as after a field was renamed while jobs were queued. */
export class DroppedArgs {
  readonly #schema: ArgsSchema;
  readonly #logger: Logger;
  readonly #warned = new Recent();
  /** The differences between input and output that have been examined. Each of them costs further validations. */
  readonly #examined = new Recent();

  constructor(schema: ArgsSchema, logger: Logger) {
    this.#schema = schema;
    this.#logger = logger;
  }

  /** Warns of the top-level arguments that the worker has removed, because a strict schema refuses them. */
  noteRemoved(keys: readonly string[]): void {
    for (const key of keys.slice(0, MAX_PATHS)) {
      this.#warn(unknownName(key));
    }
  }

  /** Warns of each value that the output lacks, unless the schema has read it, for example to rename it. */
  async inspect(args: object, output: unknown): Promise<void> {
    try {
      const missing = missingPaths(args, output);
      if (missing.length > 0 && this.#examined.add(signatureOf(missing))) {
        await this.#warnOfUnread(args);
      }
    } catch {
      // The job is valid, even if the validator cannot work on a proxy or a getter of its output throws.
    }
  }

  async #warnOfUnread(args: object): Promise<void> {
    const reads = await validateWatched(this.#schema, args);
    if (reads.validated.issues) {
      return;
    }

    const pathNames = new PathNames(this.#schema, args);
    for (const path of unreadPaths(args, reads, reads.validated.value)) {
      const parent = path.slice(0, -1);
      const names = await pathNames.of(parent);

      // An object without a declared field may be a record, whose keys are data.
      const hasField = await pathNames.hasField(parent, reads.at(parent)?.keys ?? new Set());
      const name = hasField ? unknownName(path.at(-1) ?? "") : "*";
      this.#warn(withoutIndexes([...names, name]));
    }
  }

  #warn(argument: string): void {
    if (this.#warned.add(argument)) {
      this.#logger.warn("a job has an argument that its task does not know; ignoring it", { argument });
    }
  }
}

/** Writes a path with `*` for each index, so that it is the same for all elements of an array. */
function withoutIndexes(path: Path): string {
  return path.map((key) => (/^\d+$/.test(key) ? "*" : key)).join(".");
}

/** A hash has a fixed size, however long the keys are. */
function signatureOf(paths: readonly string[]): string {
  return createHash("sha256").update(JSON.stringify(paths)).digest("base64");
}

/** Returns the first of the outermost paths that the output lacks, without their indexes. */
function missingPaths(args: object, validated: unknown): string[] {
  const missing = new Set<string>();

  function visit(input: unknown, output: unknown, path: Path): void {
    if (!isContainer(input) || input === output || path.length === MAX_LEVELS) {
      return;
    }

    for (const key of Object.keys(input)) {
      if (missing.size === MAX_PATHS) {
        return;
      }

      if (!isContainer(output) || !Object.hasOwn(output, key)) {
        missing.add(withoutIndexes([...path, key]));
      } else if (isContainer(input[key])) {
        visit(input[key], output[key], [...path, key]);
      }
    }
  }

  visit(args, validated, []);
  return [...missing];
}

/** Returns the first paths that the validator has neither read nor passed on, one for all elements of an array. */
function unreadPaths(args: object, reads: Reads, output: unknown): Path[] {
  const unread = new Map<string, Path>();
  const passedOn = new Set<unknown>();

  function visit(value: unknown, path: Path): void {
    const read = reads.at(path);
    if (!isContainer(value) || read === undefined || path.length === MAX_LEVELS) {
      return;
    }

    const counterpart = valueAt(output, path);
    const isOpaque = read.keys.size === 0 && !isContainer(counterpart);
    if (isOpaque || passedOn.has(read.proxy)) {
      return;
    }

    for (const key of Object.keys(value)) {
      const isKept = Array.isArray(value) || Object.hasOwn(Object(counterpart), key);
      if (read.keys.has(key)) {
        visit(value[key], [...path, key]);
      } else if (!isKept && unread.size < MAX_PATHS) {
        unread.set(withoutIndexes([...path, key]), [...path, key]);
      }
    }
  }

  collectObjects(output, passedOn, 0);
  visit(args, []);
  return [...unread.values()];
}

function collectObjects(value: unknown, objects: Set<unknown>, level: number): void {
  if (!isContainer(value) || objects.has(value) || level === MAX_LEVELS) {
    return;
  }

  objects.add(value);
  for (const member of Object.values(value)) {
    collectObjects(member, objects, level + 1);
  }
}
