// The job list of a TaskTester.
import { InvalidRequestError } from "../errors.js";
import { formatName } from "../handle/name.js";
import { isFinal, type JobState } from "../handle/status.js";
import { type JobQuery, STATE_GROUPS, type WireListedJob } from "../tasks/job-list.js";
import { FLOW_HEADER, GROUP } from "../tasks/names.js";
import { tagsOf } from "../tasks/tags.js";
import type { MemoryJob } from "./memory-job.js";
import { splitQueue } from "./memory-queues.js";

const OPEN_STATES: readonly string[] = [
  "delayed",
  "unread",
  "ready",
  "behind_key",
  "retry_wait",
  "leased",
  "suspended",
];
const LISTED_FIRST: readonly string[] = ["delayed", "suspended"];
const MAX_ARGUMENT_BYTES = 4096;

/** Lists the jobs that match, in a broker's order. `jobs` is in the order of submission. */
export function listRows(jobs: Iterable<MemoryJob>, query: JobQuery): WireListedJob[] {
  const states = query.state === undefined ? undefined : statesOf(query.state);
  const matching = [...jobs].filter((job) => (states?.includes(job.state) ?? true) && matches(job, query));

  const delayed = matching.filter((job) => LISTED_FIRST.includes(job.state)).sort((a, b) => a.dueAt - b.dueAt);
  const others = matching.filter((job) => !LISTED_FIRST.includes(job.state)).reverse();
  return [...delayed, ...others].map(rowOf);
}

function statesOf(state: string): readonly string[] {
  if (OPEN_STATES.includes(state) || isFinal(state as JobState)) {
    return [state];
  }

  const group = STATE_GROUPS.get(state);
  if (group === undefined) {
    throw new InvalidRequestError('state must be the state of a job, "queued", "running" or "failed"');
  }
  return group;
}

function matches(job: MemoryJob, query: JobQuery): boolean {
  const { queue, headers, payload } = job.content;
  const tags = [...tagsOf(headers)].map(([name, value]) => trimTag(`${name}=${value}`));

  return (
    splitQueue(queue).name === query.app &&
    (query.task === undefined || job.task === query.task) &&
    query.tag.every((tag) => tags.includes(trimTag(tag))) &&
    payload.text.includes(query.contains ?? "") &&
    (query.since === undefined || timeOf(job, query) >= Date.parse(query.since))
  );
}

/** Removes the spaces around the name and the value of NAME=VALUE. */
function trimTag(tag: string): string {
  return tag.replace(/ *= */, "=").replace(/^ +| +$/g, "");
}

/** Returns the time that `since` is compared with. */
function timeOf(job: MemoryJob, { state }: JobQuery): number {
  const failedAt = state === "failed" || state === "dead_lettered" ? job.attempts.at(-1)?.endedAt : undefined;
  return failedAt === undefined ? job.createdAt : Date.parse(failedAt);
}

function rowOf(job: MemoryJob): WireListedJob {
  const { queue, key, headers, payload } = job.content;
  const { attempt, dueAt } = job.status();
  const argumentsOmitted = Buffer.byteLength(payload.text) > MAX_ARGUMENT_BYTES;

  return {
    job: formatName({ queue, group: GROUP, id: job.id }),
    id: job.id,
    task: job.task,
    queue,
    priority: splitQueue(queue).priority,
    state: job.state,
    createdAt: new Date(job.createdAt).toISOString(),
    tags: Object.fromEntries(tagsOf(headers)),
    arguments: argumentsOmitted ? null : payload,
    argumentsOmitted,
    key,
    attempt,
    dueAt,
    flow: headers[FLOW_HEADER]?.split("/")[0],
    lastError: job.error,
  };
}
