// Finds the value of jobs that omit a limit's `by` argument. Brokers need it, because they read only the payload.
import { isDeepStrictEqual } from "node:util";
import { InvalidRequestError } from "../errors.js";
import { checkValue, type LimitValue, type TaskLimit } from "./limit.js";
import { parameterDefault, UNREADABLE } from "./parameter.js";
import type { ArgsSchema } from "./schema.js";
import { fieldsOf } from "./schema-fields.js";

/** Where a task's defaults can come from, in the order of precedence. */
export interface DefaultSources {
  readonly given: Readonly<Record<string, LimitValue | undefined>> | undefined;
  readonly schema: ArgsSchema | undefined;
  readonly handler: ((...args: never[]) => unknown) | undefined;
}

/** Returns the limits with their defaults. Throws if the schema lacks a `by`, or a default cannot be read. */
export function withDefaults(task: string, limits: readonly TaskLimit[], sources: DefaultSources): TaskLimit[] {
  const { given = {} } = sources;
  if (Object.prototype.toString.call(given) !== "[object Object]") {
    throw new InvalidRequestError('limitDefaults must be an object, such as { customer: "free" }');
  }

  const unused = Object.keys(given).find((name) => !limits.some(({ by }) => by === name));
  if (unused !== undefined) {
    throw new InvalidRequestError(`limitDefaults has ${unused}, but no limit of task ${task} is by it; remove it`);
  }

  return limits.map((limit) => {
    const found = limit.by === undefined ? undefined : defaultOf(task, limit.by, sources);
    return found === undefined ? limit : { ...limit, default: checkValue(`the default of ${limit.by}`, found) };
  });
}

/** Returns the error for a default that the handler would get, and that the brokers would not know. */
export function unreadableDefault(task: string, by: string): InvalidRequestError {
  const problem = `task ${task} is limited by ${by}, whose default is not a constant that can be read`;
  return new InvalidRequestError(`${problem}; state it in the task's options, as limitDefaults: { ${by}: VALUE }`);
}

function defaultOf(task: string, by: string, { given = {}, schema, handler }: DefaultSources): unknown {
  const fields = schema && fieldsOf(schema);
  if (fields?.isComplete && !fields.defaults.has(by)) {
    const remedy = "add it to the schema, or remove the limit";
    throw new InvalidRequestError(`task ${task} is limited by ${by}, which is not one of its arguments; ${remedy}`);
  }
  if (Object.hasOwn(given, by) && given[by] !== undefined) {
    return given[by];
  }

  const ofSchema = fields?.defaults.get(by);
  if (schema !== undefined && ofSchema !== undefined) {
    // A function, such as randomUUID, can give each job another default.
    if (typeof ofSchema === "function" || !isDeepStrictEqual(fieldsOf(schema)?.defaults.get(by), ofSchema)) {
      throw unreadableDefault(task, by);
    }
    return ofSchema;
  }

  const ofHandler = handler && parameterDefault(handler, by);
  if (ofHandler === UNREADABLE) {
    throw unreadableDefault(task, by);
  }
  return ofHandler;
}
