import { parseJson } from "../json.js";
import { encodeMetadata } from "../message.js";
import type { EncodedArgs } from "./args.js";
import type { EncodedJob } from "./connection.js";
import type { AppCore } from "./core.js";
import type { Definition } from "./definition.js";
import { currentJob, workHeaders } from "./flow-id.js";
import { type OutgoingJob, wrapSend } from "./middleware.js";
import { FLOW_HEADER, TASK_HEADER } from "./names.js";
import { nextPartition } from "./partitions.js";
import { type CheckedTags, checkTags, encodeTags, inherit, TAGS_HEADER, tagsOf } from "./tags.js";
import type { TaskJobOptions } from "./task.js";
import { injectTrace, loadTracing } from "./tracing.js";

/** A job that has not been sent. Submits, flows and the outbox all check and send their jobs through it. */
export class Draft {
  readonly app: AppCore;
  readonly task: Definition;
  readonly #args: EncodedArgs;
  readonly #job: EncodedJob;
  readonly #tags: CheckedTags;

  /** Copies the arguments and options. */
  constructor(app: AppCore, task: Definition, args: unknown, options: TaskJobOptions) {
    const { key, headers = {} } = encodeMetadata(options);
    const queue = app.queue(options.priority ?? task.priority);
    const isRemote = app.tasks.get(task.name)?.args !== task.args;

    this.app = app;
    this.task = task;
    this.#tags = checkTags(options.tags);
    this.#args = task.args.encode(args, isRemote);
    this.#job = { queue, key, headers, payload: this.#args.payload };
  }

  /** Validates the arguments. */
  check(): void | Promise<void> {
    return this.task.args.check(this.#args);
  }

  /** The headers that the caller has set. */
  get headers(): Readonly<Record<string, string>> {
    return this.#job.headers ?? {};
  }

  /** Chooses the partition of a push, unless a key selects it. Call it once, so that a retry has the same one. */
  choosePartition(salt: string): string | undefined {
    const { key, payload } = this.#job;
    return key === undefined ? nextPartition(this.app.name, this.task, payload, salt) : undefined;
  }

  /** Describes what the caller has asked for, without what middleware adds. */
  work(): unknown[] {
    const { queue, key = "", payload } = this.#job;
    return [queue, this.task.name, key, workHeaders(this.headers), parseJson(payload.text)];
  }

  /** Passes the job through the app's middleware to `deliver`. */
  async send<T>(deliver: (job: EncodedJob) => Promise<T>): Promise<T> {
    await loadTracing();

    const { queue, key, payload } = this.#job;
    const headers = this.#taggedHeaders();
    const { middleware } = this.app;
    if (middleware.length === 0) {
      return await deliver(this.#withHeaders(headers));
    }

    const args = parseJson(payload.text);
    const outgoing: OutgoingJob = { task: this.task.name, queue, key, args, headers };
    return wrapSend(middleware, outgoing, async () => {
      const checked = encodeMetadata({ headers: outgoing.headers });
      return deliver(this.#withHeaders(checked.headers));
    });
  }

  /** Adds the job's own tags, and those of the running handler's job, whose headers it may also have been given. */
  #taggedHeaders(): Record<string, string> {
    const ofHandler = tagsOf(currentJob()?.headers ?? {});
    const given = tagsOf(this.headers);
    const inherits = ofHandler.size > 0 || given.size > 0;
    const tags = inherits ? inherit(this.#tags, new Map([...ofHandler, ...given])) : this.#tags;

    const headers = copyWithout(this.headers, TAGS_HEADER);
    if (tags.size > 0) {
      headers[TAGS_HEADER] = encodeTags(tags);
    }
    return headers;
  }

  #withHeaders(given: TaskJobOptions["headers"]): EncodedJob {
    const headers = copyWithout(given, FLOW_HEADER); // a handler may pass its own headers on
    headers[TASK_HEADER] = this.task.name;
    injectTrace(headers);

    const { queue, key, payload } = this.#job;
    return { queue, key, headers, payload };
  }
}

function copyWithout(headers: TaskJobOptions["headers"], name: string): Record<string, string> {
  const copy: Record<string, string> = { ...headers };
  if (name in copy) {
    delete copy[name]; // this is slow even if there is nothing to delete
  }
  return copy;
}
