import { randomUUID } from "node:crypto";
import { readFile } from "node:fs/promises";
import { Client } from "../client.js";
import { type JobName, nameOfSent, parseName } from "../handle/name.js";
import { type RawJson, stringifyJson } from "../json.js";
import { encodeMessage, type SendResult } from "../message.js";
import type { OutboxTarget } from "../outbox.js";
import { Queue } from "../queue.js";
import { type Submits, submitsOf } from "../submits.js";
import { type CallOptions, type Transport, transportOf } from "../transport.js";
import type { Logger } from "../worker/log.js";
import { Declaration } from "./declaration.js";
import { GROUP, TASK_HEADER } from "./names.js";
import type { TaskOutbox } from "./outbox.js";
import { callRoute } from "./request.js";
import { Sender } from "./sender.js";

/** A job as the broker takes it. */
export interface EncodedJob {
  readonly queue: string;
  readonly key: string | undefined;
  readonly headers: Readonly<Record<string, string>>;
  readonly payload: RawJson;
}

/** The checked options of a submit that are not part of its job. */
export interface Admission extends CallOptions {
  readonly unique?: string | undefined;
  readonly delayMs?: number | undefined;
  readonly debounceMs?: number | undefined;
  /** The partition of a push. The broker places a unique job itself. */
  readonly partition?: string | undefined;
  /** How long the submit has waited for the declaration. */
  readonly spentMs?: number | undefined;
}

/** The response to a submit. */
export interface Submitted {
  readonly job: JobName;
  readonly duplicate: boolean;
}

/** Takes the jobs of one app to the brokers. The testing module replaces it. */
export class Connection {
  readonly transport: Transport;
  readonly declaration: Declaration;
  readonly submits: Submits;
  readonly sender: Sender;
  readonly #client: Client;

  constructor(app: string, client: Client, logger: Logger) {
    this.#client = client;
    this.transport = transportOf(client);
    this.declaration = new Declaration(app, this.transport, logger);
    this.submits = submitsOf(this.transport);
    this.sender = new Sender(this.submits.timeoutMs);
  }

  /** Returns the time that jobs see, in milliseconds since the epoch. */
  now(): number {
    return Date.now();
  }

  /** Sends a job: a unique one with its own request, and any other through the client's producer. */
  async submit(job: EncodedJob, admission: Admission): Promise<Submitted> {
    const { unique, delayMs, debounceMs, partition, spentMs, signal } = admission;
    const { queue, key, headers, payload } = job;
    if (unique === undefined) {
      const message = encodeMessage(queue, payload, { key, partition, headers, delayMs });
      const enqueue = Queue.enqueueOf(this.#client.queue(queue));
      const results = await enqueue([message], signal, spentMs);
      return { job: nameOfSent(queue, GROUP, message, results[0] as SendResult), duplicate: false };
    }

    const body = stringifyJson({ ...job, unique, delayMs, debounceMs, transactionId: randomUUID() });
    const request = { method: "POST", path: "/api/v1/tasks/submit", body, affinity: queue };
    const isValid = (reply: { job: string; duplicate: boolean }): boolean => typeof reply.job === "string";

    const reply = await this.sender.send({
      declarations: [this.declaration],
      // A retry or a slow connection must not bring back the arguments of an earlier submit.
      sequence: debounceMs === undefined ? undefined : `${headers[TASK_HEADER]}\n${unique}`,
      signal,
      request: (ended) => callRoute(this.transport, { ...request, signal: ended }, isValid),
    });
    const sentKey = reply.duplicate ? undefined : key;
    return { job: { ...parseName(reply.job), sentKey }, duplicate: reply.duplicate };
  }

  /** Inserts a job into the outbox, and returns its transaction ID. */
  insert(job: EncodedJob, tx: OutboxTarget, outbox: TaskOutbox, delayMs: number | undefined): Promise<string> {
    return outbox.insert(tx, job, delayMs);
  }
}

/** Returns a client for the variables of the `waggle` command. A token file is read again after a 401. */
export function clientOfEnvironment(logger: Logger): Client {
  const { WAGGLE_URL, WAGGLE_TOKEN, WAGGLE_TOKEN_FILE, WAGGLE_TENANT, WAGGLE_NO_DISCOVERY } = process.env;
  const readToken = WAGGLE_TOKEN_FILE ? () => readFile(WAGGLE_TOKEN_FILE, "utf8") : undefined;

  return new Client({
    urls: WAGGLE_URL || undefined,
    token: WAGGLE_TOKEN || readToken,
    tenant: WAGGLE_TENANT || undefined,
    discovery: !/^(true|1)$/i.test(WAGGLE_NO_DISCOVERY ?? ""),
    logger,
  });
}
