import { InvalidRequestError } from "../../errors.js";
import type { WireStep } from "../../handle/step.js";
import { RawJson, stringifyJson } from "../../json.js";
import { sleep } from "../../wait.js";
import { requestedOutcome } from "../../worker/outcomes.js";
import { customBackoffMs } from "../../worker/rules.js";
import type { Run } from "./context.js";
import { captureFailure } from "./failures.js";
import type { StartedCall } from "./unwinding.js";
import type { Waits } from "./waits.js";

const MAX_RETRIES = 100;
const MAX_MESSAGE_LENGTH = 1024;

/** A longer pause can suspend the job. */
const MAX_PAUSE_IN_RUN_MS = 1000;

// The back-off that brokers give the queues of an app.
const FIRST_BACKOFF_MS = 1000;
const MAX_BACKOFF_MS = 4 * 60 * 60 * 1000;

/** The value of a stored pause. */
interface Pause {
  readonly type: string;
  readonly message: string;
  /** The job's attempt. A later one counts from 0 again. */
  readonly attempt: number;
  /** The failures so far. */
  readonly count: number;
}

/** Refuses what cannot be the option `retries` of a step. */
export function checkRetries(retries: number): void {
  if (!(Number.isInteger(retries) && retries >= 0 && retries <= MAX_RETRIES)) {
    throw new InvalidRequestError(`a step's retries must be an integer from 0 to ${MAX_RETRIES}`);
  }
}

/** Counts the repeats of one step, and pauses between them. */
export class Retries {
  readonly #run: Run;
  readonly #waits: Waits;
  readonly #call: StartedCall;
  readonly #name: string;
  readonly #limit: number;
  #count = 0;

  /** `name` is that of the pause. */
  constructor(run: Run, waits: Waits, call: StartedCall, name: string, limit: number) {
    this.#run = run;
    this.#waits = waits;
    this.#call = call;
    this.#name = name;
    this.#limit = limit;
  }

  /** Continues from the pause that an earlier run has stored in this attempt. */
  async resume(stored: WireStep): Promise<void> {
    const { attempt, count } = Object(stored.value) as Pause;
    if (attempt !== this.#run.job.attempt) {
      return;
    }

    this.#count = count;
    if (stored.state === "waiting") {
      await this.#await(stored);
    }
  }

  /** Reports whether a step that has thrown this is repeated. */
  allows(error: unknown): boolean {
    const { job, unwinding } = this.#run;
    const isEnding = job.signal.aborted || unwinding.interruption !== undefined;
    return this.#count < this.#limit && requestedOutcome(error) === undefined && !isEnding;
  }

  /** Counts a failure, and returns when the step may run again. */
  async pause(error: unknown): Promise<void> {
    const { job, store, isSimulated } = this.#run;
    const count = ++this.#count;
    const timeoutMs = this.#delayMs();

    const { type, message } = captureFailure(error);
    const shortened = message.slice(0, MAX_MESSAGE_LENGTH).toWellFormed();
    const pause: Pause = { type, message: shortened, attempt: job.attempt, count };
    const value = new RawJson(stringifyJson(pause));
    const stored = await store.exclusively((record) => record({ name: this.#name, kind: "retry", timeoutMs, value }));
    if (stored.state !== "waiting") {
      return;
    }

    if (timeoutMs > MAX_PAUSE_IN_RUN_MS || isSimulated) {
      await this.#await(stored);
    } else {
      await sleep(timeoutMs, job.signal).catch(() => this.#run.unwinding.throwIfInterrupted());
    }
  }

  #await(stored: WireStep): Promise<unknown> {
    return this.#waits.add(
      { request: () => ({ name: this.#name, kind: "retry" }) },
      stored,
      this.#call,
      async () => {},
    );
  }

  #delayMs(): number {
    const custom = customBackoffMs(this.#run.task.rules, this.#count);
    return custom ?? Math.min(FIRST_BACKOFF_MS * 2 ** (this.#count - 1), MAX_BACKOFF_MS);
  }
}
