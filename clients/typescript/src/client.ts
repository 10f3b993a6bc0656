import { checkOptions, checkPositive, MAX_TIMER_MS, type OptionNames } from "./check.js";
import { ClosedError } from "./errors.js";
import { JobHandle } from "./handle/handle.js";
import { parseName } from "./handle/name.js";
import { Kv } from "./kv.js";
import type { Message, SendResult } from "./message.js";
import { Producer, type ProducerSettings } from "./producer.js";
import { Queue } from "./queue.js";
import { Schedules } from "./schedules.js";
import { attachSubmits, type Submits } from "./submits.js";
import { Timers } from "./timers.js";
import { Transaction } from "./transaction.js";
import { attachTransport, type Transport, type TransportOptions } from "./transport.js";

const OPTIONS: OptionNames<ClientOptions> = {
  urls: true,
  token: true,
  tenant: true,
  timeoutMs: true,
  fetch: true,
  discovery: true,
  logger: true,
  sendTimeoutMs: true,
  maxPendingBytes: true,
};

/** The options of a Client. */
export interface ClientOptions extends TransportOptions {
  /** How long a send waits and retries before it fails. The default is 60,000. */
  sendTimeoutMs?: number | undefined;
  /**
   * The size of the unconfirmed sends of one queue at which further sends fail with the code `buffer_full`. Delayed
   * messages count separately, and sends that are started together count as one. The default is 64 MiB.
   */
  maxPendingBytes?: number | undefined;
}

/** A connection to a cluster. Create one and share it. While idle, it does not keep the process alive. */
export class Client {
  /** The cron schedules. */
  readonly schedules: Schedules;
  readonly #transport: Transport;
  readonly #settings: ProducerSettings;
  readonly #submits: Submits;
  /** The busy producers by queue. Delayed messages cannot be spooled, and must not hold up others in an outage. */
  readonly #producers = { immediate: new Map<string, Producer>(), delayed: new Map<string, Producer>() };
  #closing: Promise<void> | undefined;

  /** Checks the options. It does not connect. */
  constructor(options: ClientOptions = {}) {
    checkOptions(options, OPTIONS);

    this.#transport = attachTransport(this, options);
    this.#settings = {
      transport: this.#transport,
      sendTimeoutMs: checkPositive("sendTimeoutMs", options.sendTimeoutMs ?? 60_000, MAX_TIMER_MS),
      maxPendingBytes: checkPositive("maxPendingBytes", options.maxPendingBytes ?? 64 << 20),
      closed: this.#transport.closed,
    };
    this.#submits = attachSubmits(this.#transport, this.#settings.sendTimeoutMs);
    this.schedules = new Schedules(this.#transport);
  }

  /** Returns a handle for sending to a queue. All handles of one name share their batches and order. */
  queue<T = unknown>(name: string): Queue<T> {
    return new Queue(name, this.#transport, (messages, signal, spentMs) =>
      this.#enqueue(name, messages, signal, spentMs),
    );
  }

  /** Restores a handle from its text, without a request. Throws an InvalidRequestError for any other text. */
  job<Result = unknown, Progress = unknown>(text: string): JobHandle<Result, Progress> {
    return new JobHandle(this.#transport, parseName(text));
  }

  /** Starts a transaction. Nothing is sent before its commit. */
  transaction(): Transaction {
    return new Transaction(this.#transport);
  }

  /** Returns a namespace of the key-value store. Its name has up to 64 characters from `a-z 0-9 . _ -`. */
  kv<T = unknown>(namespace: string): Kv<T> {
    return new Kv(namespace, this.#transport);
  }

  /** Returns the timers of a queue. */
  timers<T = unknown>(queue: string): Timers<T> {
    return new Timers(queue, this.#transport);
  }

  /**
   * Refuses new sends, waits for the earlier ones, and then refuses all calls with a ClosedError. Stop the workers
   * first. It also ends the waits for jobs. It is idempotent and never rejects.
   */
  close(): Promise<void> {
    this.#closing ??= this.#drainAndClose();
    return this.#closing;
  }

  async #drainAndClose(): Promise<void> {
    await this.#submits.close();

    const { immediate, delayed } = this.#producers;
    await Promise.all([...immediate.values(), ...delayed.values()].map((producer) => producer.drain()));

    this.#transport.close();
  }

  #enqueue(queue: string, messages: Message[], signal: AbortSignal | undefined, spentMs = 0): Promise<SendResult[]> {
    // The submit of a task that began before `close` may get here after it.
    if (this.#closing !== undefined && this.#submits.isIdle) {
      throw new ClosedError("the client is closed; create a new one");
    }
    signal?.throwIfAborted();

    const producers = messages[0]?.isDelayed ? this.#producers.delayed : this.#producers.immediate;
    let producer = producers.get(queue);
    if (producer === undefined) {
      producer = new Producer(this.#settings, queue, () => producers.delete(queue));
      producers.set(queue, producer);
    }
    return producer.send(messages, signal, spentMs);
  }
}
