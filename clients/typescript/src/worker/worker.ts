import { types } from "node:util";
import type { Client } from "../client.js";
import { transportOf } from "../transport.js";
import { onAbort } from "../wait.js";
import { GroupApi } from "./api.js";
import { declareFilter, hasFilter, watchFilter } from "./filter.js";
import type { Handler } from "./job.js";
import { check, type Settings, settingsOf, type WorkerOptions } from "./options.js";
import { Scheduler } from "./scheduler.js";

const KEEP_ALIVE_MS = 60_000;

/** The options of `Worker.run`. */
export interface RunOptions {
  /** Stops the worker as `stop` does. By default, only `stop` does. */
  signal?: AbortSignal | undefined;
}

/**
 * Calls a handler for each job of a queue. It pops, renews leases, retries and acknowledges. Delivery is at least once.
 *
 * ```ts
 * const worker = new Worker<Email>(client, "emails", async (job) => deliver(job.data), { group: "mailers" });
 * process.once("SIGTERM", () => worker.stop());
 * await worker.run();
 * ```
 */
export class Worker<T = unknown> {
  readonly #settings: Settings;
  readonly #api: GroupApi;
  readonly #handler: Handler<T>;
  readonly #stop = new AbortController();
  #running: Promise<void> | undefined;

  /** Checks the arguments, and throws an InvalidRequestError if one is invalid. Nothing happens until `run`. */
  constructor(client: Client, queue: string, handler: Handler<T>, options: WorkerOptions = {}) {
    const transport = transportOf(client);
    check(typeof handler === "function", "the handler must be a function; call new Worker(client, queue, handler)");
    // Calling a generator does not run its body, so every job would be completed unprocessed.
    check(!types.isGeneratorFunction(handler), "the handler must not be a generator; use a plain or async function");

    this.#settings = settingsOf(queue, options);
    this.#api = new GroupApi(transport, this.#settings);
    this.#handler = handler;
  }

  /**
   * Works until the worker is stopped. It logs and outlasts outages, a proxy's responses and an expired token.
   *
   * It rejects, after a graceful stop, only for a refusal that cannot pass: a group with another mode, an old broker,
   * an invalid name or filter, a missing role, an invalid fixed token, or a closed client. A worker runs once.
   */
  async run(options: RunOptions = {}): Promise<void> {
    check(this.#running === undefined, "run has already been called; create another Worker");

    this.#running = this.#work(options.signal);
    await this.#running;
  }

  /**
   * Stops popping, hands back the jobs that have not started, and resolves when the running ones are acknowledged.
   * It may be called repeatedly, and never rejects. It waits for the handlers, so a handler must not await it.
   */
  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.allSettled([this.#running]);
  }

  async #work(signal: AbortSignal | undefined): Promise<void> {
    const stopping = this.#stop.signal;
    const stopListening = onAbort(signal, () => this.#stop.abort());
    if (signal?.aborted) {
      this.#stop.abort();
    }

    // A worker whose slots all wait for plain promises has no timer or socket, and the process would exit.
    const keepAlive = setInterval(() => {}, KEEP_ALIVE_MS);
    let watching: Promise<void> | undefined;
    try {
      if (hasFilter(this.#settings)) {
        await declareFilter(this.#api, this.#settings, stopping);
        watching = watchFilter(this.#api, this.#settings, stopping);
      }
      if (!stopping.aborted) {
        await new Scheduler(this.#api, this.#settings, this.#handler, this.#stop).run();
      }
    } finally {
      clearInterval(keepAlive);
      stopListening();
      await watching;
    }
  }
}
