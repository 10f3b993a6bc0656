import type { WireStep } from "../handle/step.js";
import type { Clock } from "./memory-job.js";

/** How a job ends. */
interface End {
  readonly state: "dead_lettered" | "cancelled";
  readonly error: string | undefined;
}

/** The undos of one job of a TaskTester. */
export class MemoryUndos {
  /** As a status lists them once they have begun, in the order in which they run. */
  readonly shown: WireStep[] = [];
  readonly #steps: Map<string, WireStep>;
  readonly #clock: Clock;
  /** The finished steps that have an undo, latest first. */
  readonly #names: string[] = [];
  /** How the job would have ended without undos. */
  #end: End | undefined;

  constructor(steps: Map<string, WireStep>, clock: Clock) {
    this.#steps = steps;
    this.#clock = clock;
  }

  /** Whether the job is being undone, or has been. */
  get haveBegun(): boolean {
    return this.#end !== undefined;
  }

  /** The steps that remain to be undone, latest first. */
  get pending(): string[] {
    return this.#inState("waiting").map(({ name }) => name);
  }

  /** Notes that a step with an undo has finished. */
  add(name: string): void {
    this.#names.unshift(name);
  }

  /** Begins to undo the job, and reports whether there is anything to undo. */
  begin(end: End): boolean {
    const startedAt = new Date(this.#clock.now).toISOString();
    for (const name of this.#names) {
      this.shown.push({ name, kind: "undo", state: "waiting", value: null, startedAt });
      this.#end = end;
    }
    return this.haveBegun;
  }

  /** Notes that a step is undone. */
  complete(name: string): void {
    const undo = this.#inState("waiting").find((undo) => undo.name === name);
    this.#settle(undo, "completed", null);
  }

  /** Gives up the first pending undo. */
  failFirst(error: string): void {
    const [message = ""] = error.split("\n");
    this.#settle(this.#inState("waiting")[0], "failed", { type: "Error", message });
  }

  /** Forgets the undone steps, and returns how the job ends. */
  end(): End {
    for (const { name } of this.#inState("completed")) {
      this.#steps.delete(name);
    }

    const end = this.#end as End;
    const failures = this.#inState("failed").map(
      ({ name, value }) => `the undo of step ${JSON.stringify(name)} failed: ${(value as Error).message}`,
    );
    if (failures.length === 0) {
      return end;
    }
    return { state: "dead_lettered", error: [...failures, end.error ?? "the job was cancelled"].join("\n") };
  }

  #settle(undo: WireStep | undefined, state: WireStep["state"], value: unknown): void {
    Object.assign(undo ?? {}, { state, value, endedAt: new Date(this.#clock.now).toISOString() });
  }

  #inState(state: WireStep["state"]): WireStep[] {
    return this.shown.filter((undo) => undo.state === state);
  }
}
