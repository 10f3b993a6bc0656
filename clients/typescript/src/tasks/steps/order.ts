import { setImmediate, setTimeout } from "node:timers/promises";
import { isOutcome, type WireStep } from "../../handle/step.js";
import { failureOf } from "./failures.js";

/** Bounds how long one run waits in all for the handler to repeat delays of its own. */
const MAX_REPEATED_DELAY_MS = 60_000;

/** An outcome of an earlier run. */
interface Stored {
  readonly place: number;
  readonly step: WireStep;
}

/** An outcome that the handler has asked for and not received. */
interface Turn {
  readonly place: number;
  /** Undefined for a new outcome. */
  readonly step: WireStep | undefined;
  /** Never rejects. */
  readonly ready: Promise<unknown>;
  readonly begin: () => void;
}

/**
 * Hands outcomes to a handler in the order of its earlier runs, so that a race keeps its winner. New outcomes follow
 * the stored ones. The event loop turns between any two, which lets the handler react to the first.
 *
 * After a deploy, the handler may never ask for a stored outcome. Later ones therefore wait only for a grace period.
 * It halves whenever it expires, so that removing a step from a loop costs two periods, and not one for each round.
 * If the handler first asked for an earlier outcome some time into a step, as after a timer that it raced with that
 * step, the step's outcome waits for that time too.
 */
export class Order {
  /** Awaited before each outcome is handed over. The event loop must not turn meanwhile. */
  beforeTurn = async (): Promise<void> => {};

  /** The stored outcomes that the handler has not asked for. */
  readonly #stored: Map<string, Stored>;
  /** Those of them that have not been skipped, in order. */
  readonly #expected: Map<string, Stored>;
  /** Sorted by place. */
  readonly #turns: Turn[] = [];
  #nextPlace: number;
  #graceMs: number;
  #delayBudgetMs = MAX_REPEATED_DELAY_MS;
  /** Ends the running grace period. */
  #grace: AbortController | undefined;
  #isHandingOver = false;

  /** The steps are in the broker's order. */
  constructor(steps: Iterable<WireStep>, graceMs: number) {
    this.#stored = new Map(inOrder(steps).map((step, place) => [step.name, { place, step }]));
    this.#expected = new Map(this.#stored);
    this.#nextPlace = this.#stored.size;
    this.#graceMs = graceMs;
  }

  /** Whether no outcome is waiting for its turn. */
  get isIdle(): boolean {
    return !this.#isHandingOver;
  }

  /** Resolves when the handler has got all outcomes so far, and has reacted to them. */
  async catchUp(): Promise<void> {
    do {
      await this.take("", Promise.resolve());
    } while (!this.isIdle);
  }

  /** Takes the name's place at once, and settles as `outcome` does when its turn has come. */
  async take<T>(name: string, outcome: Promise<T>): Promise<T> {
    const { place, step } = this.#stored.get(name) ?? { place: this.#nextPlace++ };
    this.#stored.delete(name);
    this.#expected.delete(name);

    await new Promise<void>((begin) => this.#add({ place, step, ready: Promise.allSettled([outcome]), begin }));
    return outcome;
  }

  /** Stops waiting for the handler to ask for anything, because its run is ending. */
  stopExpecting(): void {
    this.#expected.clear();
    this.#grace?.abort();
  }

  #add(turn: Turn): void {
    const index = this.#turns.findLastIndex(({ place }) => place < turn.place) + 1;
    this.#turns.splice(index, 0, turn);

    if (index === 0) {
      this.#grace?.abort();
    }
    if (!this.#isHandingOver) {
      void this.#handOver();
    }
  }

  async #handOver(): Promise<void> {
    this.#isHandingOver = true;
    while (this.#turns.length > 0) {
      await setImmediate();

      const turn = this.#turns[0] as Turn;
      const [expected] = this.#expected.values();
      if (expected !== undefined && expected.place < turn.place) {
        await this.#awaitEarlier(turn, expected);
        continue;
      }

      this.#turns.shift();
      await turn.ready;
      await this.beforeTurn();
      turn.begin();
    }
    this.#isHandingOver = false;
  }

  /** Waits until the handler asks for an outcome before the turn, or else skips those outcomes. */
  async #awaitEarlier(turn: Turn, first: Stored): Promise<void> {
    const delayMs = Math.min(delayBetween(turn.step, first.step), this.#delayBudgetMs);
    this.#grace = new AbortController();
    const { signal } = this.#grace;

    await setTimeout(delayMs + this.#graceMs, undefined, { signal }).catch(() => {});
    this.#grace = undefined;
    if (signal.aborted) {
      return;
    }

    this.#graceMs /= 2;
    this.#delayBudgetMs -= delayMs;
    for (const [name, { place }] of this.#expected) {
      if (place < turn.place) {
        this.#expected.delete(name);
      }
    }
  }
}

/** Returns for how long a step had been running when the other began. */
function delayBetween(running: WireStep | undefined, other: WireStep): number {
  if (running?.kind !== "step") {
    return 0;
  }
  return Math.max(Date.parse(other.startedAt) - Date.parse(running.startedAt), 0) || 0;
}

/** Lists the outcomes as the handler got them. An error is stored later than that, and names its predecessor. */
function inOrder(steps: Iterable<WireStep>): WireStep[] {
  const outcomes: WireStep[] = [];
  for (const step of steps) {
    if (step.kind === "error") {
      outcomes.splice(placeAfter(outcomes, failureOf(step).after), 0, step);
    } else if (step.state !== "waiting" && isOutcome(step.kind)) {
      outcomes.push(step);
    }
  }
  return outcomes;
}

function placeAfter(outcomes: readonly WireStep[], predecessor: string | undefined): number {
  if (!predecessor) {
    return 0;
  }

  const index = outcomes.findLastIndex(({ name }) => name === predecessor);
  return index < 0 ? outcomes.length : index + 1;
}
