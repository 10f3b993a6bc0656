// A stored step or wait of a task's job, and its form in the HTTP API.

/**
 * What a name stands for: `job.step`, `sleep`, `waitFor`, `receive`, `run` or `patched`, a step's caught error, the
 * pause before its next repeat, or its undo.
 */
export type StepKind = "step" | "error" | "sleep" | "signal" | "receive" | "run" | "patch" | "retry" | "undo";

/** A stored step or wait. */
export interface JobStep {
  /** Unique within its job, except that an undo has its step's name. A step's second try ends in `#2`. */
  name: string;
  /** What it is. */
  kind: StepKind;
  /** Only `waiting` can change. A sleep that is over is `completed`, and only an `error` or `undo` is `failed`. */
  state: "completed" | "failed" | "waiting" | "timed_out";
  /** The step's result or error, the signal's value, the message or the child's outcome. Undefined if it is null or omitted. */
  value: unknown;
  /** Whether the value is left out, because it exceeds 4 KiB or cannot be decrypted. */
  valueOmitted: boolean;
  /** When it began. */
  startedAt: Date;
  /** Undefined while it is waiting. */
  endedAt: Date | undefined;
  /** The deadline of a wait. */
  dueAt: Date | undefined;
  /** For the kind `run`, the child's ID for `app.flowHandle`. */
  flowId: string | undefined;
  /** For the kind `signal`, the signal's name if it is not the wait's. */
  signal?: string;
  /** For the kind `receive`, its topics. */
  topics?: readonly string[];
}

/** A step as the broker sends it. */
export interface WireStep extends Pick<JobStep, "name" | "kind" | "state" | "value"> {
  valueOmitted?: boolean | undefined;
  startedAt: string;
  endedAt?: string | undefined;
  dueAt?: string | undefined;
  flow?: string | undefined;
  signal?: string | undefined;
  topics?: readonly string[] | undefined;
}

/** Reports whether the kind has a place in the order in which a handler sees its steps and waits end. */
export function isOutcome(kind: StepKind): boolean {
  return kind !== "patch" && kind !== "retry";
}

/** Converts a step. */
export function stepOf(wire: WireStep): JobStep {
  return {
    name: wire.name,
    kind: wire.kind,
    state: wire.state,
    value: wire.value ?? undefined,
    valueOmitted: wire.valueOmitted === true,
    startedAt: new Date(wire.startedAt),
    endedAt: wire.endedAt ? new Date(wire.endedAt) : undefined,
    dueAt: wire.dueAt ? new Date(wire.dueAt) : undefined,
    flowId: wire.flow,
    ...(wire.signal ? { signal: wire.signal } : {}),
    ...(wire.topics ? { topics: wire.topics } : {}),
  };
}
