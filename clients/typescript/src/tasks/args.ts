// Encodes and validates arguments. The sender and the worker both validate the decoded JSON, so they agree.
import { InvalidRequestError } from "../errors.js";
import { parseJson, RawJson, stringifyJson } from "../json.js";
import { printable } from "../refusal.js";
import { DeadLetter } from "../worker/outcomes.js";

const MAX_ISSUES = 5;
const NOT_AN_OBJECT = 'they must be a JSON object, such as {"id":7}';

/** A validator that implements Standard Schema, as those of Zod, Valibot and ArkType do. */
export interface ArgsSchema<Input = unknown, Output = Input> {
  /** The members that the standard defines. */
  readonly "~standard": {
    readonly validate: (value: unknown) => Validated<Output> | Promise<Validated<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type Validated<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The arguments of one task. */
export class ArgsCodec {
  readonly #task: string;
  readonly #schema: ArgsSchema | undefined;

  constructor(task: string, schema: ArgsSchema | undefined) {
    if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function") {
      throw new InvalidRequestError("args must be a Standard Schema validator, such as z.object({ id: z.number() })");
    }

    this.#task = task;
    this.#schema = schema;
  }

  /** Returns the payload, which later changes to the arguments do not affect. */
  encode(args: unknown = {}): RawJson {
    const json = stringifyJson(args);
    if (!json.startsWith("{")) {
      throw new InvalidRequestError(this.#invalid(NOT_AN_OBJECT));
    }
    return new RawJson(json);
  }

  /**
   * Refuses a payload that does not fit the schema, or has an argument that the schema would discard. Only an
   * asynchronous validator makes it return a promise, so that the submits of different tasks keep their order.
   */
  check(payload: RawJson): void | Promise<void> {
    if (this.#schema === undefined) {
      return;
    }

    const { watched, unread } = watchReads(parseJson(payload.text) as object);
    const validated = this.#schema["~standard"].validate(watched);
    if ("then" in validated) {
      return validated.then((settled) => this.#requireFit(settled, unread));
    }
    this.#requireFit(validated, unread);
  }

  /** Returns the handler's arguments, or throws a DeadLetter. */
  async decode(data: unknown): Promise<unknown> {
    if (Object.prototype.toString.call(data) !== "[object Object]") {
      throw new DeadLetter(this.#invalid(NOT_AN_OBJECT));
    }
    if (this.#schema === undefined) {
      return data;
    }

    let validated = await this.#schema["~standard"].validate(data);
    if (validated.issues) {
      validated = await validateKnown(this.#schema, data as object);
    }
    if (validated.issues) {
      throw new DeadLetter(this.#invalid(describeIssues(validated.issues)));
    }
    return validated.value;
  }

  #requireFit(validated: Validated<unknown>, unread: Set<PropertyKey>): void {
    if (validated.issues) {
      throw new InvalidRequestError(this.#invalid(describeIssues(validated.issues)));
    }

    for (const name of unread) {
      if (!Object.hasOwn(Object(validated.value), name)) {
        throw new InvalidRequestError(this.#invalid(`${String(name)}: unknown; remove it, or add it to the schema`));
      }
    }
  }

  #invalid(problem: string): string {
    return `invalid arguments of task ${this.#task}: ${printable(problem)}`;
  }
}

/** Validates without the arguments that a newer sender has added, which a strict schema would refuse in a deploy. */
async function validateKnown(schema: ArgsSchema, args: object): Promise<Validated<unknown>> {
  const { watched, unread } = watchReads(args);
  const { issues = [] } = await schema["~standard"].validate(watched);
  const refused = new Set([...issues].filter(refusesArgument).flatMap(pathOf));

  const known = Object.entries(args).filter(([name]) => !unread.has(name) && !refused.has(name));
  return schema["~standard"].validate(Object.fromEntries(known));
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

function describeIssues(issues: readonly Issue[]): string {
  return issues.slice(0, MAX_ISSUES).map(describeIssue).join("; ");
}

function describeIssue(issue: Issue): string {
  const names = pathOf(issue);
  return names.length === 0 ? issue.message : `${names.join(".")}: ${issue.message}`;
}

function pathOf({ path = [] }: Issue): string[] {
  return Array.from(path, (part) => String(typeof part === "object" ? part.key : part));
}
