const INTERVAL_MS = 60_000;
const MAX_KEYS = 100;

/** A bounded set that is emptied every minute. It limits how often a warning is repeated. */
export class Recent {
  readonly #keys = new Set<string>();
  #since = Number.NEGATIVE_INFINITY;

  /** Reports whether the key has been added in this minute. */
  has(key: string): boolean {
    const now = performance.now();
    if (now - this.#since >= INTERVAL_MS) {
      this.#since = now;
      this.#keys.clear();
    }
    return this.#keys.has(key);
  }

  /** Adds a key. Returns false if the set has it already, or is full. */
  add(key: string): boolean {
    if (this.has(key) || this.#keys.size >= MAX_KEYS) {
      return false;
    }

    this.#keys.add(key);
    return true;
  }
}
