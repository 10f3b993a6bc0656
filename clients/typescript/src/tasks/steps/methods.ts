// The public types of steps and waits.
import { WaggleError } from "../../errors.js";
import { Snooze } from "../../worker/outcomes.js";
import type { Flow, FlowJob, FlowOptions } from "../flow.js";
import type { ArgsSchema } from "../schema.js";
import type { ResultOf } from "../types.js";

/** The options of `job.step` without a schema. */
export interface PlainStepOptions<Result = unknown> {
  /**
   * How often the function is repeated with the task's back-off before the handler gets its error, up to 100. That uses
   * none of the job's attempts. A DeadLetter, RetryAfter or Snooze is not repeated. The default is 0.
   */
  retries?: number | undefined;
  /**
   * Runs with the step's result if the job fails for good or is cancelled, after the undos of later steps. It is
   * retried like the task, and can have no steps or waits. The default is none.
   */
  undo?: ((result: Result) => unknown) | undefined;
}

/** The options of `job.step` with a schema. */
export interface StepOptions<Input = unknown, Output = Input> extends PlainStepOptions<NoInfer<Output>> {
  /** Validates and converts the result after JSON has encoded and decoded it. One that fails dead-letters the job. */
  schema: ArgsSchema<Input, Output>;
}

/** The options of `job.receive`. */
export interface ReceiveOptions {
  /** Ends the wait with a SignalTimeoutError. The first call fixes the deadline. The default and maximum is 90 days. */
  timeoutMs?: number | undefined;
  /** The deadline, in place of `timeoutMs`. Derive it from `job.now` to share it among several waits. */
  until?: Date | undefined;
  /**
   * Lets the wait take a message until this is aborted, and then rejects it with the reason. By default, it takes one
   * only while the handler awaits it, directly or through async functions and Promise.race, any, all or allSettled.
   */
  signal?: AbortSignal | undefined;
}

/** The schema of each topic of a `job.receive`. A value that fails throws a DeadLetter. */
export type TopicSchemas = Readonly<Record<string, ArgsSchema>>;

/** A message on one of several topics. `Values` has the type of each topic's value. */
export type JobMessage<Values = Record<string, unknown>> = {
  [Topic in keyof Values]: { readonly topic: Topic; readonly value: Values[Topic] };
}[keyof Values];

/** What each topic's schema returns. */
type Outputs<Schemas> = {
  [Topic in keyof Schemas]: Schemas[Topic] extends ArgsSchema<infer _, infer Output> ? Output : never;
};

/** The options of `job.waitFor`. */
export interface WaitForOptions<Value = unknown> {
  /** The name of the wait, for a job that waits for one signal again. The default is the signal's name. */
  name?: string | undefined;
  /** Ends the wait with a SignalTimeoutError. The first call fixes the deadline. The default and maximum is 90 days. */
  timeoutMs?: number | undefined;
  /** Validates and converts the value. One that fails throws a DeadLetter. By default, nothing checks the value. */
  schema?: ArgsSchema<unknown, Value> | undefined;
}

/** The options of `job.run`. `name` and `onFailure` are as in `flow.submit`. */
export interface ChildOptions extends Pick<FlowOptions, "name" | "onFailure"> {
  /** Keeps the child running if this job is cancelled. The default is false. */
  detach?: boolean | undefined;
}

/** Error or a subclass of it. */
export type ErrorClass = abstract new (...args: never) => Error;

/**
 * Lets a task's job continue where it has stopped. Its handler starts from the top at every attempt and after every
 * wait, and the steps and waits that have ended then return their stored outcome. They are known by name, which has up
 * to 256 bytes, so a deploy can add, remove and reorder them.
 *
 * Steps and waits may overlap, as in Promise.all and Promise.race, and later runs see them end in the order of the
 * first. When only waits remain, they reject with Suspended. A wait that the handler has left behind does not hold the
 * job. Using a name twice in one run, and a step or wait inside a step, dead-letter the job.
 */
export interface StepMethods {
  /**
   * Runs the function unless its result is stored, and returns the stored result: up to 4 MiB of JSON, in which a Date
   * is a string and null is undefined. A result that cannot be stored dead-letters the job.
   *
   * If the handler catches the function's error and goes on to another step or wait, the error is stored, and later
   * runs throw it again; see StepFailedError. The step runs again if its error ends the attempt instead, or if the
   * worker dies or loses the lease before the outcome is stored.
   */
  step<Result>(name: string, run: () => Result): Promise<ResultOf<Awaited<Result>>>;
  /** Is a step that returns what its schema makes of the stored result. */
  step<Input, Output>(
    name: string,
    options: StepOptions<Input, Output>,
    run: () => NoInfer<Input> | PromiseLike<NoInfer<Input>>,
  ): Promise<Output>;
  /** Is a step with retries or an undo. */
  step<Result>(
    name: string,
    options: PlainStepOptions<NoInfer<ResultOf<Awaited<Result>>>> & { schema?: undefined },
    run: () => Result,
  ): Promise<ResultOf<Awaited<Result>>>;
  /** Is a step that returns the time of its first call. In a TaskTester, that is the simulated time. */
  now(name: string): Promise<Date>;
  /**
   * Returns false for a job that passed this place before the call existed, and true for all others. The answer is
   * stored, and a run may ask for it again.
   */
  patched(name: string): Promise<boolean>;
  /** Suspends the job for up to 90 days, counted from the first call. A negative time is none. */
  sleep(name: string, ms: number): Promise<void>;
  /**
   * Suspends the job until its app has the signal, which may have been sent up to seven days earlier, and returns its
   * value. Throws a SignalTimeoutError, which dead-letters the job unless the handler catches it.
   */
  waitFor<Value = unknown>(signal: string, options?: WaitForOptions<Value>): Promise<Value>;
  /**
   * Suspends the job until it has an unread message on one of up to 16 topics, and returns the oldest. Throws a
   * SignalTimeoutError as `waitFor` does. A receive that has lost a race takes no message. Nothing checks the value.
   */
  receive<Values extends object = Record<string, unknown>>(
    name: string,
    topics: NoInfer<keyof Values & string> | readonly NoInfer<keyof Values & string>[],
    options?: ReceiveOptions,
  ): Promise<JobMessage<Values>>;
  /** Is a receive on the topics that have a schema, which validates and converts the value. */
  receive<Schemas extends TopicSchemas>(
    name: string,
    topics: Schemas,
    options?: ReceiveOptions,
  ): Promise<JobMessage<Outputs<Schemas>>>;
  /**
   * Submits a job or flow once, suspends this job until it has ended, and returns its result. Throws a JobFailedError,
   * which dead-letters this job unless the handler catches it. Cancelling this job cancels the child too.
   */
  run<Result>(name: string, child: FlowJob<Result> | Flow<Result>, options?: ChildOptions): Promise<Result>;
}

/**
 * Unwinds a handler whose job must wait. Like a Snooze, it is no failure, and a `catch` should throw it again. The job
 * is suspended even if it does not, and every later step or wait of this run throws it too.
 */
export class Suspended extends Snooze {
  /** The name of the first wait. */
  readonly wait: string;
  /** The names of all waits whose end wakes the job. */
  readonly waits: readonly string[];

  constructor(...waits: string[]) {
    super(0);
    this.wait = waits[0] ?? "";
    this.waits = waits;
    this.message = `the job is suspended at ${JSON.stringify(this.wait)}; this is no failure, so throw it again`;
    Object.defineProperty(this, "name", { value: "Suspended" }); // the type of Snooze fixes its name
  }
}

/**
 * Unwinds the handler of a job that is being undone, once it has named the undos. Middleware gets it after they have
 * run, or else the error of one. Like a Snooze, it is neither a failure nor a result.
 */
export class Undoing extends Snooze {
  constructor() {
    super(0);
    this.message = "the job has failed or is cancelled, and this run only undoes its steps; throw this again";
    Object.defineProperty(this, "name", { value: "Undoing" }); // the type of Snooze fixes its name
  }
}

/**
 * Stands for a step's stored error in a later run, unless its class is built in, belongs to this package, or is in the
 * task's option `errors`. It has the original's `name`, `message` and `cause`, and its fields that are plain JSON.
 */
export class StepFailedError extends Error {
  /** The name under which the error is stored. */
  readonly step: string;
  /** The name of the original's class. */
  readonly errorType: string;

  constructor(step: string, errorType: string, message: string) {
    super(message);
    this.step = step;
    this.errorType = errorType;
  }
}

/** A `job.waitFor` or `job.receive` has reached its deadline. Every later run of the job gets this outcome too. */
export class SignalTimeoutError extends WaggleError {
  override name = "SignalTimeoutError";
  /** The name of the signal, or of the receive. */
  readonly signalName: string;

  constructor(signalName: string, topics?: readonly string[]) {
    const subject = topics ? `a message on ${JSON.stringify(topics)} for` : "the signal";
    super(
      `${subject} ${JSON.stringify(signalName)} was not sent in time; catch SignalTimeoutError to go on without it`,
    );
    this.signalName = signalName;
  }
}
