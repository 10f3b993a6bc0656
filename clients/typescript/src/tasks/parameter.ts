// Reads a default from a handler's source, as in `({ customer = "free" }) => …`. JavaScript offers no other access.

/** Stands for a default that is not a literal. */
export const UNREADABLE: unique symbol = Symbol("unreadable");

/** A comment, a string, a word or number, or any other character. */
const TOKEN = /\/\/.*|\/\*[\s\S]*?\*\/|(["'`])(?:\\[\s\S]|(?!\1)[^\\])*\1|[\p{ID_Continue}$]+|\S/gu;
const NESTING = new Map(Object.entries({ "(": 1, "[": 1, "{": 1, ")": -1, "]": -1, "}": -1 }));
const PLAIN_STRING = /^(["'`])((?:(?!\1|\$\{)[^\\])*)\1$/;
const NUMBER = /^-?(\d+\.?\d*|\.\d+)(e-?\d+)?$/;
/** With the forms that minifiers write, and without spaces. */
const KEYWORDS = new Map<string, unknown>([
  ["true", true],
  ["!0", true],
  ["false", false],
  ["!1", false],
  ["null", null],
  ["undefined", undefined],
  ["void0", undefined],
]);

/** One property of an object pattern. */
interface Entry {
  /** The first token. */
  key?: string;
  /** The tokens after its `=`, without spaces. */
  initializer?: string;
}

/** Returns the default that the first parameter's pattern gives a property, or undefined if it gives none. */
export function parameterDefault(handler: (...args: never[]) => unknown, property: string): unknown {
  const entries = patternEntries(Function.prototype.toString.call(handler));
  const entry = entries.find(({ key = "" }) => key === property || PLAIN_STRING.exec(key)?.[2] === property);
  return entry?.initializer === undefined ? undefined : literalOf(entry.initializer);
}

/** Returns nothing if the first parameter is not an object pattern. */
function patternEntries(source: string): Entry[] {
  const tokens = (source.match(TOKEN) ?? []).filter((token) => !/^\/[/*]/.test(token));
  const start = tokens.findIndex((token) => token === "(" || token === "=");
  if (tokens[start] !== "(" || tokens[start + 1] !== "{") {
    return [];
  }

  let entry: Entry = {};
  const entries = [entry];
  let depth = 0;
  for (const token of tokens.slice(start + 2)) {
    depth += NESTING.get(token) ?? 0;
    if (depth < 0) {
      break;
    }

    if (depth === 0 && token === ",") {
      entry = {};
      entries.push(entry);
    } else if (entry.initializer !== undefined) {
      entry.initializer += token;
    } else if (depth === 0 && token === "=") {
      entry.initializer = "";
    } else {
      entry.key ??= token;
    }
  }
  return entries;
}

function literalOf(text: string): unknown {
  if (KEYWORDS.has(text)) {
    return KEYWORDS.get(text);
  }
  if (NUMBER.test(text)) {
    return Number(text);
  }
  return PLAIN_STRING.exec(text)?.[2] ?? UNREADABLE;
}
