// Checks the arguments of each kind of wait, and says how it is stored and decoded.
import { checkOptions } from "../../check.js";
import { InvalidRequestError } from "../../errors.js";
import type { StepKind, WireStep } from "../../handle/step.js";
import { DeadLetter } from "../../worker/outcomes.js";
import { Flow, FlowJob } from "../flow.js";
import { checkTopic } from "../messages.js";
import type { ArgsSchema } from "../schema.js";
import { checkStepName, checkWaitMs } from "./api.js";
import type { Run } from "./context.js";
import {
  type ChildOptions,
  type ReceiveOptions,
  SignalTimeoutError,
  type TopicSchemas,
  type WaitForOptions,
} from "./methods.js";
import { quote } from "./names.js";
import type { Wait } from "./pending.js";
import { applySchema, checkSchema, resultOfChild } from "./values.js";

const MAX_TOPICS = 16;

/** Turns a stored outcome into what the handler gets. */
export type Decode = (step: WireStep) => Promise<unknown>;

/** A call of `sleep`, `waitFor`, `receive` or `run`. */
export interface WaitCall extends Wait {
  readonly name: string;
  readonly kind: StepKind;
  readonly decode: Decode;
  /** Names the call if brokers of 0.7.0 lack it. */
  readonly feature?: string | undefined;
}

/** The topics of a receive. */
export type Topics = string | readonly string[] | TopicSchemas;

/** Describes `job.sleep`. */
export function sleepCall(name: string, ms: number): WaitCall {
  const request = { name, kind: "sleep", timeoutMs: checkWaitMs("the time of a sleep", ms) } as const;
  return { ...request, request: () => request, decode: async () => {} };
}

/** Describes `job.waitFor`. */
export function signalCall({ errors }: Run, signalName: string, options: WaitForOptions): WaitCall {
  checkOptions(options, { name: true, timeoutMs: true, schema: true });
  checkStepName(signalName);
  checkSchema(options.schema);
  const { name = signalName, schema } = options;
  const timeoutMs = options.timeoutMs === undefined ? undefined : checkWaitMs("timeoutMs", options.timeoutMs);
  const signal = name === signalName ? undefined : signalName;

  const decode: Decode = async ({ state, value }) => {
    if (state === "timed_out") {
      throw errors.markLasting(new SignalTimeoutError(signalName));
    }
    return applySchema(schema, value, misfit(`the value of signal ${quote(signalName)}`));
  };
  const kind = "signal";
  return { name, kind, request: () => ({ name, kind, signal, timeoutMs }), decode, feature: signal && "a named wait" };
}

/** Describes `job.receive`. */
export function receiveCall({ app, errors }: Run, name: string, given: Topics, options: ReceiveOptions): WaitCall {
  checkOptions(options, { timeoutMs: true, until: true, signal: true });
  const schemas = schemasOf(given);
  const topics = [...schemas.keys()];

  // It may begin later, when the handler awaits it.
  const deadline = deadlineOf(options, app.connection.now());
  const timeoutMs = (): number | undefined => deadline && Math.max(deadline - app.connection.now(), 0);

  const decode: Decode = async (step) => {
    if (step.state === "timed_out") {
      throw errors.markLasting(new SignalTimeoutError(name, topics));
    }
    const { topic, value } = step.value as { topic: string; value: unknown };
    return { topic, value: await applySchema(schemas.get(topic), value, misfit(`the message of ${quote(name)}`)) };
  };
  const kind = "receive";
  const request: Wait["request"] = () => ({ name, kind, topics, timeoutMs: timeoutMs() });
  return { name, kind, request, decode, signal: options.signal, feature: "job.receive" };
}

/** Describes `job.run`. */
export function childCall(
  { app, job, errors }: Run,
  name: string,
  child: FlowJob | Flow,
  options: ChildOptions,
): WaitCall {
  checkOptions(options, { name: true, onFailure: true, detach: true });
  const { detach = false, ...flowOptions } = options;
  if (typeof detach !== "boolean") {
    throw new InvalidRequestError("detach must be true or false");
  }
  const submit = Flow.prepareChild(app, child, flowOptions);

  const decode: Decode = async (step) => {
    try {
      return resultOfChild(step, child instanceof FlowJob);
    } catch (error) {
      throw errors.markLasting(error);
    }
  };
  const request = { name, kind: "run", detach: detach || undefined } as const;
  return { ...request, request: () => request, decode, submitChild: (id) => submit(id, job.signal) };
}

function misfit(subject: string): (problem: string) => Error {
  return (problem) => new DeadLetter(`${subject} does not fit its schema: ${problem}`);
}

function schemasOf(topics: Topics): Map<string, ArgsSchema | undefined> {
  const isList = typeof topics === "string" || Array.isArray(topics);
  const listed = isList ? [topics].flat().map((topic) => [topic, undefined]) : Object.entries(Object(topics));
  const schemas = new Map(listed as [string, ArgsSchema | undefined][]);
  if (schemas.size === 0 || schemas.size > MAX_TOPICS) {
    throw new InvalidRequestError(`receive takes 1 to ${MAX_TOPICS} topics, as in job.receive("event", ["comment"])`);
  }

  for (const [topic, schema] of schemas) {
    checkTopic(topic);
    checkSchema(schema);
  }
  return schemas;
}

function deadlineOf({ timeoutMs, until }: ReceiveOptions, now: number): number | undefined {
  if (until === undefined) {
    return timeoutMs === undefined ? undefined : now + checkWaitMs("timeoutMs", timeoutMs);
  }
  if (!(until instanceof Date) || timeoutMs !== undefined) {
    throw new InvalidRequestError("give either timeoutMs or until, which is a Date");
  }
  return now + checkWaitMs("the time to until", until.getTime() - now);
}
