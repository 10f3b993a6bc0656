// The public types of steps and waits.
import { WaggleError } from "../../errors.js";
import { Snooze } from "../../worker/outcomes.js";
import type { Flow, FlowJob, FlowOptions } from "../flow.js";
import type { ArgsSchema } from "../schema.js";
import type { ResultOf } from "../types.js";

/** The options of `job.step`. */
export interface StepOptions<Input = unknown, Output = Input> {
  /** Validates and converts the result after JSON has encoded and decoded it. One that fails dead-letters the job. */
  schema: ArgsSchema<Input, Output>;
}

/** The options of `job.waitFor`. */
export interface WaitForOptions<Value = unknown> {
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
 * Steps may run in parallel, and later runs see them end in the order of the first. Using a name twice in one run, a
 * step or wait inside a step, and two waits at a time dead-letter the job. A wait that cannot end at once rejects with
 * Suspended.
 */
export interface StepMethods {
  /**
   * Runs the function unless its result is stored, and returns the stored result: up to 64 KiB of JSON, in which a Date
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
  /** Suspends the job for up to 90 days, counted from the first call. A negative time is none. */
  sleep(name: string, ms: number): Promise<void>;
  /**
   * Suspends the job until its app has the signal, which may have been sent up to seven days earlier, and returns its
   * value. Throws a SignalTimeoutError, which dead-letters the job unless the handler catches it.
   */
  waitFor<Value = unknown>(name: string, options?: WaitForOptions<Value>): Promise<Value>;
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
  /** The name of the wait. */
  readonly wait: string;

  constructor(wait: string) {
    super(0);
    this.wait = wait;
    this.message = `the job is suspended at ${JSON.stringify(wait)}; this is no failure, so throw it again`;
    Object.defineProperty(this, "name", { value: "Suspended" }); // the type of Snooze fixes its name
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

/** The signal of `job.waitFor` was not sent before the deadline. Every later run of the job gets this outcome too. */
export class SignalTimeoutError extends WaggleError {
  override name = "SignalTimeoutError";
  /** The signal's name. */
  readonly signalName: string;

  constructor(signalName: string) {
    super(
      `the signal ${JSON.stringify(signalName)} was not sent in time; catch SignalTimeoutError to go on without it`,
    );
    this.signalName = signalName;
  }
}
