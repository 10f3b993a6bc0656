// The tags of a job, and their header, which is the same in every language's client.
import { InvalidRequestError } from "../errors.js";

/** The header with a job's tags: a compact JSON object of strings, in the order of their names. */
export const TAGS_HEADER = "waggle-tags";

const MAX_TAGS = 16;
const MAX_HEADER_BYTES = 1024;
const FORBIDDEN = /[\p{Cc}\p{Surrogate}]/u;

/** Labels by which jobs can be found. A name is not empty and has no `=`. Integers are sent as text. */
export type Tags = Readonly<Record<string, string | number | bigint>>;

/** Valid tags that fit into a header. */
export type CheckedTags = ReadonlyMap<string, string>;

const NO_TAGS: CheckedTags = new Map();

/** Checks and copies tags. Errors do not quote a value. */
export function checkTags(tags: Tags | undefined): CheckedTags {
  if (tags === undefined) {
    return NO_TAGS;
  }
  if (Object.prototype.toString.call(tags) !== "[object Object]") {
    throw new InvalidRequestError("tags must be a plain object, such as { order: 1234 }");
  }

  const checked = new Map(Object.entries(tags).map(([name, value]) => [name, checkTag(name, value)]));
  if (!fits(checked)) {
    throw new InvalidRequestError(
      `tags must have at most ${MAX_TAGS} entries and ${MAX_HEADER_BYTES} bytes of JSON; use fewer or shorter ones`,
    );
  }
  return checked;
}

/** Returns the tags in a job's headers. A bad header has none. */
export function tagsOf(headers: Readonly<Record<string, string>>): CheckedTags {
  const header = headers[TAGS_HEADER];
  if (header === undefined || Buffer.byteLength(header) > MAX_HEADER_BYTES) {
    return NO_TAGS;
  }

  try {
    const parsed = JSON.parse(header);
    const isText = Object.values(parsed).every((value) => typeof value === "string");
    return isText ? checkTags(parsed) : NO_TAGS;
  } catch {
    return NO_TAGS;
  }
}

/** Adds the inherited tags that are not set and that fit, in the order of their names. */
export function inherit(own: CheckedTags, inherited: CheckedTags): CheckedTags {
  const tags = new Map(own);
  for (const [name, value] of sorted(inherited).filter(([name]) => !own.has(name))) {
    tags.set(name, value);
    if (!fits(tags)) {
      tags.delete(name);
    }
  }
  return tags;
}

/** Returns the value of the header. An object would put names that are numbers first. */
export function encodeTags(tags: CheckedTags): string {
  const members = sorted(tags).map(([name, value]) => `${JSON.stringify(name)}:${JSON.stringify(value)}`);
  return `{${members.join(",")}}`;
}

/** Returns the text of the value. */
function checkTag(name: string, value: unknown): string {
  const tag = `tag ${JSON.stringify(name.slice(0, 40))}`;
  if (name === "" || name.includes("=") || FORBIDDEN.test(name)) {
    throw new InvalidRequestError(`${tag} must have a name of well-formed text, without "=" or control characters`);
  }

  if (typeof value === "bigint" || Number.isSafeInteger(value)) {
    return String(value);
  }
  if (typeof value !== "string" || FORBIDDEN.test(value)) {
    throw new InvalidRequestError(`${tag} must be an integer, or well-formed text without control characters`);
  }
  return value;
}

function fits(tags: CheckedTags): boolean {
  return tags.size <= MAX_TAGS && Buffer.byteLength(encodeTags(tags)) <= MAX_HEADER_BYTES;
}

/** Sorts by UTF-8, as the other clients do. */
function sorted(tags: CheckedTags): [string, string][] {
  return [...tags].sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
}
