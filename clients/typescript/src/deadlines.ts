import { ResponseTimeout } from "./timeout.js";

/** The waits that end in the same millisecond. */
interface Group<T> {
  readonly dueAt: number;
  readonly members: T[];
  readonly timeout: ResponseTimeout;
  /** The number of members that still wait. */
  waiting: number;
}

/** Limits many waits. Those that begin together share a timer, which costs more than the rest of a small send. */
export class Deadlines<T> {
  readonly #expire: (member: T) => void;
  #latest: Group<T> | undefined;

  /** `expire` may also be called for a member whose wait has ended. */
  constructor(expire: (member: T) => void) {
    this.#expire = expire;
  }

  /** Expires the member after the delay. Call the returned function once, when its wait has ended. */
  add(member: T, delayMs: number): () => void {
    const dueAt = Math.ceil(performance.now() + delayMs);
    if (this.#latest?.dueAt !== dueAt || this.#latest.waiting === 0) {
      const members: T[] = [];
      const timeout = new ResponseTimeout(() => members.forEach(this.#expire), delayMs);
      this.#latest = { dueAt, members, timeout, waiting: 0 };
    }

    const group = this.#latest;
    group.members.push(member);
    group.waiting++;

    return () => {
      group.waiting--;
      if (group.waiting === 0) {
        group.timeout.clear();
      }
    };
  }
}
