// Finds the arguments that a task's schema leaves out, as after a field was renamed while jobs were queued.
import type { ArgsSchema } from "./schema.js";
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

/**
 * Names the values that the output lacks, unless the schema has read them, for example to rename them. It returns a
 * promise only if the validator is asynchronous, or there may be such a value.
 */
export function unknownArgs(schema: ArgsSchema, args: object, output: unknown): string[] | Promise<string[]> {
  // The arguments are valid, even if the validator cannot work on a proxy or a getter of its output throws.
  try {
    if (!lacksAny(args, output, 0)) {
      return [];
    }

    const reads = validateWatched(schema, args);
    if (reads instanceof Promise) {
      return reads.then((finished) => unreadNames(schema, args, finished)).catch(() => []);
    }
    return unreadNames(schema, args, reads);
  } catch {
    return [];
  }
}

function unreadNames(schema: ArgsSchema, args: object, reads: Reads): string[] | Promise<string[]> {
  const paths = reads.validated.issues ? [] : unreadPaths(args, reads, reads.validated.value);
  return paths.length === 0 ? [] : nameFields(new PathNames(schema, args), paths, reads);
}

async function nameFields(pathNames: PathNames, paths: readonly Path[], reads: Reads): Promise<string[]> {
  const fields = new Set<string>();
  for (const path of paths) {
    const parent = path.slice(0, -1);

    // A nested object without a declared field may be a record, of which a transform takes what it needs.
    if (parent.length === 0 || (await pathNames.hasField(parent, reads.at(parent)?.keys ?? new Set()))) {
      const names = await pathNames.of(parent);
      fields.add(withoutIndexes([...names, unknownName(path.at(-1) ?? "")]));
    }
  }
  return [...fields];
}

/** Writes a path with `*` for each index, so that it is the same for all elements of an array. */
function withoutIndexes(path: Path): string {
  return path.map((key) => (/^\d+$/.test(key) ? "*" : key)).join(".");
}

/** Reports whether the output lacks any value of the input. */
function lacksAny(input: unknown, output: unknown, level: number): boolean {
  if (!isContainer(input) || input === output || level === MAX_LEVELS) {
    return false;
  }

  return Object.keys(input).some(
    (key) => !isContainer(output) || !Object.hasOwn(output, key) || lacksAny(input[key], output[key], level + 1),
  );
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
