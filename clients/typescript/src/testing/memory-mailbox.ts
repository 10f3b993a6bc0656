import { ConflictError } from "../errors.js";
import type { WireStep } from "../handle/step.js";
import { stringifyJson } from "../json.js";

/** The limit of a broker. */
const MAX_UNREAD = 1000;

/** The body of a request that sends a message. */
export interface SentMessage {
  readonly id: string;
  readonly topic: string;
  readonly value: unknown;
}

interface Unread extends SentMessage {
  readonly sentAt: number;
  readonly bytes: number;
}

/** The messages of one job of a TaskTester. */
export class MemoryMailbox {
  /** Oldest first. */
  readonly #unread: Unread[] = [];
  readonly #ids = new Set<string>();

  /** Reports whether a message with the ID has been stored, even if it is read. */
  has(id: string): boolean {
    return this.#ids.has(id);
  }

  /** Stores a message. The unread ones must fit into `maxBytes`. */
  add(message: SentMessage, sentAt: number, maxBytes: number): void {
    const bytes = sizeOf(message.value);
    const total = this.#unread.reduce((sum, unread) => sum + unread.bytes, bytes);
    if (this.#unread.length === MAX_UNREAD || total > maxBytes) {
      const problem = `a job can hold ${MAX_UNREAD} unread messages, and 32 MiB with the values of its steps`;
      throw new ConflictError(`${problem}; send this one again later`, { code: "mailbox_full" });
    }

    this.#ids.add(message.id);
    this.#unread.push({ ...message, sentAt, bytes });
  }

  /** Returns the oldest unread message that a wait can take, which was stored by its deadline. */
  peek({ topics, dueAt = "" }: WireStep): Unread | undefined {
    return topics && this.#unread.find(({ topic, sentAt }) => topics.includes(topic) && sentAt <= Date.parse(dueAt));
  }

  /** Removes that message, and returns it as the value of the wait. */
  take(wait: WireStep): { topic: string; value: unknown } | undefined {
    const message = this.peek(wait);
    if (message === undefined) {
      return undefined;
    }

    this.#unread.splice(this.#unread.indexOf(message), 1);
    return { topic: message.topic, value: message.value };
  }
}

/** Returns how much a value counts towards a job's limit. */
export function sizeOf(value: unknown): number {
  return value === null ? 0 : Buffer.byteLength(stringifyJson(value));
}
