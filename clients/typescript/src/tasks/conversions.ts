// The values that JSON can hold, but returns as another type. Those that it cannot hold are refused in json.ts.
import { isDeepStrictEqual, types } from "node:util";
import { parseJson, type RawJson } from "../json.js";
import type { ArgsSchema, Validated } from "./schema.js";
import { isContainer, type Path, unknownName, valueAt } from "./schema-probe.js";

const MAX_LEVELS_SHOWN = 8;

/** A value that does not arrive as it was sent. */
export interface Conversion {
  /** It may have the keys of a record, so show it only through describePath. */
  readonly path: Path;
  /** The value as it was sent. */
  readonly value: unknown;
  /**
   * An `instance` arrives without its methods, and one with `getters` also without their values. An `empty` one has no
   * public field, so nothing of it arrives.
   */
  readonly kind: "date" | "toJSON" | "bigint" | "instance" | "getters" | "empty";
  /** The name of its class. */
  readonly type: string;
}

const ARRIVES_AS: Record<Conversion["kind"], string> = {
  date: "a string",
  toJSON: "what its toJSON returns",
  bigint: "a number",
  instance: "a plain object, without its methods",
  getters: "a plain object, without the values of its getters",
  empty: "an empty object",
};

/** Lists the conversions in a value that stringifyJson has accepted. */
export function conversionsOf(root: unknown): Conversion[] {
  const conversions: Conversion[] = [];
  const path: string[] = [];

  function visit(value: unknown): void {
    if (typeof value === "bigint" && Number.isSafeInteger(Number(value))) {
      conversions.push({ path: [...path], value, kind: "bigint", type: "bigint" });
    }
    if (!isContainer(value)) {
      return;
    }

    const kind = kindOf(value);
    if (kind !== undefined) {
      conversions.push({ path: [...path], value, kind, type: classOf(value) });
    }
    if (kind === "date" || kind === "toJSON") {
      return;
    }

    for (const key of Object.keys(value)) {
      path.push(key);
      visit(value[key]);
      path.pop();
    }
  }

  visit(root);
  return conversions;
}

/** Says where a value is, and what would become of it. */
export function describeConversion({ path, kind, type }: Conversion): string {
  const problem = `a ${type} would reach the handler as ${ARRIVES_AS[kind]}`;
  return path.length === 0 ? problem : `${describePath(path)}: ${problem}`;
}

/** Writes a path with `*` for each key that looks like neither a field nor an index. */
export function describePath(path: Path): string {
  const names = path.slice(0, MAX_LEVELS_SHOWN).map((key) => (/^\d{1,6}$/.test(key) ? key : unknownName(key)));
  return names.join(".") + (path.length > MAX_LEVELS_SHOWN ? ".…" : "");
}

/**
 * Calls `refuse` with a conversion that the schema neither undoes nor asks for: given the original value, it would
 * have returned something else than `output`, which it has made of the JSON. Only an asynchronous validator makes this
 * return a promise.
 */
export function requireRestored(
  schema: ArgsSchema,
  encoded: { readonly payload: RawJson; readonly conversions: readonly Conversion[] },
  output: unknown,
  refuse: (lost: Conversion) => void,
): void | Promise<void> {
  const suspects = encoded.conversions.filter(({ path, value }) => !hasSameType(valueAt(output, path), value));
  if (suspects.length === 0) {
    return;
  }

  // From the inside out, so that no original is written to.
  const holder = { root: parseJson(encoded.payload.text) };
  for (const { path, value } of suspects.toReversed()) {
    const steps = ["root", ...path];
    Reflect.set(valueAt(holder, steps.slice(0, -1)) as object, steps.at(-1) as string, value);
  }

  function compare(validated: Validated<unknown>): void {
    const lost = validated.issues ? undefined : suspects.find((suspect) => differs(suspect, validated.value, output));
    if (lost !== undefined) {
      refuse(lost);
    }
  }

  const validated = validateOriginal(schema, holder.root);
  return "then" in validated ? validated.then(compare) : compare(validated);
}

/** A transform that expects JSON may throw at the original. Its schema then asks for the conversion. */
function validateOriginal(schema: ArgsSchema, original: unknown): Validated<unknown> | Promise<Validated<unknown>> {
  const refused = { issues: [] };
  try {
    const validated = schema["~standard"].validate(original);
    return "then" in validated ? validated.catch(() => refused) : validated;
  } catch {
    return refused;
  }
}

/** Compares the schema's outputs for the original and for its JSON, at the place of one conversion. */
function differs({ path, value }: Conversion, ofOriginal: unknown, ofJson: unknown): boolean {
  const wanted = valueAt(ofOriginal, path);
  const actual = valueAt(ofJson, path);
  if (!hasSameType(wanted, actual)) {
    return true;
  }
  if (!isContainer(value) || !isContainer(wanted)) {
    return false;
  }

  const getters = Object.keys(wanted).filter((key) => key in value && !Object.hasOwn(value, key));
  return getters.some((key) => !isDeepStrictEqual(wanted[key], valueAt(actual, [key])));
}

function hasSameType(a: unknown, b: unknown): boolean {
  return isContainer(a) && isContainer(b) ? classOf(a) === classOf(b) : typeof a === typeof b;
}

function kindOf(value: Record<string, unknown>): Conversion["kind"] | undefined {
  if (typeof value.toJSON === "function") {
    return types.isDate(value) ? "date" : "toJSON";
  }
  if (Array.isArray(value)) {
    return undefined;
  }

  const kind = instanceKindOf(value);
  return kind !== undefined && Object.keys(value).length === 0 ? "empty" : kind;
}

function instanceKindOf(value: object): Conversion["kind"] | undefined {
  // The last prototype is that of Object, also in another realm.
  let kind: Conversion["kind"] | undefined;
  let prototype = Object.getPrototypeOf(value);
  while (prototype !== null && Object.getPrototypeOf(prototype) !== null) {
    for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (member.get !== undefined) {
        return "getters";
      }
      kind = name === "constructor" ? kind : "instance";
    }
    prototype = Object.getPrototypeOf(prototype);
  }
  return kind;
}

function classOf(value: object): string {
  const name: unknown = Object.getPrototypeOf(value)?.constructor?.name;
  return typeof name === "string" && name !== "" ? name : "Object";
}
