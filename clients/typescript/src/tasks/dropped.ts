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
const MAX_SIGNATURE_LENGTH = 1024;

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
    const missing = missingPaths(args, output, []);
    if (missing.length === 0) {
      return;
    }

    const signature = JSON.stringify(missing);
    if (this.#examined.has(signature)) {
      return;
    }
    if (signature.length <= MAX_SIGNATURE_LENGTH) {
      this.#examined.add(signature);
    }

    let reads: Reads;
    try {
      reads = await validateWatched(this.#schema, args);
    } catch {
      return; // the validator cannot work on a proxy; the job is valid all the same
    }
    if (reads.validated.issues) {
      return;
    }

    const pathNames = new PathNames(this.#schema, args);
    for (const path of unreadPaths(args, reads, reads.validated.value)) {
      const names = await pathNames.of(path.slice(0, -1));
      const general = names.map((name) => (/^\d+$/.test(name) ? "*" : name));
      this.#warn([...general, unknownName(path.at(-1) ?? "")].join("."));
    }
  }

  #warn(argument: string): void {
    if (this.#warned.add(argument)) {
      this.#logger.warn("a job has an argument that its task does not know; ignoring it", { argument });
    }
  }
}

/** Returns the outermost paths of the input that the output lacks. */
function missingPaths(input: unknown, output: unknown, path: Path): Path[] {
  if (!isContainer(input) || input === output || path.length === MAX_LEVELS) {
    return [];
  }

  const missing: Path[] = [];
  for (const key of Object.keys(input)) {
    if (!isContainer(output) || !Object.hasOwn(output, key)) {
      missing.push([...path, key]);
    } else if (isContainer(input[key])) {
      missing.push(...missingPaths(input[key], output[key], [...path, key]));
    }
  }
  return missing;
}

/** Returns the first paths that the validator has neither read nor passed on. */
function unreadPaths(args: object, reads: Reads, output: unknown): Path[] {
  const unread: Path[] = [];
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
      } else if (!isKept && unread.length < MAX_PATHS) {
        unread.push([...path, key]);
      }
    }
  }

  collectObjects(output, passedOn, 0);
  visit(args, []);
  return unread;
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
