import type { WireStep } from "../../handle/step.js";
import type { StoredSteps } from "./api.js";
import { Order } from "./order.js";

/** What a job's earlier runs have left, and how far this run has come in it. */
export class History {
  /** By name, in the broker's order. */
  readonly steps: ReadonlyMap<string, WireStep>;
  readonly order: Order;
  /** Whether the brokers have undo, retries, messages, patches and overlapping waits. */
  readonly hasWorkflows: boolean;
  /** How long to wait for a handler that may be busy outside its steps. */
  readonly graceMs: number;
  readonly #places: ReadonlyMap<string, number>;
  readonly #asked = new Set<string>();
  readonly #beganAt: number;
  #replayedAt = performance.now();
  /** The place after the last stored outcome that the handler has received. */
  #reached = 0;

  /** `beganAt` is when the read began, by the monotonic clock. */
  constructor({ steps, workflows }: StoredSteps, graceMs: number, beganAt: number) {
    this.steps = new Map(steps.map((step) => [step.name, step]));
    this.order = new Order(steps, graceMs);
    this.hasWorkflows = workflows === true;
    this.graceMs = graceMs;
    this.#places = new Map(steps.map(({ name }, place) => [name, place]));
    this.#beganAt = beganAt;
  }

  /** How long the read and the replay have taken. */
  get replayMs(): number {
    return this.#replayedAt - this.#beganAt;
  }

  /** Notes that the handler asks for a name, and returns what is stored under it. */
  ask(key: string): WireStep | undefined {
    this.#asked.add(key);
    return this.steps.get(key);
  }

  /** Notes that the handler receives a stored outcome. */
  noteReplayed(key: string): void {
    this.#replayedAt = performance.now();
    this.#reached = Math.max(this.#reached, (this.#places.get(key) ?? 0) + 1);
  }

  /**
   * Reports whether an earlier run has gone past the handler's present place. The last name that it has asked for does
   * not tell that place, because the loser of a race is listed when it ends.
   */
  hasPassed(): boolean {
    const later = [...this.steps.values()].slice(this.#reached);
    return later.some(({ name, kind }) => kind !== "patch" && !this.#asked.has(name));
  }
}
