// Lists the arguments that a schema declares, where its library offers that.
import type { ArgsSchema } from "./schema.js";

/** Without these options, Zod and ArkType throw for a type that JSON Schema lacks, such as Date. */
const LENIENT = { unrepresentable: "any", fallback: ({ base }: { base: unknown }): unknown => base };

/** The top-level fields of a schema's input. */
export interface Fields {
  /** Each field's default, or undefined if it shows none. Valibot's can be a function. */
  readonly defaults: ReadonlyMap<string, unknown>;
  /** Whether the schema declares no further fields, as a record does. */
  readonly isComplete: boolean;
}

type Entries = Record<string, { default?: unknown }>;

/** A schema that may implement Standard JSON Schema, as those of Zod and ArkType do, or be an object of Valibot. */
interface Described {
  "~standard": { vendor?: string; jsonSchema?: { input(options: object): JsonSchema } };
  type?: string;
  entries?: Entries;
}

interface JsonSchema {
  properties?: Entries;
  additionalProperties?: unknown;
  patternProperties?: unknown;
}

/** Returns undefined if the schema is not a plain object, or cannot describe itself. */
export function fieldsOf(schema: ArgsSchema): Fields | undefined {
  const described = schema as Described;
  try {
    return described["~standard"].vendor === "valibot" ? valibotFields(described) : jsonSchemaFields(described);
  } catch {
    return undefined;
  }
}

function jsonSchemaFields(schema: Described): Fields | undefined {
  const json = schema["~standard"].jsonSchema?.input({ target: "draft-2020-12", libraryOptions: LENIENT });
  if (json?.properties === undefined) {
    return undefined;
  }
  return { defaults: defaultsOf(json.properties), isComplete: !json.additionalProperties && !json.patternProperties };
}

function valibotFields({ type, entries }: Described): Fields | undefined {
  return entries && { defaults: defaultsOf(entries), isComplete: type === "object" || type === "strict_object" };
}

function defaultsOf(entries: Entries): Map<string, unknown> {
  return new Map(Object.entries(entries).map(([name, field]) => [name, field.default]));
}
