import { JobApi } from "../handle/api.js";
import { JobHandle } from "../handle/handle.js";
import { formatName, type JobName } from "../handle/name.js";
import type { CancelState, JobStatus } from "../handle/status.js";
import type { WaitOptions } from "../handle/waiter.js";
import type { Transport } from "../transport.js";
import { type MessageOptions, sendMessage } from "./messages.js";
import { JobFailedError } from "./outcomes.js";
import { callRoute } from "./request.js";

/** The handle of a task's job. Get one from `task.submit`, `task.find` or `task.handle`. */
export class TaskHandle<Result = unknown> extends JobHandle<Result> {
  /** Whether the submit found an unfinished job with its `unique` value. This is then that job's handle. */
  readonly duplicate: boolean;
  readonly #transport: Transport;
  readonly #name: JobName;

  constructor(transport: Transport, name: JobName, duplicate: boolean) {
    super(transport, name, new TaskJobApi(transport, name));
    this.duplicate = duplicate;
    this.#transport = transport;
    this.#name = name;
  }

  /**
   * Queues up to 4 MiB of JSON for a `job.receive` of this job, and resolves to false if its `id` was sent before.
   * Throws a ConflictError if the job has ended or has 1,000 unread messages. It retries as a submit does, and
   * concurrent sends keep their order.
   */
  send(topic: string, value?: unknown, options: MessageOptions = {}): Promise<boolean> {
    return sendMessage(this.#transport, this.#name, { topic, value }, options);
  }

  /** Waits as `wait` does, and returns the handler's result. Throws a JobFailedError unless the job has completed. */
  async result(options: WaitOptions = {}): Promise<Result> {
    const status = await this.wait(options);
    if (status.state !== "completed") {
      throw new JobFailedError("the job", status.state, errorOf(status));
    }
    return status.result as Result;
  }
}

function errorOf({ state, reason, attempts, lastError }: JobStatus): string | undefined {
  if (state === "settled") {
    return "the job has ended, but its history is gone; read results sooner, or raise the group's historySeconds";
  }

  // The last attempts of an undone job are those of its undos.
  return reason ?? lastError ?? attempts.findLast((attempt) => attempt.error)?.error;
}

/** Cancels through the route that a sender may use for its own jobs. */
class TaskJobApi<Result> extends JobApi<Result, unknown> {
  override async cancel(signal: AbortSignal | undefined): Promise<CancelState> {
    const body = JSON.stringify({ job: formatName(this.name) });
    const request = { method: "POST", path: "/api/v1/tasks/cancel", body, affinity: this.name.queue, signal };
    const isValid = (reply: { state: CancelState }): boolean => typeof reply.state === "string";

    const { state } = await callRoute(this.transport, request, isValid);
    return state;
  }
}
