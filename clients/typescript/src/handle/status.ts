// The status of a job, and its form in the HTTP API.
import { type JobStep, stepOf, type WireStep } from "./step.js";

const FINAL_STATES = ["completed", "dead_lettered", "dropped", "cancelled", "settled"] as const;

/** A state that only a seek or a replay ends. `settled` stands for any other if the group has no history of the job. */
export type FinalJobState = (typeof FINAL_STATES)[number];

/** Where a job stands in one consumer group. */
export type JobState =
  "delayed" | "unread" | "ready" | "behind_key" | "retry_wait" | "leased" | "suspended" | FinalJobState;

/** `cancelling` means that a worker may still complete the job or must undo it, and `settled` that it had ended. */
export type CancelState = "cancelled" | "cancelling" | "settled";

/** One delivery that has ended. */
export interface JobAttempt {
  /** Counts from 1, and again after a seek or a replay. */
  attempt: number;
  /** Undefined for a redelivery from before the history was switched on. */
  startedAt: Date | undefined;
  /** The time of the ack or the expiry. */
  endedAt: Date;
  /** The ack's status, `expired` or `cancelled`. */
  outcome: "completed" | "failed" | "retry" | "dlq" | "expired" | "cancelled";
  /** The first 1 KiB of the ack's error, if it had one. */
  error: string | undefined;
}

/** All that is known of a job. `result`, `progress` and `attempts` need a group with `historySeconds`. */
export interface JobStatus<Result = unknown, Progress = unknown> {
  /** Where the job stands. */
  state: JobState;
  /** What removed a `dropped` job, such as `timer_dead`, `size_limit` or `purged`, if that is known. */
  reason?: string;
  /** The value of `job.setResult`, if the job was settled with one. It is not checked against its type. */
  result: Result | undefined;
  /** Set if `status` has left out a result over 64 KiB. `wait` returns it. */
  resultOmitted?: true;
  /** The last value of `job.progress` that reached a broker. It is not checked against its type. */
  progress: Progress | undefined;
  /** The last 100 deliveries that have ended, oldest first. */
  attempts: JobAttempt[];
  /** The partition's name, once the job has reached the log. */
  partition: string | undefined;
  /** The position in that partition. */
  offset: number | undefined;
  /** The number of deliveries of a job that has had one and is not settled. */
  attempt: number | undefined;
  /** Whether a leased job has been cancelled. */
  cancelling: boolean;
  /** Set while the steps of a task's job that has failed or is cancelled are being undone. */
  undoing?: true;
  /** The end of the delay, the lease or the retry delay, or the deadline of a suspended job. */
  dueAt: Date | undefined;
  /** The last error of a job that is not settled or is a dead letter, or of its timer. */
  lastError: string | undefined;
  /** Only with `{ steps: true }`, if the job has any. A suspended job waits for `waiting` ones. */
  steps?: JobStep[];
}

interface WireAttempt extends Omit<JobAttempt, "startedAt" | "endedAt"> {
  startedAt: string | null;
  endedAt: string;
}

/** A status as the broker sends it. */
export interface WireStatus extends Omit<JobStatus, "attempts" | "cancelling" | "dueAt" | "steps"> {
  attempts: WireAttempt[];
  cancelling?: boolean;
  dueAt?: string;
  steps?: WireStep[];
}

/** Reports whether the state is a FinalJobState. */
export function isFinal(state: JobState): boolean {
  return FINAL_STATES.some((final) => final === state);
}

/** Converts a status. */
export function statusOf<Result, Progress>(wire: WireStatus): JobStatus<Result, Progress> {
  return {
    state: wire.state,
    ...(wire.reason ? { reason: wire.reason } : {}),
    result: (wire.result ?? undefined) as Result | undefined,
    ...(wire.resultOmitted ? { resultOmitted: true } : {}),
    progress: (wire.progress ?? undefined) as Progress | undefined,
    attempts: wire.attempts.map(attemptOf),
    partition: wire.partition,
    offset: wire.offset,
    attempt: wire.attempt,
    cancelling: wire.cancelling === true,
    ...(wire.undoing ? { undoing: true } : {}),
    dueAt: wire.dueAt ? new Date(wire.dueAt) : undefined,
    lastError: wire.lastError,
    ...(wire.steps?.length ? { steps: wire.steps.map(stepOf) } : {}),
  };
}

function attemptOf({ attempt, startedAt, endedAt, outcome, error }: WireAttempt): JobAttempt {
  const start = startedAt ? new Date(startedAt) : undefined;
  return { attempt, startedAt: start, endedAt: new Date(endedAt), outcome, error: error || undefined };
}
