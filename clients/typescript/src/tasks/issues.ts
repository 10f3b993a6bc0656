// Describes a validator's issues without their messages. Those may quote the payload, and errors are stored in clear.
import type { ArgsSchema, Issue } from "./schema.js";
import { type Path, PathNames } from "./schema-probe.js";

const MAX_ISSUES = 5;

/** The members that Zod, Valibot and ArkType add to an issue. */
interface Details {
  code?: unknown;
  expected?: unknown;
  kind?: unknown;
  type?: unknown;
  domain?: unknown;
}

/** Names the fields of the first issues, and the checks that they fail. */
export async function describeIssues(schema: ArgsSchema, args: object, issues: readonly Issue[]): Promise<string> {
  const pathNames = new PathNames(schema, args);
  const texts: string[] = [];

  for (const issue of [...issues].slice(0, MAX_ISSUES)) {
    const names = await pathNames.of(pathOf(issue));
    const problem = problemOf(issue as Details);
    texts.push(names.length === 0 ? problem : `${names.join(".")}: ${problem}`);
  }
  return texts.join("; ");
}

/** Returns where an issue is. */
export function pathOf({ path = [] }: Issue): Path {
  return Array.from(path, (part) => String(typeof part === "object" && part !== null ? part.key : part));
}

/** Reports whether a strict schema has raised the issue for a field that it does not declare. */
export function isUnknownField(issue: object): boolean {
  const { code, expected } = issue as Details;
  return code === "unrecognized_keys" || code === "undeclared" || expected === "never" || expected === "removed";
}

function problemOf(issue: Details): string {
  const { code, expected, kind, type, domain } = issue;
  if (isUnknownField(issue)) {
    return "unknown field";
  }

  // Valibot reports a missing field as an issue of the object, which expects the quoted name.
  const isValibotType = kind === "schema";
  if (code === "required" || (isValibotType && /object/.test(String(type)) && /^"/.test(String(expected)))) {
    return "missing";
  }

  if (code === "invalid_type" && isWord(expected)) {
    return `expected ${expected}`;
  }
  if (code === "domain" && isWord(domain)) {
    return `expected ${domain}`;
  }
  if (isValibotType && isWord(type)) {
    return `expected ${type}`;
  }

  const check = code ?? type;
  return isWord(check) ? `fails the check ${check}` : "does not fit the schema";
}

function isWord(value: unknown): value is string {
  return typeof value === "string" && /^[A-Za-z][A-Za-z\d_]{0,31}$/.test(value);
}
