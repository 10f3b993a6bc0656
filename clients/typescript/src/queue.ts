import { checkName, checkOptions, type OptionNames } from "./check.js";
import { InvalidRequestError, WaggleError, withUnknownOutcome } from "./errors.js";
import { abortedInFlight } from "./failure.js";
import { type ConfigureGroupOptions, configureGroup, type GroupSettings, groupName, groupPath } from "./group.js";
import { JobHandle } from "./handle/handle.js";
import { nameOfSent } from "./handle/name.js";
import { stringifyJson } from "./json.js";
import { encodeMessage, MESSAGE_OPTIONS, type Message, type MessageOptions, type SendResult } from "./message.js";
import { printable } from "./refusal.js";
import { type CallOptions, readJson, signalOf, type Transport } from "./transport.js";

const SEND_OPTIONS: OptionNames<SendOptions> = { ...MESSAGE_OPTIONS, signal: true };
const SUBMIT_OPTIONS: OptionNames<SubmitOptions> = { ...SEND_OPTIONS, group: true };
const ITEM_FIELDS: OptionNames<SendItem<unknown>> = { ...MESSAGE_OPTIONS, data: true };

/** The options of a send. */
export interface SendOptions extends MessageOptions, CallOptions {}

/** The options of a submit. */
export interface SubmitOptions extends SendOptions {
  /** The consumer group that the handle follows. The default is the queue's unnamed group, as for a worker. */
  group?: string | undefined;
}

/** One message of sendMany. */
export interface SendItem<T> extends MessageOptions {
  /** The payload: a JSON value, or a Uint8Array. */
  data: T;
}

/** A queue's options. They have the names and units of the HTTP API. */
export interface QueueOptions {
  /** The lease in seconds of consumers that set none. The default is 60, or 300 if configure created the queue. */
  leaseTime: number;
  /** The number of retries of a failed message before it is dead-lettered. The default is 3. */
  retryLimit: number;
  /** The delay after a message's first failure, for consumers that set none. The default is 0. */
  retryBackoffMs: number;
  /** The upper limit of that delay. The default is 300,000. */
  retryBackoffMaxMs: number;
  /** The number of deliveries after which a message is dead-lettered. The default, 0, is no limit. */
  deliveryLimit: number;
  /** If this and dlqAfterMaxRetries are false, messages without retries left are dropped. The default is true. */
  deadLetterQueue: boolean;
  /** See deadLetterQueue. The default is true. */
  dlqAfterMaxRetries: boolean;
  /** How long dead letters are kept. The default, 0, uses the broker's setting. */
  deadLetterRetentionSeconds: number;
  /** Stops deliveries; sends and acks continue. The default is false. */
  paused: boolean;
  /** The number of partitions for keys, up to 4,096. Set it before the first send. The default is 16. */
  keyPartitions: number;
  /** The partition of pushes that have neither a key nor a partition. The default is "Default". */
  defaultPartition: string;
  /** How long transaction IDs are remembered. With 0, a retried send may be stored twice. The default is 3,600. */
  dedupWindowSeconds: number;
  /** Seconds between a push and its delivery. The default is 0. */
  delayedProcessing: number;
  /** Seconds without a push before a partition is delivered. The default is 0. */
  windowBuffer: number;
  /** Milliseconds that a long poll waits to fill its batch. The default is 0. */
  minPopWaitTime: number;
  /** Enables retentionSeconds and completedRetentionSeconds. The default is false. */
  retentionEnabled: boolean;
  /** Deletes messages of this age, consumed or not. The default, 0, keeps them. */
  retentionSeconds: number;
  /** Deletes messages of this age that all groups have consumed. The default, 0, keeps them. */
  completedRetentionSeconds: number;
  /** Deletes messages that have waited this long. The default, 0, keeps them. */
  maxWaitTimeSeconds: number;
  /** Limits the stored size. `configure` also takes a size such as "1GiB". The default, 0, is no limit. */
  maxBytes: number;
  /** At that limit, "reject" (the default, which needs retention) fails sends, and "dropOldest" removes messages. */
  whenFull: "reject" | "dropOldest";
  /**
   * With "tiered", old messages move to the brokers' object store. The default, "database", brings them back.
   * "direct" is "tiered", and also writes large batches straight to the store.
   */
  storage: "database" | "tiered" | "direct";
  /** The age at which messages of a tiered queue move. The default is 3,600. */
  tierAfterSeconds: number;
  /** Keeps only the latest message of each key. The default is false. */
  compaction: boolean;
  /** Compaction keeps younger messages. The default is 60. */
  compactionDelaySeconds: number;
  /** How long compaction keeps a null payload. The default is 86,400. */
  tombstoneSeconds: number;
  /** Encrypts payloads with the brokers' key. The default is false. */
  encryptionEnabled: boolean;
}

/** Changes to a queue's options. An absent option keeps its value, and null restores the default. */
export type QueueChanges = {
  [Name in keyof QueueOptions]?: (Name extends "maxBytes" ? number | string : QueueOptions[Name]) | null | undefined;
};

/** Hands messages that are all delayed, or all not, to the queue's producer. */
export type Enqueue = (messages: Message[], signal: AbortSignal | undefined, spentMs?: number) => Promise<SendResult[]>;

/** Sends messages of type T to one queue. Get one from `client.queue(name)`. */
export class Queue<T = unknown> {
  /** The queue's name. */
  readonly name: string;
  readonly #transport: Transport;
  readonly #enqueue: Enqueue;

  constructor(name: string, transport: Transport, enqueue: Enqueue) {
    this.name = checkName("the queue name", name);
    this.#transport = transport;
    this.#enqueue = enqueue;
  }

  /**
   * Returns a queue's way to its producer, for tasks. Their `spentMs` is the part of `sendTimeoutMs` that they have
   * already used. It is static, which keeps it out of the public type.
   */
  static enqueueOf(queue: Queue): Enqueue {
    return queue.#enqueue;
  }

  /**
   * Resolves when the message is durable, and retries temporary failures until `sendTimeoutMs`. Concurrent sends share
   * requests, and those with the same key are stored in call order. A delayed message takes its place when it is due.
   * If the error has `outcomeUnknown`, the message may have been stored.
   */
  async send(data: T, options: SendOptions = {}): Promise<SendResult> {
    checkOptions(options, SEND_OPTIONS);

    const [result] = await this.#enqueue([encodeMessage(this.name, data, options)], options.signal);
    return result as SendResult;
  }

  /** Sends a message as `send` does, and returns a handle for one group's job. Every group still receives it. */
  async submit<Result = unknown, Progress = unknown>(
    data: T,
    options: SubmitOptions = {},
  ): Promise<JobHandle<Result, Progress>> {
    checkOptions(options, SUBMIT_OPTIONS);
    const group = groupName(options.group);
    groupPath(this.name, group); // refuses names that no handle can have, before the job is sent

    const message = encodeMessage(this.name, data, options);
    const [result] = await this.#enqueue([message], options.signal);
    return new JobHandle(this.#transport, nameOfSent(this.name, group, message, result as SendResult));
  }

  /** Sends several messages in order. It is not atomic: if the error has `outcomeUnknown`, some may be stored. */
  async sendMany(items: Iterable<SendItem<T>>, options: CallOptions = {}): Promise<SendResult[]> {
    const signal = signalOf(options);
    const messages = [...items].map((item) => {
      checkOptions(item, ITEM_FIELDS);
      return encodeMessage(this.name, item.data, item);
    });

    const immediate = messages.filter((message) => !message.isDelayed);
    const delayed = messages.filter((message) => message.isDelayed);
    const parts = [immediate, delayed].filter((part) => part.length > 0);
    const outcomes = await Promise.allSettled(parts.map(async (part) => this.#enqueue(part, signal)));

    const results = new Map<Message | undefined, SendResult>();
    for (const [index, outcome] of outcomes.entries()) {
      if (outcome.status === "rejected") {
        throw errorOfParts(outcome.reason, outcomes, signal);
      }
      for (const [position, result] of outcome.value.entries()) {
        results.set(parts[index]?.[position], result);
      }
    }
    return messages.map((message) => results.get(message) as SendResult);
  }

  /** Changes options, creates the queue if necessary, and returns all its options. */
  async configure(changes: QueueChanges, options: CallOptions = {}): Promise<QueueOptions> {
    const response = await this.#transport.request({
      method: "POST",
      path: "/api/v1/configure",
      body: stringifyJson({ queue: this.name, options: changes }),
      affinity: this.name,
      signal: signalOf(options),
      repeatable: true,
    });

    type Configured = { configured: boolean; options: QueueOptions; ignored?: string[]; warnings?: string[] };
    const body = readJson<Configured>(response, ({ configured }) => configured === true);
    if (body.ignored?.length) {
      const names = printable(body.ignored.join(", "));
      const message = `the broker does not know the queue options ${names}, and applied only the others`;
      throw new InvalidRequestError(`${message}; check the spelling and the broker's release`);
    }
    for (const warning of body.warnings ?? []) {
      console.warn(printable(`waggle: queue ${this.name}: ${warning}`));
    }
    return body.options;
  }

  /** Changes a consumer group's settings, creates it and the queue if necessary, and returns all its settings. */
  configureGroup(options: ConfigureGroupOptions): Promise<GroupSettings> {
    return configureGroup(this.#transport, this.name, options);
  }
}

/** Returns the error of a sendMany, of which another part may have been stored. */
function errorOfParts(error: unknown, outcomes: PromiseSettledResult<unknown>[], signal?: AbortSignal): unknown {
  if (!outcomes.some((outcome) => outcome.status === "fulfilled" || outcome.reason?.outcomeUnknown)) {
    return error;
  }
  return error instanceof WaggleError ? withUnknownOutcome(error) : signal && abortedInFlight(signal);
}
