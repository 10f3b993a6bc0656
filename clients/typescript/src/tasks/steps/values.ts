// Turns a step's result into a stored value, and stored values into what steps and waits return.
import { InvalidRequestError, TooLargeError, WaggleError, WaitTimeoutError } from "../../errors.js";
import type { WireStep } from "../../handle/step.js";
import { parseJson, type RawJson } from "../../json.js";
import { printable } from "../../refusal.js";
import { type Conversion, requireRestored } from "../conversions.js";
import { outcomeOf, type WireFlowJob } from "../flow-status.js";
import { describeIssues } from "../issues.js";
import { JobFailedError, Outcomes } from "../outcomes.js";
import { encodeResult, refuseConversion, resultConversionsOf } from "../results.js";
import type { ArgsSchema, Validated } from "../schema.js";
import { quote } from "./names.js";

/** The value of a completed `run`. */
export interface FlowOutcome {
  state: string;
  single: boolean;
  /** Those of the last stage if the flow has completed, and otherwise at most the first that has failed. */
  jobs: Omit<WireFlowJob, "position">[] | null;
  tooLarge?: boolean;
}

/** Refuses a `schema` option that is no validator. */
export function checkSchema(schema: ArgsSchema | undefined): void {
  if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function") {
    throw new InvalidRequestError("schema must be a Standard Schema validator, such as z.object({ id: z.number() })");
  }
}

/** Returns the JSON of a step's result. It throws unless the handler would get the result back, or its schema's type. */
export async function encodeStepResult(
  name: string,
  schema: ArgsSchema | undefined,
  result: unknown,
): Promise<RawJson> {
  const refuse = (lost: Conversion | undefined): void =>
    refuseConversion(lost, "return plain data, or restore it with the step's schema option");
  const misfit = (problem: string): Error => new InvalidRequestError(`it does not fit its schema: ${problem}`);

  try {
    const payload = encodeResult("step's result", result ?? null);
    const conversions = resultConversionsOf(result);
    if (schema === undefined) {
      refuse(conversions[0]);
      return payload;
    }

    const output = await applySchema(schema, parseJson(payload.text), misfit);
    await requireRestored(schema, { payload, conversions }, output, refuse);
    return payload;
  } catch (cause) {
    throw new WaggleError(`the result of step ${quote(name)} cannot be stored`, { cause });
  }
}

/** Returns what the schema makes of a decoded value. If it does not fit, this throws what `refusal` returns. */
export async function applySchema(
  schema: ArgsSchema | undefined,
  value: unknown,
  refusal: (problem: string) => Error,
): Promise<unknown> {
  if (schema === undefined) {
    return value ?? undefined;
  }

  const validated = await validate(schema, value, refusal);
  if (!validated.issues) {
    return validated.value;
  }

  // Both null and undefined are stored as null.
  const absent = value === null ? await validate(schema, undefined, refusal) : validated;
  if (!absent.issues) {
    return absent.value;
  }
  throw refusal(printable(await describeIssues(schema, value as object, validated.issues)));
}

async function validate(
  schema: ArgsSchema,
  value: unknown,
  refusal: (problem: string) => Error,
): Promise<Validated<unknown>> {
  try {
    return await schema["~standard"].validate(value);
  } catch (thrown) {
    // The error of a transform may quote the value, and errors are stored in clear.
    throw refusal(`the schema threw ${thrown instanceof Error ? thrown.name : typeof thrown}`);
  }
}

/** Returns the result of a `run` that has ended, or throws, as the handle of its job or flow would. */
export function resultOfChild(step: WireStep, isJob: boolean): unknown {
  const subject = `the ${isJob ? "job" : "flow"} of ${JSON.stringify(step.name)}`;
  if (step.state === "timed_out") {
    throw new WaitTimeoutError(`${subject} has not ended within 90 days; inspect or cancel the flow ${step.flow}`);
  }

  const { state, single, jobs, tooLarge } = step.value as FlowOutcome;
  const outcomes = new Outcomes((jobs ?? []).map((job, position) => outcomeOf({ ...job, position })));
  const [first] = outcomes.jobs;
  if (isJob && first !== undefined && first.state !== "completed") {
    throw new JobFailedError(subject, first.state, first.error);
  }
  if (state !== "completed") {
    throw new JobFailedError(subject, state, first && (first.error ?? `a job of ${first.task} is ${first.state}`));
  }
  if (tooLarge) {
    throw new TooLargeError(`the results of ${subject} exceed 16 MiB; end it with a job that summarizes them`);
  }

  const results = outcomes.results();
  return single ? results[0] : results;
}
