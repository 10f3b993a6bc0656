// JSON with exact integers. No error of this module quotes the data.
import { randomUUID } from "node:crypto";
import { InvalidRequestError } from "./errors.js";

/** The broker's limit on the nesting of a payload. It also ends the encoding of a circular value. */
const MAX_DEPTH = 512;
/** Converting a longer integer would block the event loop. Python has the same limit. */
const MAX_DIGITS = 4300;
const TOO_MANY_DIGITS = 10n ** BigInt(MAX_DIGITS);
/** JavaScript writes numbers from here on with an exponent, so no reader takes them for exact integers. */
const FIRST_WITH_EXPONENT = 1e21;

/** JSON text that stringifyJson includes as it is. */
export class RawJson {
  constructor(readonly text: string) {}
}

/**
 * Parses JSON as JSON.parse does, except that an integer outside the safe range becomes a bigint. The last of
 * duplicate keys wins, and `__proto__` is an ordinary key. Throws a SyntaxError.
 */
export function parseJson(text: string): unknown {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw new SyntaxError("the text is not valid JSON");
  }

  // Every unsafe integer has at least 16 digits.
  if (!/(?:^|[\s:,[-])\d{16}/.test(text)) {
    return value;
  }

  // The integers pass through JSON.parse as marked strings, because a reviver overflows the stack on deep input.
  const marker = randomUUID();
  const marked = quoteUnsafeIntegers(text, marker);
  return marked === text ? value : restoreIntegers(JSON.parse(marked), marker);
}

/** Replaces each unsafe integer in valid JSON with a string of the marker and the digits. */
function quoteUnsafeIntegers(text: string, marker: string): string {
  const tokens = /"|-?\d[\d.eE+-]*/g;
  let result = "";
  let copied = 0;

  for (let match = tokens.exec(text); match !== null; match = tokens.exec(text)) {
    const token = match[0];
    if (token === '"') {
      tokens.lastIndex = endOfString(text, tokens.lastIndex);
    } else if (isUnsafeInteger(token)) {
      result += `${text.slice(copied, match.index)}"${marker}${token}"`;
      copied = tokens.lastIndex;
    }
  }
  return result + text.slice(copied);
}

/** Returns the position after the closing quote of the string whose content begins at start. */
function endOfString(text: string, start: number): number {
  let position = start;
  while (text[position] !== '"') {
    position += text[position] === "\\" ? 2 : 1;
  }
  return position + 1;
}

function isUnsafeInteger(token: string): boolean {
  if (token.length < 16 || /[.eE]/.test(token)) {
    return false;
  }
  if (token.replace("-", "").length > MAX_DIGITS) {
    throw new SyntaxError(`the JSON has an integer of more than ${MAX_DIGITS} digits`);
  }
  return !Number.isSafeInteger(Number(token));
}

/** Turns the marked strings into bigints. It does not recurse, so no depth overflows the stack. */
function restoreIntegers(value: unknown, marker: string): unknown {
  const root = { value };
  const containers: Record<string, unknown>[] = [root];

  for (let container = containers.pop(); container !== undefined; container = containers.pop()) {
    for (const [key, member] of Object.entries(container)) {
      if (typeof member === "string" && member.startsWith(marker)) {
        container[key] = BigInt(member.slice(marker.length));
      } else if (typeof member === "object" && member !== null) {
        containers.push(member as Record<string, unknown>);
      }
    }
  }
  return root.value;
}

/**
 * Encodes a value as JSON.stringify does, and a bigint as an integer. It omits properties that are undefined, and
 * throws an InvalidRequestError for anything else that JSON.stringify would drop or change. `reservedLevels` of
 * the limit on nesting are left for the document that will hold the value.
 */
export function stringifyJson(value: unknown, reservedLevels = 0): string {
  return encode(value, "", reservedLevels);
}

function encode(original: unknown, key: string, depth: number): string {
  const value = applyToJson(original, key);

  switch (typeof value) {
    case "string":
    case "boolean":
      return JSON.stringify(value);
    case "number":
      return encodeNumber(value);
    case "bigint":
      return encodeBigint(value);
    case "object":
      return value === null ? "null" : encodeObject(value, depth);
    default:
      throw unencodable(`a value of type ${typeof value}`, "use null or leave it out");
  }
}

function applyToJson(value: unknown, key: string): unknown {
  if (typeof value !== "object" || value === null) {
    return value;
  }

  // Both have a toJSON that loses their meaning.
  if (ArrayBuffer.isView(value)) {
    throw unencodable("binary data", "send a Uint8Array as the whole payload, or convert it to base64");
  }
  if (value instanceof Date && Number.isNaN(value.getTime())) {
    throw unencodable("an invalid Date", "use a valid one or null");
  }

  return "toJSON" in value && typeof value.toJSON === "function" ? value.toJSON(key) : value;
}

function encodeNumber(value: number): string {
  if (!Number.isFinite(value)) {
    throw unencodable("NaN or Infinity", "use null or a string");
  }

  const size = Math.abs(value);
  if (size > Number.MAX_SAFE_INTEGER && size < FIRST_WITH_EXPONENT) {
    throw unencodable("a number beyond 2^53 - 1", "it may already be rounded, so use a bigint or a string");
  }
  return String(value);
}

function encodeBigint(value: bigint): string {
  if (value >= TOO_MANY_DIGITS || -value >= TOO_MANY_DIGITS) {
    throw unencodable(`an integer of more than ${MAX_DIGITS} digits`, "use a string");
  }
  return String(value);
}

function encodeObject(value: object, depth: number): string {
  if (value instanceof RawJson) {
    return value.text;
  }
  if (depth >= MAX_DEPTH) {
    throw unencodable(`a value that is circular or has more than ${MAX_DEPTH} levels in its request`, "flatten it");
  }

  const parts: string[] = [];
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) {
      parts.push(encode(value[index], String(index), depth + 1));
    }
    return `[${parts.join(",")}]`;
  }

  // The contents of a Map, Set, Error, Promise and the like are not properties.
  const type = Object.prototype.toString.call(value);
  if (type !== "[object Object]") {
    throw unencodable(`a value of type ${type.slice("[object ".length, -1)}`, "convert it to a plain object or array");
  }

  for (const key of Object.keys(value)) {
    const member: unknown = Reflect.get(value, key);
    if (member !== undefined) {
      parts.push(`${JSON.stringify(key)}:${encode(member, key, depth + 1)}`);
    }
  }
  return `{${parts.join(",")}}`;
}

function unencodable(what: string, remedy: string): InvalidRequestError {
  return new InvalidRequestError(`cannot encode ${what} as JSON; ${remedy}`);
}
