// What JSON makes of the types of arguments and results.

type Primitive = string | number | bigint | boolean;

/** The arguments of a task that takes none: `{}` or nothing. */
// biome-ignore lint/suspicious/noConfusingVoidType: only void lets a caller leave a generic parameter out
export type NoArgs = Record<string, never> | void;

/** The names of a task's arguments. */
export type ArgumentName<Args> = unknown extends Args ? string : Args extends NoArgs ? never : keyof Args & string;

/** Keeps a sender from passing a Date that the handler expects as a Date, and would receive as a string. */
export type Unchanged<T> = T extends Primitive
  ? T
  : T extends Date
    ? "a Date argument needs a schema in the task's args option"
    : T extends readonly (infer Item)[]
      ? Item[] extends T
        ? readonly Unchanged<Item>[]
        : UnchangedFields<T>
      : T extends object
        ? UnchangedFields<T>
        : T;

type UnchangedFields<T> = { [Name in keyof T]: Unchanged<T[Name]> };

/** The result that a handler's return value becomes. A Date is a string, and a result of null reads as undefined. */
export type ResultOf<T> = T extends null ? undefined : Decoded<T>;

// Arrays have their own case, because a mapped type would expand a recursive one without end.
type Decoded<T> = T extends Primitive
  ? T
  : T extends { toJSON(): infer Json }
    ? Json
    : T extends readonly (infer Item)[]
      ? Item[] extends T
        ? Decoded<Item>[]
        : DecodedFields<T>
      : T extends object
        ? DecodedFields<T>
        : T;

type DecodedFields<T> = { [Name in keyof T]: Decoded<T[Name]> };
