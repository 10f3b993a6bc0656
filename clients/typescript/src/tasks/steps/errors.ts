import { isOutcome, type WireStep } from "../../handle/step.js";
import { DeadLetter } from "../../worker/outcomes.js";
import { captureFailure, type Failure, failureOf, rebuildFailure } from "./failures.js";
import { type ErrorClass, StepFailedError } from "./methods.js";
import { quote } from "./names.js";

/** How many levels of causes are searched for a lasting error. */
const MAX_CAUSES = 8;

/** What a step's function has thrown in this run. */
export interface Thrown {
  /** The step's name, as the handler gave it. */
  readonly name: string;
  /** The name under which this try is stored. */
  readonly key: string;
  readonly error: unknown;
  readonly durationMs: number;
  /** Reports whether the handler has awaited the step, without which it cannot have seen the error. */
  readonly isAwaited: () => boolean;
}

/** An error that must be stored. */
export interface Caught extends Thrown {
  readonly failure: Failure;
}

/** An outcome that the handler has received. */
interface Received {
  readonly key: string;
  /** Set while it is an error that is not stored. */
  pending?: Caught | undefined;
}

/**
 * Keeps track of the errors of one run's steps and waits.
 *
 * - An error is *pending* from when the handler gets it. It is stored only if the handler goes on to another step or
 *   wait. If it ends the handler instead, a retry runs the step again.
 * - An error is *lasting* if every later run would get it too, so that a retry is of no use.
 * - A stored error that cannot be rebuilt exactly has a *substitute*, which may lead the handler into another branch.
 */
export class StepErrors {
  readonly #declared: readonly ErrorClass[];
  readonly #received: Received[] = [];
  /** Keeps a long replay linear. */
  #hasHadPending = false;
  readonly #lasting = new Set<unknown>();
  readonly #asked = new Set<string>();
  /** The errors with a substitute, by the step or wait that the handler should now ask for. */
  readonly #substituted = new Map<string, WireStep>();
  /** The first error that has lost its class, and the steps and waits that were stored after it. */
  #classless: { readonly step: WireStep; readonly later: readonly string[] } | undefined;

  /** The classes are those of the task's option `errors`. */
  constructor(declared: readonly ErrorClass[]) {
    this.#declared = declared;
  }

  /** Notes that the handler gets a stored result, or the outcome of a wait. */
  receiveResult(key: string): void {
    this.#received.push({ key });
  }

  /** Notes that the handler gets a new error. */
  receivePending(thrown: Thrown): void {
    this.#received.push({ key: thrown.key, pending: { ...thrown, failure: captureFailure(thrown.error) } });
    this.#hasHadPending = true;
    this.#lasting.delete(thrown.error); // an earlier try may have thrown the same value
  }

  /** Notes that the handler gets a stored error, and returns what to throw. */
  receiveStored(step: WireStep, stored: ReadonlyMap<string, WireStep>): unknown {
    const failure = failureOf(step);
    const { error, isExact } = rebuildFailure(step.name, failure, this.#declared);
    this.#received.push({ key: step.name });

    if (!isExact && failure.then && !this.#asked.has(failure.then)) {
      this.#substituted.set(failure.then, step);
    }
    if (error instanceof StepFailedError && this.#classless === undefined) {
      const keys = [...stored.values()].filter(({ kind }) => isOutcome(kind)).map(({ name }) => name);
      this.#classless = { step, later: keys.slice(keys.indexOf(step.name) + 1) };
    }
    return this.markLasting(error);
  }

  /** Notes that the handler goes on to a step or wait, and returns the errors to store before that begins. */
  goOn(name: string, key: string): Caught[] {
    this.#asked.add(key);
    this.#substituted.delete(key);
    if (!this.#hasHadPending) {
      return [];
    }

    const caught: Caught[] = [];
    let after: string | undefined;
    for (const received of this.#received) {
      const { pending } = received;
      if (pending !== undefined && (pending.isAwaited() || pending.name === name)) {
        // biome-ignore lint/suspicious/noThenProperty: it is a field of the stored value, and no function
        caught.push({ ...pending, failure: { ...pending.failure, after, then: key } });
        received.pending = undefined;
      }
      after = received.pending === undefined ? received.key : after;
    }
    return caught;
  }

  /** Makes an error from `goOn` pending again, because it has not been stored. */
  putBack(caught: Caught): void {
    const received = this.#received.find(({ key }) => key === caught.key) as Received;
    received.pending = caught;
  }

  /**
   * Stops expecting the steps and waits that are not stored. Call it when the handler gets a new outcome: an earlier
   * run may have chosen them because of another outcome of that step, and crashed before it could store that.
   */
  expectOnly(stored: ReadonlyMap<string, WireStep>): void {
    for (const key of this.#substituted.keys()) {
      if (!stored.has(key)) {
        this.#substituted.delete(key);
      }
    }
  }

  /** Returns a dead letter if the handler has got a substitute, and has not gone on as it did after the original. */
  deviation(): DeadLetter | undefined {
    const [first] = this.#substituted;
    return first && otherBranch(...first);
  }

  /**
   * Returns a dead letter if the handler has got an error without its class, and has not asked for all that was stored
   * after it. It may test the class only after further steps. That tells nothing while other steps are in progress.
   */
  laterDeviation(): DeadLetter | undefined {
    if (this.#classless === undefined) {
      return undefined;
    }

    const skipped = this.#classless.later.find((key) => !this.#asked.has(key));
    return skipped === undefined ? undefined : otherBranch(skipped, this.#classless.step);
  }

  /** Reports whether a step has thrown the value in this run, and would run again in a retry. */
  isPending(thrown: unknown): boolean {
    return this.#received.some(({ pending }) => pending !== undefined && pending.error === thrown);
  }

  /** Notes that every later run would get the error too, and returns it. */
  markLasting(error: unknown): unknown {
    this.#lasting.add(error);
    return error;
  }

  /** Reports whether a thrown value is a lasting error, or is caused by one. */
  isLasting(thrown: unknown, depth = 0): boolean {
    if (this.#lasting.has(thrown)) {
      return true;
    }
    if (this.#lasting.size === 0 || depth === MAX_CAUSES || !(thrown instanceof Error)) {
      return false;
    }

    // A retry can save a Promise.any unless all of its steps have failed for good.
    const members: unknown[] = thrown instanceof AggregateError ? thrown.errors : [];
    if (members.length > 0 && members.every((member) => this.#lasting.has(member))) {
      return true;
    }
    return thrown.cause !== undefined && this.isLasting(thrown.cause, depth + 1);
  }
}

function otherBranch(expected: string, step: WireStep): DeadLetter {
  const { type, message } = failureOf(step);
  return new DeadLetter(
    `the handler did not go on to ${quote(expected)} as it first did after step ${quote(step.name)} failed, ` +
      `and the stored ${type} cannot be rebuilt exactly; list its class in the task's errors option, or test only ` +
      `its name and plain fields, and replay the job. The error was: ${message}`,
  );
}
