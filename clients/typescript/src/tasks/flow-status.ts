// The status of a flow, and its form in the HTTP API.
import type { JobOutcome } from "./outcomes.js";

/** Where a flow stands. A replay of its dead letters resumes a `failed` one. */
export type FlowState = "running" | "completed" | "failed" | "cancelled";

/** The progress of one stage. */
export interface StageStatus {
  /** The number of all its jobs. */
  jobs: number;
  /** The jobs that have been sent, and have not ended. */
  running: number;
  /** The jobs that have completed. */
  completed: number;
  /** The jobs that have ended in any other way. */
  failed: number;
  /** Whether the stage was given as one job, and not as a collection. */
  single: boolean;
  /** The names of up to five of its tasks. */
  tasks: string[];
}

/** What is known of a flow. */
export interface FlowStatus {
  /** The name from the submit, or "". */
  name: string;
  /** Where the flow stands. */
  state: FlowState;
  /** The latest stage that has started, from 0. */
  stage: number;
  /** All stages, in order. */
  stages: StageStatus[];
  /** When the flow was submitted. */
  createdAt: Date;
  /** Set once nothing runs or can start. The flow expires seven days later. */
  endedAt: Date | undefined;
  /** Why the next stage could not start, such as a full queue. The broker retries. */
  blocked: string | undefined;
  /** The first job that has not ended, with the state and the last error of its own status. */
  waitingFor: { task: string; position: number; state: string; error: string | undefined } | undefined;
  /** The first failed job of the current stage. */
  failure: JobOutcome | undefined;
}

/** A job of a flow as the broker sends it. */
export interface WireFlowJob {
  task?: string | undefined;
  position: number;
  state: string;
  result?: unknown;
  error?: string | undefined;
}

/** A status as the broker sends it. */
export interface WireFlowStatus extends Pick<FlowStatus, "state" | "stage" | "stages"> {
  name?: string;
  createdAt: string;
  endedAt?: string | undefined;
  blocked?: string;
  waitingFor?: WireFlowJob | undefined;
  failure?: WireFlowJob | undefined;
}

/** Converts a status. */
export function flowStatusOf(wire: WireFlowStatus): FlowStatus {
  return {
    name: wire.name ?? "",
    state: wire.state,
    stage: wire.stage,
    stages: wire.stages.map((stage) => ({ ...stage, single: stage.single === true, tasks: stage.tasks ?? [] })),
    createdAt: new Date(wire.createdAt),
    endedAt: wire.endedAt ? new Date(wire.endedAt) : undefined,
    blocked: wire.blocked || undefined,
    waitingFor: wire.waitingFor ? outcomeOf(wire.waitingFor) : undefined,
    failure: wire.failure ? outcomeOf(wire.failure) : undefined,
  };
}

/** Converts a job. */
export function outcomeOf<Result>({ task = "", position, state, result, error }: WireFlowJob): JobOutcome<Result> {
  const value = state === "completed" ? (result ?? undefined) : undefined;
  return { task, position, state, result: value, error: error || undefined } as JobOutcome<Result>;
}
