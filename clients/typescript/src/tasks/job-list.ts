// Finds the jobs of an app.
import { checkOptions, checkText } from "../check.js";
import { InvalidRequestError } from "../errors.js";
import { parseName } from "../handle/name.js";
import type { JobState } from "../handle/status.js";
import type { TransportRequest } from "../request.js";
import type { CallOptions, Transport } from "../transport.js";
import { TaskHandle } from "./handle.js";
import { checkShortName, type Priority } from "./names.js";
import { callRoute } from "./request.js";
import { checkTags, type Tags } from "./tags.js";
import { Task } from "./task.js";

/** The states that stand for several in a JobFilter. */
export const STATE_GROUPS: ReadonlyMap<string, readonly JobState[]> = new Map<string, JobState[]>([
  ["queued", ["unread", "ready", "behind_key"]],
  ["running", ["leased"]],
  ["failed", ["dead_lettered"]],
]);

/** Selects jobs for `app.jobs`. A job must match every field that is set. */
export interface JobFilter<Args = never, Result = unknown> extends CallOptions {
  /** A task, which also types the rows, or its name. The default is all tasks. */
  task?: Task<Args, Result> | string | undefined;
  /** A state, or `queued` (unread, ready or behind its key), `running` or `failed`. The default is all states. */
  state?: JobState | "queued" | "running" | "failed" | undefined;
  /** The job must have all of these. The default is none. */
  tags?: Tags | undefined;
  /** Text in the JSON of the arguments. The default is any arguments. */
  contains?: string | undefined;
  /** The earliest `createdAt` or, with the state "failed" or "dead_lettered", failure. The default is any time. */
  since?: Date | undefined;
}

/** A job as `app.jobs` has found it. */
export interface ListedJob<Args = unknown, Result = unknown> {
  /** Follows or cancels the job. */
  readonly handle: TaskHandle<Result>;
  /** The message's ID. */
  readonly id: string;
  /** The task's name. */
  readonly task: string;
  /** The queue's name. */
  readonly queue: string;
  /** The queue's priority. */
  readonly priority: Priority;
  /** Where the job stood when its page was read. */
  readonly state: JobState;
  /** When the broker stored the job. */
  readonly createdAt: Date;
  /** The tags. The object is empty if there are none. */
  readonly tags: Readonly<Record<string, string>>;
  /** The decoded arguments, which are not checked against their type. Undefined above 4 KiB, or if unreadable. */
  readonly args: Args | undefined;
  /** The key, if the job has one. */
  readonly key: string | undefined;
  /** The number of its deliveries, if that is known. */
  readonly attempt: number | undefined;
  /** The end of the delay, the lease or the retry delay, or the deadline of a suspended job. */
  readonly dueAt: Date | undefined;
  /** The ID of its flow, for `app.flowHandle`, if it has one. */
  readonly flowId: string | undefined;
  /** The error of its last failed attempt, if that is known. */
  readonly lastError: string | undefined;
}

/** A row as the broker sends it. */
export interface WireListedJob extends Pick<ListedJob, "id" | "task" | "queue" | "priority" | "state" | "tags"> {
  job: string;
  createdAt: string;
  arguments: unknown;
  argumentsOmitted?: boolean;
  key?: string | undefined;
  attempt?: number | undefined;
  dueAt?: string | undefined;
  flow?: string | undefined;
  lastError?: string | undefined;
}

/** A filter as the broker takes it. Each `tag` is `NAME=VALUE`. */
export type JobQuery = {
  app: string;
  task: string | undefined;
  state: string | undefined;
  tag: string[];
  contains: string | undefined;
  since: string | undefined;
};

interface Page {
  rows: WireListedJob[];
  truncated: boolean;
  nextAfter?: string;
}

/** Checks and copies a filter. The broker checks the state, so that a later release can add one. */
export function queryOf<Args>(app: string, filter: JobFilter<Args>): JobQuery {
  checkOptions(filter, { task: true, state: true, tags: true, contains: true, since: true, signal: true });

  const { state, contains, since } = filter;
  const task = filter.task instanceof Task ? filter.task.name : filter.task;
  if (since !== undefined && (!(since instanceof Date) || Number.isNaN(since.getTime()))) {
    throw new InvalidRequestError("since must be a valid Date, such as new Date(Date.now() - 3_600_000)");
  }

  return {
    app,
    task: task === undefined ? undefined : checkShortName("task", task),
    state,
    tag: [...checkTags(filter.tags)].map(([name, value]) => `${name}=${value}`),
    contains: checkText("contains", contains ?? "") || undefined,
    since: since?.toISOString(),
  };
}

/** Yields the jobs, and requests a page only when the one before has been used up. */
export async function* listJobs(
  transport: Transport,
  query: JobQuery,
  signal: TransportRequest["signal"],
): AsyncGenerator<ListedJob, void, undefined> {
  let after: string | undefined;
  const advances = (page: Page): boolean => (page.nextAfter ?? after) !== after;
  const isValid = (page: Page): boolean => Array.isArray(page.rows) && (!page.truncated || advances(page));

  for (;;) {
    const request = { method: "GET", path: "/api/v1/tasks/jobs", query: { ...query, after }, signal };
    const page = await callRoute(transport, request, isValid, "job lists need release 0.7.0");

    for (const row of page.rows) {
      yield listedJobOf(transport, row);
    }
    if (!page.truncated) {
      return;
    }
    after = page.nextAfter;
  }
}

function listedJobOf(transport: Transport, row: WireListedJob): ListedJob {
  return {
    handle: new TaskHandle(transport, parseName(row.job), false),
    id: row.id,
    task: row.task,
    queue: row.queue,
    priority: row.priority,
    state: row.state,
    createdAt: new Date(row.createdAt),
    tags: row.tags,
    args: row.argumentsOmitted ? undefined : row.arguments,
    key: row.key,
    attempt: row.attempt,
    dueAt: row.dueAt ? new Date(row.dueAt) : undefined,
    flowId: row.flow,
    lastError: row.lastError,
  };
}
