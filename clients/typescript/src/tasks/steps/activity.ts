import { AsyncLocalStorage, createHook } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";

/** A pooled connection belongs to the code that has opened it, so only this tells who uses it. */
const FETCH_CHANNEL = "undici:request:create";

/**
 * Tracks the timers, connections, processes and fetches that a handler starts outside its steps. That slows the whole
 * process down, so only a TaskTester does it, which cannot wait for a run's timeout as a worker does.
 */
export class Activity {
  readonly #isHandler = new AsyncLocalStorage<boolean>();
  /** By async ID. */
  readonly #handles = new Map<number, { hasRef?: () => boolean | undefined }>();
  readonly #fetches: { completed: boolean; aborted: boolean }[] = [];

  /** Whether any of that is in progress. */
  get isBusy(): boolean {
    const isFetching = this.#fetches.some(({ completed, aborted }) => !completed && !aborted);
    return isFetching || this.#handles.values().some((handle) => handle.hasRef?.());
  }

  /** Calls the handler, and tracks it until it ends. */
  async track<T>(handler: () => Promise<T>): Promise<T> {
    const hook = createHook({
      init: (id, _type, _trigger, resource) => this.#isHandler.getStore() && this.#handles.set(id, resource),
      destroy: (id) => this.#handles.delete(id),
      trackPromises: false,
    });
    const noteFetch = (message: unknown): void => {
      if (this.#isHandler.getStore()) {
        this.#fetches.push((message as { request: { completed: boolean; aborted: boolean } }).request);
      }
    };

    hook.enable();
    subscribe(FETCH_CHANNEL, noteFetch);
    try {
      return await this.#isHandler.run(true, handler);
    } finally {
      hook.disable();
      unsubscribe(FETCH_CHANNEL, noteFetch);
    }
  }

  /** Calls a step or wait, whose work is not tracked. */
  ignore<T>(work: () => T): T {
    return this.#isHandler.run(false, work);
  }
}
