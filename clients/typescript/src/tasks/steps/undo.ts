import { setTimeout } from "node:timers/promises";
import { WaggleError } from "../../errors.js";
import { abortable } from "../../wait.js";
import { DeadLetter } from "../../worker/outcomes.js";
import { inStep } from "../flow-id.js";
import type { Run } from "./context.js";
import type { History } from "./history.js";
import { Undoing } from "./methods.js";
import { quote } from "./names.js";
import { ignoreUnhandled } from "./rejections.js";
import type { StartedCall } from "./unwinding.js";

/** For how many grace periods a branch of the handler may be busy outside its steps while another is stuck. */
const GRACE_PERIODS = 10;

/**
 * The run of a job that is being undone. Its handler gets the stored outcomes only until it has named the undos, and
 * nothing new begins. The undos then run, and each is stored.
 */
export class Undo {
  readonly #run: Run;
  readonly #history: History;
  /** The steps to undo, latest first. A function calls the undo, and is absent if the handler has named none. */
  readonly #undos: Map<string, (() => Promise<unknown>) | undefined>;
  /** Those that the handler has not asked for. */
  readonly #missing: Set<string>;
  readonly #undoing = new Undoing();
  readonly #ended = new AbortController();
  #asked = 0;
  #isWatching = false;
  #isRunning = false;
  #misuse: DeadLetter | undefined;
  #conclusion: Promise<never> | undefined;

  constructor(run: Run, history: History, names: readonly string[]) {
    this.#run = run;
    this.#history = history;
    this.#undos = new Map(names.map((name) => [name, undefined]));
    this.#missing = new Set(names);
    run.unwinding.whenEnding(() => this.#ended.abort(this.#undoing));
    ignoreUnhandled(this.#undoing);
  }

  /** Notes a stored step. After the last one to undo, it unwinds the handler, which may be about to crash again. */
  collect(key: string, undo: (() => Promise<unknown>) | undefined): void {
    this.#asked++;
    if (this.#missing.delete(key)) {
      this.#undos.set(key, undo);
    }
    if (this.#missing.size === 0) {
      throw this.#run.unwinding.decide(this.#undoing);
    }
  }

  /** Holds a step or wait that has no stored outcome, until the handler is unwound. */
  hold(call: StartedCall): Promise<never> {
    call.release();
    if (!this.#isWatching) {
      this.#isWatching = true;
      this.#unwindWhenStuck().catch(() => {}); // it is aborted
    }

    return abortable(new Promise(() => {}), this.#ended.signal);
  }

  /** Returns the error for a step or wait that an undo has begun, or undefined if no undo runs. */
  refuse(name: string): Error | undefined {
    if (this.#isRunning) {
      this.#misuse ??= new DeadLetter(`${quote(name)} begins inside an undo, which can have no steps or waits`);
    }
    return this.#isRunning ? this.#misuse : undefined;
  }

  /** Runs the undos once. It throws the failure of one, or else Undoing, which hands the job back if some are left. */
  conclude(): Promise<never> {
    this.#conclusion ??= this.#runAll();
    return this.#conclusion;
  }

  async #unwindWhenStuck(): Promise<void> {
    for (let asked = -1; asked !== this.#asked;) {
      asked = this.#asked;
      await setTimeout(GRACE_PERIODS * this.#history.graceMs, undefined, { signal: this.#ended.signal });
    }
    this.#run.unwinding.decide(this.#undoing);
  }

  async #runAll(): Promise<never> {
    const { store, unwinding } = this.#run;
    unwinding.decide(this.#undoing);

    let remaining = this.#undos.size;
    for (const [name, undo] of this.#undos) {
      if (undo === undefined) {
        const problem = `the handler has not reached a step ${quote(name)} with an undo`;
        throw new WaggleError(`${problem}; keep such a step until the jobs that have run it have ended`);
      }
      unwinding.throwIfAborted();

      // A timeout would count against an undo that has not had its time, so the next run continues.
      if (remaining < this.#undos.size && this.#run.spareMs() <= 0) {
        break;
      }

      const beganAt = performance.now();
      await this.#call(name, undo);
      remaining--;
      await store.storeUndo(name, Math.round(performance.now() - beganAt), remaining === 0);
    }
    throw this.#undoing;
  }

  async #call(name: string, undo: () => Promise<unknown>): Promise<void> {
    this.#isRunning = true;
    const [ending] = await Promise.allSettled([inStep(this.#run.job, `\nundo ${name}`, undo)]);
    this.#isRunning = false;

    if (this.#misuse !== undefined) {
      throw this.#misuse;
    }
    if (ending.status === "rejected") {
      throw ending.reason;
    }
  }
}
