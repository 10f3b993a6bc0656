// The life cycle that workers and pools share.
import { onAbort } from "../wait.js";
import { declareFilter, watchFilter } from "./filter.js";
import { check } from "./options.js";
import type { ServedQueue } from "./scheduler.js";

/** Works queues on shared slots, once. */
export class Engine {
  /** The queues, which must not change after `run`. */
  readonly queues: ServedQueue[] = [];
  /** The number of slots. */
  readonly concurrency: number;

  readonly #prefetches: boolean;
  readonly #stop = new AbortController();
  #running: Promise<void> | undefined;

  /** Without `prefetches`, it pops only for slots that are free. */
  constructor(concurrency: number, prefetches = true) {
    this.concurrency = concurrency;
    this.#prefetches = prefetches;
  }

  /** Whether `run` has been called. */
  get hasStarted(): boolean {
    return this.#running !== undefined;
  }

  /** Works until it is stopped. If a queue is refused, all stop, and it rejects with the refusal. */
  async run(signal: AbortSignal | undefined): Promise<void> {
    check(!this.hasStarted, "run has already been called; create another Worker or WorkerPool");

    this.#running = this.#work(signal);
    await this.#running;
  }

  /** Resolves when the work has ended. Never rejects. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.allSettled([this.#running]);
  }

  async #work(signal: AbortSignal | undefined): Promise<void> {
    // A process that only sends need not load these.
    const [{ Scheduler }, { Slots }] = await Promise.all([import("./scheduler.js"), import("./slots.js")]);

    const stopping = this.#stop.signal;
    const stopListening = onAbort(signal, () => this.#stop.abort());
    if (signal?.aborted) {
      this.#stop.abort();
    }

    const slots = new Slots(this.concurrency, this.#prefetches);
    const watching: Promise<void>[] = [];
    try {
      for (const { api, settings } of this.queues) {
        // Tasks are routed by name, and have no filter.
        if (settings.taskDigests === undefined) {
          await declareFilter(api, settings, stopping);
        }
        watching.push(watchFilter(api, settings, stopping));
      }

      if (!stopping.aborted) {
        const running = this.queues.map((queue) => new Scheduler(queue, slots, this.#stop).run());
        await Promise.allSettled(running);
        await Promise.all(running);
      }
    } finally {
      this.#stop.abort();
      slots.close();
      stopListening();
      await Promise.all(watching);
    }
  }
}
