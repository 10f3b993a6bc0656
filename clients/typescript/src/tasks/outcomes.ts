// How jobs have ended.
import { WaggleError } from "../errors.js";

/** A job or flow has no result, because it did not complete. */
export class JobFailedError extends WaggleError {
  override name = "JobFailedError";
  /** The state of the job or flow, such as `dead_lettered`, `cancelled` or `failed`. */
  readonly state: string;
  /** The first KiB of the handler's error and stack, or why the job was dropped, if that is known. */
  readonly error: string | undefined;

  constructor(subject: string, state: string, error?: string) {
    const problem = `${subject} has no result, because its state is ${state}`;
    super(error ? `${problem}: ${error}` : problem);
    this.state = state;
    this.error = error;
  }
}

/** One job of a flow. Only a `completed` one has a result. */
export type JobOutcome<Result = unknown> = {
  /** The task's name. */
  readonly task: string;
  /** Counts from 0 over the whole flow. */
  readonly position: number;
  /** The first KiB of the job's error, or why it was dropped. */
  readonly error: string | undefined;
} & (
  | { readonly state: "completed"; readonly result: Result }
  | {
      readonly state: "waiting" | "running" | "dead_lettered" | "cancelled" | "dropped" | "unknown";
      readonly result: undefined;
    }
);

/** The jobs of one stage of a flow. */
export class Outcomes<Result = unknown> {
  /** The jobs, in the order of submission. */
  readonly jobs: readonly JobOutcome<Result>[];

  constructor(jobs: readonly JobOutcome<Result>[]) {
    this.jobs = jobs;
  }

  /** Returns all results in order. Throws a JobFailedError for the first job that has not completed. */
  results(): Result[] {
    return this.jobs.map((job) => {
      if (job.state !== "completed") {
        throw new JobFailedError(`job ${job.position} (${job.task}) of the flow`, job.state, job.error);
      }
      return job.result;
    });
  }
}
