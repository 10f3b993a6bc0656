import { Client } from "../client.js";
import { NotFoundError, UnsupportedError } from "../errors.js";
import { formatName, parseName } from "../handle/name.js";
import { parseJson } from "../json.js";
import type { Kv } from "../kv.js";
import type { OutboxTarget } from "../outbox.js";
import type { TransportRequest } from "../request.js";
import { type Admission, Connection, type EncodedJob, type Submitted } from "../tasks/connection.js";
import type { AppCore } from "../tasks/core.js";
import type { JobQuery } from "../tasks/job-list.js";
import { GROUP } from "../tasks/names.js";
import type { TaskOutbox } from "../tasks/outbox.js";
import { transportOf } from "../transport.js";
import { type FlowRequest, MemoryFlow } from "./memory-flow.js";
import type { MemoryJob } from "./memory-job.js";
import { MemoryKv } from "./memory-kv.js";
import type { LimitChange } from "./memory-limits.js";
import { listRows } from "./memory-list.js";
import type { SentMessage } from "./memory-mailbox.js";
import type { MemoryQueues } from "./memory-queues.js";
import { MemorySteps, type StepBody } from "./memory-steps.js";
import { watchWaits } from "./memory-watch.js";
import { responseOf } from "./recording-client.js";

/** Responds to the requests of apps and their handles from memory. A request that waits runs the jobs. */
export class MemoryBroker {
  readonly #client = new Client();
  readonly #queues: MemoryQueues;
  readonly #flows = new Map<string, MemoryFlow>();
  readonly #kv: MemoryKv;
  readonly #steps: MemorySteps;
  /** Each gives a client its own key-value store back. */
  readonly #releases: (() => void)[] = [];

  constructor(queues: MemoryQueues) {
    this.#queues = queues;
    this.#steps = new MemorySteps(queues.clock);
    transportOf(this.#client).divert(async (request) => responseOf(await this.#respond(request)));

    this.#kv = new MemoryKv(queues.clock);
    this.serveKv(this.#client);
  }

  /** Returns a connection that leads an app's jobs here. */
  connect(app: AppCore): Connection {
    return new MemoryConnection(app, this.#client, this.#queues);
  }

  /** Leads a client's key-value requests here, until `close`. */
  serveKv(client: Client): void {
    this.#releases.push(transportOf(client).intercept((request) => this.#kv.respond(request)));
  }

  /** Returns a namespace of the key-value store. */
  kv<T>(namespace: string): Kv<T> {
    return this.#client.kv(namespace);
  }

  /** Cancels all work, and refuses further requests. */
  close(): void {
    transportOf(this.#client).close();
    for (const release of this.#releases.splice(0)) {
      release();
    }
    for (const work of [...this.#flows.values(), ...this.#queues.jobs.values()]) {
      work.cancel();
    }
  }

  async #respond({ method, path, query = {}, body = "", signal }: TransportRequest): Promise<unknown> {
    switch (path) {
      case "/api/v1/tasks/declare":
      case "/api/v1/tasks/register":
        return { warnings: [] };
      case "/api/v1/tasks/limits/set":
        this.#queues.limits.set(parseJson(body) as LimitChange);
        return {};
      case "/api/v1/tasks/limits/reset":
        return { removed: this.#queues.limits.reset(parseJson(body) as LimitChange) };
      case "/api/v1/tasks/limits/hold":
        return { heldUntil: this.#queues.limits.hold(parseJson(body) as LimitChange).toISOString() };
      case "/api/v1/tasks/cancel": {
        const { id } = parseName(JSON.parse(body).job);
        return { state: this.#job(id).cancel() };
      }
      case "/api/v1/tasks/jobs":
        return { rows: listRows(this.#queues.jobs.values(), query as JobQuery) };
      case "/api/v1/flows":
        return this.#submitFlow(parseJson(body) as FlowRequest, query.awaited === true);
      case "/api/v1/tasks/find": {
        const job = this.#queues.find(JSON.parse(body));
        return { job: job ? formatName({ queue: job.content.queue, group: GROUP, id: job.id }) : null };
      }
      case "/api/v1/tasks/send": {
        const message = parseJson(body) as SentMessage & { job: string };
        return { duplicate: !this.#steps.send(this.#job(parseName(message.job).id), message) };
      }
      case "/api/v1/tasks/signal":
        return { duplicate: !this.#steps.signal(parseJson(body) as StepBody) };
      case "/api/v1/tasks/signal/forget":
        return { forgotten: this.#steps.forgetSignal(parseJson(body) as StepBody) };
      case "/api/v1/tasks/steps":
      case "/api/v1/tasks/undo":
        if (method === "GET") {
          return this.#steps.read(this.#job(query.idempotencyKey), path.endsWith("/undo"));
        }
        return this.#respondForHolder(path, parseJson(body) as StepBody, signal);
      case "/api/v1/tasks/suspend":
      case "/api/v1/tasks/waits":
        return this.#respondForHolder(path, parseJson(body) as StepBody, signal);
    }

    if (path.endsWith("/messages/status")) {
      const job = this.#job(query.id);
      if (query.wait) {
        await this.#queues.runUntil(() => job.hasEnded, Number(query.timeout));
      }
      return { ...job.status(query.wait === true), steps: query.details ? job.shownSteps() : undefined };
    }

    const [, id, route] = /^\/api\/v1\/flows\/([^/]+)\/?(.*)$/.exec(path) ?? [];
    if (id === undefined) {
      throw new UnsupportedError(`${method} ${path} needs a broker; in place of a worker, use tester.drain()`);
    }
    return this.#respondForFlow(id, route, query);
  }

  async #respondForHolder(path: string, body: StepBody, signal: AbortSignal | undefined): Promise<unknown> {
    const job = this.#job(body.idempotencyKey);
    switch (path) {
      case "/api/v1/tasks/steps":
        return this.#steps.record(job, body);
      case "/api/v1/tasks/suspend":
        return { suspended: this.#steps.suspend(job, body) };
      case "/api/v1/tasks/undo":
        return { pending: this.#steps.undo(job, body) };
    }

    const waits = (body.names ?? []).flatMap((name) => job.steps.get(name) ?? []);
    const over = await watchWaits(this.#queues, () => this.#steps.over(job, waits), waits, body.waitMs ?? 0, signal);
    const started = waits.filter(({ flow = "" }) => this.#flows.has(flow));
    return { over: over.map(({ name }) => name), started: started.map(({ name }) => name) };
  }

  #submitFlow(request: FlowRequest, isAwaited: boolean): unknown {
    const duplicate = this.#flows.has(request.id);
    if (!duplicate) {
      const flow = new MemoryFlow(request, this.#queues);
      this.#flows.set(request.id, flow);
      if (isAwaited) {
        this.#steps.watch(request.id, flow);
      }
    }
    return { id: request.id, duplicate };
  }

  async #respondForFlow(id: string, route: string | undefined, query: Record<string, unknown>): Promise<unknown> {
    const flow = this.#flows.get(id);
    if (flow === undefined) {
      throw new NotFoundError(`flow ${id} was not submitted to this TaskTester`, { code: "flow_not_found" });
    }

    switch (route) {
      case "cancel":
        return { state: flow.cancel() };
      case "jobs":
        return { rows: flow.jobs(Number(query.stage)) };
      case "inputs":
        return { rows: flow.inputs() };
    }

    if (query.wait) {
      await this.#queues.runUntil(() => flow.state !== "running", Number(query.timeout));
    }
    return flow.status();
  }

  #job(id: unknown): MemoryJob {
    const job = this.#queues.jobs.get(String(id));
    if (job === undefined) {
      throw new NotFoundError("the job was not submitted to this TaskTester", { code: "message_not_found" });
    }
    return job;
  }
}

/** Bypasses the producer, whose timers a test may have replaced, and the application's database. */
class MemoryConnection extends Connection {
  readonly #queues: MemoryQueues;

  constructor(app: AppCore, client: Client, queues: MemoryQueues) {
    super(app.name, client, app.logger);
    this.#queues = queues;
  }

  override now(): number {
    return this.#queues.clock.now;
  }

  override async submit(content: EncodedJob, admission: Admission): Promise<Submitted> {
    const { job, duplicate } = this.#queues.submit(content, admission);
    return { job: { queue: job.content.queue, group: GROUP, id: job.id, sentKey: job.content.key }, duplicate };
  }

  override async insert(
    content: EncodedJob,
    _tx: OutboxTarget,
    outbox: TaskOutbox,
    delayMs: number | undefined,
  ): Promise<string> {
    await super.insert(content, async () => {}, outbox, delayMs); // for the outbox's checks
    return this.#queues.add(content, delayMs).transactionId;
  }
}
