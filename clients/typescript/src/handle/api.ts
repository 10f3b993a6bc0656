// The requests about one job.
import { brokerTooOld, WaggleError } from "../errors.js";
import { groupPath } from "../group.js";
import type { TransportRequest, TransportResponse } from "../request.js";
import { readJson, type Transport } from "../transport.js";
import { checkSegment } from "../wire.js";
import type { AwaitedJob } from "../worker/loans.js";
import type { JobName } from "./name.js";
import { type CancelState, isFinal, type JobStatus, statusOf, type WireStatus } from "./status.js";

/** The time that a broker allows itself beyond a wait. */
export const RESPONSE_MS = 15_000;

/** Makes the requests of a job handle, and checks their responses. */
export class JobApi<Result, Progress> {
  readonly kind = "job";
  readonly transport: Transport;
  readonly name: JobName;

  constructor(transport: Transport, name: JobName) {
    checkSegment(name.queue);
    checkSegment(name.group);

    this.transport = transport;
    this.name = name;
  }

  /** The job that a wait is for. Most handles are never used, so this and the parts of a request are derived late. */
  get awaited(): readonly AwaitedJob[] {
    const { queue, group, id, key, sentKey } = this.name;
    return [{ queue, group, id, key: sentKey ?? key }];
  }

  get #path(): string {
    return `${groupPath(this.name.queue, this.name.group)}/messages`;
  }

  get #selector(): Record<string, string | undefined> {
    const { id, partition, key, transactionId } = this.name;
    return { id, partition, key, transactionId };
  }

  /** Returns the status now, without a large result. */
  status(signal: AbortSignal | undefined, details = false): Promise<JobStatus<Result, Progress>> {
    return this.#status(undefined, signal, details);
  }

  /** Returns the status with its result once it is final, or after `waitMs`, which may be 0. */
  async wait(waitMs: number, signal: AbortSignal | undefined, details = false): Promise<JobStatus<Result, Progress>> {
    const status = await this.#status(waitMs > 0 ? waitMs : undefined, signal, details);
    return status.resultOmitted ? this.#status(0, signal, details) : status;
  }

  async #status(
    waitMs: number | undefined,
    signal: AbortSignal | undefined,
    details: boolean,
  ): Promise<JobStatus<Result, Progress>> {
    const wait = waitMs === undefined ? undefined : { wait: true, timeout: waitMs };
    const response = await this.#request({
      method: "GET",
      path: `${this.#path}/status`,
      query: { ...this.#selector, messageId: this.name.messageId, details: details || undefined, ...wait },
      timeoutMs: wait && wait.timeout + RESPONSE_MS,
      signal,
    });

    const isValid = (body: WireStatus): boolean => body.state === undefined || Array.isArray(body.attempts);
    const body = readJson(response, isValid);
    if (body.state === undefined) {
      throw brokerTooOld("it does not know the status of jobs");
    }
    return statusOf(body);
  }

  /** Reports whether the job has ended. */
  isFinal(status: JobStatus<Result, Progress>): boolean {
    return isFinal(status.state);
  }

  /** Cancels the job. */
  async cancel(signal: AbortSignal | undefined): Promise<CancelState> {
    const body = JSON.stringify(this.#selector);
    const query = { messageId: this.name.messageId };
    const response = await this.#request({ method: "POST", path: `${this.#path}/cancel`, query, body, signal });
    return readJson<{ state: CancelState }>(response, ({ state }) => typeof state === "string").state;
  }

  /** Reports whether the error may only mean that the job's spool has not been replayed. */
  mayBeInSpool(error: unknown): boolean {
    return this.name.spooled === true && error instanceof WaggleError && error.code === "message_not_found";
  }

  async #request(request: Omit<TransportRequest, "repeatable">): Promise<TransportResponse> {
    try {
      return await this.transport.request({ ...request, affinity: this.name.queue, repeatable: true });
    } catch (error) {
      throw error instanceof WaggleError && error.status === 405 ? brokerTooOld("it cannot cancel jobs") : error;
    }
  }
}
