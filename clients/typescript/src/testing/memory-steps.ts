import { randomUUID } from "node:crypto";
import { ConflictError } from "../errors.js";
import type { StepKind, WireStep } from "../handle/step.js";
import { MAX_WAIT_MS, type StepRequest, type StoredSteps } from "../tasks/steps/api.js";
import type { MemoryFlow } from "./memory-flow.js";
import type { Clock, MemoryJob } from "./memory-job.js";
import { MemoryMailbox, type SentMessage, sizeOf } from "./memory-mailbox.js";
import { splitQueue } from "./memory-queues.js";

// The limits of a broker.
const MAX_STEPS = 1000;
const MAX_BYTES = 32 << 20;
const SIGNAL_KEPT_MS = 7 * 24 * 60 * 60 * 1000;

/** The body of a request about a step, a suspension or a signal. Each has only some of the fields. */
export interface StepBody extends Omit<StepRequest, "value"> {
  readonly app: string;
  readonly leaseId: string;
  readonly idempotencyKey: string;
  readonly value?: unknown;
  readonly names?: readonly string[];
  readonly waitMs?: number;
}

/** The steps, signals and messages of a TaskTester. */
export class MemorySteps {
  readonly #clock: Clock;
  /** By the app's name and the signal's. */
  readonly #signals = new Map<string, { value: unknown; sentAt: number }>();
  /** The steps that are waiting, with their jobs. */
  readonly #waiting = new Map<WireStep, MemoryJob>();
  readonly #mailboxes = new Map<MemoryJob, MemoryMailbox>();
  /** The size of each job's values. */
  readonly #bytes = new Map<MemoryJob, number>();
  /** The parent of each child that is not detached, by the child's ID. */
  readonly #parents = new Map<string, MemoryJob>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns a job's steps to a request for them, or for its undos. */
  read(job: MemoryJob, asksForUndos: boolean): StoredSteps {
    // A broker ends these when it wakes the job.
    const sleeps = [...job.steps.values()].filter(({ kind, state }) => kind === "sleep" && state === "waiting");
    for (const wait of this.over(job, sleeps)) {
      this.#endIfOver(job, wait);
    }

    const steps = [...job.steps.values()];
    if (asksForUndos) {
      return { steps, undos: job.undos.pending };
    }
    if (job.undos.haveBegun) {
      throw new ConflictError("the job is being undone", { code: "job_undoing" });
    }
    return { steps, workflows: true };
  }

  /** Stores a step or begins a wait, unless its name is taken, and returns what is stored. */
  record(job: MemoryJob, body: StepBody): WireStep {
    requireLease(job, body);
    if (body.kind === "retry" && body.value !== undefined) {
      job.steps.delete(body.name);
    }
    if (isWait(body.kind)) {
      refuseIfCancelled(job);
    }

    const step = job.steps.get(body.name) ?? this.#add(job, body);
    refuseIfCancelled(job);
    if (step.kind !== body.kind) {
      throw new ConflictError(`the name is stored as a ${step.kind}; use a new one`, { code: "step_kind_mismatch" });
    }

    if (step.state === "waiting") {
      this.#endIfOver(job, step);
    }
    if (step.state !== "waiting") {
      // The handler learns of its end only now, and of those of the pending waits later.
      const pending = [...job.steps.values()].filter(({ name }) => body.pending?.includes(name));
      for (const moved of [step, ...pending]) {
        moveToEnd(job, moved);
      }
    }
    return step;
  }

  /** Returns those of a job's waits that can end, oldest first. */
  over(job: MemoryJob, waits: readonly WireStep[]): WireStep[] {
    const endOf = (wait: WireStep): number => {
      const message = this.#mailbox(job).peek(wait);
      return Date.parse(wait.endedAt ?? "") || (message?.sentAt ?? Date.parse(wait.dueAt ?? ""));
    };
    return waits.filter((wait) => endOf(wait) <= this.#clock.now).sort((a, b) => endOf(a) - endOf(b));
  }

  /** Ends a delivery, and reports whether the job must still wait. */
  suspend(job: MemoryJob, body: StepBody): boolean {
    requireLease(job, body);
    refuseIfCancelled(job);
    const waits = (body.names ?? [body.name]).map((name) => job.steps.get(name) as WireStep);

    job.suspend(waits);
    if (this.over(job, waits).length > 0) {
      job.wake();
    }
    return job.state === "suspended";
  }

  /** Stores that a step is undone, and returns how many remain. */
  undo(job: MemoryJob, body: StepBody): number {
    requireLease(job, body);
    return job.storeUndo(body.name);
  }

  /** Stores a message unless its ID is known, and reports whether it did. */
  send(job: MemoryJob, message: SentMessage): boolean {
    const mailbox = this.#mailbox(job);
    if (mailbox.has(message.id)) {
      return false;
    }
    if (job.hasEnded || job.undos.haveBegun) {
      const problem = "the job has ended, or is being undone, so it receives no more messages";
      throw new ConflictError(`${problem}; check its status, or submit a new one`, { code: "job_ended" });
    }

    mailbox.add(message, this.#clock.now, MAX_BYTES - (this.#bytes.get(job) ?? 0));
    job.wake((wait) => mailbox.peek(wait) !== undefined);
    return true;
  }

  /** Removes a signal, and reports whether it had a value. */
  forgetSignal({ app, name }: StepBody): boolean {
    return this.#signal(app, name) !== undefined && this.#signals.delete(`${app}\n${name}`);
  }

  /** Stores a signal unless its name has one, and reports whether it did. */
  signal({ app, name, value }: StepBody): boolean {
    if (this.#signal(app, name) !== undefined) {
      return false;
    }

    this.#signals.set(`${app}\n${name}`, { value, sentAt: this.#clock.now });
    this.#complete((step, job) => signalOf(step) === name && appOf(job) === app, value);
    return true;
  }

  /** Completes the `run` whose child the flow is, once that has ended, and cancels the flow with its parent. */
  watch(id: string, flow: MemoryFlow): void {
    this.#parents.get(id)?.whenCancelled(() => flow.cancel());
    flow.whenEnded(() => this.#complete((step) => step.flow === id, flow.outcome()));
  }

  #add(job: MemoryJob, body: StepBody): WireStep {
    const { name, kind, value = null, durationMs = 0, timeoutMs = MAX_WAIT_MS, detach, signal, topics } = body;
    if (job.steps.size >= MAX_STEPS || (this.#bytes.get(job) ?? 0) + sizeOf(value) > MAX_BYTES) {
      const message = `a job has at most ${MAX_STEPS} steps and waits, with 32 MiB of values; continue in a new job`;
      throw new ConflictError(message, { code: "step_limit" });
    }

    const step: WireStep = {
      name,
      kind,
      state: "waiting",
      value,
      startedAt: this.#timeIn(-durationMs),
      signal,
      topics,
    };
    job.steps.set(name, step);
    if (body.undo) {
      job.undos.add(name);
    }
    if (!isWait(kind)) {
      this.#end(job, step, kind === "error" ? "failed" : "completed", value);
      return step;
    }

    step.dueAt = this.#timeIn(timeoutMs);
    step.flow = kind === "run" ? randomUUID() : undefined;
    this.#waiting.set(step, job);
    if (step.flow !== undefined && !detach) {
      this.#parents.set(step.flow, job);
    }

    const sent = kind === "signal" ? this.#signal(appOf(job), signal ?? name) : undefined;
    if (sent !== undefined) {
      this.#end(job, step, "completed", sent.value);
    }
    return step;
  }

  /** Gives a receive its message, or ends a wait whose deadline has passed. */
  #endIfOver(job: MemoryJob, wait: WireStep): void {
    const message = this.#mailbox(job).take(wait);
    if (message !== undefined) {
      this.#end(job, wait, "completed", message);
    } else if (this.#isOverdue(wait)) {
      this.#end(job, wait, wait.kind === "sleep" || wait.kind === "retry" ? "completed" : "timed_out", wait.value);
    }
  }

  #mailbox(job: MemoryJob): MemoryMailbox {
    return this.#mailboxes.getOrInsertComputed(job, () => new MemoryMailbox());
  }

  #signal(app: string, name: string): { value: unknown } | undefined {
    const signal = this.#signals.get(`${app}\n${name}`);
    return signal !== undefined && this.#clock.now < signal.sentAt + SIGNAL_KEPT_MS ? signal : undefined;
  }

  /** Gives a value to the matching waits whose deadline has not passed. */
  #complete(matches: (step: WireStep, job: MemoryJob) => boolean, value: unknown): void {
    for (const [step, job] of this.#waiting) {
      if (matches(step, job) && !this.#isOverdue(step)) {
        this.#end(job, step, "completed", value);
      }
    }
  }

  #end(job: MemoryJob, step: WireStep, state: WireStep["state"], value: unknown): void {
    Object.assign(step, { state, value, endedAt: this.#timeIn(0) });
    this.#bytes.set(job, (this.#bytes.get(job) ?? 0) + sizeOf(value));
    this.#waiting.delete(step);
    moveToEnd(job, step);
    job.wake((wait) => wait === step);
  }

  #isOverdue(step: WireStep): boolean {
    return Date.parse(step.dueAt ?? "") <= this.#clock.now;
  }

  #timeIn(ms: number): string {
    return new Date(this.#clock.now + ms).toISOString();
  }
}

function requireLease(job: MemoryJob, { leaseId }: StepBody): void {
  if (job.state !== "leased" || job.leaseId !== leaseId) {
    throw new ConflictError("the lease does not hold the job", { code: "lease_lost" });
  }
}

function refuseIfCancelled(job: MemoryJob): void {
  if (job.isCancelled) {
    throw new ConflictError("the job has been cancelled", { code: "job_cancelled" });
  }
}

function isWait(kind: StepKind): boolean {
  return kind !== "step" && kind !== "error" && kind !== "patch";
}

function signalOf({ kind, name, signal = name }: WireStep): string | undefined {
  return kind === "signal" ? signal : undefined;
}

function moveToEnd(job: MemoryJob, step: WireStep): void {
  job.steps.delete(step.name);
  job.steps.set(step.name, step);
}

function appOf(job: MemoryJob): string {
  return splitQueue(job.content.queue).name;
}
