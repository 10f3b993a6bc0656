// The part of Standard Schema that tasks use.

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
