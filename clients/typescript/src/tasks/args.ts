// Encodes and validates arguments. The sender and the worker both validate the decoded JSON, so they agree.

import { InvalidRequestError, WaggleError } from "../errors.js";
import { parseJson, RawJson, stringifyJson } from "../json.js";
import { printable } from "../refusal.js";
import { DeadLetter, requestedOutcome } from "../worker/outcomes.js";
import { type Conversion, conversionsOf, describeConversion, requireRestored } from "./conversions.js";
import { describeIssues, isUnknownField, pathOf } from "./issues.js";
import { unreadableDefault } from "./limit-defaults.js";
import type { ArgsSchema, Issue } from "./schema.js";
import { unknownName, valueAt, whenValidated } from "./schema-probe.js";
import { unknownArgs } from "./unknown-args.js";

const NOT_AN_OBJECT = 'they must be a JSON object, such as {"id":7}';
const MAX_NAMES_SHOWN = 5;

/** The arguments of one job. Later changes to the original do not affect them. */
export interface EncodedArgs {
  readonly payload: RawJson;
  readonly conversions: readonly Conversion[];
  /** Set if the handler is in another program, which decides on their types and their nested fields. */
  readonly isRemote: boolean;
}

/** The arguments of a job have a field that its task does not know. A worker of another release may know it. */
class UnknownArgsError extends WaggleError {
  override name = "UnknownArgsError";
}

/** The arguments of one task. */
export class ArgsCodec {
  readonly #task: string;
  readonly #schema: ArgsSchema | undefined;
  readonly #ignoresUnknown: boolean;
  readonly #withoutDefault: readonly string[];

  /** `withoutDefault` names the `by` arguments of the task's limits for which no default is known. */
  constructor(task: string, schema: ArgsSchema | undefined, ignoresUnknown = false, withoutDefault: string[] = []) {
    if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function") {
      throw new InvalidRequestError("args must be a Standard Schema validator, such as z.object({ id: z.number() })");
    }
    if (typeof ignoresUnknown !== "boolean") {
      throw new InvalidRequestError("ignoreUnknownArgs must be true or false");
    }

    this.#task = task;
    this.#schema = schema;
    this.#ignoresUnknown = ignoresUnknown;
    this.#withoutDefault = withoutDefault;
  }

  /** Encodes arguments. With a remote handler, the other program decides which types they become. */
  encode(args: unknown = {}, isRemote = false): EncodedArgs {
    const json = stringifyJson(args);
    if (!json.startsWith("{")) {
      throw new InvalidRequestError(this.#invalid(NOT_AN_OBJECT));
    }

    const conversions = conversionsOf(args);
    const empty = conversions.find(({ kind }) => kind === "empty");
    if (empty !== undefined) {
      const problem = `cannot encode an instance of ${empty.type} as JSON, because it has no public field`;
      throw new InvalidRequestError(`${problem}; convert it to a plain object`);
    }

    return { payload: new RawJson(json), conversions: isRemote ? [] : conversions, isRemote };
  }

  /**
   * Refuses arguments that do not fit the schema, of which the schema would discard one, or that would reach the handler
   * as another type. Only a suspected unknown field, a refusal or an asynchronous validator makes it return a promise,
   * so that the submits of different tasks keep their order.
   */
  check(encoded: EncodedArgs): void | Promise<void> {
    const schema = this.#schema;
    if (schema === undefined) {
      this.#refuseConversion(encoded.conversions[0]);
      return;
    }

    const args = parseJson(encoded.payload.text) as object;
    const { watched, unread } = watchReads(args);
    return whenValidated(schema, watched, (validated) => {
      if (validated.issues) {
        return this.#refuse(schema, encoded.payload, validated.issues);
      }

      this.#requireKnown(validated.value, unread);
      this.#refuseHiddenDefault(args, validated.value);
      const restoring = requireRestored(schema, encoded, validated.value, (lost) => this.#refuseConversion(lost));
      const requireKnownFields = (): void | Promise<void> =>
        encoded.isRemote ? undefined : this.#requireKnownFields(schema, args, validated.value);
      return restoring ? restoring.then(requireKnownFields) : requireKnownFields();
    });
  }

  /** Returns the handler's arguments. Invalid ones throw a DeadLetter, and unknown ones an ordinary error. */
  async decode(data: unknown): Promise<unknown> {
    if (Object.prototype.toString.call(data) !== "[object Object]") {
      throw new DeadLetter(this.#invalid(NOT_AN_OBJECT));
    }
    if (this.#schema === undefined) {
      return data;
    }

    try {
      return await this.#validate(this.#schema, data as object);
    } catch (thrown) {
      const isOwn = thrown instanceof UnknownArgsError || requestedOutcome(thrown) !== undefined;
      throw isOwn ? thrown : this.#withoutMessage(thrown);
    }
  }

  async #validate(schema: ArgsSchema, data: object): Promise<unknown> {
    let args = data;
    let validated = await schema["~standard"].validate(args);
    if (validated.issues) {
      args = await withoutUnknown(schema, data);
      validated = await schema["~standard"].validate(args);
    }

    const removed = args === data ? [] : Object.keys(data).filter((name) => !Object.hasOwn(args, name));
    const problems = this.#ignoresUnknown ? [] : describeUnknown(removed.map(unknownName));
    if (validated.issues) {
      const hasUnknown = problems.length > 0 || (!this.#ignoresUnknown && [...validated.issues].some(isUnknownField));
      const invalid = await describeIssues(schema, args, validated.issues);
      throw hasUnknown ? this.#unknown([...problems, invalid]) : new DeadLetter(this.#invalid(invalid));
    }

    if (!this.#ignoresUnknown) {
      problems.push(...describeUnknown(await unknownArgs(schema, args, validated.value)));
    }
    if (problems.length > 0) {
      throw this.#unknown(problems);
    }
    return validated.value;
  }

  #unknown(problems: readonly string[]): UnknownArgsError {
    const remedy = "keep the field in the schema until its jobs have ended, or set ignoreUnknownArgs";
    return new UnknownArgsError(`${this.#invalid(problems.join("; "))}; ${remedy}`);
  }

  /** What a transform throws, such as the error of JSON.parse or BigInt, quotes the payload. */
  #withoutMessage(thrown: unknown): WaggleError {
    const type = thrown instanceof Error ? thrown.name : typeof thrown;
    return new WaggleError(`the schema of task ${this.#task} threw ${type}; validate the job's payload to see why`);
  }

  #refuseConversion(conversion: Conversion | undefined): void {
    if (conversion === undefined) {
      return;
    }

    const remedy =
      conversion.kind === "date"
        ? "pass its toISOString(), or restore it with a schema in the task's args option, such as z.coerce.date()"
        : "pass plain data, or restore it with a schema in the task's args option";
    throw new InvalidRequestError(`${this.#invalid(describeConversion(conversion))}; ${remedy}`);
  }

  async #refuse(schema: ArgsSchema, payload: RawJson, issues: readonly Issue[]): Promise<never> {
    const problem = await describeIssues(schema, parseJson(payload.text) as object, issues);
    throw new InvalidRequestError(this.#invalid(problem));
  }

  #requireKnown(output: unknown, unread: Set<PropertyKey>): void {
    const dropped = [...unread].filter((key) => !Object.hasOwn(Object(output), key));
    this.#refuseUnknown(dropped.map((key) => unknownName(String(key))));
  }

  /** A job would count as null in a limit, although its handler gets a value from the schema. */
  #refuseHiddenDefault(args: object, output: unknown): void {
    for (const name of this.#withoutDefault) {
      if (!Object.hasOwn(args, name) && (valueAt(output, [name]) ?? null) !== null) {
        throw unreadableDefault(this.#task, name);
      }
    }
  }

  /** Refuses the nested fields for which a worker would fail the job. */
  #requireKnownFields(schema: ArgsSchema, args: object, output: unknown): void | Promise<void> {
    const names = this.#ignoresUnknown ? [] : unknownArgs(schema, args, output);
    return names instanceof Promise ? names.then((found) => this.#refuseUnknown(found)) : this.#refuseUnknown(names);
  }

  #refuseUnknown([name]: readonly string[]): void {
    if (name !== undefined) {
      throw new InvalidRequestError(this.#invalid(`${name}: unknown; remove it, or add it to the schema`));
    }
  }

  #invalid(problem: string): string {
    return `invalid arguments of task ${this.#task}: ${printable(problem)}`;
  }
}

function describeUnknown(names: readonly string[]): string[] {
  return names.slice(0, MAX_NAMES_SHOWN).map((name) => `${name}: unknown`);
}

/** Removes the arguments that the schema does not know. A strict one refuses them. */
async function withoutUnknown(schema: ArgsSchema, args: object): Promise<object> {
  const { watched, unread } = watchReads(args);
  const { issues = [] } = await schema["~standard"].validate(watched);
  const refused = new Set([...issues].filter(refusesArgument).flatMap(pathOf));

  const known = Object.entries(args).filter(([name]) => !unread.has(name) && !refused.has(name));
  return Object.fromEntries(known);
}

/** Valibot and ArkType read an unknown argument, in order to report it in this way. */
function refusesArgument(issue: Issue): boolean {
  const { expected } = issue as { expected?: unknown };
  return issue.path?.length === 1 && (expected === "never" || expected === "removed");
}

/** Standard Schema cannot list a schema's fields, and its output may rename them. It knows those that it reads. */
function watchReads(args: object): { watched: object; unread: Set<PropertyKey> } {
  const unread = new Set<PropertyKey>(Object.keys(args));
  const watched = new Proxy(args, {
    get(target, name) {
      unread.delete(name);
      return Reflect.get(target, name);
    },
  });
  return { watched, unread };
}
