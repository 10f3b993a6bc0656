// Encodes and validates arguments. The sender and the worker both validate the decoded JSON, so they agree.
import { types } from "node:util";
import { InvalidRequestError, WaggleError } from "../errors.js";
import { parseJson, RawJson, stringifyJson } from "../json.js";
import { printable } from "../refusal.js";
import type { Logger } from "../worker/log.js";
import { DeadLetter, requestedOutcome } from "../worker/outcomes.js";
import { type Conversion, ConversionLog, conversionsOf } from "./conversions.js";
import { DroppedArgs } from "./dropped.js";
import { describeIssues, pathOf } from "./issues.js";
import { unknownName, valueAt } from "./schema-probe.js";

const NOT_AN_OBJECT = 'they must be a JSON object, such as {"id":7}';
const DATE_AS_STRING =
  "a Date would reach the handler as a string; pass its toISOString(), " +
  "or restore it with a schema in the task's args option, such as z.coerce.date()";

/** A validator that implements Standard Schema, as those of Zod, Valibot and ArkType do. */
export interface ArgsSchema<Input = unknown, Output = Input> {
  /** The members that the standard defines. */
  readonly "~standard": {
    readonly validate: (value: unknown) => Validated<Output> | Promise<Validated<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

/** What a validator returns. */
export type Validated<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

/** One reason why a value does not fit a schema. */
export interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The arguments of one job. Later changes to the original do not affect them. */
export interface EncodedArgs {
  readonly payload: RawJson;
  readonly conversions: readonly Conversion[];
}

/** The arguments of one task. */
export class ArgsCodec {
  /** Takes the conversions in the task's arguments and results. */
  readonly conversionLog: ConversionLog;
  readonly #task: string;
  readonly #schema: ArgsSchema | undefined;
  readonly #dropped: DroppedArgs | undefined;

  constructor(task: string, schema: ArgsSchema | undefined, logger: Logger) {
    if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function") {
      throw new InvalidRequestError("args must be a Standard Schema validator, such as z.object({ id: z.number() })");
    }

    this.conversionLog = new ConversionLog(logger);
    this.#task = task;
    this.#schema = schema;
    this.#dropped = schema && new DroppedArgs(schema, logger);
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

    return { payload: new RawJson(json), conversions: isRemote ? [] : conversions };
  }

  /**
   * Refuses arguments that do not fit the schema, of which the schema would discard one, or whose Date would not be
   * restored. Only a refusal or an asynchronous validator makes it return a promise, so that the submits of different
   * tasks keep their order.
   */
  check(encoded: EncodedArgs): void | Promise<void> {
    const schema = this.#schema;
    if (schema === undefined) {
      this.#checkWithoutSchema(encoded.conversions);
      return;
    }

    const { watched, unread } = watchReads(parseJson(encoded.payload.text) as object);
    return whenValidated(schema, watched, (validated) => {
      if (validated.issues) {
        return this.#refuse(schema, encoded.payload, validated.issues);
      }

      this.#requireKnown(validated.value, unread);
      this.conversionLog.note("an argument", encoded.conversions.filter(losesGetters));
      return this.#requireDates(schema, encoded, validated.value);
    });
  }

  /** Returns the handler's arguments, or throws a DeadLetter. */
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
      throw requestedOutcome(thrown) === undefined ? this.#withoutMessage(thrown) : thrown;
    }
  }

  async #validate(schema: ArgsSchema, data: object): Promise<unknown> {
    let args = data;
    let validated = await schema["~standard"].validate(args);
    if (validated.issues) {
      args = await withoutUnknown(schema, data);
      validated = await schema["~standard"].validate(args);
    }
    if (validated.issues) {
      throw new DeadLetter(this.#invalid(await describeIssues(schema, args, validated.issues)));
    }

    if (args !== data) {
      this.#dropped?.noteRemoved(Object.keys(data).filter((name) => !Object.hasOwn(args, name)));
    }
    await this.#dropped?.inspect(args, validated.value);
    return validated.value;
  }

  /** What a transform throws, such as the error of JSON.parse or BigInt, quotes the payload. */
  #withoutMessage(thrown: unknown): WaggleError {
    const type = thrown instanceof Error ? thrown.name : typeof thrown;
    return new WaggleError(`the schema of task ${this.#task} threw ${type}; validate the job's payload to see why`);
  }

  #checkWithoutSchema(conversions: readonly Conversion[]): void {
    if (conversions.some(({ kind }) => kind === "date")) {
      throw new InvalidRequestError(this.#invalid(DATE_AS_STRING));
    }
    this.conversionLog.note("an argument", conversions);
  }

  async #refuse(schema: ArgsSchema, payload: RawJson, issues: readonly Issue[]): Promise<never> {
    const problem = await describeIssues(schema, parseJson(payload.text) as object, issues);
    throw new InvalidRequestError(this.#invalid(problem));
  }

  #requireKnown(output: unknown, unread: Set<PropertyKey>): void {
    for (const key of unread) {
      if (!Object.hasOwn(Object(output), key)) {
        const problem = `${unknownName(String(key))}: unknown; remove it, or add it to the schema`;
        throw new InvalidRequestError(this.#invalid(problem));
      }
    }
  }

  /** Refuses a Date that the schema returns as a string, although it would have passed the Date itself on. */
  #requireDates(schema: ArgsSchema, { payload, conversions }: EncodedArgs, output: unknown): void | Promise<void> {
    const lost = conversions.filter(({ kind, path }) => kind === "date" && typeof valueAt(output, path) === "string");
    if (lost.length === 0) {
      return;
    }

    const args = parseJson(payload.text) as object;
    for (const { path } of lost) {
      const date = new Date(valueAt(args, path) as string);
      Reflect.set(valueAt(args, path.slice(0, -1)) as object, path.at(-1) as string, date);
    }

    return whenValidated(schema, args, (validated) => {
      if (!validated.issues && lost.some(({ path }) => types.isDate(valueAt(validated.value, path)))) {
        throw new InvalidRequestError(this.#invalid(DATE_AS_STRING));
      }
    });
  }

  #invalid(problem: string): string {
    return `invalid arguments of task ${this.#task}: ${printable(problem)}`;
  }
}

function losesGetters({ kind }: Conversion): boolean {
  return kind === "getters";
}

/** Calls `next` at once, unless the validator is asynchronous. */
function whenValidated(
  schema: ArgsSchema,
  args: object,
  next: (validated: Validated<unknown>) => void | Promise<void>,
): void | Promise<void> {
  const validated = schema["~standard"].validate(args);
  return "then" in validated ? validated.then(next) : next(validated);
}

/** Removes the arguments that a newer sender has added, which a strict schema would refuse in a deploy. */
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
