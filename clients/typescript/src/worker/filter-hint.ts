import type { ResponseHeaders } from "../http/exchange.js";
import { onAbort } from "../wait.js";

const HEADER = "waggle-filter-version";

/** Tells a worker, from the responses to its pops, that its group's filter may have changed. */
export class FilterHint {
  /** The version of the filter in the last pop, or empty without a filter. */
  version = "";
  #wake: (() => void) | undefined;

  /** The headers with which a long poll ends when the version changes. */
  get headers(): Record<string, string> {
    return this.version === "" ? {} : { [HEADER]: this.version };
  }

  /** Takes in the headers of a response to a pop. */
  inspect(headers: ResponseHeaders): void {
    const version = headers.get(HEADER) ?? "";
    if (version !== this.version) {
      this.version = version;
      this.#wake?.();
    }
  }

  /** Waits until the version is not the known one, the time has passed, or the signal is aborted. */
  async awaitChange(known: string, timeoutMs: number, signal: AbortSignal): Promise<void> {
    if (known !== this.version || signal.aborted) {
      return;
    }

    const timer = setTimeout(() => this.#wake?.(), timeoutMs);
    const stopListening = onAbort(signal, () => this.#wake?.());
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    clearTimeout(timer);
    stopListening();
  }
}
